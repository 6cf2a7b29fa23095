/* Keeps the kernel's page cache from having older data than the files.
 *
 * Data gets into the cache with answers to READ, and with writes through the cache. It is right as long as the
 * lease is held, and a recall makes the kernel drop it before the lease is given back. That leaves requests
 * which cross each other:
 *
 * - A READ or WRITE that is answered after the invalidation, while the lease is being given back. Its pages are
 *   dropped right after the answer (leftovers), and attributes wait for that (size_uv.c).
 * - A write past the cache. Cached pages in its range are dropped before it is answered. Linux does that by
 *   itself only for synchronous writes. Another program that reads past the cache may see the new bytes
 *   earlier, for example while the write is being synced. Its read waits for the same invalidation, because
 *   afterwards nobody may see the old bytes. Making a hole counts as such a write.
 * - A READ that overtakes a WRITE through the cache: the kernel dropped the written pages and read them again
 *   while the write was still waiting here. They are dropped before the write is answered, but not the range
 *   of the write itself, because the kernel keeps its last page locked until the answer.
 *
 * An invalidation waits for pages that are being read, and so for a READ that is under way. */
#include "access-server/fuse/fs_internal.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

#define QUIET NSEC_SEC

struct overtaking {
	struct overtaking *next;
	uint64_t off, len;
};

static bool overlap(const struct vol_req *a, const struct vol_req *b)
{
	return a->off < b->off + b->len && b->off < a->off + a->len;
}

/* Where it was done: an append reports its place afterwards. Until it is done a write has length 0 here,
 * since nobody can have read it. */
static struct vol_req done_at(const struct vol_req *r)
{
	bool writes = r->op == VOL_WRITE;

	return (struct vol_req){.off = writes ? r->out_off : r->off, .len = writes ? r->out_len : r->len};
}

static void note_overtaking(struct known *k, const struct call *read)
{
	struct call *w;

	DL_FOREACH2(k->writing, w, io_next) {
		struct overtaking *o;

		if (!overlap(&w->req, &read->req))
			continue;
		o = mem_new(sizeof(*o));
		*o = (struct overtaking){w->overtaken, read->req.off, read->req.len};
		w->overtaken = o;
	}
}

static void begin(struct call **list, struct call *c)
{
	c->among = list;
	DL_APPEND2(*list, c, io_prev, io_next);
}

static void end(struct call *c)
{
	if (c->among)
		DL_DELETE2(*c->among, c, io_prev, io_next);
	c->among = NULL;
}

/* True if it changes data that the kernel may have pages of, and the kernel does not change these itself. */
static bool is_uncached_change(const struct call *c)
{
	const struct vol_req *r = &c->req;

	return (r->op == VOL_WRITE && !c->cached && !call_is_writeback(c)) ||
	       (r->op == VOL_FALLOCATE && r->flags & (VOL_F_PUNCH | VOL_F_ZERO_RANGE));
}

/* A writeback does not count as a write: its data comes from the kernel's page, and reads wait for it. */
void pages_begin(struct call *c)
{
	bool cuts = c->req.op == VOL_SETATTR && c->req.valid & VOL_ATTR_SIZE;
	bool cached = c->cached && !call_is_writeback(c), changes = is_uncached_change(c);
	struct known *k = cuts || cached || changes ? known_find(c->fs, c->req.ino) : NULL;

	if (!k)
		return;
	if (changes) {
		begin(&k->changing, c);
		return;
	}
	if (cuts) {
		begin(&k->cutting, c);
	} else if (c->req.op == VOL_WRITE) {
		begin(&k->writing, c);
	} else {
		note_overtaking(k, c);
		begin(&k->reading, c);
	}
	recall_may_wait(c->fs, k);
}

/* If nobody has used the cache for a while, all pages of the file are dropped, so that later writes need not
 * drop any. */
static void empty_when_quiet(struct fs *fs, struct known *k, nsec_t now)
{
	if (k->emptying || k->reading || k->writing || now < k->cached_at + QUIET)
		return;
	k->emptying = true;
	drop_pages(fs, k->ino, 0, 0, NULL);
}

static bool may_have_pages(const struct known *k)
{
	return k->cached_at || k->reading;
}

static bool hold_uncached(struct call *c, struct known *k)
{
	struct vol_req at = done_at(&c->req);

	if (!may_have_pages(k) || (c->req.rc && !c->req.out_len) || at.len == 0)
		return false;
	drop_pages(c->fs, k->ino, at.off, at.len, c);
	empty_when_quiet(c->fs, k, clock_boottime());
	return true;
}

static bool hold_reader(struct call *c, const struct known *k)
{
	const struct call *w;

	if (!may_have_pages(k))
		return false;
	DL_FOREACH2(k->changing, w, io_next) {
		struct vol_req at = done_at(&w->req);

		if (!overlap(&at, &c->req))
			continue;
		drop_pages(c->fs, k->ino, c->req.off, c->req.len, c);
		return true;
	}
	return false;
}

static bool hold_overtaken(struct call *c)
{
	struct overtaking *o;
	bool any = c->overtaken != NULL;

	while ((o = c->overtaken)) {
		c->overtaken = o->next;
		drop_overtaken(c->fs, c->req.ino, o->off, o->len, c);
		mem_free(o);
	}
	return any;
}

bool pages_hold(struct call *c)
{
	const struct vol_req *r = &c->req;
	bool writes = r->op == VOL_WRITE && !call_is_writeback(c), reads = r->op == VOL_READ && !c->cached;
	struct known *k = writes || reads || is_uncached_change(c) ? known_find(c->fs, r->ino) : NULL;

	if (!k)
		return false;
	if (reads)
		return r->rc == 0 && hold_reader(c, k);
	if (c->cached)
		end(c);
	if (writes)
		append_written(c, k);
	return c->cached ? hold_overtaken(c) : hold_uncached(c, k);
}

static void answered(struct call *c)
{
	struct known *k = c->cached ? known_find(c->fs, c->req.ino) : NULL;

	end(c);
	if (k && c->req.op == VOL_READ)
		tails_read(c, k);
	if (!k || c->req.rc)
		return;
	k->cached_at = clock_boottime();
	if (!c->req.no_cache || (c->bulk_read && c->req.as_of_seq))
		return;
	leftover_begins(k);
	if (c->req.remote) {
		look_answered(c);
		return;
	}
	drop_leftover(c->fs, k->ino, c->req.off, c->req.len);
}

void pages_answered(struct call *c)
{
	answered(c);
	if (c->bulk_read)
		bulk_read_answered(c);
}

void pages_dropped(struct fs *fs, struct invalidation *in)
{
	struct known *k = known_find(fs, in->ino);

	recall_ends(fs, k, in);
	if (!k)
		return;
	tails_dropped(k, in);
	if (in->off == 0 && in->len == 0) {
		k->emptying = false;
		if (!k->reading && !k->writing && k->cached_at < in->since)
			k->cached_at = 0;
	}
	if (in->leftover && leftover_ends(k))
		size_pages_dropped(fs, in->ino);
}

void pages_forget(struct known *k)
{
	struct call **list[] = {&k->reading, &k->writing, &k->cutting, &k->changing};

	for (unsigned i = 0; i < ARRAY_LEN(list); i++)
		while (*list[i])
			end(*list[i]);
}

void pages_call_free(struct call *c)
{
	struct overtaking *o;

	end(c);
	while ((o = c->overtaken)) {
		c->overtaken = o->next;
		mem_free(o);
	}
}
