/* Bytes in a cached page behind the size that the kernel has for the file.
 *
 * A page fault asks for no size. If another site has made the file longer, the READ of the last page brings
 * bytes that lie behind the end for this kernel: a *tail*. Newer kernels fill that part of the page with
 * zeros when a call here makes the file longer: a cached write behind the end before it is sent, fallocate(2)
 * and every SETATTR when the caller wakes up. A mapping would show these zeros, and write them back over the
 * other site's data.
 *
 * So a tail is noted, with a copy of its bytes, until its page has been dropped:
 *
 * - In a writeback, zeros in the tail are replaced by the bytes that were read.
 * - No program may have a reason to store zeros there meanwhile. So the page is dropped before a call returns
 *   that shows a larger size (tails.shown is the one before). After a SETATTR the kernel does that by itself.
 *
 * A caller that has seen the old size can still zero a page that is read anew. So the new size counts as
 * shown only when all such callers have returned, which an asker finds out by taking the inode's lock
 * (settle()). */
#include "access-server/fuse/fs_internal.h"

#include "common/base/hash.h"
#include "common/base/mem.h"

/* A cached write keeps its last page locked if that was not in the cache, which is not known here. */
#define LOCKED_AFTER NSEC_SEC

struct tail {
	struct tail *prev, *next;
	uint64_t from;     /* up to the end of its page */
	uint64_t read;     /* call.number of the READ */
	uint8_t *bytes;    /* NULL until that is answered; 0 where the file has been changed here since */
	uint32_t len;
	bool kernel_drops; /* before the SETATTR that was answered last returns */
};

static uint64_t page_end(const struct fs *fs, const struct tail *t)
{
	return ALIGN_UP(t->from, fs->page_bytes);
}

static void tail_free(struct known *k, struct tail *t)
{
	DL_DELETE(k->tails.list, t);
	mem_free(t->bytes);
	mem_free(t);
}

static bool covers(const struct vol_req *r, const struct tail *t)
{
	return r->off <= t->from && t->from < r->off + r->len;
}

bool tails_below(const struct known *k, uint64_t size)
{
	const struct tail *t;

	DL_FOREACH(k->tails.list, t)
		if (t->from < size)
			return true;
	return false;
}

/* --- the size that programs know of --- */

/* Attributes wait until the tails below it are gone. */
static void show(struct fs *fs, struct known *k, uint64_t size)
{
	const struct tail *t;

	if (size <= k->tails.shown)
		return;
	k->tails.shown = size;
	k->tails.shown_at = fs->stats.calls;
	DL_FOREACH(k->tails.list, t) {
		if (t->from >= size)
			continue;
		leftover_begins(k);
		drop_leftover(fs, k->ino, t->from, 1);
	}
}

/* All calls that changed the file have returned, except perhaps one that has arrived just now. */
static void callers_returned(struct fs *fs, struct known *k)
{
	struct tail *t, *next;

	DL_FOREACH_SAFE(k->tails.list, t, next)
		if (t->kernel_drops)
			tail_free(k, t);
	show(fs, k, k->tails.settling);
	k->tails.settling = 0;
}

/* The kernel has this size, or a sleeping caller will set it. */
static void settle(struct fs *fs, struct known *k, uint64_t size)
{
	k->tails.settling = size;
	if (size_ask_lock(fs, k->ino, ++k->tails.settles))
		leftover_begins(k);
	else
		callers_returned(fs, k);
}

void tails_locked(struct fs *fs, uint64_t ino, uint32_t number)
{
	struct known *k = known_find(fs, ino);

	if (k && k->tails.settling && number == k->tails.settles)
		callers_returned(fs, k);
	if (k && leftover_ends(k))
		size_pages_dropped(fs, ino);
}

void tails_size_seen(struct fs *fs, struct known *k, uint64_t size)
{
	if (k->tails.settling || size <= k->tails.shown)
		return;
	if (tails_below(k, size))
		settle(fs, k, size);
	else
		show(fs, k, size);
}

/* The caller will zero what lies behind its kernel's size when it wakes up. The file had `before` bytes. */
static void caller_grows(struct fs *fs, struct known *k, uint64_t before, uint64_t size)
{
	if (MIN(before, size) > k->tails.shown && k->tails.shown % fs->page_bytes)
		settle(fs, k, size);
	else
		show(fs, k, size);
}

void tails_size_set(struct call *c, struct known *k, uint64_t size)
{
	const bool cuts = c->req.op == VOL_OPEN || c->req.valid & VOL_ATTR_SIZE;
	struct tail *t;

	if (!S_ISREG(k->mode))
		return;
	DL_FOREACH(k->tails.list, t)
		t->kernel_drops = size != k->tails.shown;
	k->tails.shown = MIN(k->tails.shown, size);
	k->tails.shown_at = c->fs->stats.calls;
	caller_grows(c->fs, k, cuts ? c->req.size_before : size, size);
}

void tails_size_written(struct call *c, struct known *k, uint64_t end)
{
	caller_grows(c->fs, k, c->req.op == VOL_FALLOCATE ? c->req.size_before : 0, end);
}

/* The kernel ignores a smaller size if the question is older than its last change. */
static void shrink(struct call *c, struct known *k, uint64_t size)
{
	if (size >= k->tails.shown || c->number <= k->tails.shown_at || k->changers)
		return;
	k->tails.shown = size;
	k->tails.shown_at = c->fs->stats.calls;
}

void tails_size_told(struct call *c, struct known *k, uint64_t size)
{
	if (c->req.op == VOL_SETATTR)
		return;
	shrink(c, k, size);
	show(c->fs, k, size);
}

/* --- calls --- */

