/* The order of reads. Small ones that somebody waits for go to the disk at once. Large ones and those of the
 * background take turns, file by file, so that the disk has no more than a window of them: it serves in the
 * order of arrival. A read that waits here has no buffer yet, and delays no checkpoint. */
#include "core-server/store/state.h"

#define READ_LEAST_SHARE 64u /* of the window: a small read takes the disk's time, too */

struct queued_read {         /* in store_read.backend */
	struct fair_item turn;
	uint64_t bytes;      /* counted in reads.bytes; 0: it did not queue */
	enum priority priority;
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

/* The background gets half of the window at most, since writes want the disk as well. */
static struct fair_item *next(struct store *s)
{
	struct reads *q = &s->reads;
	uint64_t background = q->bytes[PRIORITY_BACKGROUND], window = s->config.window_bytes;

	if (q->bytes[PRIORITY_WAITED] + background >= window)
		return NULL;
	return fair_next_of(&q->queue, background < window / 2 ? PRIORITY_BACKGROUND : PRIORITY_WAITED);
}

static void pump(struct store *s)
{
	struct reads *q = &s->reads;
	struct fair_item *turn;

	while ((turn = next(s)) != NULL) {
		struct store_read *r = read_of(turn);

		fair_served(&q->queue, turn, turn->left);
		q->bytes[queued_of(r)->priority] += queued_of(r)->bytes;
		read_start(s, r);
	}
}

void store_read(struct store *s, struct store_read *r)
{
	struct queued_read *w = queued_of(r);

	w->bytes = 0;
	if (!r->background && !r->sums_only)
		s->reads.waited_at = s->config.now(s->config.ctx);
	if (r->sums_only || (!r->background && r->len <= s->config.large_bytes)) {
		read_start(s, r);
		return;
	}
	r->data = (struct slice){0}; /* its owner may free these after store_close() */
	r->sums = NULL;
	w->bytes = MAX(r->len, DIV_UP(s->config.window_bytes, READ_LEAST_SHARE));
	w->priority = r->background ? PRIORITY_BACKGROUND : PRIORITY_WAITED;
	fair_add(&s->reads.queue, &w->turn, r->file, w->priority, w->bytes);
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
