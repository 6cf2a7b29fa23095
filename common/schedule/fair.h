/* A queue that decides whose turn it is. Pure, and without a clock.
 *
 * Work belongs to a flow, usually a file, and has a priority and a size.
 * - Projects get equal numbers of bytes, however many flows they have. A flow's key tells its project, as a
 *   file's id does; the two highest bits do not count. The other rules hold within each project.
 * - The items of one flow keep their order. A flow has the highest priority of its items, so whatever stands
 *   before an urgent item inherits its priority.
 * - Flows of one priority get equal numbers of bytes, and small items need not wait for many large ones.
 * - While several priorities have work, each gets an eighth of what the next higher one gets. None starves.
 *
 * An item may be served in parts. The queue owns no item, and a zeroed struct fair_queue is an empty one. */
#pragma once

#include "common/base/project.h"
#include "common/schedule/priority.h"

struct fair_flow;

struct fair_item {                 /* embedded by the owner; read-only outside fair.c */
	struct fair_item *prev, *next; /* in its flow; `next` of the last one is NULL */
	struct fair_flow *flow;        /* NULL: not queued */
	uint64_t left;                 /* bytes not served yet */
	enum priority priority;
};

struct fair_share {                /* of one project */
	struct fair_share *next;
	project_t project;
	unsigned flows, waited;        /* all, and those at PRIORITY_WAITED */
	struct fair_flow *turn[PRIORITIES];
	uint64_t used[PRIORITIES];     /* bytes served, weighted */
	uint64_t used_now;             /* that of the priority served last, before it was */
	uint64_t had;                  /* bytes served, as they count among projects */
};

struct fair_queue {                /* read-only outside fair.c */
	struct fair_flow *flows;       /* by key */
	struct fair_share shares;      /* the default project's, and behind it those of others that have work */
	uint64_t had_now;              /* of the project served last, before it was */
	unsigned flows_at[PRIORITIES];
	uint64_t bytes;                /* left in all items */
};

/* Appends the item to flow `key`. `bytes` is more than 0. */
void fair_add(struct fair_queue *q, struct fair_item *item, uint64_t key, enum priority priority,
              uint64_t bytes);
/* The item whose turn it is; NULL: the queue is empty. It stays queued. */
struct fair_item *fair_next(struct fair_queue *q);
/* The same among the priorities down to `lowest`, if the others have no room. */
struct fair_item *fair_next_of(struct fair_queue *q, enum priority lowest);
/* Charges the first item of a flow with up to `left` bytes. It leaves the queue when none is left. */
void fair_served(struct fair_queue *q, struct fair_item *item, uint64_t bytes);
/* Takes any queued item out, free of charge. */
void fair_remove(struct fair_queue *q, struct fair_item *item);
/* Somebody waits for everything that the flow has queued now. */
void fair_hurry(struct fair_queue *q, uint64_t key);

struct fair_item *fair_first(const struct fair_queue *q, uint64_t key); /* NULL: the flow has none */
uint64_t fair_flow_bytes(const struct fair_queue *q, uint64_t key);
/* Its weight against other queues for the same link: one for each waited flow of the default project, and one
 * for each other project. */
unsigned fair_weight(const struct fair_queue *q);

static inline bool fair_empty(const struct fair_queue *q)
{
	return q->bytes == 0;
}
