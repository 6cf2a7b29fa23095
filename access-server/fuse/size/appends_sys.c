/* The order of an append's pieces.
 *
 * A large asynchronous append arrives in pieces that travel at the same time, and several threads read
 * them. Each would go to the end of the file at its moment, so they are put in order first: the kernel
 * gives each piece the place where it expects the one before to end, beginning at the size that it has. No
 * other append of this machine comes between them. A piece that does not continue the last one goes once no
 * reading thread can have an earlier one. */
#include "access-server/fuse/fs_internal.h"

#include "common/base/clock.h"

#define PIECE_TAKES_MAX (200 * NSEC_MSEC) /* from the kernel to this server */
#define LOOK_SOON NSEC_MSEC

static void begin(struct known *k, struct call *c)
{
	c->append = k->appending = true;
	k->append_next = c->req.off + c->req.len;
	k->append_id = c->req.id;
}

/* Newer kernels send pieces at the same time also without O_DIRECT. */
static bool is_early(const struct known *k, const struct call *c)
{
	return saved_may_have_append(c->fs, k->ino, k->append_id, c->req.id);
}

/* Neither proves more than that: the kernel may have had another size when the call began. */
static bool may_be_first(const struct known *k, const struct call *c)
{
	return !k->size.known || c->req.off <= MAX(k->size.size, k->append_next);
}

static bool is_next(struct known *k, const struct call *c)
{
	if (k->append_shrinks != k->size.shrinks)
		append_reset(k);
	if (c->req.off == k->append_next && !k->run.failed) /* after a failure, a call begins further back */
		return true;
	return may_be_first(k, c) && !is_early(k, c);
}

static void look_after(struct fs *fs, nsec_t now, nsec_t pause)
{
	fs->appends_pause = pause;
	fs->appends_until = now + pause;
}

/* One piece at a time is submitted: the volume may carry out a later write first if the earlier one still
 * waits for something. */
bool append_holds(struct call *c)
{
	const struct vol_req *r = &c->req;
	bool append = r->op == VOL_WRITE && r->flags & VOL_F_APPEND && !c->cached;
	struct known *k = append ? known_find(c->fs, r->ino) : NULL;

	if (!k)
		return false;
	if (!k->appending && is_next(k, c)) {
		begin(k, c);
		return false;
	}
	DL_APPEND2(k->appends, c, wait_prev, wait_next);
	if (c->fs->appends_held++ == 0)
		look_after(c->fs, clock_boottime(), PIECE_TAKES_MAX);
	/* Any reading thread that runs can hold up an ordinary append too. */
	if (!k->appending && (may_be_first(k, c) || k->run.failed) && c->fs->appends_pause > LOOK_SOON)
		look_after(c->fs, clock_boottime(), LOOK_SOON);
	return true;
}

static struct call *first(const struct known *k)
{
	struct call *c, *least = k->appends;

	DL_FOREACH2(k->appends, c, wait_next)
		if (c->req.id < least->req.id)
			least = c;
	return least;
}

/* `late`: its place may be right after all, so it only waits for a piece that has left the kernel. */
static void submit_next(struct fs *fs, struct known *k, bool late)
{
	struct call *c = first(k);

	if (!c || k->appending || (!late && c->req.off > k->append_next))
		return;
	if ((late || c->req.off < k->append_next) && is_early(k, c))
		return;
	DL_DELETE2(k->appends, c, wait_prev, wait_next);
	fs->appends_held--;
	begin(k, c);
	call_submit(c);
}

void append_written(struct call *c, struct known *k)
{
	if (!c->append)
		return;
	c->append = k->appending = false;
	submit_next(c->fs, k, false);
}

nsec_t appends_watch(struct fs *fs, nsec_t now)
{
	struct known *k, *next;

	if (!fs->appends_held)
		return NSEC_NEVER;
	if (now < fs->appends_until)
		return fs->appends_until;
	HASH_ITER(hh, fs->known, k, next)
		submit_next(fs, k, true);
	look_after(fs, now, MIN(2 * fs->appends_pause, PIECE_TAKES_MAX));
	return fs->appends_until;
}

void append_reset(struct known *k)
{
	k->append_next = 0;
	k->append_shrinks = k->size.shrinks;
}
