/* Two levels. Among priorities, the one that has used least goes next (start-time fair queueing). Among the
 * flows of a priority it is deficit round robin: a flow is served while it has credit, and pays off a large
 * item by skipping turns. A flow exists only while it has items. */
#include "common/schedule/fair.h"

#include "common/base/mem.h"

#include <uthash.h>
#include <utlist.h>

#define QUANTUM (16 << 10)
#define WEIGHT_SHIFT 3

struct fair_flow {
	UT_hash_handle hh;
	uint64_t key;
	struct fair_flow *prev, *next; /* in fair_queue.turn[priority] */
	enum priority priority;
	struct fair_item *items;
	unsigned count[PRIORITIES];    /* of its items */
	uint64_t bytes;
	int64_t credit;
};

static struct fair_flow *find(const struct fair_queue *q, uint64_t key)
{
	struct fair_flow *f;

	HASH_FIND(hh, q->flows, &key, sizeof(key), f);
	return f;
}

/* A priority that had no work has saved nothing up. */
static void enter(struct fair_queue *q, struct fair_flow *f, enum priority priority)
{
	if (!q->turn[priority])
		q->used[priority] = MAX(q->used[priority], q->used_now);
	f->priority = priority;
	DL_APPEND(q->turn[priority], f);
	q->flows_at[priority]++;
}

/* Called after the flow's items have changed. */
static void place(struct fair_queue *q, struct fair_flow *f)
{
	enum priority highest = PRIORITY_WAITED;

	while (highest < PRIORITIES && f->count[highest] == 0)
		highest++;
	if (highest == f->priority)
		return;
	DL_DELETE(q->turn[f->priority], f);
	q->flows_at[f->priority]--;
	if (highest < PRIORITIES) {
		enter(q, f, highest);
		return;
	}
	HASH_DEL(q->flows, f);
	mem_free(f);
	if (!q->flows)
		*q = (struct fair_queue){0};
}

void fair_add(struct fair_queue *q, struct fair_item *item, uint64_t key, enum priority priority,
              uint64_t bytes)
{
	struct fair_flow *f = find(q, key);

	CHECK(bytes > 0 && priority < PRIORITIES);
	if (!f) {
		f = mem_new(sizeof(*f));
		f->key = key;
		f->credit = QUANTUM;
		HASH_ADD(hh, q->flows, key, sizeof(key), f);
		enter(q, f, priority);
	}
	*item = (struct fair_item){.flow = f, .left = bytes, .priority = priority};
	DL_APPEND(f->items, item);
	f->count[priority]++;
	f->bytes += bytes;
	q->bytes += bytes;
	place(q, f);
}

struct fair_item *fair_next_of(struct fair_queue *q, enum priority lowest)
{
	unsigned best = PRIORITIES;
	struct fair_flow *f;

	for (unsigned p = 0; p <= lowest; p++)
		if (q->turn[p] && (best == PRIORITIES || q->used[p] < q->used[best]))
			best = p;
	if (best == PRIORITIES)
		return NULL;
	while ((f = q->turn[best])->credit <= 0) {
		f->credit = f->next ? f->credit + QUANTUM : QUANTUM;
		DL_DELETE(q->turn[best], f);
		DL_APPEND(q->turn[best], f);
	}
	return f->items;
}

struct fair_item *fair_next(struct fair_queue *q)
{
	return fair_next_of(q, PRIORITY_BACKGROUND);
}

void fair_served(struct fair_queue *q, struct fair_item *item, uint64_t bytes)
{
	struct fair_flow *f = item->flow;

	CHECK(f && f->items == item && bytes <= item->left);
	q->used_now = MAX(q->used_now, q->used[f->priority]);
	q->used[f->priority] += bytes << (WEIGHT_SHIFT * f->priority);
	f->credit -= (int64_t)bytes;
	f->bytes -= bytes;
	q->bytes -= bytes;
	item->left -= bytes;
	if (item->left == 0)
		fair_remove(q, item);
}

void fair_remove(struct fair_queue *q, struct fair_item *item)
{
	struct fair_flow *f = item->flow;

	CHECK(f);
	DL_DELETE(f->items, item);
	item->flow = NULL;
	f->count[item->priority]--;
	f->bytes -= item->left;
	q->bytes -= item->left;
	place(q, f);
}

/* The last item is enough: those before it inherit. */
void fair_hurry(struct fair_queue *q, uint64_t key)
{
	struct fair_flow *f = find(q, key);
	struct fair_item *last;

	if (!f)
		return;
	last = f->items->prev;
	f->count[last->priority]--;
	last->priority = PRIORITY_WAITED;
	f->count[last->priority]++;
	place(q, f);
}

struct fair_item *fair_first(const struct fair_queue *q, uint64_t key)
{
	const struct fair_flow *f = find(q, key);

	return f ? f->items : NULL;
}

uint64_t fair_flow_bytes(const struct fair_queue *q, uint64_t key)
{
	const struct fair_flow *f = find(q, key);

	return f ? f->bytes : 0;
}
