/* Recalls that would wait for a call of this very site.
 *
 * Before a lease is given back, the kernel drops its pages. Linux cannot drop pages that are locked:
 *
 * - the pages of a READ that is not answered, which may wait for an older writeback;
 * - the last page of a write through the page cache, if the write fills only part of it and the page was not
 *   read before;
 * - while a change of the file's size waits: dirty pages of mappings, which are not written during that time
 *   (fuse_set_nowrite()).
 *
 * Under the exclusive lease such calls go on. Under a shared one they wait for the exclusive lease, which
 * another site gets first, and that site would wait for this recall. So the volume is told that the pages are
 * gone as soon as all others are, since nobody can read a locked page. Only while a change of size waits is it
 * unknown which pages remain: reads through the page cache wait for these (`leftovers`, size_uv.c), but
 * programs that read from a mapping may see them. */
#include "access-server/fuse/fs_internal.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/mem.h"

#define HELD_AFTER (2 * NSEC_MSEC) /* most recalls take less */

void recall_begins(struct fs *fs, struct known *k, struct invalidation *in)
{
	k->recall = in;
	if (k->reading || k->writing || k->cutting)
		recall_may_wait(fs, k);
}

void recall_may_wait(struct fs *fs, struct known *k)
{
	struct invalidation *in = k->recall;

	if (!in)
		return;
	if (!in->look_at)
		DL_APPEND2(fs->recalls, in, held_prev, held_next);
	in->look_at = clock_boottime() + HELD_AFTER;
}

static void leave(struct fs *fs, struct invalidation *in)
{
	if (in->look_at)
		DL_DELETE2(fs->recalls, in, held_prev, held_next);
	in->look_at = 0;
}

void recall_ends(struct fs *fs, struct known *k, struct invalidation *in)
{
	leave(fs, in);
	if (k && k->recall == in)
		k->recall = NULL;
}

static void let_go(struct fs *fs, struct known *k)
{
	struct invalidation *in = k->recall;
	uint64_t cookie = in->cookie;

	recall_ends(fs, k, in);
	in->cookie = 0;
	if (!in->leftover)
		leftover_begins(k);
	in->leftover = true;
	drop_attributes(fs, k->ino);
	vol_invalidated(fs->volume, cookie);
}

void recall_others_dropped(struct fs *fs, const struct invalidation *others)
{
	struct known *k = known_find(fs, others->ino);

	if (k && k->recall && k->recall->cookie == others->recall)
		let_go(fs, k);
}

static int by_place(const void *a, const void *b)
{
	const struct pages *x = a, *y = b;

	return x->from < y->from ? -1 : x->from > y->from;
}

/* Lists the pages that calls keep locked. */
static unsigned list_locked(const struct known *k, struct pages *list)
{
	const struct call *c;
	unsigned n = 0;

	DL_FOREACH2(k->reading, c, io_next) {
		if (c->waits && list)
			list[n] = (struct pages){c->req.off, c->req.off + c->req.len};
		n += c->waits;
	}
	DL_FOREACH2(k->writing, c, io_next) {
		if (list)
			list[n] = (struct pages){c->req.off + c->req.len - 1, c->req.off + c->req.len};
		n++;
	}
	return n;
}

/* Drops all pages that are not locked: `list` first has the locked ones, then the ranges between them. */
static void drop_others(struct fs *fs, struct known *k, unsigned n)
{
	struct pages *list = mem_new_array(n + 1, sizeof(*list));
	uint64_t from = 0;

	list_locked(k, list);
	qsort(list, n, sizeof(*list), by_place);
	for (unsigned i = 0; i < n; i++) {
		uint64_t end = MAX(from, ALIGN_UP(list[i].end, fs->page_bytes));

		list[i] = (struct pages){from, ALIGN_DOWN(list[i].from, fs->page_bytes)};
		from = end;
	}
	list[n] = (struct pages){from, UINT64_MAX};
	drop_ranges(fs, k->ino, list, n + 1, k->recall->cookie);
}

static void look(struct fs *fs, struct invalidation *in, nsec_t now)
{
	struct known *k = known_find(fs, in->ino);
	unsigned locked = k ? list_locked(k, NULL) : 0;

	if (!k || k->recall != in) {
		leave(fs, in);
	} else if (vol_has_write_lease(fs->volume, k->ino) || (!locked && !k->cutting)) {
		in->look_at = now + MAX(now - in->since, HELD_AFTER);
	} else if (k->cutting) {
		let_go(fs, k);
	} else {
		leave(fs, in);
		drop_others(fs, k, locked);
	}
}

nsec_t recalls_watch(struct fs *fs, nsec_t now)
{
	struct invalidation *in, *next;
	nsec_t due = NSEC_NEVER;

	DL_FOREACH_SAFE2(fs->recalls, in, next, held_next)
		if (now >= in->look_at)
			look(fs, in, now);
	DL_FOREACH2(fs->recalls, in, held_next)
		due = MIN(due, in->look_at);
	return due;
}
