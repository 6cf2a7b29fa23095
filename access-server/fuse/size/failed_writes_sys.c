/* The kernel's truncate after a failed write.
 *
 * If an asynchronous write past the page cache would have made a file longer and fails, the kernel cuts the
 * file to the size that it has (fuse_do_truncate()). That would cut off what other sites have appended. It
 * comes after the answer to the write's last piece, however late, and looks like an ftruncate of the program.
 *
 * So a truncate is suspect if it is the thread's next call after a failed write, through the same handle, and
 * to a size that the kernel may have. It may remove only bytes that the writes before it have put there.
 * Otherwise it gets EINTR, which the kernel ignores. A program repeats its call, and then it is carried out.
 *
 * Nothing tells the pieces of one write from several writes, so all that ascend count as one run. */
#include "access-server/fuse/fs_internal.h"

static bool bypasses_cache(const struct call *c)
{
	return c->req.op == VOL_WRITE && !c->cached && !call_is_writeback(c);
}

static void keep(struct fs *fs, struct known *k)
{
	const struct row_undo row = {k->ino, k->run.handle, kernel_size_least(&k->size), k->size.size, 0};

	k->undo = ledger_replace(fs->config.ledger, k->undo, ROW_UNDO, &row, sizeof(row));
	ledger_commit(fs->config.ledger);
}

/* The next append begins where the failed one did. */
static void failure_is_over(struct known *k)
{
	if (k->run.failed)
		append_reset(k);
	k->run.failed = false;
}

void failed_writes_forget(struct fs *fs, struct known *k)
{
	failure_is_over(k);
	if (!k->undo)
		return;
	ledger_drop(fs->config.ledger, k->undo);
	ledger_commit(fs->config.ledger);
	k->undo = NULL;
}

static void inherit_failure(struct known *k, uint64_t handle)
{
	k->run = (struct write_run){.handle = handle, .foreign = k->foreign_changes - 1, .failed = true};
}

void failed_writes_inherit(struct fs *fs)
{
	const struct ledger_rows rows = ledger_inherited(fs->config.ledger, ROW_UNDO);

	for (size_t i = 0; i < rows.n; i++) {
		struct row_undo *row = rows.row[i];
		struct known *k = vol_handle_writes(fs->volume, row->handle) ? known_find(fs, row->ino) : NULL;

		/* An earlier release drops only the oldest row, so others may be out of date. */
		ledger_drop(fs->config.ledger, k ? k->undo : row);
		if (!k)
			continue;
		k->undo = row;
		inherit_failure(k, row->handle);
	}
}

void failed_writes_refused(struct fs *fs, uint64_t ino, uint64_t handle)
{
	struct known *k = known_find(fs, ino);

	if (!k)
		return;
	inherit_failure(k, handle);
	keep(fs, k);
}

/* Several threads read requests, so only the kernel's numbers say which one is later. */
static void write_arrived(struct call *c, struct known *k)
{
	const struct vol_req *r = &c->req;

	if (r->id < k->run.id)
		return;
	if (r->handle != k->run.handle || r->off < k->run.end) {
		failed_writes_forget(c->fs, k);
		k->run = (struct write_run){.handle = r->handle,
		                            .first_id = r->id,
		                            .shrinks = k->size.shrinks,
		                            .foreign = k->foreign_changes};
		kernel_size_narrow(&k->size);
	}
	k->run.id = r->id;
	k->run.thread = c->thread;
	k->run.end = r->off + r->len;
}

/* A write that a predecessor has left may be older than the failed one that it has answered. */
static bool may_be_older(const struct call *c, const struct known *k)
{
	return c->req.flags & VOL_F_RESUBMITTED && k->run.failed && k->run.id == 0;
}

/* The call has the inode's lock, or closes the handle, so the writes before it have returned. */
static void end_run(struct fs *fs, struct known *k)
{
	failed_writes_forget(fs, k);
	k->run.end = UINT64_MAX;
}

