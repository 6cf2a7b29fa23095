/* How much one file may have in the write buffer, so that its own flush and its handover stay quick. Pure; a
 * zeroed one is empty. It only says when a new write has to wait.
 *
 * The bound is what the file settled during the last horizon, which is its share of the rate. So a writer keeps
 * pace with the third replica. But it does not wait for one that would leave the other two idle for most of the
 * time (P6): then only unflushed bytes count, until that replica has caught up. */
#pragma once

#include "common/schedule/meter.h"

struct backlog {               /* read-only outside backlog.c */
	uint64_t unsettled;        /* bytes, of which ... */
	uint64_t unflushed;
	struct meter done;         /* bytes that ceased to count */
	uint64_t counted;          /* unsettled bytes that were added to `done` when they were flushed */
	bool replica_down;
	nsec_t horizon;
	nsec_t busy_since;         /* when `unflushed` rose from 0 */
	nsec_t idle_since;         /* a write has waited since then for the third replica alone; 0: none does */
	nsec_t idled;              /* such waits, less twice the time with unflushed bytes */
};

struct backlog_ask {
	uint64_t bytes;
	uint64_t least;            /* the bound is never lower */
	nsec_t rtt;                /* to the farthest replica */
	bool replica_down;         /* one is known not to answer */
	bool sought;               /* another site looks at the file and may take it: a quarter is enough */
	bool commits;              /* flushes will wait behind this write: two round trips are enough */
	bool relayed;              /* the third replica is two hops away, and half is for the second one */
};

/* 0: the write may be added now. Otherwise when to ask again at the latest, or NSEC_NEVER: after the next
 * backlog_flushed() or backlog_settled(). An empty backlog takes any write. */
nsec_t backlog_wait(struct backlog *b, const struct backlog_ask *ask, nsec_t now);

bool backlog_outruns(const struct backlog *b); /* the third replica is not waited for */

void backlog_added(struct backlog *b, uint64_t bytes, nsec_t now);
void backlog_flushed(struct backlog *b, uint64_t bytes, nsec_t now);
/* Flushed bytes. Without `on_all`, a stale replica lacks them. */
void backlog_settled(struct backlog *b, uint64_t bytes, bool on_all, nsec_t now);
/* All three replicas have acknowledged something. `least` as above. */
void backlog_all_answered(struct backlog *b, uint64_t least);
