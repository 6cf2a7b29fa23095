/* Cutting a file, and making holes in it (trap A7).
 *
 * A cut is one atomic step here: a scan says which blocks lie beyond the new end. Then the attribute
 * record with the new size and the pending trim gets the next number, and a WRITE_ZERO of each block the
 * numbers after it. The zeros wait (record.gate) until the attribute record is flushed, so that no crash
 * leaves zeros under the old size; a recovery repeats a pending trim. A second cut waits for the first.
 * Opening a file that has data with O_TRUNC returns at once, and is durable two round trips later. */
#include "access-server/volume/io/ops.h"

static void zero_part(struct file *f, const struct scan_entry *e, uint64_t off, uint64_t end, uint64_t gate)
{
	uint64_t bytes = file_block_bytes(f), start = e->no * bytes;
	uint64_t from = MAX(off, start), to = MIN(end, start + bytes);
	struct block *b = scan_block(f, e);
	const bool inherits = from < clone_limit(f);
	const struct new_record zeros = {
	        .op = WRITE_ZERO, .off = (uint32_t)(from - start), .len = (uint32_t)(to - from), .gate = gate};

	if (from < to && !(e->holes && !b->records && !inherits))
		writer_add(b, &zeros);
}

static void resize_begins(struct file *f, struct vol_req *req, uint64_t size)
{
	entry_new(f, req, (struct row_entry){.kind = ENTRY_RESIZE, .off = size, .owed = true},
	          (struct slice){0});
}

static void cut(struct scan_op *op)
{
	struct file *f = op->f;
	struct vol_req *req = op->req;
	struct scan *s = op->scan;
	uint64_t size = req->op == VOL_OPEN ? 0 : req->size, bytes = file_block_bytes(f);
	const bool hides = size < clone_limit(f);

	if (f->inode.trim_from != UINT64_MAX || f->blocks.gate || !block_known(f, BLOCK_ATTR) ||
	    size >= f->inode.current.size) {
		scan_op_end(op);
		file_requeue(f, req); /* another truncate was faster */
		return;
	}
	read_ahead_end(f); /* what a clone inherits goes without a record */
	resize_begins(f, req, size);
	attr_resize(f, size);
	attr_touch(f);
	if (hides)
		clone_lower(f, size);
	if (s->n > 0 || hides) {
		trim_begin(f);
		for (unsigned i = 0; i < s->n; i++)
			zero_part(f, &s->entry[i], size, (s->entry[i].no + 1) * bytes, f->blocks.gate);
		trim_zeroed(f);
		file_hurry(f);
	} else {
		note_hole(f); /* no block shows that it has become shorter */
	}
	entry_applied(f);
	scan_op_end(op);
	setattr_after_truncate(f, req, 0);
	file_wake(f);
}

/* Others have appended since, or cut the file: an undo never makes it longer. */
static bool undo_is_late(const struct file *f, const struct vol_req *req)
{
	return req->flags & VOL_F_UNDO &&
	       (f->inode.current.size <= req->size || f->inode.current.size != req->len);
}

bool truncate_try(struct file *f, struct vol_req *req)
{
	uint64_t size = req->op == VOL_OPEN ? 0 : req->size, bytes = file_block_bytes(f);

	if (size > FILE_BYTES_MAX) {
		vol_complete(f->v, req, -EFBIG);
		return true;
	}
	if (killpriv_strip(f, req))
		return true;
	if (f->inode.trim_from != UINT64_MAX || f->blocks.gate || f->recovery.partial ||
	    !block_known(f, BLOCK_ATTR))
		return false;
	cache_filled(f, req);
	req->size_before = f->inode.current.size;
	if (undo_is_late(f, req)) {
		setattr_after_truncate(f, req, size == f->inode.current.size ? 0 : -EINTR);
		return true;
	}
	if (size < f->inode.current.size) {
		/* Up to the largest possible block, because a write may extend the file during the scan. */
		scan_op_start(f, req, size / bytes, FILE_BYTES_MAX / bytes - 1, cut);
		return true;
	}
	if (size > f->inode.current.size) {
		resize_begins(f, req, size);
		attr_resize(f, size);
		note_hole(f);
	}
	attr_touch(f);
	entry_applied(f);
	setattr_after_truncate(f, req, 0);
	return true;
}

/* --- FALLOCATE --- */

static uint64_t range_end(const struct vol_req *req)
{
	uint64_t end;

	return __builtin_add_overflow(req->off, req->len, &end) ? UINT64_MAX : end;
}

/* In a clone a punch also writes to blocks that have no record, or the base would show through (trap S21).
 * Their number is not bounded by anything stored. So all but the last PORTION are written before the request
 * proper, each portion once the one before is flushed. vol_req.seek_off says how far that has come. */
#define PORTION 4096

static uint64_t range_start(const struct vol_req *req)
{
	return MAX(req->off, req->seek_off);
}

static void zero_range(struct file *f, const struct scan *s, uint64_t off, uint64_t end)
{
	const uint64_t bytes = file_block_bytes(f);
	const uint64_t below = MIN(end, clone_limit(f));
	const struct scan_entry *e = s->entry;

	for (uint64_t no = off / bytes; off < below && no * bytes < below; no++) {
		const bool listed = e < s->entry + s->n && e->no == no;

		zero_part(f, listed ? e++ : &(struct scan_entry){.no = no}, off, end, 0);
	}
	for (; e < s->entry + s->n; e++)
		zero_part(f, e, off, end, 0);
}

