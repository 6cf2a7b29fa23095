/* A guest whose disks are a group with local durability. It runs on one host at a time. At each start it reads
 * all that it has, and check_cut compares that with what it did since the last one.
 *
 * Its files are none of the history's. There is one such guest in a run. */
#pragma once

#include "tests/sim/clients/client.h"

#define VM_PATH "/dvm"
#define VM_DISKS 3          /* files of the group; */
#define VM_PLAIN VM_DISKS   /* ... and one beside it */
#define VM_FILES (VM_DISKS + 1)
#define VM_UNIT_BYTES 2048u
#define VM_UNITS (FILE_BYTES / VM_UNIT_BYTES)
#define VM_BLOCK_UNITS ((1u << FILE_BLOCK_SHIFT) / VM_UNIT_BYTES)
#define VM_UNITS_LEAST 66u  /* of a file: no truncate goes below */
#define VM_UNITS_FIRST 72u
#define VM_LINKS 4          /* names 0 to 3 are for symbolic links, and the last disk has one of the next two */
#define VM_NAMES (VM_LINKS + 2)
#define VM_THREADS 4
#define VM_BOOTS_MAX 80

enum vm_call {
	VM_WRITE,
	VM_COMMIT, /* a write with O_DSYNC */
	VM_FSYNC,
	VM_READ,
	VM_PUNCH,
	VM_TRUNCATE, /* to `unit` */
	VM_CREATE,   /* from here on `unit` is a name, */
	VM_UNLINK,
	VM_RENAME,   /* ... and `units` the new one */
	VM_SYNC_NAMES,
};

struct vm_op {
	enum vm_call call;
	uint32_t file, unit, units;
};

enum vm_state { VM_STARTS, VM_RUNS, VM_DOWN /* a call has failed, or its host has died */ };

struct vm_counts {
	unsigned boots;
	unsigned calls, errors;
	unsigned dropped;   /* cells in which takeovers have dropped confirmed changes */
	unsigned takeovers; /* that starts have found */
};

/* --- vm.c. All of these are for use between events. --- */

/* Makes the files in site 1, and starts there. It may lose `lag` in a takeover. Stops the schedule on
 * failure. */
void vm_install(struct cluster *c, nsec_t lag);
uint64_t vm_group(void);
uint64_t vm_ino(uint32_t file);
struct vm_counts vm_counts(void);
enum vm_state vm_state(void);
unsigned vm_site(void);
struct client *vm_begin(struct vm_op op); /* for stage_finish() */
int vm_do(struct vm_op op);               /* waits, as the calls of stage.h do */

/* --- vm_boot.c --- */

void vm_boot(unsigned site);  /* the last guest makes no more calls, and closes its files if it can */
bool vm_await(nsec_t limit);  /* true: it has started */
/* Another site than the guest's begins to read; `asks`: for the size first. NULL: it still waits for a read. */
struct client *vm_peek(unsigned site, uint32_t file, uint32_t unit, bool asks);
void vm_halt(void);
/* For a restore: a catalog that is about to be lost has this sum of the disks' generations. */
void vm_note_generations(unsigned generations);
/* Names are those of the copy. `accepted`: the report says that commits may be missing, as after a takeover. */
void vm_restored(bool accepted);
void vm_size_guessed(uint32_t file); /* so says that report */

/* --- vm_work.c --- */

/* From now on, and after each start, it makes random calls with such pauses; 0: no more. */
void vm_work(nsec_t think);
