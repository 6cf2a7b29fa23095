/* SEEK_DATA and SEEK_HOLE: a scan finds out which blocks exist. Then the present bits of one block after
 * another are read (reads of checksums only), with records on their way laid over them, page by page.
 *
 * What programs look for is usually near: the first scan covers a few blocks, each further one twice as
 * many.
 *
 * For another site (VOL_F_FOR_REMOTE, leaseless.c) a block that has any page counts as data. The search for a
 * hole pauses after a few scans: it ends with -EAGAIN and the place to go on from.
 *
 * A snapshot has data where its base has, and a clone there too (trap S22), also if it was punched since.
 *
 * A write at its project's quota searches its range for a hole, and then starts again (trap J4). */
#include "access-server/volume/io/ops.h"

#define WINDOW 256
#define LENT_BLOCKS (3 * WINDOW) /* the lists of all sites cross the links that the writer needs */

static void look(struct scan_op *op);

static void finish(struct scan_op *op, int rc, uint64_t pos)
{
	struct file *f = op->f;
	struct vol_req *req = op->req;

	const uint64_t base_at = op->base_at;

	scan_op_end(op);
	if (req->op == VOL_WRITE) {
		rs(req)->flags |= pos >= MIN(req->off + req->data.len, f->inode.current.size) ? REQ_OVERWRITES
		                                                                              : REQ_GROWS;
		file_requeue(f, req);
		return;
	}
	req->seek_off = pos;
	if (base_at < f->inode.current.size && req->flags & VOL_F_SEEK_DATA) {
		req->seek_off = rc == 0 ? MIN(pos, base_at) : base_at;
		rc = 0;
	} else if (rc == 0 && pos >= base_at && pos < f->inode.current.size) {
		file_requeue(f, req); /* the base may have data in that hole */
		return;
	}
	vol_complete(f->v, req, rc);
}

/* For each page the newest record counts: data if it wrote there, a hole if it zeroed the whole page. */
static void lay_over(struct block *b, uint8_t *bits, unsigned pages)
{
	struct record *r;

	if (!b)
		return;
	DL_FOREACH(b->records, r) {
		bool data = r->op == WRITE_DATA;
		uint32_t first = data ? r->off / PAGE_BYTES : DIV_UP(r->off, PAGE_BYTES);
		uint32_t end = data ? DIV_UP(r->off + r->len, PAGE_BYTES) : (r->off + r->len) / PAGE_BYTES;

		for (uint32_t p = first; p < end && p < pages; p++) {
			if (data)
				bit_set(bits, p);
			else
				bits[p / 8] &= (uint8_t)~(1u << p % 8);
		}
	}
}

/* Looks through one block. True: found, and the operation has ended. */
static bool look_in(struct scan_op *op, uint64_t no, struct span present)
{
	struct file *f = op->f;
	bool want = (op->req->flags & VOL_F_SEEK_DATA) != 0;
	uint64_t bytes = file_block_bytes(f), start = no * bytes;
	unsigned pages = (unsigned)(bytes / PAGE_BYTES);
	uint8_t *bits = mem_new(BLOCK_PAGES_MAX / 8);
	uint64_t pos = op->pos;

	memcpy(bits, present.p, MIN(present.len, BLOCK_PAGES_MAX / 8));
	lay_over(block_find(f, no), bits, pages);
	while (pos < start + bytes && pos < f->inode.current.size) {
		unsigned page = (unsigned)((pos - start) / PAGE_BYTES);

		if ((bits[page / 8] >> page % 8 & 1) == want)
			break;
		pos = ALIGN_DOWN(pos, PAGE_BYTES) + PAGE_BYTES;
	}
	mem_free(bits);
	op->pos = pos;
	if (pos >= f->inode.current.size || pos >= start + bytes)
		return false;
	finish(op, 0, pos);
	return true;
}

