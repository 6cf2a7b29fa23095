/* What the clients of a run asked and were told, in one order, and what became of their mounts: all
 * that the checkers of contents see. */
#pragma once

#include "common/base/types.h"
#include "tests/sim/history/check_names.h"

struct world;

#define FILES_MAX 256
#define FILE_BLOCK_SHIFT 16u
#define MOUNT_OF_IMAGES 0x7fffffffu          /* takes snapshots and clones (images.h) */
#define FILE_BYTES (3u << FILE_BLOCK_SHIFT) /* clients stay below, unless the history has more blocks */

enum hist_type { HIST_READ, HIST_WRITE, HIST_SYNC, HIST_STAT };

struct hist_op {
	enum hist_type type;
	uint32_t client, mount;
	uint32_t opened;             /* stamp at which the handle was opened */
	uint32_t file;               /* index */
	uint32_t unit, units;
	uint64_t value;              /* WRITE; 0: zeros. STAT: the size that was told */
	bool cut;                    /* WRITE of zeros: the file ends at `unit` */
	uint64_t *values;            /* READ: one per unit */
	uint32_t past_end;           /* READ: so many of its last units lay beyond the file's end */
	bool sync;
	bool inexact;                /* STAT: a passive one, whose writer was absent */
	bool read_only;              /* its handle */
	uint32_t follows;            /* READ: it takes effect after this later op has begun; 0: none */
	bool leads;                  /* some read follows it */
	int rc;
	nsec_t begun, ended;
};

enum hist_event_type { HIST_INVOKE, HIST_RETURN, HIST_FAIL, HIST_CRASH, HIST_TAKEOVER, HIST_LOSS };

struct hist_event {              /* its stamp is its index */
	enum hist_event_type type;
	uint32_t arg;                /* op; CRASH: mount; TAKEOVER: file index; LOSS: which */
};

struct hist_file {
	uint64_t ino;                /* 0: not made yet */
	uint32_t unit_bytes;         /* what writes are multiples of: a page or a chunk */
	bool append;                 /* one write per chunk, each where the file ended */
	uint16_t site[SLOTS];        /* where it lives */
	bool gone;                   /* unlinked */
	bool given_up;               /* more was lost than P1 allows, so no content is promised */
	bool guessed;                /* after a restore its size is not certain */
	uint32_t guessed_at;         /* the stamp at which one has reported that; 0: none has */
	uint64_t *first;             /* of a clone: the value of each unit at first; else NULL */
	uint32_t family;             /* ... and the file that it descends from */
};

struct hist_takeover {
	uint64_t ino, epoch;
};

struct hist_loss {
	uint32_t mount, file;
};

struct history {
	struct hist_op *op;
	uint32_t ops, ops_capacity;
	struct hist_event *event;
	uint32_t events, events_capacity;
	struct hist_file file[FILES_MAX];
	unsigned files;
	unsigned blocks;             /* of each file, in a run without images and restores; 0: FILE_BYTES */
	struct hist_takeover *takeover;
	unsigned takeovers, takeovers_capacity;
	struct hist_loss *loss;
	unsigned losses, losses_capacity;
	struct hist_restart {
		uint32_t mount, stamp;
	} *restart;
	unsigned restarts, restarts_capacity;
	/* names */
	struct name_op *name_op;
	uint32_t name_ops, name_ops_capacity;
	struct name_event *name_event;
	uint32_t name_events, name_events_capacity;
};

static inline unsigned hist_file_blocks(const struct history *h)
{
	return h->blocks ? h->blocks : FILE_BYTES >> FILE_BLOCK_SHIFT;
}

static inline uint32_t hist_file_units(const struct history *h, uint32_t file)
{
	return (hist_file_blocks(h) << FILE_BLOCK_SHIFT) / h->file[file].unit_bytes;
}

/* The file for which content.h makes and reads the bytes of this one. */
static inline uint32_t hist_family(const struct history *h, uint32_t file)
{
	return h->file[file].first ? h->file[file].family : file;
}

void history_fini(struct history *h);
uint32_t history_stamp(const struct history *h);
/* Both take over nothing but op->values. Return the op's index. */
uint32_t history_begin(struct history *h, const struct hist_op *op);
void history_end(struct history *h, uint32_t op, int rc, nsec_t now);
void history_crash(struct history *h, uint32_t mount);
/* Its access server was replaced. That is no event: only check_prefix may know of it. */
void history_restart(struct history *h, uint32_t mount);
/* The catalog granted the file for recovery, with a new epoch. Repeats are ignored. */
void history_takeover(struct history *h, uint64_t ino, uint64_t epoch);
/* The mount said that the handles it has of the file are lost. */
void history_loss(struct history *h, uint32_t mount, uint64_t ino);

uint32_t history_name_begin(struct history *h, const struct name_op *op);
void history_name_event(struct history *h, enum name_event_type type, uint32_t op);

/* For checkers: when each op began, and returned without error; UINT32_MAX: it did not. */
void history_stamps(const struct history *h, uint32_t *begun, uint32_t *returned);

/* The checkers over all of it: calls world_fail() for what is broken. */
void history_check(struct history *h, struct world *w);
void history_check_names(struct history *h, struct world *w); /* only that of names */

struct history_stats {
	uint64_t registers, gave_up, ops;
	unsigned states_max;
};
extern struct history_stats history_stats; /* of all runs of this process */
