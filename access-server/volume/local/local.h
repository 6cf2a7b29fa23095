/* Local durability: flushes that return when the writer's own site has them, in the file's intent log
 * (docs/internals/local-durability.md, traps L1 to L12). blocks/gate.h keeps the order, and
 * recovery/recovery_log.c reads the log.
 *
 * Invariants:
 * - the log confirms only while the catalog lists it for certain;
 * - ... and only once one of its records is flushed, so that a rescue or restore without the home sees it;
 * - a log record is overwritten or freed only when it is flushed, and so is all that it repeats;
 * - the catalog hears that the log is gone only when its zeros are flushed;
 * - of the files of a group, one at most has log records that are not flushed. */
#pragma once

#include "access-server/volume/engine/engine.h"
#include "common/schedule/meter.h"

enum log_phase {
	LOG_OFF,
	LOG_ASKED,    /* op_log is under way */
	LOG_ON,
	LOG_DRAINING, /* it takes no more, and waits until all that it has is flushed */
	LOG_FREED,    /* its zeros are written; then op_log removes it */
	LOG_KEPT,     /* for the next recovery */
};

struct file_local {
	enum log_phase phase;
	uint8_t home;                /* the slots that confirm */
	uint8_t flushes;             /* that had to wait under this lease, up to 2 */
	uint8_t obstacle;            /* enum local_obstacle: what last kept a flush from the log */
	uint64_t group;              /* for which it was listed */
	uint64_t newest;             /* the number of its last record */
	nsec_t flush_at;             /* when a flush last had to wait */
	struct local_call *call;     /* NULL: the catalog is not being asked */
	nsec_t not_before;           /* ... nor will be, until then */
	struct vol_timer timer;

	struct log_slot *ring;       /* the log records that are still needed, oldest first; */
	struct log_slot *unflushed;  /* ... the first that is not flushed, */
	struct log_slot *unconfirmed;
	uint64_t unflushed_bytes;
	bool on_quorum;              /* one of them was flushed */
	struct meter flushed;        /* bytes of log records */
};

struct vol_local {
	struct vol_req *waiting; /* changes of the catalog, at a gate */
};

/* --- listing.c: the log's phases --- */

void local_file_init(struct file *f);
void local_recovered(struct file *f); /* the recovery's records are made */
void local_step(struct file *f);      /* after the waiting requests were tried */
void local_lease_ends(struct file *f);
bool local_release_waits(struct file *f); /* for the log to be freed, which this begins */
bool local_confirms(const struct file *f); /* a flush may return by file_confirmed() */
void local_flush_waits(struct file *f);

/* --- ring.c: the log's records --- */

void local_confirm(struct file *f);        /* before entries leave and flushes end */
nsec_t local_behind(const struct file *f); /* the age of its oldest commit that no other site has; 0: none */

/* --- changes.c --- */

bool local_holds_back(struct volume *v, struct vol_req *req); /* true: the request is deferred later */
void local_keep_loss(struct volume *v); /* a gate was dropped: a successor has to fail what waits at it */
void local_tick(struct volume *v);

/* --- among the files of this room --- */

void local_ask_group(struct file *f); /* unless that is known, or is being asked */
enum local_obstacle home_obstacle(struct file *f, unsigned home);
enum local_obstacle ring_append(struct file *f); /* a log record for all that a flush could wait for */
void ring_clear(struct file *f);