/* For a write at the quota, a page that it would retain is as bad as a hole (trap S24). */
static bool hide_retained(const struct file *f, const struct msg_read_reply *r,
                          uint8_t bits[BLOCK_PAGES_MAX / 8])
{
	const uint32_t pages = r->len / PAGE_BYTES;
	uint64_t *stamp = mem_new_array(pages, sizeof(*stamp));
	const bool good = stamps_decode(r->stamps, pages, stamp) == 0;

	for (uint32_t p = 0; good && p < pages; p++)
		if (bit_get(r->present, p) &&
		    (stamp[p] > f->blocks.pinned->keep || PLANTED(VOLUME_BUG_RETAINS_FREE)))
			bit_set(bits, p);
	mem_free(stamp);
	return good;
}

static bool on_sums(struct rpc *rpc, const struct msg *m)
{
	struct scan_op *op = rpc->ctx;
	struct file *f = op->f;
	const struct msg_read_reply *r = &m->read_reply;
	struct block *b = block_find(f, r->block);
	const bool stamps = rpc->m.read.flags & READ_STAMPS;
	uint8_t bits[BLOCK_PAGES_MAX / 8] = {0};
	uint64_t bytes = file_block_bytes(f);

	op->rpc = NULL;
	rpc_cancel(rpc);
	if (r->status != STATUS_OK || r->len != bytes || (b && version_cmp(r->version, b->freed) < 0) ||
	    (stamps && !hide_retained(f, r, bits))) {
		look(op); /* the next replica */
		return true;
	}
	op->tried = 0;
	op->at++;
	if (!look_in(op, r->block, stamps ? (struct span){bits, sizeof(bits)} : r->present))
		look(op);
	file_wake(f);
	return true;
}

static void on_seek_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	struct scan_op *op = container_of(t, struct scan_op, timer);

	rpc_cancel(op->rpc);
	op->rpc = NULL;
	look(op);
}

static void ask(struct scan_op *op, uint64_t no)
{
	struct file *f = op->f;
	struct msg m = {.type = MSG_TYPE_read};
	unsigned order[REPLICAS], n, k = 0;
	server_id_t server[REPLICAS];

	n = replicas_by_nearness(f, no, order, server);
	while (k < n && (op->tried >> order[k] & 1))
		k++;
	op->timer.fire = on_seek_timer;
	if (k == n) {
		op->tried = 0;
		timer_set(f->v, &op->timer, f->v->now + 200 * NSEC_MSEC);
		return;
	}
	op->tried |= 1u << order[k];
	m.dst = server[order[k]];
	m.read.block = no;
	m.read.flags = READ_SUMS_ONLY;
	if (op->req->op == VOL_WRITE && f->blocks.pinned && f->blocks.pinned->keep)
		m.read.flags |= READ_STAMPS;
	m.read.len = (uint32_t)file_block_bytes(f);
	op->rpc = file_rpc(f, &m, on_sums, op, 0);
	timer_set(f->v, &op->timer, f->v->now + MAX(4 * peer_rtt(f->v, m.dst), 200 * NSEC_MSEC));
}

static void scan_next(struct scan_op *op, uint64_t no)
{
	uint64_t blocks = 2 * (op->scan->last - op->scan->first + 1);

	op->at = 0;
	scan_op_more(op, no, MIN(no + blocks - 1, (op->f->inode.current.size - 1) / file_block_bytes(op->f)));
}

