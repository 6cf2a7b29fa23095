/* Failure, disk requests, and work that must wait for the loop. */
#include "core-server/store/state.h"

#include <stdio.h>

#include "common/base/trace.h"

#define COMMIT_AGAIN_AFTER NSEC_SEC

/* Final: from here on everything is answered with the first error. */
void store_fail(struct store *s, int rc, const char *fmt, ...)
{
	va_list ap;

	if (s->failed)
		return;
	if (!s->config.read_only || !s->serving) /* a rescue goes on with the rest of the index */
		s->failed = rc == -ENOSPC ? -EIO : rc;
	va_start(ap, fmt);
	(void)vsnprintf(s->why, sizeof(s->why), fmt, ap);
	va_end(ap);
	TRACE("store.failed rc", -rc, 0, 0, 0);
	if (s->serving || store_uncounted(s))
		store_kick(s);
}

void store_forget_failure(struct store *s)
{
	s->failed = 0;
}

const char *store_why(const struct store *s)
{
	return s->why;
}

bool store_failed(const struct store *s)
{
	return s->failed != 0;
}

int store_error(const struct store *s)
{
	return s->failed;
}

bool store_uncounted(const struct store *s)
{
	return s->early.told && !s->serving;
}

bool store_starved(const struct store *s)
{
	return disk_starved(s->disk) || (kv_commit_left(s->kv) && !s->failed) || store_uncounted(s);
}

/* Where the index has its blocks reserved, -ENOSPC may be a failed sync on a disk that is nearly full.
 * Its bound is set at the start, so no waiting helps against that. */
bool store_commit_waits(struct store *s, int rc, void (*done)(void *store, int rc))
{
	if (rc == -EFBIG)
		store_fail(s, rc, "the index has reached its bound, a quarter of the capacity; nothing is "
		           "lost: raise capacity in the server's configuration, and start it again");
	if (rc != -ENOSPC || s->disk->in_place || !kv_commit_left(s->kv))
		return false;
	s->engine.committed = done;
	s->engine.commit_at = s->config.now(s->config.ctx) + COMMIT_AGAIN_AFTER;
	return true;
}

nsec_t store_retry(struct store *s, nsec_t now)
{
	struct engine *e = &s->engine;
	const nsec_t due = disk_tick(s->disk, now);
	void (*done)(void *store, int rc) = e->committed;

	if (!done || s->failed)
		return due;
	if (now < e->commit_at)
		return MIN(due, e->commit_at);
	if (kv_committing(s->kv)) /* the index grows */
		return MIN(due, now + COMMIT_AGAIN_AFTER);
	e->committed = NULL;
	kv_commit_again(s->kv, done, s);
	return due;
}

static void on_nop(struct disk_req *io)
{
	struct store *s = io->owner;
	struct engine *e = &s->engine;
	struct later *l;
	bool kick = e->kick;

	e->nop_busy = false;
	e->kick = false;
	for (struct later *last = e->later ? e->later->prev : NULL; last && (l = e->later) != NULL;) {
		DL_DELETE(e->later, l);
		l->fn(l);
		if (l == last)
			break;
	}
	if (e->later)
		store_kick(s);
	if (kick)
		e->step(s);
}

void store_kick(struct store *s)
{
	s->engine.kick = true;
	if (s->engine.nop_busy)
		return;
	s->engine.nop_busy = true;
	store_io(s, &s->engine.nop, DISK_NOP, NULL, 0, NULL, 0, on_nop);
}

void store_later(struct store *s, struct later *l)
{
	DL_APPEND(s->engine.later, l);
	store_kick(s);
}

static struct disk_req io_of(struct store *s, enum disk_op op, struct disk_file *f, uint64_t off, void *p,
                             size_t len, void (*done)(struct disk_req *))
{
	return (struct disk_req){
		.op = op,
		.file = f,
		.off = off,
		.len = len,
		.iov = {{p, len}},
		.iovs = p ? 1 : 0,
		.done = done,
		.owner = s,
	};
}

void store_io(struct store *s, struct disk_req *r, enum disk_op op, struct disk_file *f, uint64_t off,
              void *p, size_t len, void (*done)(struct disk_req *))
{
	*r = io_of(s, op, f, off, p, len, done);
	disk_submit(s->disk, r);
}

void store_io_durable(struct store *s, struct disk_req *r, struct disk_file *f, uint64_t off, void *p,
                      size_t len, void (*done)(struct disk_req *))
{
	*r = io_of(s, DISK_WRITE, f, off, p, len, done);
	r->durable = true;
	disk_submit(s->disk, r);
}
