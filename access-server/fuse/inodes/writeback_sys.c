/* Pages dirtied through a mapping, on their way from the kernel to the volume.
 *
 * The kernel does not say when a page becomes dirty, so it may happen under a shared lease. The page is
 * then written when that lease is recalled: the invalidation waits for the write, the write for an
 * exclusive lease, and that for the invalidation. Therefore a writeback is answered as soon as its bytes
 * are copied. The volume gets it as usual, and whoever could tell the difference waits until it is done:
 * reads and writes of the same bytes, syncs, cuts, and the closing of the inode's handles.
 *
 * That includes writes, and above all later writebacks, because the volume carries out a write that has
 * all it needs before an older one that still waits for a block or for room. If the kernel sends two at
 * once, either may win; but an older one that was answered counts as written for the kernel.
 *
 * With half of the memory in use the answer waits as well. Otherwise everything that a program stores to a
 * mapping would end up here (P8), for the kernel lets it go on as soon as its pages are clean. While the
 * kernel drops any pages no answer is kept back, since that may wait for any writeback.
 *
 * An error is kept for the next fsync, as the kernel keeps its own. The first close after it reports it,
 * too, but any program may close a file that it only looked at: that does not tell the writer that all is
 * well. */
#include "access-server/fuse/fs_internal.h"

#include "common/base/mem.h"

#define PLACES 64

struct writeback {
	UT_hash_handle hh;
	uint64_t ino;
	unsigned pending;            /* how many are not done, including those that wait for an older one */
	struct call *begun[PLACES];  /* the same ones, by their offset: place_of() */
	int error;                   /* reported by the next fsync, */
	bool told;                   /* ... and by one close before it, which sets this */
	struct row_error *row;       /* both, for a successor */
	struct call *waiting;
};

static struct writeback *find(struct fs *fs, uint64_t ino)
{
	struct writeback *w;

	HASH_FIND(hh, fs->writebacks, &ino, sizeof(ino), w);
	return w;
}

static struct writeback *get(struct fs *fs, uint64_t ino)
{
	struct writeback *w = find(fs, ino);

	if (!w) {
		w = mem_new(sizeof(*w));
		w->ino = ino;
		HASH_ADD(hh, fs->writebacks, ino, sizeof(w->ino), w);
	}
	return w;
}

/* An error that was reported stays in the ledger until the next commit, which is after the answer. */
static void keep_error(struct fs *fs, struct writeback *w)
{
	const struct row_error row = {.ino = w->ino, .rc = w->error, .told = w->told};

	if (!w->error) {
		ledger_drop(fs->config.ledger, w->row);
		w->row = NULL;
		return;
	}
	w->row = ledger_replace(fs->config.ledger, w->row, ROW_WRITEBACK_ERROR, &row, sizeof(row));
}

void writebacks_inherit(struct fs *fs)
{
	const struct ledger_rows rows = ledger_inherited(fs->config.ledger, ROW_WRITEBACK_ERROR);

	for (size_t i = 0; i < rows.n; i++) {
		struct row_error *row = rows.row[i];
		struct writeback *w = get(fs, row->ino);

		w->error = row->rc;
		w->told = row->told;
		w->row = row;
	}
}

static void free_if_unused(struct fs *fs, struct writeback *w)
{
	if (w->pending || w->waiting || w->error)
		return;
	HASH_DEL(fs->writebacks, w);
	mem_free(w);
}

/* Two places are as far apart as the longest request is long. */
static struct call **place_of(struct writeback *w, uint64_t off)
{
	return &w->begun[off / FS_REQUEST_BYTES_MAX % PLACES];
}

/* True if an older writeback with some of the same bytes is not done. */
static bool overtakes(struct writeback *w, const struct call *c)
{
	uint64_t off = c->req.off, end = off + c->req.len;
	uint64_t at = off - MIN(off, (uint64_t)FS_REQUEST_BYTES_MAX);
	const struct call *b;

	for (at = ALIGN_DOWN(at, FS_REQUEST_BYTES_MAX); at < end; at += FS_REQUEST_BYTES_MAX)
		DL_FOREACH2(*place_of(w, at), b, begun_next)
			if (b->number < c->number && b->req.off < end && off < b->req.off + b->req.len)
				return true;
	return false;
}

/* Later ones do not count: while a program stores to a mapping there is always one. */
static bool any_older(const struct writeback *w, const struct call *c)
{
	for (unsigned i = 0; i < PLACES; i++)
		if (w->begun[i] && w->begun[i]->number < c->number)
			return true;
	return false;
}