static void punch_portion(struct scan_op *op)
{
	struct file *f = op->f;
	struct vol_req *req = op->req;
	const uint64_t end = (op->scan->last + 1) * file_block_bytes(f);

	writer_mark_recovery(f, false);
	zero_range(f, op->scan, range_start(req), end);
	attr_touch(f);
	/* A portion has no entry in the ledger, so earlier ones must not stay there for the size. */
	if (f->inode.size_dirty)
		(void)attr_write(f);
	file_hurry(f);
	req->seek_off = end;
	rs(req)->n = f->blocks.n;
	rs(req)->flags |= REQ_PORTION;
	scan_op_end(op);
	file_requeue(f, req);
}

/* `zeroed`: the blocks in its range; NULL if none is to be zeroed. */
static void allocate(struct file *f, struct vol_req *req, const struct scan *zeroed)
{
	const uint64_t off = range_start(req), end = range_end(req);
	const bool grows = !(req->flags & (VOL_F_KEEP_SIZE | VOL_F_PUNCH)) && end > f->inode.current.size;
	const enum entry_kind kind = !zeroed ? ENTRY_GROW : grows ? ENTRY_ZERO_AND_GROW : ENTRY_ZERO;

	req->size_before = f->inode.current.size;
	if (zeroed || grows)
		entry_new(f, req,
		          (struct row_entry){.kind = kind, .off = off, .len = end - off, .owed = true},
		          (struct slice){0});
	if (zeroed)
		zero_range(f, zeroed, off, end);
	if (grows)
		attr_resize(f, end);
	if (grows || (zeroed && end > ALIGN_DOWN(f->inode.current.size - 1, PAGE_BYTES)))
		note_hole(f);
	attr_touch(f);
	entry_applied(f);
	cache_filled(f, req);
	vol_complete(f->v, req, 0);
}

static void punch(struct scan_op *op)
{
	allocate(op->f, op->req, op->scan);
	scan_op_end(op);
}

/* Space that is allocated in so large pieces must be there now. It is not kept for the file (no replica has
 * a page without bytes), but who asks for more than there is learns it here, and not hours later. The
 * trash counts as free, since it gives way once the pages are written. */
#define ALLOCATE_ASKS_BYTES (64ull << 20)

enum { STEP_ROOM_UNKNOWN, STEP_ROOM };

static void on_room(struct file *f, struct vol_req *req, const struct msg *m, ticket_t ticket)
{
	uint64_t stored = f->blocks.pages * PAGE_BYTES; /* some of that may be in the range already */

	(void)ticket;
	if (!req)
		return;
	if (!m || m->type != MSG_TYPE_r_statfs || m->r_statfs.status != STATUS_OK ||
	    req->len <= stored || req->len - stored <= m->r_statfs.free + m->r_statfs.trash) {
		rs(req)->step = m ? STEP_ROOM : STEP_ROOM_UNKNOWN;
		file_requeue(f, req);
		return;
	}
	vol_complete(f->v, req, -ENOSPC);
}

static bool asks_for_room(struct file *f, struct vol_req *req)
{
	struct msg m = {.type = MSG_TYPE_q_statfs, .q_statfs.ino = f->ino};

	if (req->flags & (VOL_F_PUNCH | VOL_F_ZERO_RANGE | VOL_F_REPLAY) || req->len < ALLOCATE_ASKS_BYTES ||
	    rs(req)->step == STEP_ROOM)
		return false;
	req_call(f, req, &m, on_room);
	return true;
}

bool fallocate_try(struct file *f, struct vol_req *req)
{
	uint64_t off = range_start(req), end = range_end(req), bytes = file_block_bytes(f);
	bool taken;

	if (req->len == 0 || end > FILE_BYTES_MAX) {
		vol_complete(f->v, req, req->len == 0 ? -EINVAL : -EFBIG);
		return true;
	}
	if (asks_for_room(f, req) || killpriv_strip(f, req))
		return true;
	/* Blocks that recovery has not decided yet cannot be zeroed upon. */
	if (f->recovery.partial)
		return false;
	/* It may change the size, or the note on a hole at the end. */
	if (end + PAGE_BYTES > f->inode.current.size && !block_known(f, BLOCK_ATTR))
		return false;
	if (!(req->flags & (VOL_F_PUNCH | VOL_F_ZERO_RANGE)) || off >= f->inode.current.size) {
		allocate(f, req, NULL);
		return true;
	}
	if (rs(req)->flags & REQ_PORTION && !file_flushed(f, MIN(rs(req)->n, f->blocks.n)))
		return false;
	if (f->blocks.pinned && !lift_edges(f, req, off, end, &taken))
		return taken;
	if (MIN(end, clone_limit(f)) > (off / bytes + PORTION) * bytes)
		scan_op_start(f, req, off / bytes, off / bytes + PORTION - 1, punch_portion);
	else
		scan_op_start(f, req, off / bytes, (MIN(end, f->inode.current.size) - 1) / bytes, punch);
	return true;
}
