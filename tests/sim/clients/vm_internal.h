/* What the files of vm.h share. */
#pragma once

#include "tests/sim/clients/vm.h"
#include "tests/sim/history/check_cut.h"

#define FILE_CELLS (VM_UNITS + 1) /* the last is its size */
#define NAME_CELLS (VM_FILES * FILE_CELLS)
static_assert(NAME_CELLS + VM_NAMES <= CUT_CELLS, "fits");

struct vm_thread {
	struct boot *boot;
	struct client *cl;
	struct vm_op op;
	bool calls;             /* `op` is under way */
	bool wakes;             /* an event is, for its next random call */
	uint32_t begun;         /* stamp */
	uint32_t first, changes;
};

struct boot {
	struct node *host;
	enum vm_state state;
	nsec_t died_at;         /* when its host was found dead; 0: it was not */
	unsigned step;
	uint64_t handle[VM_FILES];
	struct vm_thread thread[VM_THREADS];
	struct client *closer;
};

struct vm_reader {
	struct client *cl;
	uint64_t handle[VM_FILES];
	struct vm_op op;
	bool asks, reads;
	const struct boot *of;  /* whose history it began in */
	uint32_t begun;
};

struct vm {
	struct cluster *c;
	nsec_t lag, think;
	uint64_t dir, ino[VM_FILES];
	struct boot boot[VM_BOOTS_MAX];
	struct boot *now;       /* the last one that was begun, */
	struct boot *ran;       /* ... and the last one that has started: the history is its own */
	struct vm_reader reader[SITES_MAX];
	uint64_t found[CUT_CELLS];
	bool unknown[CUT_CELLS]; /* as of the last vm_boot() */
	unsigned generation, generation_found; /* takeovers of all disks, by stat */
	bool untold;            /* there was one of which a restore may have left no trace */
	uint32_t hot;           /* the disk that gets most calls */
	struct vm_counts counts;
};

extern struct vm vm;
extern struct cut_history vm_history;

static inline uint32_t size_cell(uint32_t file)
{
	return file * FILE_CELLS + VM_UNITS;
}

struct vol_req *vm_request(struct client *cl, enum vol_op op, uint64_t ino, uint64_t handle);
struct span vm_name(unsigned name);
/* Its value, by the read that has just ended. */
uint64_t vm_unit_read(const struct client *cl, uint32_t file, uint32_t unit);
void vm_cells(struct vm_op op, bool cells[CUT_CELLS]); /* sets those that it reads, or may change */
void vm_call(struct vm_thread *t, struct vm_op op);
void vm_later(struct node *n, nsec_t delay, void (*run)(void *ctx), void *ctx); /* unless that dies */
void vm_close(struct boot *b);     /* once it has no more calls under way */
void vm_work_on(struct boot *b);   /* wakes its idle threads */