/* Of an inherited failure, the caller is not known. */
static bool is_suspect(const struct call *c, const struct known *k)
{
	const struct vol_req *r = &c->req;
	const bool by_writer = k->run.id == 0 || (r->handle == k->run.handle && c->thread == k->run.thread);

	return k->run.failed && r->valid == VOL_ATTR_SIZE && by_writer &&
	       r->size >= kernel_size_least(&k->size) && r->size <= kernel_size_most(&k->size);
}

/* Once the file has become shorter, the kernel's size may lie within a write that has succeeded. */
static bool cuts_own_bytes(const struct known *k, uint64_t size)
{
	return size >= k->run.written_from && k->run.foreign == k->foreign_changes &&
	       k->run.shrinks == k->size.shrinks;
}

/* The kernel holds the inode's lock until it has cut, so no other truncate comes before. */
static void truncate_arrived(struct call *c, struct known *k)
{
	struct vol_req *r = &c->req;

	if (!is_suspect(c, k)) {
		end_run(c->fs, k);
		return;
	}
	r->flags |= VOL_F_UNDO;
	r->len = cuts_own_bytes(k, r->size) ? k->run.written_to : 0;
}

/* A read into the page cache may be the page fault of a later piece. */
static bool shows_return(const struct call *c, const struct known *k)
{
	return c->thread && c->thread == k->run.thread && c->req.id > k->run.id && !c->cached &&
	       c->req.op != VOL_WRITE;
}

void failed_writes_begin(struct call *c)
{
	const struct vol_req *r = &c->req;
	struct known *k = known_if_awake(c->fs, r->ino);

	if (!k)
		return;
	if (bypasses_cache(c) && may_be_older(c, k))
		k->run.shared |= r->handle != k->run.handle;
	else if (bypasses_cache(c))
		write_arrived(c, k);
	else if (r->op == VOL_SETATTR && r->valid & VOL_ATTR_SIZE)
		truncate_arrived(c, k);
	else if (r->op == VOL_FALLOCATE || (r->op == VOL_CLOSE && r->handle == k->run.handle && !k->run.shared))
		end_run(c->fs, k);
	else if (!k->run.failed || shows_return(c, k))
		failed_writes_forget(c->fs, k);
}

/* An append that went elsewhere than the kernel believes does not count, unless it follows a failed piece:
 * the kernel's size may lie within it. */
static void note_written(struct write_run *run, const struct vol_req *r)
{
	const uint64_t end = r->out_off + r->out_len;

	if (run->failed && run->written_to > 0 && r->out_off == run->written_to) {
		run->written_to = end;
	} else if (r->out_off != r->off) {
		run->written_from = run->written_to = 0;
	} else if (end == run->written_from) {
		run->written_from = r->off;
	} else {
		run->written_from = r->off == run->written_to ? run->written_from : r->off;
		run->written_to = end;
	}
}

/* To the kernel, a short asynchronous write has failed too. */
static void write_done(struct call *c, struct known *k)
{
	const struct vol_req *r = &c->req;
	const bool failed = r->rc || r->out_len < r->len;

	if (r->handle != k->run.handle)
		return;
	if (!r->rc && r->id >= k->run.first_id)
		note_written(&k->run, r);
	if (!failed)
		return;
	k->run.failed = true;
	keep(c->fs, k);
}

void failed_writes_done(struct call *c)
{
	const struct vol_req *r = &c->req;
	struct known *k = bypasses_cache(c) || r->flags & VOL_F_UNDO ? known_find(c->fs, r->ino) : NULL;

	if (!k)
		return;
	if (r->op == VOL_WRITE) {
		write_done(c, k);
		return;
	}
	failure_is_over(k); /* the row stays for a successor that gets this call again */
	k->run.end = UINT64_MAX;
	if (r->rc)
		kernel_size_doubted(&k->size);
}
