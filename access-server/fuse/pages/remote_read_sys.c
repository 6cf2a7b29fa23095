/* Pages that were read through the server that holds the file (volume/io/remote_read.c).
 *
 * They are old as soon as that server writes again, so they leave the kernel's cache at once. But whoever
 * reads them has to wake up first: if they are gone by then, Linux reads them again, another round trip. So
 * they go with the reader's next call, or after a moment. Attributes wait for that, and with them every other
 * read(2). A mapping reads without asking, and could keep them: it takes the lease.
 *
 * Before each read(2) the kernel asks for the size. The bytes that come along with it (vol_prefetch) wait here
 * for the READ that follows at once, and serve no other call. */
#include "access-server/fuse/fs_internal.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

#define WAKES_WITHIN (3 * NSEC_MSEC)
#define READS_WITHIN (10 * NSEC_MSEC)

struct look {
	struct look *prev, *next;
	uint64_t ino, off, len;
	pid_t reader;
	nsec_t until;
	bool awaits_read;            /* there are no pages yet; what it may have: */
	struct vol_prefetch prefetch;
	uint64_t told;               /* known.newest.told, unless others were told something since */
};

static void end(struct fs *fs, struct look *l)
{
	struct known *k = known_find(fs, l->ino);

	DL_DELETE(fs->looks, l);
	iobuf_put(l->prefetch.data.buf);
	if (!l->awaits_read) {
		if (k && k->reader == l->reader)
			k->reader = 0;
		drop_leftover(fs, l->ino, l->off, l->len);
	}
	mem_free(l);
}

static struct look *begin(struct call *c, nsec_t within)
{
	struct look *l = mem_new(sizeof(*l));

	l->ino = c->req.ino;
	l->reader = c->thread;
	l->until = clock_boottime() + within;
	DL_APPEND(c->fs->looks, l);
	return l;
}

void look_begins(struct call *c)
{
	struct vol_req *r = &c->req;
	bool asks = r->op == VOL_GETATTR && r->flags & VOL_F_READ_FOLLOWS;
	bool reads = r->op == VOL_READ && c->cached;
	struct known *k = asks || reads ? known_find(c->fs, r->ino) : NULL;
	struct look *l, *next;

	DL_FOREACH_SAFE(c->fs->looks, l, next) {
		if (l->reader != c->thread)
			continue;
		if (l->awaits_read && reads && k && l->ino == r->ino && l->told == k->newest.told) {
			r->prefetch = l->prefetch;
			l->prefetch.data = (struct slice){0};
		}
		end(c->fs, l);
	}
	if (asks && k) {
		k->reader = c->thread;
		r->prefetch.len = next_read_guess(&k->next_read, &r->prefetch.off);
	} else if (reads && (!k || k->reader != c->thread)) {
		r->flags |= VOL_F_NEEDS_LEASE;
	}
	if (reads && k)
		next_read_note(&k->next_read, r->off, r->len);
	else if (r->op == VOL_OPEN && (k = known_find(c->fs, r->ino)))
		k->next_read = (struct next_read){0};
	bulk_read_begins(c);
}

void look_told(struct call *c)
{
	const struct known *k = c->req.prefetch.data.buf ? known_find(c->fs, c->req.ino) : NULL;
	struct look *l;

	bulk_read_told(c);
	if (!k || k->newest.told >= c->number)
		return;
	l = begin(c, READS_WITHIN);
	l->awaits_read = true;
	l->prefetch = c->req.prefetch;
	c->req.prefetch.data = (struct slice){0};
	l->told = c->fs->stats.calls;
}

/* Others were told attributes while it was under way: they may be waiting for its pages, which can be older. */
bool look_is_late(struct call *c)
{
	struct vol_req *r = &c->req;
	const struct known *k = c->cached && r->remote ? known_find(c->fs, r->ino) : NULL;

	if (k && r->as_of_seq)
		return bulk_read_is_late(c, k);
	if (!k || k->newest.told < c->number)
		return false;
	iobuf_put(r->out.buf);
	r->out = (struct slice){0};
	r->flags |= VOL_F_NEEDS_LEASE;
	call_submit(c);
	return true;
}

void look_answered(struct call *c)
{
	struct look *l = begin(c, WAKES_WITHIN);

	l->off = c->req.off;
	l->len = c->req.len;
}

nsec_t fs_looks_until(const struct fs *fs)
{
	nsec_t until = bulk_reads_until(fs);
	const struct look *l;

	DL_FOREACH(fs->looks, l)
		until = MIN(until, l->until);
	return until;
}

nsec_t looks_watch(struct fs *fs, nsec_t now)
{
	struct look *l, *next;

	DL_FOREACH_SAFE(fs->looks, l, next)
		if (l->until <= now)
			end(fs, l);
	bulk_reads_watch(fs, now);
	return fs_looks_until(fs);
}

void looks_free(struct fs *fs)
{
	struct look *l, *next;

	DL_FOREACH_SAFE(fs->looks, l, next) {
		DL_DELETE(fs->looks, l);
		iobuf_put(l->prefetch.data.buf);
		mem_free(l);
	}
	bulk_reads_free(fs);
}
