/* WRITE: a request becomes records as soon as everything for it is there at once: the versions of
 * its blocks, promised space on a quorum of each (trap B7), and room in the buffer (buffer.c). Until
 * then it waits and keeps no state, so a recall finds nothing half done. */
#include "access-server/volume/io/ops.h"

struct piece {
	uint64_t no;
	uint32_t off, len;
};

/* The part of [off, end) in block `no`. */
static struct piece piece_of(const struct file *f, uint64_t no, uint64_t off, uint64_t end)
{
	uint64_t bytes = file_block_bytes(f), start = no * bytes;
	uint64_t from = MAX(off, start), to = MIN(end, start + bytes);

	return (struct piece){no, (uint32_t)(from - start), (uint32_t)(to - from)};
}

/* Is there enough space for all blocks of [off, end) together? 1: yes; 0: not yet; -ENOSPC. It is not enough
 * to ask for each block alone: some could then never be flushed, and the file never be given back. */
static int space_ready(struct file *f, uint64_t off, uint64_t end)
{
	uint64_t bytes = file_block_bytes(f), first = off / bytes, no;
	int rc = 1, all = 1;

	for (no = first; no * bytes < end && rc >= 0; no++) {
		struct piece p = piece_of(f, no, off, end);
		struct block *b = block_find(f, no);
		uint8_t stale = block_stale(f, b);

		rc = space_check(f, b->server, stale, block_cost(p.off, p.len));
		all = MIN(all, rc);
		if ((no + 1) * bytes < end)
			space_claim(f->v, b->server, stale, block_cost(p.off, p.len));
	}
	while (no-- > first + 1)
		space_unclaim(f->v, block_find(f, no - 1)->server);
	return all;
}

/* 1: all blocks of [off, end) are known, and *room says if there is space. 0: not yet. A replay was accepted
 * long ago and cannot be refused: its records claim the promise of that time (writer.c). */
static int blocks_ready(struct file *f, const struct vol_req *req, uint64_t off, uint64_t end, bool *room)
{
	uint64_t bytes = file_block_bytes(f);
	bool known = true;
	int rc;

	for (uint64_t no = off / bytes; no * bytes < end; no++) {
		if (recovery_block_waits(f, no) || !block_known(f, no))
			known = false;
	}
	if (!known)
		return 0;
	rc = req->flags & VOL_F_REPLAY ? 1 : space_ready(f, off, end);
	*room = rc > 0;
	return rc < 0 ? rc : 1;
}

/* The most that the file can grow by [off, end), as blocks/usage.c counts. */
static uint64_t pages_added(struct file *f, uint64_t off, uint64_t end)
{
	const uint64_t bytes = file_block_bytes(f);
	uint64_t pages = 0;

	for (uint64_t no = off / bytes; no * bytes < end; no++) {
		const struct piece p = piece_of(f, no, off, end);

		if (f->blocks.pinned && f->blocks.pinned->keep) {
			pages += block_cost(p.off, p.len) / PAGE_BYTES; /* new or retained (trap S24) */
			continue;
		}
		pages += MIN(block_cost(p.off, p.len) / PAGE_BYTES,
		             bytes / PAGE_BYTES - MIN(bytes / PAGE_BYTES, block_find(f, no)->pages));
	}
	return pages;
}

static bool may_overwrite(const struct file *f, const struct vol_req *req, uint64_t off, uint64_t end)
{
	const uint64_t size = f->inode.current.size;

	return off == req->off && off < size && end <= ALIGN_UP(size, PAGE_BYTES) && !f->recovery.partial;
}

/* True: the quota has room for the write, or it needs none (trap J4). Otherwise *taken is as op_try() says.
 * Before it is refused, the file's earlier records are waited for: they may be discards. */
static bool quota_admits(struct file *f, struct vol_req *req, uint64_t off, bool *taken)
{
	const uint64_t end = off + req->data.len, pages = pages_added(f, off, end);
	struct req_state *s = rs(req);
	enum quota_verdict verdict = quota_judge(f, pages);

	*taken = false;
	if (verdict == QUOTA_FITS || s->flags & REQ_OVERWRITES)
		return true;
	if (verdict == QUOTA_WAITS)
		return false;
	if (!(s->flags & REQ_GROWS)) {
		s->n = f->blocks.n;
		if (may_overwrite(f, req, off, end)) {
			seek_hole_under(f, req);
			*taken = true;
			return false;
		}
		s->flags |= REQ_GROWS;
	}
	if (!file_flushed(f, MIN(s->n, f->blocks.n))) {
		file_hurry(f);
		return false;
	}
	*taken = quota_ask(f, pages) == QUOTA_FULL;
	if (*taken)
		vol_complete(f->v, req, -ENOSPC);
	return false;
}

/* Asks for space while the lease is being asked for. */
void write_ahead(struct file *f)
{
	server_id_t server[SLOTS];

	if (!file_regular(f))
		return; /* for other types f->blocks.site may be meaningless */
	for (struct vol_req *req = f->engine.waiting; req; req = rs(req)->next) {
		if (req->op != VOL_WRITE || !file_place(f, req->off / file_block_bytes(f), server))
			continue;
		for (unsigned i = 0; i < SLOTS && server[i]; i++)
			space_want(f->v, peer_get(f->v, server[i]), 0);
		return;
	}
}