/* Goes on from op->pos: a gap between existing blocks is a hole. */
static void look(struct scan_op *op)
{
	struct file *f = op->f;
	bool want = (op->req->flags & VOL_F_SEEK_DATA) != 0;
	bool lent = (op->req->flags & VOL_F_FOR_REMOTE) != 0;
	uint64_t bytes = file_block_bytes(f);

	timer_stop(f->v, &op->timer);
	while (op->pos < f->inode.current.size) {
		struct scan *s = op->scan;
		uint64_t no = op->pos / bytes;

		if ((op->req->op == VOL_WRITE ? op->pos >= op->req->off + op->req->data.len
		                              : op->req->seek_end && op->pos >= op->req->seek_end) ||
		    (want && op->pos >= op->base_at)) {
			finish(op, 0, op->pos);
			return;
		}
		if (no > s->last && lent && !want && no - op->req->off / bytes >= LENT_BLOCKS) {
			finish(op, -EAGAIN, op->pos);
			return;
		}
		if (no > s->last) {
			scan_next(op, no);
			return;
		}
		while (op->at < s->n && s->entry[op->at].no < no)
			op->at++;
		const struct scan_entry *e = op->at < s->n ? &s->entry[op->at] : NULL;

		if (e && e->no == no && lent) {
			if ((e->pages > 0) == want) {
				finish(op, 0, op->pos);
				return;
			}
			op->pos = (no + 1) * bytes;
			continue;
		}
		if (e && e->no == no) {
			ask(op, no);
			return;
		}
		if (!want) {
			finish(op, 0, op->pos);
			return;
		}
		op->pos = e ? e->no * bytes : MIN((s->last + 1) * bytes, f->inode.current.size);
	}
	if (want)
		finish(op, -ENXIO, 0);
	else
		finish(op, 0, f->inode.current.size);
}

/* A SEEK keeps its progress in its results: up to `seek_off` there is no hole, and from there up to `out_len`
 * the base has no data. */
static uint64_t from_of(const struct vol_req *req)
{
	return MAX(req->off, req->seek_off);
}

static void start(struct scan_op *op)
{
	op->pos = MAX(op->pos, from_of(op->req));
	op->base_at = op->req->op == VOL_SEEK ? op->req->out_len : UINT64_MAX;
	look(op);
}

void seek_hole_under(struct file *f, struct vol_req *write)
{
	const uint64_t bytes = file_block_bytes(f);

	scan_op_start(f, write, write->off / bytes, (write->off + write->data.len - 1) / bytes, start);
}

/* Moves `out_len` to the next data of the base, and for SEEK_HOLE `seek_off` over that. False: it waits. */
static bool seek_base(struct file *f, struct vol_req *req)
{
	uint64_t limit;

	if (!view_limit(f, &limit))
		return false;
	for (;;) {
		const uint64_t at = MAX(from_of(req), req->out_len);
		const struct extents *all = at < limit ? survey_at(f, 0, at) : NULL;
		const struct extent *e = all ? extent_from(all, at) : NULL;

		if (!all) {
			req->out_len = at < limit ? at : UINT64_MAX;
			return at >= limit;
		}
		req->out_len = e ? MAX(e->off, at) : all->to;
		if (e && req->out_len < limit && (req->flags & VOL_F_SEEK_DATA || req->out_len > from_of(req)))
			return true;
		if (e && req->out_len < limit)
			req->seek_off = MIN(e->end, ALIGN_UP(limit, PAGE_BYTES));
	}
}

bool seek_try(struct file *f, struct vol_req *req)
{
	const uint64_t bytes = file_block_bytes(f), size = f->inode.current.size;
	const bool data = req->flags & VOL_F_SEEK_DATA;
	uint64_t first;

	if (req->off >= f->inode.current.size) {
		vol_complete(f->v, req, -ENXIO);
		return true;
	}
	/* Of a block that waits for its servers nothing is known. A read of it waits or fails, but a program
	 * would skip a hole. */
	if (f->recovery.partial) {
		req->seek_off = req->flags & VOL_F_SEEK_DATA ? req->off : f->inode.current.size;
		vol_complete(f->v, req, 0);
		return true;
	}
	if (!file_has_base(f) || PLANTED(VOLUME_BUG_SEEKS_OWN)) {
		req->out_len = UINT64_MAX;
	} else if (!seek_base(f, req)) {
		if (view_error(f))
			vol_complete(f->v, req, view_error(f));
		return view_error(f) != 0;
	}
	if (file_is_snapshot(f) || from_of(req) >= size || (data && req->out_len == req->off)) {
		req->seek_off = data ? req->out_len : MIN(from_of(req), size);
		vol_complete(f->v, req, data && req->seek_off >= size ? -ENXIO : 0);
		return true;
	}
	first = from_of(req) / bytes;
	scan_op_start(f, req, first, MIN(first + WINDOW - 1, (size - 1) / bytes), start);
	return true;
}
