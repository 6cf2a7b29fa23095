/* Large reads through the page cache while another server writes the file (volume/io/leaseless.c).
 *
 * One read(2) is a GETATTR and then several READs, and other threads may do the same meanwhile. A page must not
 * serve a call that began after the holder was asked for it. So:
 *
 * - attributes wait (known.leftovers) until the READs under way are answered and their pages are dropped. The
 *   threads of a program thus read in rounds;
 * - a READ goes by versions that are not older than any question for attributes that was answered. They came
 *   with the last of these, so a read(2) costs one round trip. If attributes left all the same while it was
 *   under way, it is done again;
 * - pages are dropped with the thread's next other call, or when it has had the time to copy them.
 *
 * The kernel does not say whether a READ is for a mapping, which needs a lease. It counts as part of a read(2)
 * if its thread has just asked for the size to read, and has gone on reading without a lease since. */
#include "access-server/fuse/fs_internal.h"

#include "access-server/fuse/device/caller.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#define WAKES_WITHIN (3 * NSEC_MSEC)  /* doubles with each pause */
#define PAUSES_MAX 4                  /* who then wants pages again does not copy them: it maps them */
#define COPIES_IN (100 * NSEC_MSEC)   /* ... unless it has had less processor time than this since */
#define KEPT_MAX (50 * NSEC_MSEC)     /* pages, and versions that came with attributes */
#define GOES_ON_WITHIN (250 * NSEC_MSEC)
#define SLOW (500 * NSEC_MSEC)        /* attributes wait for a second at most */
#define AGAIN_MAX 2

/* A thread in a read(2) of one file. */
struct bulk_read {
	struct bulk_read *prev, *next;
	uint64_t ino;
	pid_t thread;
	nsec_t told_at, active_at;
	bool over;         /* a READ was answered otherwise: further ones are not taken for a read(2) */
	bool returned;     /* the thread has made another call */
	unsigned reads;    /* under way; each counts in known.leftovers */
	unsigned pauses;
	nsec_t cpu_before; /* its processor time after the last of these; 0: not read yet */
	uint64_t from, to; /* pages to be dropped; they count once */
	nsec_t cached_at;  /* the oldest of them */
};

static struct bulk_read *find(const struct call *c, uint64_t ino)
{
	struct bulk_read *r;

	DL_FOREACH(c->fs->bulk_reads, r)
		if (r->ino == ino && r->thread == c->thread)
			return r;
	return NULL;
}

static void drop(struct fs *fs, struct bulk_read *r)
{
	if (r->to > r->from)
		drop_leftover(fs, r->ino, r->from, r->to - r->from);
	r->from = r->to = 0;
}

void bulk_read_told(struct call *c)
{
	const bool reads = c->req.op == VOL_GETATTR && c->req.flags & VOL_F_READ_FOLLOWS;
	struct bulk_read *r = reads ? find(c, c->req.ino) : NULL;

	if (!r && reads && c->req.remote) {
		r = mem_new(sizeof(*r));
		r->ino = c->req.ino;
		r->thread = c->thread;
		DL_APPEND(c->fs->bulk_reads, r);
	}
	if (!r)
		return;
	r->told_at = r->active_at = clock_boottime();
	r->over = !c->req.remote;
	r->returned = false;
	r->pauses = 0;
	r->cpu_before = 0;
}

void bulk_read_begins(struct call *c)
{
	struct bulk_read *r = c->req.op == VOL_READ ? find(c, c->req.ino) : NULL;
	struct known *k = r && !r->over ? known_find(c->fs, r->ino) : NULL;

	if (c->req.op != VOL_READ)
		DL_FOREACH(c->fs->bulk_reads, r)
			if (r->thread == c->thread) {
				r->returned = true;
				drop(c->fs, r);
			}
	if (!k)
		return;
	c->bulk_read_since = r->active_at = clock_boottime();
	c->req.flags &= ~(unsigned)VOL_F_NEEDS_LEASE;
	c->req.since_seq = !r->pauses && r->active_at < r->told_at + KEPT_MAX ? k->told_seq : 0;
	if (!c->cached)
		return;
	c->bulk_read = r;
	r->reads++;
	leftover_begins(k);
}

