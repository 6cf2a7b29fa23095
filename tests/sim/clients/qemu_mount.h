/* QEMU on a mount: the calls that it makes for its disks, as strace shows them for QEMU 7.2. Its caller says
 * which steps come next, and it takes them for one disk after the other. As under Linux, it does not wait for a
 * close.
 *
 * Every commit is checked by check_writers.h, and every start reads what was committed last. */
#pragma once

#include "tests/sim/clients/client.h"
#include "tests/sim/history/check_writers.h"

#define QEMU_DISKS_MAX 3

struct mount_image {
	uint64_t ino;
	char name[16]; /* in cluster_depot() */
	bool qcow2;
	struct check_writers writers;
	uint64_t committed; /* the last value that is durable */
};

enum qemu_step {
	QEMU_OPENS = 1 << 0,     /* for reading; the target of a migration then waits */
	QEMU_REOPENS = 1 << 1,   /* for writing, too */
	QEMU_TESTS = 1 << 2,     /* locks through the first handle, and tests; -EAGAIN: the image is in use */
	QEMU_RELOCKS = 1 << 3,   /* locks through the second one */
	QEMU_SETTLES = 1 << 4,   /* closes the first */
	/* The steps from here on begin when all disks have taken those above. */
	QEMU_LOADS = 1 << 5,     /* locks and tests once more if the image is raw, and reads it */
	QEMU_COMMITS = 1 << 6,
	QEMU_GIVES_UP = 1 << 7,  /* the source of a migration; it keeps the image open for reading */
	QEMU_SHARES = 1 << 8,    /* locks and tests it as a backing file */
	QEMU_EXITS = 1 << 9,

	QEMU_RESUMES = QEMU_REOPENS | QEMU_TESTS | QEMU_RELOCKS | QEMU_SETTLES | QEMU_LOADS,
	QEMU_STARTS = QEMU_OPENS | QEMU_RESUMES,
};

struct mount_qemu {
	struct cluster *c;
	unsigned site;
	bool no_locks;        /* as under Proxmox VE */
	bool at_once;         /* as a target it gets the guest's memory without delay, by another network */
	unsigned late_closes; /* per mille: its next calls may reach the server first */
	unsigned disks;
	struct qemu_disk {
		struct mount_image *image;
		uint64_t handle[2]; /* for reading, for writing */
		uint64_t guest;     /* for check_writers.h */
		nsec_t since;
	} disk[QEMU_DISKS_MAX];
	int rc; /* of the last steps: the first error ends them */

	/* private */
	struct client *thread, *kernel; /* the second one closes */
	unsigned steps, at_disk, at_call;
	bool second_pass;
	uint64_t value;
	unsigned closing;
	struct qemu_close {
		uint64_t ino, handle;
	} close[4 * QEMU_DISKS_MAX];
};

/* A process with these disks. If the host dies, its steps end with -EHOSTDOWN, and its handles are gone. */
void mount_qemu_init(struct mount_qemu *q, struct cluster *c, unsigned site, struct mount_image *image,
                     unsigned disks);
void mount_qemu_begin(struct mount_qemu *q, unsigned steps);
bool mount_qemu_busy(struct mount_qemu *q);
bool mount_qemu_closing(const struct mount_qemu *q); /* the server has not heard of all closes yet */
void client_step_qemu(struct client *cl);
