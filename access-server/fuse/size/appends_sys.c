/* What the kernel does with writes that bypass the page cache and make a file longer.
 *
 * A large asynchronous append arrives in pieces that travel at the same time, and several threads read
 * them. Each would go to the end of the file at its moment, so they are put in order first: the kernel
 * gives each piece the place where it expects the one before to end, beginning at the size that it has. No
 * other append of this machine comes between them. If that size is not known, or a piece has waited long, it
 * goes once no reading thread can have an earlier one.
 *
 * If such a write fails, the kernel cuts the file to the size that it has (fuse_do_truncate()). That looks
 * like an ftruncate through the same handle, and would cut off what other sites have appended meanwhile.
 * It may remove only what the failed write itself has left, which is nothing if somebody else has made or cut
 * the end of the file since. */
#include "access-server/fuse/fs_internal.h"

#include <fcntl.h>

#include "common/base/clock.h"

#define PIECE_TAKES_MAX (200 * NSEC_MSEC) /* from the kernel to this server */
#define UNDONE_WITHIN NSEC_SEC

static void begin(struct known *k, struct call *c)
{
	c->append = k->appending = true;
	k->append_next = c->req.off + c->req.len;
	k->append_id = c->req.id;
}

/* Without O_DIRECT the kernel sends one piece after the other. */
static bool is_early(const struct known *k, const struct call *c)
{
	return c->fi.flags & O_DIRECT && saved_may_have_append(c->fs, k->ino, k->append_id, c->req.id);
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
	if (!k->appending && (k->size.known ? r->off <= MAX(k->size.size, k->append_next) : !is_early(k, c))) {
		begin(k, c);
		return false;
	}
	DL_APPEND2(k->appends, c, wait_prev, wait_next);
	if (c->fs->appends_held++ == 0)
		c->fs->appends_until = clock_boottime() + PIECE_TAKES_MAX;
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

	if (!c || k->appending || (late ? is_early(k, c) : c->req.off > k->append_next))
		return;
	DL_DELETE2(k->appends, c, wait_prev, wait_next);
	fs->appends_held--;
	begin(k, c);
	call_submit(c);
}

/* Pieces of one call lie side by side. What came right before them through the same handle stays: the kernel
 * does not cut the file there. */
static void note_piece(struct known *k, const struct vol_req *r)
{
	struct pieces *p = &k->pieces;
	uint64_t end = r->off + r->data.len;

	if (p->handle != r->handle || r->off > p->end || end < p->off)
		*p = (struct pieces){r->handle, r->off, end, 0};
	p->off = MIN(p->off, r->off);
	p->end = MAX(p->end, end);
	if (r->rc == 0)
		p->written_to = MAX(p->written_to, r->out_off + r->out_len);
}

/* Only the last one outlives the server: the kernel's cut follows the answer at once. */
static void keep_undo(struct fs *fs, const struct known *k)
{
	const struct row_undo row = {k->ino, k->undo, k->undo_size, k->size.size,
	                             k->pieces.handle == k->undo ? k->pieces.written_to : 0};

	fs->inherited.undo = ledger_replace(fs->config.ledger, fs->inherited.undo, ROW_UNDO, &row, sizeof(row));
	fs->inherited.undo_until = k->undo_until;
	ledger_commit(fs->config.ledger);
}

void appends_inherit(struct fs *fs)
{
	const struct ledger_rows rows = ledger_inherited(fs->config.ledger, ROW_UNDO);
	struct row_undo *row = fs->inherited.undo = rows.n ? rows.row[0] : NULL;
	struct known *k = row ? known_find(fs, row->ino) : NULL;

	fs->inherited.undo_until = clock_boottime() + UNDONE_WITHIN;
	if (!k)
		return;
	k->undo = k->pieces.handle = row->handle;
	k->undo_size = row->size;
	k->size.size = row->kernel_size;
	k->pieces.written_to = row->written_to;
	k->undo_until = fs->inherited.undo_until;
}

/* The kernel is to have the true size before it cuts the file to what it has. This call has the lock that an
 * asker would wait for. */
static bool expect_undo(struct call *c, struct known *k)
{
	struct fs *fs = c->fs;
	uint64_t ino = c->req.ino;
	bool within = k->size.known && c->req.off + c->req.len <= k->size.size;
	struct msg_r_inode attr;

	if (c->cached || within || !vol_leased_attr(c->fs->volume, c->req.ino, &attr))
		return false;
	k->undo = c->req.handle;
	k->undo_thread = c->thread;
	k->undo_size = attr.size;
	k->undo_until = clock_boottime() + UNDONE_WITHIN;
	keep_undo(fs, k);
	kernel_size_awake(&k->size, k->size.callers);
	if (!size_awaits(c, &attr))
		return false;
	size_unlocked(fs, ino); /* it may be answered already, and gone */
	return true;
}

bool append_written(struct call *c)
{
	const struct vol_req *r = &c->req;
	struct known *k = known_find(c->fs, r->ino);

	if (!k)
		return false;
	if (c->append) {
		c->append = k->appending = false;
		submit_next(c->fs, k, false);
	}
	if (!c->cached)
		note_piece(k, r);
	return r->rc && expect_undo(c, k);
}

/* The kernel cuts to the size that it has when the caller wakes up. */
static bool is_kernels_size(const struct known *k, uint64_t size)
{
	return size == k->undo_size || size == k->size.size;
}

/* The kernel does not cut after every failed write. If it does, that is the thread's next call but for more
 * pieces, and no other truncate comes before. */
void append_undo(struct call *c)
{
	struct vol_req *r = &c->req;
	const bool cuts = r->op == VOL_SETATTR && r->valid & VOL_ATTR_SIZE;
	const bool matters = cuts || (c->fs->inherited.undo && r->op != VOL_WRITE);
	struct known *k = matters ? known_find(c->fs, r->ino) : NULL;
	const uint64_t handle = k ? k->undo : 0;

	if (!handle || !(cuts || (c->thread && c->thread == k->undo_thread)))
		return;
	k->undo = 0;
	if (!cuts || r->valid != VOL_ATTR_SIZE || r->handle != handle || !is_kernels_size(k, r->size) ||
	    clock_boottime() >= k->undo_until)
		return;
	r->flags |= VOL_F_UNDO;
	r->len = k->pieces.handle == r->handle ? k->pieces.written_to : 0;
}

nsec_t appends_watch(struct fs *fs, nsec_t now)
{
	struct known *k, *next;

	if (fs->inherited.undo && now >= fs->inherited.undo_until) {
		ledger_drop(fs->config.ledger, fs->inherited.undo);
		fs->inherited.undo = NULL;
	}
	if (!fs->appends_held)
		return NSEC_NEVER;
	if (now < fs->appends_until)
		return fs->appends_until;
	HASH_ITER(hh, fs->known, k, next)
		submit_next(fs, k, true);
	fs->appends_until = now + PIECE_TAKES_MAX;
	return fs->appends_until;
}

void append_reset(struct known *k)
{
	k->append_next = 0;
}