static bool must_wait(struct writeback *w, const struct call *c)
{
	const unsigned in_catalog = SETATTR_MODE | SETATTR_UID | SETATTR_GID;

	if (!w->pending)
		return false;
	switch ((int)c->req.op) {
	case VOL_READ:
	case VOL_WRITE:
		return overtakes(w, c);
	case VOL_OPEN:
		return (c->req.flags & VOL_F_TRUNC) != 0;
	case VOL_SETATTR: /* The size, and times that a late write would change again. */
		return c->req.valid & VOL_ATTR_SIZE || (c->req.valid & ~in_catalog && any_older(w, c));
	default:
		return vol_op_has(c->req.op, TRAIT_CHANGES_DATA) ||
		       (vol_op_has(c->req.op, TRAIT_READS_DATA | TRAIT_AFTER_WRITES) && any_older(w, c));
	}
}

static void answer(struct call *c)
{
	call_answered(c);
	fuse_reply_write(c->fuse, c->req.len);
	c->fuse = NULL;
	c->fs->unanswered--;
}

void writebacks_answer(struct fs *fs)
{
	struct call *c;

	if (!fs->unanswered)
		return;
	DL_FOREACH(fs->calls, c)
		if (c->fuse && call_is_writeback(c))
			answer(c);
}

static void on_written(struct call *c)
{
	struct fs *fs = c->fs;
	struct writeback *w = find(fs, c->req.ino);
	struct call *next, *after;

	if (c->fuse)
		answer(c);
	CHECK(w);
	CHECK(w->pending > 0);
	w->pending--;
	DL_DELETE2(*place_of(w, c->req.off), c, begun_prev, begun_next);
	if (c->req.rc && known_find(fs, c->req.ino)) {
		w->error = c->req.rc;
		w->told = false;
		keep_error(fs, w);
		ledger_commit(fs->config.ledger);
	}
	DL_FOREACH_SAFE2(w->waiting, next, after, wait_next) {
		if (must_wait(w, next))
			continue;
		DL_DELETE2(w->waiting, next, wait_prev, wait_next);
		next->waits = false;
		call_submit(next);
	}
	free_if_unused(fs, w);
}

void writeback_begin(struct call *c)
{
	struct fs *fs = c->fs;
	struct writeback *w = get(fs, c->req.ino);

	w->pending++;
	DL_APPEND2(*place_of(w, c->req.off), c, begun_prev, begun_next);
	c->reply = on_written;
	fs->unanswered++;
	if (fs->dropping || iobuf_used() <= iobuf_budget() / 2)
		answer(c);
}

bool writeback_holds(struct call *c)
{
	struct writeback *w = c->fs->writebacks ? find(c->fs, c->req.ino) : NULL;

	if (!w || !must_wait(w, c))
		return false;
	c->waits = true;
	DL_APPEND2(w->waiting, c, wait_prev, wait_next);
	return true;
}

void writeback_leave(struct call *c)
{
	struct writeback *w = find(c->fs, c->req.ino);

	DL_DELETE2(w->waiting, c, wait_prev, wait_next);
	c->waits = false;
}

int writeback_error(struct fs *fs, uint64_t ino, bool sync)
{
	struct writeback *w = fs->writebacks ? find(fs, ino) : NULL;
	int error;

	if (!w || (w->told && !sync))
		return 0;
	error = w->error;
	w->told = true;
	keep_error(fs, w);
	if (sync)
		writeback_forget(fs, ino);
	return error;
}

bool writeback_any(struct fs *fs, uint64_t ino)
{
	return fs->writebacks && find(fs, ino);
}

void writeback_forget(struct fs *fs, uint64_t ino)
{
	struct writeback *w = fs->writebacks ? find(fs, ino) : NULL;

	if (!w)
		return;
	w->error = 0;
	keep_error(fs, w);
	free_if_unused(fs, w);
}

uint64_t fs_unwritten(const struct fs *fs)
{
	const struct call *c;
	uint64_t bytes = 0;

	DL_FOREACH(fs->calls, c)
		if (!c->fuse && call_is_writeback(c))
			bytes += c->req.len;
	return bytes;
}

void writebacks_free(struct fs *fs)
{
	struct writeback *w, *next;

	HASH_ITER(hh, fs->writebacks, w, next) {
		HASH_DEL(fs->writebacks, w);
		mem_free(w);
	}
}
