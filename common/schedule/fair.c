/* Three levels. Among projects, and among the priorities of one, that which has used least goes next
 * (start-time fair queueing). Among flows of a priority it is deficit round robin: a flow is served while it
 * has credit, and pays off a large item by skipping turns. A flow exists only while it has items.
 *
 * Among projects, background work counts 64 times, so one project's repair yields to another's programs. */
#include "common/schedule/fair.h"

#include "common/base/mem.h"

#include <uthash.h>
#include <utlist.h>

#define QUANTUM (16 << 10)
#define WEIGHT_SHIFT 3

struct fair_flow {
	UT_hash_handle hh;
	uint64_t key;
	struct fair_share *share;
	struct fair_flow *prev, *next; /* in fair_share.turn[priority] */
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

/* A project that had no work has saved nothing up. */
static struct fair_share *share_join(struct fair_queue *q, uint64_t key)
{
	const project_t project = file_project(key << 2 >> 2);
	struct fair_share *s = &q->shares;

	while (s->project != project && s->next)
		s = s->next;
	if (s->project != project) {
		s = s->next = mem_new(sizeof(*s));
		s->project = project;
	}
	if (s->flows++ == 0)
		s->had = MAX(s->had, q->had_now);
	return s;
}

/* One that is ahead of the others keeps its share, or a pause would cancel its debt. */
static void shares_tidy(struct fair_queue *q)
{
	for (struct fair_share **at = &q->shares.next, *s; (s = *at);) {
		if (s->flows > 0 || (q->flows && s->had > q->had_now)) {
			at = &s->next;
			continue;
		}
		*at = s->next;
		mem_free(s);
	}
}

/* A priority that had no work has saved nothing up. */
static void enter(struct fair_queue *q, struct fair_flow *f, enum priority priority)
{
	struct fair_share *s = f->share;

	if (!s->turn[priority])
		s->used[priority] = MAX(s->used[priority], s->used_now);
	f->priority = priority;
	DL_APPEND(s->turn[priority], f);
	q->flows_at[priority]++;
	s->waited += priority == PRIORITY_WAITED;
}

/* Called after the flow's items have changed. */
static void place(struct fair_queue *q, struct fair_flow *f)
{
	enum priority highest = PRIORITY_WAITED;

	while (highest < PRIORITIES && f->count[highest] == 0)
		highest++;
	if (highest == f->priority)
		return;
	DL_DELETE(f->share->turn[f->priority], f);
	q->flows_at[f->priority]--;
	f->share->waited -= f->priority == PRIORITY_WAITED;
	if (highest < PRIORITIES) {
		enter(q, f, highest);
		return;
	}
	HASH_DEL(q->flows, f);
	f->share->flows--;
	mem_free(f);
	shares_tidy(q);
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
		f->share = share_join(q, key);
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

/* PRIORITIES: none of them has work. */
static unsigned next_priority(const struct fair_share *s, enum priority lowest)
{
	unsigned best = PRIORITIES;

	for (unsigned p = 0; p <= lowest; p++)
		if (s->turn[p] && (best == PRIORITIES || s->used[p] < s->used[best]))
			best = p;
	return best;
}

struct fair_item *fair_next_of(struct fair_queue *q, enum priority lowest)
{
	struct fair_flow **turn = NULL, *f;
	uint64_t least = UINT64_MAX;

	for (struct fair_share *s = &q->shares; s; s = s->next) {
		const unsigned p = s->had < least ? next_priority(s, lowest) : PRIORITIES;

		if (p == PRIORITIES)
			continue;
		least = s->had;
		turn = &s->turn[p];
	}
	if (!turn)
		return NULL;
	while ((f = *turn)->credit <= 0) {
		f->credit = f->next ? f->credit + QUANTUM : QUANTUM;
		DL_DELETE(*turn, f);
		DL_APPEND(*turn, f);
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
	struct fair_share *s = f->share;

	s->used_now = MAX(s->used_now, s->used[f->priority]);
	s->used[f->priority] += bytes << (WEIGHT_SHIFT * f->priority);
	q->had_now = MAX(q->had_now, s->had);
	s->had += f->priority == PRIORITY_BACKGROUND ? bytes << (WEIGHT_SHIFT * f->priority) : bytes;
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

unsigned fair_weight(const struct fair_queue *q)
{
	unsigned weight = q->shares.waited;

	for (const struct fair_share *s = q->shares.next; s; s = s->next)
		weight += s->flows > 0;
	return weight;
}
