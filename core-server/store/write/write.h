/* Changes on their way to the journal: submit.c (order; throttle.c: admission) -> prepare.c (old pages read and
 * merged, large data written to new space; retain.c: what snapshots keep of them) -> commit.c (one record and
 * one sync for all that wait). */
#pragma once

#include "core-server/store/engine/data.h"
#include "core-server/store/engine/engine.h"
#include "core-server/store/format/record.h"
#include "core-server/store/space/space.h"
#include "core-server/store/write/throttle.h"

struct leaf;

/* A page that a request covers in part. */
struct old_page {
	struct op *op;
	struct disk_req io;
	struct read_guard guard;
	uint32_t page;
	uint64_t sum;
	uint8_t *mem;
};

/* A RUN_MOVED run of op.retain that becomes a RUN_JOURNAL one if it can be read. */
struct old_run {
	unsigned run, sum;         /* its index, and that of its first checksum */
	uint8_t *mem;
};

struct relog {
	struct iobuf *pages;       /* of the RUN_JOURNAL runs of op.retain and of those below, in order */
	uint8_t *end;
	struct old_run *runs;      /* not read yet */
	unsigned n;
	bool counts;               /* in file.relogging */
	struct disk_req io;
	struct read_guard guard;
};

/* A request on its way to the journal. */
struct op {
	struct change c;
	struct change retain;      /* goes before it, if it has runs */
	struct relog relog;
	struct store *store;
	struct store_req *req;
	struct file *file;
	struct blk *blk;           /* NULL: FILE, DELETE, PINS */
	uint64_t seq;              /* order of submission */
	struct iobuf *data;
	const uint8_t **src;       /* data pages, in order */
	uint64_t patience;         /* checkpoints to wait for before ENOSPC is answered */
	uint64_t cost;             /* bytes counted against cache_bytes until they are in a jbuf */
	uint64_t reserved;         /* pages promised by space.c */
	uint64_t grant;            /* of req->grant_bytes, what is not spent yet */
	bool large;
	bool whole;                /* an INSTALL of every page */
	bool admitted, preparing, in_batch;
	struct op_room room;
	struct fair_item turn;     /* in writes.queue, later in writes.ready */
	int result;
	unsigned reads_left;       /* old pages being read */
	unsigned writes_left;      /* large data being written */
	struct iobuf *scratch;     /* merged first and last page */
	struct iobuf *bounce;      /* copy of unaligned or scattered large data */
	struct old_page old[2];
	unsigned old_n;
	struct data_write *writes;
	struct later later;
	struct op *prev, *next;    /* a list of its file, of the store or of the batch */
	struct op *bprev, *bnext;  /* block's inflight list */
};

struct data_write {
	struct op *op;
	struct disk_req io;
};

struct batch {
	bool busy;
	bool data;                 /* the data file must be synced too */
	nsec_t began;
	struct op *ops;
	unsigned ops_n;            /* changes: a request that retains pages has two */
	struct jbuf *buf;
	uint64_t off, bytes;       /* in the journal */
	uint64_t head_bytes;
	unsigned left;             /* outstanding writes, then syncs */
	struct disk_req write, sync;
	struct data_sync data_sync;
};

struct writes {
	uint64_t submit_seq;       /* number of the last request */
	unsigned ops_n;            /* requests not answered yet */
	uint64_t admitted_bytes;   /* costs of requests not yet in a jbuf */
	struct fair_queue queue;   /* not admitted yet */
	struct room room;
	struct op *failing;        /* answer is on its way */
	struct op *merging;        /* old pages are being read */
	struct op *no_space;       /* wait for the data file to grow, or for a checkpoint */
	struct op *behind;         /* wait for changes of their block to become durable */
	struct fair_queue ready;   /* prepared, waiting for a batch */
	struct batch batch;
	bool pumping;
	bool unraised;             /* some requests wait for the format to be raised */
};

static inline struct op *op_of(struct fair_item *turn)
{
	return turn ? container_of(turn, struct op, turn) : NULL;
}

/* --- op.c --- */

void op_spend_grant(struct op *op);
void op_unreserve(struct op *op);
void op_in_flight(struct op *op); /* it is prepared: later changes of its block build on it */
void op_landed(struct op *op);    /* the change is durable, or has failed */
void op_fail(struct op *op, int rc);
void op_free(struct op *op);

/* --- commit.c --- */

void batch_add(struct op *op); /* all old pages are merged, and large data is on its way */
void batch_data_written(struct op *op);
void batch_start(struct store *s);
void batch_seal(struct store *s);

/* --- prepare.c --- */

void prepare_copy(struct op *op); /* copies what the request only lends */
void prepare_start(struct op *op);
void prepare_drop(struct op *op);
void prepare_read_ended(struct op *op); /* one of reads_left */

/* --- relog.c --- */

bool relog_pays(const struct leaf *l, unsigned i); /* to keep the live page in its place */
void relog_want(struct op *op);                    /* the page just added to op.retain is to be read */
void relog_begin(struct op *op, uint32_t pages);   /* copies those that are in memory, which are so many */
void relog_read(struct op *op);                    /* reads the others, as one of reads_left */
void relog_fini(struct op *op);

/* --- retain.c --- */

/* Pages that retaining needs beyond those of the change itself. */
struct retain_need {
	uint64_t more;
	uint64_t traded;           /* as many others become free */
	bool checkpoint;           /* too much of it is only in the journal: a checkpoint has to come first */
};

bool retain_must_wait(const struct op *op); /* for changes of the block that are not durable */
struct retain_need retain_decide(struct op *op);
MUST_CHECK int retain_shape_mend(struct op *op);
void retain_shape_prune(struct op *op);
void retain_fini(struct op *op);

/* --- submit.c --- */

void submit_pump(struct store *s);
void submit_pump_file(struct store *s, struct file *f);
void submit_retry_space(struct store *s);
void submit_retry_behind(struct store *s);
void submit_fail_all(struct store *s); /* the store has failed: answers all that no disk request uses */
void submit_fini(struct store *s);
