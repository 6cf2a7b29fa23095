/* The order of reads. Small ones that somebody waits for go to the disk at once. Large ones and those of the
 * background take turns, file by file and piece by piece, so that the disk has no more than a window of them:
 * it serves in the order of arrival. A read that has not begun has no buffer yet, and delays no checkpoint.
 * One that does delay it leaves the background.
 *
 * The window stands for the disk's time (trap B14). A piece counts as a least share of it, since a scattered
 * page costs a seek. And the window shrinks while pieces take long: a commit waits as long behind them. */
#include "core-server/store/state.h"

#define READ_LEAST_SHARE 64u /* of the whole window */
#define PIECE_MAY_TAKE (50 * NSEC_MSEC)
#define PROGRAM_STALLS (250 * NSEC_MSEC)
#define COPY_STALLS (2 * NSEC_SEC)

struct queued_read {         /* in store_read.backend */
	struct fair_item turn;
	struct reading *reading; /* NULL: it has not begun */
	nsec_t last;         /* when a piece of it last began or ended */
	uint32_t bytes;      /* counted in reads.bytes until its end, if it needs no disk */
	enum priority priority;
	bool hurried;
};
static_assert(sizeof(struct queued_read) <= sizeof(((struct store_read *)0)->backend), "fits");

static struct queued_read *queued_of(struct store_read *r)
{
	return (struct queued_read *)(void *)r->backend;
}

static struct store_read *read_of(struct fair_item *turn)
{
	return (struct store_read *)(void *)((char *)turn - offsetof(struct store_read, backend));
}

static uint64_t cost_of(const struct store *s, uint64_t bytes)
{
	uint64_t least = DIV_UP(s->config.window_bytes, READ_LEAST_SHARE);

	return MAX(MAX(bytes, (uint64_t)PAGE_BYTES), least);
}

/* The background gets half of the window at most, since writes want the disk as well. */
static struct fair_item *next(struct store *s)
{
	struct reads *q = &s->reads;
	uint64_t background = q->bytes[PRIORITY_BACKGROUND], window = s->config.window_bytes - q->withheld;

	if (q->bytes[PRIORITY_WAITED] + background >= window)
		return NULL;
	return fair_next_of(&q->queue, background < window / 2 ? PRIORITY_BACKGROUND : PRIORITY_WAITED);
}

/* It was queued with the cost that it has if all its pages are scattered. */
static void serve(struct store *s, struct store_read *r)
{
	struct queued_read *w = queued_of(r);
	struct reads *q = &s->reads;
	bool last = true;
	uint64_t cost;

	if (!w->reading)
		w->reading = read_begin(s, r);
	if (w->reading)
		cost = cost_of(s, read_submit_next(w->reading, &last));
	else
		cost = w->bytes = (uint32_t)cost_of(s, r->len);
	w->last = s->config.now(s->config.ctx);
	q->bytes[w->priority] += cost;
	fair_served(&q->queue, &w->turn, cost);
	if (last && w->turn.flow)
		fair_remove(&q->queue, &w->turn);
	if (!last && !w->hurried && read_is_awaited(w->reading)) {
		w->hurried = true;
		fair_hurry(&q->queue, r->file);
	}
}

static void pump(struct store *s)
{
	struct fair_item *turn;

	while ((turn = next(s)) != NULL)
		serve(s, read_of(turn));
}

static bool takes_turns(const struct store *s, const struct store_read *r)
{
	return !r->sums_only && (r->background || r->len > s->config.large_bytes);
}

static bool is_copy(const struct store_read *r)
{
	return r->background || r->wanted;
}

/* A program is better off at another replica if this disk is sick, or busy with copies, or if a piece hangs. */
bool store_read_progresses(const struct store *s, const struct store_read *r)
{
	const struct queued_read *w = (const void *)r->backend;
	const struct reads *q = &s->reads;
	const nsec_t now = s->config.now(s->config.ctx), stalls = is_copy(r) ? COPY_STALLS : PROGRAM_STALLS;

	if (!takes_turns(s, r) || (!w->turn.flow && now - w->last > stalls))
		return false;
	return is_copy(r) ? now - q->ended[0] <= stalls
	                  : now - q->ended[1] <= 2 * PIECE_MAY_TAKE && now - q->served <= stalls;
}

void store_read(struct store *s, struct store_read *r)
{
	struct queued_read *w = queued_of(r);

	*w = (struct queued_read){.priority = r->background ? PRIORITY_BACKGROUND : PRIORITY_WAITED};
	if (!r->background && !r->sums_only)
		s->reads.waited_at = s->config.now(s->config.ctx);
	if (!takes_turns(s, r)) {
		read_start(s, r);
		return;
	}
	r->data = (struct slice){0}; /* its owner may free these after store_close() */
	r->sums = NULL;
	fair_add(&s->reads.queue, &w->turn, r->file, w->priority, (r->len / PAGE_BYTES + 1) * cost_of(s, 0));
	pump(s);
}

/* Two pieces always fit. */
void read_queue_piece_done(struct store *s, struct store_read *r, uint64_t bytes, nsec_t took)
{
	struct reads *q = &s->reads;
	const uint64_t least = cost_of(s, 0), whole = s->config.window_bytes;

	q->ended[1] = q->ended[0];
	q->ended[0] = queued_of(r)->last = s->config.now(s->config.ctx);
	q->served = is_copy(r) ? q->served : q->ended[0];
	if (took <= PIECE_MAY_TAKE)
		q->withheld -= MIN(q->withheld, least / 4);
	else if (whole > 2 * least)
		q->withheld = MIN(q->withheld + (whole - q->withheld) / 8, whole - 2 * least);
	q->bytes[queued_of(r)->priority] -= cost_of(s, bytes);
	pump(s);
}

void read_queue_done(struct store *s, struct store_read *r)
{
	const struct queued_read *w = queued_of(r);

	if (!w->bytes)
		return;
	s->reads.bytes[w->priority] -= w->bytes;
	pump(s);
}

void read_queue_free(struct store *s)
{
	struct fair_queue *q = &s->reads.queue;

	while (!fair_empty(q))
		fair_remove(q, fair_next(q));
}
