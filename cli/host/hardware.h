/* Whether this machine's disks and memory suit its core servers (docs/reference/hardware.md). All of it may be
 * intended, so it changes no exit code. */
#pragma once

#include "cli/output/check_report.h"

struct map;

/* --- hardware.c --- */
struct hardware_disk { /* of a core server */
	const char *dir;
	uint16_t site;
	uint64_t capacity;      /* as configured; 0: the whole file system */
	uint64_t device, bytes; /* of its file system */
};

struct hardware {
	struct hardware_disk disk[CONFIG_HERE_MAX];
	unsigned disks;
	uint64_t memory;       /* 0: not known */
	const struct map *map; /* the newest one that these servers have noted; NULL: none */
};

/* A sentence if the server's limit leaves a part of the disk unused, or NULL. mem_free() it. */
char *hardware_cut_short(const struct hardware_disk *d);
void hardware_judge(const struct hardware *h, struct report *r);

/* --- hardware_sys.c --- */
bool hardware_measure(const struct config *core, struct hardware_disk *out); /* its directory need not exist */
void hardware_check(const struct config *servers, unsigned n, struct report *r); /* of any kind */