bool bulk_read_is_late(struct call *c, const struct known *k)
{
	struct vol_req *req = &c->req;
	const nsec_t now = clock_boottime();
	const bool slow = c->bulk_read && c->fs->sizes.questions && now > c->bulk_read_since + SLOW;

	if (req->as_of_seq >= k->told_seq && !slow)
		return false;
	iobuf_put(req->out.buf);
	iobuf_put(req->prefetch.data.buf);
	req->out = req->prefetch.data = (struct slice){0};
	req->since_seq = 0;
	req->flags |= c->again++ >= AGAIN_MAX ? VOL_F_NEEDS_LEASE : 0;
	c->bulk_read_since = now;
	call_submit(c);
	return true;
}

static void keep(struct bulk_read *r, const struct vol_req *req)
{
	if (r->to == r->from) {
		r->from = req->off;
		r->cached_at = r->active_at;
	}
	r->from = MIN(r->from, req->off);
	r->to = MAX(r->to, req->off + req->len);
}

void bulk_read_answered(struct call *c)
{
	struct bulk_read *r = c->bulk_read;
	struct known *k = known_find(c->fs, c->req.ino);
	const bool leaves_pages = c->req.rc == 0 && c->req.as_of_seq;
	const bool counts_on = leaves_pages && r->to == r->from;

	c->bulk_read = NULL;
	r->reads--;
	r->active_at = clock_boottime();
	r->over |= !c->req.as_of_seq;
	if (leaves_pages)
		keep(r, &c->req);
	if (r->returned)
		drop(c->fs, r);
	if (!counts_on && k && leftover_ends(k))
		size_pages_dropped(c->fs, k->ino);
}

/* A byte takes about a nanosecond to copy. */
static nsec_t due(const struct bulk_read *r)
{
	const nsec_t copied = r->active_at + (WAKES_WITHIN << r->pauses) + (nsec_t)(r->to - r->from);

	if (r->to > r->from)
		return r->reads ? r->cached_at + KEPT_MAX : MIN(copied, r->cached_at + KEPT_MAX);
	return r->reads ? NSEC_NEVER : r->active_at + GOES_ON_WITHIN;
}

nsec_t bulk_reads_until(const struct fs *fs)
{
	nsec_t until = NSEC_NEVER;
	const struct bulk_read *r;

	DL_FOREACH(fs->bulk_reads, r)
		until = MIN(until, due(r));
	return until;
}

/* On a busy host a thread pauses in the middle of a read(2), because it gets no processor. */
static bool is_starved(struct bulk_read *r)
{
	const nsec_t used = caller_cpu_time(r->thread);

	if (!r->cpu_before)
		r->cpu_before = used;
	return used && used < r->cpu_before + COPIES_IN && caller_runnable(r->thread);
}

void bulk_reads_watch(struct fs *fs, nsec_t now)
{
	struct bulk_read *r, *next;

	DL_FOREACH_SAFE(fs->bulk_reads, r, next) {
		if (due(r) > now)
			continue;
		if (r->to == r->from) {
			DL_DELETE(fs->bulk_reads, r);
			mem_free(r);
			continue;
		}
		r->over |= r->reads == 0 && r->pauses == PAUSES_MAX && !is_starved(r);
		r->pauses += r->reads == 0 && r->pauses < PAUSES_MAX;
		drop(fs, r);
	}
}

void bulk_reads_free(struct fs *fs)
{
	struct bulk_read *r, *next;

	DL_FOREACH_SAFE(fs->bulk_reads, r, next) {
		DL_DELETE(fs->bulk_reads, r);
		mem_free(r);
	}
}
