/* When small records are sent. If nobody waits for them they leave after a few milliseconds, together with
 * what was written meanwhile: one message, one journal record and one sync serve many small writes, and
 * neighbours are merged. A flush calls file_hurry(), which sends them at once and lets them overtake. */
#include "access-server/volume/blocks/writer.h"

#define GATHER_FOR (4 * NSEC_MSEC)
#define GATHER_BYTES (256u << 10) /* in all blocks together */
/* A file with no more records than that between two flushes will soon be flushed again. */
#define EAGER_RECORDS 4

/* A file that is flushed after every few writes gains nothing by waiting, and its records are half-way when
 * the flush comes. */
static bool flush_expected(const struct file *f)
{
	return f->blocks.flush_asked && f->blocks.n - f->blocks.flush_asked <= EAGER_RECORDS;
}

void writer_flush_asked(struct file *f, uint64_t n)
{
	f->blocks.flush_asked = n;
}

enum priority record_priority(const struct record *r)
{
	const struct file *f = r->b->f;

	return r->n <= f->blocks.hurried || flush_expected(f) ? PRIORITY_WAITED : PRIORITY_BEHIND;
}

void block_coalesce(struct block *b, const struct record *r, uint32_t len)
{
	struct volume *v = b->f->v;

	if (r->len >= COALESCE_RECORD || r->op != WRITE_DATA || flush_expected(b->f)) {
		block_send(b);
		return;
	}
	if (!b->gathering)
		DL_APPEND2(v->blocks.coalescing, b, gprev, gnext);
	b->gathering = true;
	v->blocks.coalesced += len;
	if (v->blocks.coalesced >= GATHER_BYTES)
		writer_push(v);
	else if (!v->blocks.push.slot)
		timer_set(v, &v->blocks.push, v->now + GATHER_FOR);
}

void block_coalesced(struct block *b)
{
	if (!b->gathering)
		return;
	b->gathering = false;
	DL_DELETE2(b->f->v->blocks.coalescing, b, gprev, gnext);
}

void writer_push(struct volume *v)
{
	struct block *b;

	v->blocks.coalesced = 0;
	timer_stop(v, &v->blocks.push);
	while ((b = v->blocks.coalescing)) {
		block_coalesced(b);
		block_send(b);
	}
}

void file_hurry(struct file *f)
{
	struct volume *v = f->v;

	f->blocks.hurried = f->blocks.n;
	if (v->ops->expedite)
		v->ops->expedite(v->ctx, f->ino);
	writer_push(v);
}