static void write_pieces(struct file *f, struct slice data, const uint64_t *sums, uint64_t off, bool unowed)
{
	const struct spread s = file_project(f->ino) ? limits_spread(f, data.len) : (struct spread){0};
	const uint64_t bytes = file_block_bytes(f), end = off + data.len;

	for (uint64_t at = off; at < end;) {
		const uint64_t stop = s.bytes ? MIN(end, (at / s.bytes + 1) * s.bytes) : end;
		const struct piece p = piece_of(f, at / bytes, at, stop);
		struct new_record w = {
			.op = WRITE_DATA, .off = p.off, .len = p.len, .unowed = unowed, .reserved = true};

		w.due = s.bytes ? f->v->now + s.time * (nsec_t)(at - off) / data.len : 0;
		w.data = (struct slice){iobuf_get(data.buf), data.off + (uint32_t)(at - off), p.len};
		w.page_sums = sums ? sums + (at - off) / PAGE_BYTES : NULL;
		writer_add(block_find(f, p.no), &w);
		at += p.len;
	}
}

/* A durable write sends the attribute record at the same time, so that both take one round trip. */
static void write_done(struct file *f, struct vol_req *req, bool unowed)
{
	if (f->inode.size_dirty || ((req->flags & VOL_F_SYNC) && flush_takes_times(f)))
		attr_write_with(f, unowed);
	flush_wait(f, req, f->blocks.n);
}

/* Takes a reference to the data, or copies a small write out of a large buffer, so that this gets free. Data
 * for an entry is also copied if it would not outlive the process. */
static bool own_data(const struct volume *v, struct slice in, struct slice *out)
{
	const bool lasts = !v->config.ledger || in.len <= ENTRY_INLINE_MAX || iobuf_place(in.buf);
	struct iobuf *copy;

	if (lasts && (in.len >= in.buf->size / 4 || in.buf->size <= PAGE_BYTES)) {
		*out = (struct slice){iobuf_get(in.buf), in.off, in.len};
		return true;
	}
	copy = iobuf_new_shared(in.len);
	if (!copy)
		return false;
	memcpy(copy->data, slice_data(in), in.len);
	*out = (struct slice){copy, 0, in.len};
	return true;
}

/* Takes the reference of `data`. */
static void write_now(struct file *f, struct vol_req *req, struct slice data, uint64_t off, bool unowed)
{
	const bool attr_unowed = unowed && !f->inode.size_dirty && !f->inode.times_set;
	const uint64_t end = off + data.len;
	struct volume *v = f->v;

	req->out_off = off;
	req->out_len = data.len;
	entry_new(f, req, (struct row_entry){.kind = ENTRY_WRITE, .off = off, .len = data.len, .owed = !unowed},
	          data);
	write_pieces(f, data, write_page_sums(f, req), off, unowed);
	iobuf_put(data.buf);
	attr_touch(f);
	if (end > f->inode.current.size)
		attr_resize(f, end);
	else if (!unowed)
		attr_owed(f, end);
	entry_applied(f);
	v->stats.writes++;
	f->io.written_at = v->now;
	if (req->flags & VOL_F_WRITEBACK)
		mapped_written(f);
	cache_filled(f, req);
	if (req->flags & (VOL_F_DSYNC | VOL_F_SYNC))
		write_done(f, req, attr_unowed);
	else
		vol_complete(v, req, 0);
}

bool write_try(struct file *f, struct vol_req *req)
{
	struct volume *v = f->v;
	bool append = req->flags & VOL_F_APPEND;
	uint64_t off = append ? f->inode.current.size : req->off, end;
	bool durable = (req->flags & (VOL_F_DSYNC | VOL_F_SYNC)) != 0, room = false, taken;
	struct slice data;
	int rc;

	/* The kernel writes a page up to the size that it has, which another site may have cut since. */
	if (req->flags & VOL_F_WRITEBACK)
		write_shorten(req, f->inode.current.size - MIN(off, f->inode.current.size));
	if (off < FILE_BYTES_MAX) /* writes as much as fits */
		write_shorten(req, FILE_BYTES_MAX - off);
	if (req->data.len == 0 || __builtin_add_overflow(off, req->data.len, &end) || end > FILE_BYTES_MAX) {
		vol_complete(v, req, req->data.len == 0 ? 0 : -EFBIG);
		return true;
	}
	if (killpriv_strip(f, req))
		return true;
	if (recovery_refuses(f, off, end) || unreadable_in_part(f, off, end)) {
		vol_complete(v, req, -EIO);
		return true;
	}
	if (f->recovery.partial && end > f->inode.current.size)
		return false;
	rc = blocks_ready(f, req, off, end, &room);
	if (rc < 0) {
		vol_complete(v, req, rc);
		return true;
	}
	if (!block_known(f, BLOCK_ATTR) && (durable || end > f->inode.current.size))
		return false;
	if (rc == 0)
		return false;
	if (file_project(f->ino) && !(req->flags & VOL_F_REPLAY) && !quota_admits(f, req, off, &taken))
		return taken;
	if (!room)
		return space_wait(f, req);
	if (f->blocks.pinned && !lift_edges(f, req, off, end, &taken))
		return taken;
	if (!buffer_has_room(f, req) || !own_data(v, req->data, &data)) {
		buffer_wait(f, req);
		return true;
	}
	if (!write_page_sums(f, req) && !write_intact(req, data)) {
		iobuf_put(data.buf);
		damage_log(f, off, data.len);
		vol_complete(v, req, -EIO);
		return true;
	}
	/* Nobody is told of a durable write before it is flushed, and it can be done again (reclaim.c). */
	write_now(f, req, data, off, durable && !append);
	return true;
}