/* The kernel reads only pages that it does not have. */
static void read_begins(struct call *c, struct known *k)
{
	struct tail *t, *next;

	if (k->tails.settling && !k->changers && k->changer == c->thread)
		callers_returned(c->fs, k);
	DL_FOREACH_SAFE(k->tails.list, t, next)
		if (covers(&c->req, t))
			tail_free(k, t);
	if (k->tails.shown % c->fs->page_bytes == 0 || !covers(&c->req, &(struct tail){.from = k->tails.shown}))
		return;
	t = mem_new(sizeof(*t));
	t->from = k->tails.shown;
	t->read = c->number;
	DL_APPEND(k->tails.list, t);
}

static void restore(struct vol_req *writeback, const struct tail *t)
{
	const uint64_t end = MIN(t->from + t->len, writeback->off + writeback->len);

	for (uint64_t at = MAX(t->from, writeback->off); at < end; at++) {
		uint8_t *byte = writeback->data.buf->data + writeback->data.off + (at - writeback->off);

		if (*byte == 0)
			*byte = t->bytes[at - t->from];
	}
}

/* Damaged data keeps its checksum, so that the volume refuses it. */
static void restore_all(struct call *c, const struct known *k)
{
	struct vol_req *r = &c->req;
	const struct tail *t;

	if (!k->tails.list || (r->data_sum && r->data_sum != hash64(slice_data(r->data), r->data.len)))
		return;
	r->data_sum = 0;
	if (c->saved)
		saved_forget_sum(c->saved);
	DL_FOREACH(k->tails.list, t)
		restore(r, t);
}

/* From now on zeros in [off, end) may be the file's. */
static void forget_bytes(struct known *k, uint64_t off, uint64_t end)
{
	struct tail *t;

	DL_FOREACH(k->tails.list, t) {
		const uint64_t from = MAX(off, t->from), to = MIN(end, t->from + t->len);

		if (from < to)
			memset(t->bytes + (from - t->from), 0, to - from);
	}
}

void tails_begin(struct call *c)
{
	struct vol_req *r = &c->req;
	const bool reads = r->op == VOL_READ && c->cached;
	const bool empties = r->op == VOL_OPEN && r->flags & VOL_F_TRUNC;
	const bool concerns = reads || empties || c->changes || call_is_writeback(c);
	struct known *k = concerns ? known_find(c->fs, r->ino) : NULL;

	if (!k)
		return;
	if (reads) {
		read_begins(c, k);
		return;
	}
	if (call_is_writeback(c)) {
		restore_all(c, k);
		return;
	}
	callers_returned(c->fs, k); /* this one has the inode's lock */
	if (empties || (r->op == VOL_SETATTR && r->valid & VOL_ATTR_SIZE))
		forget_bytes(k, r->size, UINT64_MAX);
	else if (r->op == VOL_WRITE ? !(r->flags & VOL_F_APPEND) : r->flags & (VOL_F_PUNCH | VOL_F_ZERO_RANGE))
		forget_bytes(k, r->off, r->off + r->len);
}

static bool any_data(const uint8_t *p, size_t len)
{
	while (len > 0 && p[len - 1] == 0)
		len--;
	return len > 0;
}

void tails_read(struct call *c, struct known *k)
{
	const struct vol_req *r = &c->req;
	const uint64_t end = r->off + (r->rc ? 0 : r->out.len);
	struct tail *t;

	if (r->rc == 0 && r->out.len < r->len)
		shrink(c, k, end);
	DL_SEARCH_SCALAR(k->tails.list, t, read, c->number);
	if (!t)
		return;
	t->len = end > t->from ? (uint32_t)(MIN(end, page_end(c->fs, t)) - t->from) : 0;
	if (!t->len || !any_data(slice_data(r->out) + (t->from - r->off), t->len)) {
		tail_free(k, t);
		return;
	}
	t->bytes = mem_new(t->len);
	memcpy(t->bytes, slice_data(r->out) + (t->from - r->off), t->len);
}

bool tails_hold(struct call *c)
{
	const struct vol_req *r = &c->req;
	const bool writes = r->op == VOL_WRITE && c->changes;
	const bool allocates = r->op == VOL_FALLOCATE && !(r->flags & (VOL_F_KEEP_SIZE | VOL_F_PUNCH));
	struct known *k = r->rc == 0 && (writes || allocates) ? known_find(c->fs, r->ino) : NULL;
	const uint64_t end = r->off + (writes ? r->out_len : r->len);
	const struct tail *t;

	if (!k)
		return false;
	DL_FOREACH(k->tails.list, t) {
		const bool may_be_locked = writes && c->cached && end <= page_end(c->fs, t);

		if (t->from < end)
			drop_tail(c->fs, k->ino, t->from, c, may_be_locked ? LOCKED_AFTER : 0);
	}
	if (writes && end > k->tails.shown) { /* its zeroing came before it was sent */
		k->tails.shown = end;
		k->tails.shown_at = c->fs->stats.calls;
	}
	return tails_below(k, end);
}

void tails_dropped(struct known *k, const struct invalidation *in)
{
	const uint64_t page = in->fs->page_bytes;
	struct tail *t, *next;

	if (in->off == VOL_ATTRIBUTES_ONLY)
		return;
	DL_FOREACH_SAFE(k->tails.list, t, next)
		if (t->read <= in->calls && ALIGN_DOWN(in->off, page) <= t->from &&
		    (in->len == 0 || ALIGN_DOWN(t->from, page) < in->off + in->len))
			tail_free(k, t);
}

void tails_free(struct known *k)
{
	while (k->tails.list)
		tail_free(k, k->tails.list);
}
