/* Requests and heartbeats of sessions on the leader, from arrival to reply.
 *
 * Owns h->requests and h->leader->requests. Calls jobs/, leases/, sessions/ and node/. Only the entry points
 * call it. A request that arrives is only queued; settle() in hint.c runs the queues. A lower room that ends a
 * wait calls hint_retry() or hint_wake(), never this room. */
#pragma once

#include "hint-server/quorum/jobs/jobs.h"

#define REQUESTS_MAX 16384

/* How much of the catalog is read in one event-loop iteration. An iteration ends with a tick. */
struct time_slice {
	nsec_t queries_took;            /* in this iteration */
	uint64_t entry;                 /* index of the log entry that is applied next, */
	struct catalog_ahead ahead;     /* ... and how far its files are prefetched */
};

struct requests_state {
	struct catalog_reply scratch;   /* the reply that is being made */
	struct time_slice slice;
};

struct requests_term {
	struct request *waiting;        /* in order of arrival */
	struct request *proposed;
	struct request *by_slot;
	unsigned n;
	unsigned own;                   /* of these, the leader's own */
	uint64_t arrivals;
	struct queued_beat *beats;
	unsigned n_beats;
};

/* --- requests.c --- */
void requests_init(struct hint *h);
void requests_fini(struct hint *h);
void requests_arrive(struct hint *h, const struct msg *m);
/* A change by the leader that has to recall leases first. `o` is told when it is applied; it may be NULL. */
void requests_own(struct hint *h, const struct msg *op, struct order *o);
void requests_run(struct hint *h);                       /* retries those that hint_retry() named, in order */
void requests_drop(struct hint *h, bool tell);           /* the term ends; tell: answer NOT_LEADER */

/* --- applied.c --- */
/* A change was applied on the leader. `r` waits for it, and is answered and freed; NULL: none does. */
void requests_applied(struct hint *h, struct request *r, const struct msg *op, struct msg *reply);

/* --- queries.c --- */
void query_attr_reply(struct hint *h, const struct msg *m);

/* --- last_known.c --- */
void last_known_answered(struct hint *h, const struct msg *m); /* a writer_answer */

/* --- heartbeats.c --- */
void beats_arrive(struct hint *h, const struct msg *m);
void beats_run(struct hint *h);
void beats_drop(struct hint *h, bool tell);              /* as requests_drop() */

/* --- time_slice.c: on followers, too --- */
/* False: `until` came before the entry's files were read, and it has to be applied in a later iteration. */
bool slice_fits_entry(struct hint *h, const struct rlog_entry *e, uint64_t index, nsec_t until);
nsec_t slice_ends(struct hint *h, nsec_t now);           /* returns when the next iteration is needed */
void fence_answer(struct hint *h, const struct msg *m); /* an open_answer */
