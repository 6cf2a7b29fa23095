/* SEEK_DATA and SEEK_HOLE: a scan finds out which blocks exist. Then the present bits of one block after
 * another are read (reads of checksums only), with records on their way laid over them, page by page.
 *
 * What programs look for is usually near: the first scan covers a few blocks, each further one twice as
 * many.
 *
 * For another site (VOL_F_FOR_REMOTE, leaseless.c) a block that has any page counts as data. The search for a
 * hole pauses after a few scans, and any search in a clone after some reads: it ends with -EAGAIN and the place
 * to go on from.
 *
 * A snapshot has data where its base has. So has a clone (trap S22), in the pages that have no stamp.
 *
 * A write at its project's quota searches its range for a hole, and then starts again (trap J4). */
#include "access-server/volume/io/ops.h"

#define WINDOW 256
#define LENT_BLOCKS (3 * WINDOW) /* the lists of all sites cross the links that the writer needs */
#define LENT_READS 128
#define SCAN_LOOK NSEC_SEC       /* so often a scan that waits checks its lease */
#define BASE_EXTENTS 256         /* an operation copies so many, since another may replace the survey */

static void look(struct scan_op *op);

/* Whether the base has data at `pos`, and up to where that is known to stay so. */
static bool base_run(const struct extents *base, uint64_t pos, uint64_t *end)
{
	const struct extent *e = extent_from(base, pos);
	const bool data = e && e->off <= pos;

	*end = MIN(base->to, !e ? UINT64_MAX : data ? e->end : e->off);
	return data;
}

static bool base_may_show(const struct scan_op *op, uint64_t no)
{
	uint64_t end;

	return base_run(&op->base, op->pos, &end) || end < (no + 1) * file_block_bytes(op->f);
}

static void finish(struct scan_op *op, int rc, uint64_t pos)
{
	struct file *f = op->f;
	struct vol_req *req = op->req;

	scan_op_end(op);
	if (req->op == VOL_WRITE) {
		rs(req)->flags |= pos >= MIN(req->off + req->data.len, f->inode.current.size) ? REQ_OVERWRITES
		                                                                              : REQ_GROWS;
		file_requeue(f, req);
		return;
	}
	req->seek_off = pos;
	if (rc == -EAGAIN && !(req->flags & VOL_F_FOR_REMOTE))
		file_requeue(f, req);
	else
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
	const uint64_t end = MIN(MIN(start + bytes, f->inode.current.size), op->base.to);
	uint64_t pos = op->pos;

	memcpy(bits, present.p, MIN(present.len, BLOCK_PAGES_MAX / 8));
	lay_over(block_find(f, no), bits, pages);
	while (pos < end) {
		unsigned page = (unsigned)((pos - start) / PAGE_BYTES);

		if ((bits[page / 8] >> page % 8 & 1) == want)
			break;
		pos = ALIGN_DOWN(pos, PAGE_BYTES) + PAGE_BYTES;
	}
	mem_free(bits);
	op->pos = pos;
	if (pos >= end)
		return false;
	finish(op, 0, pos);
	return true;
}

/* For a write at the quota, a page that it would retain is as bad as a hole (trap S24). */
static bool counts_as_data(const struct scan_op *op, uint64_t pos, bool present, uint64_t stamp)
{
	uint64_t end;

	if (op->req->op == VOL_WRITE)
		return present && stamp > op->f->blocks.pinned->keep;
	return present || (stamp == 0 && base_run(&op->base, pos, &end));
}

static bool judge_by_stamps(const struct scan_op *op, const struct msg_read_reply *r,
                            uint8_t bits[BLOCK_PAGES_MAX / 8])
{
	const uint32_t pages = r->len / PAGE_BYTES;
	uint64_t *stamp = mem_new_array(pages, sizeof(*stamp));
	const bool good = stamps_decode(r->stamps, pages, stamp) == 0;

	for (uint32_t p = 0; good && p < pages; p++)
		if (counts_as_data(op, r->block * r->len + p * PAGE_BYTES, bit_get(r->present, p), stamp[p]))
			bit_set(bits, p);
	mem_free(stamp);
	return good;
}

/* A SEEK that has to wait for the next lease keeps its progress. */
static bool goes_on(struct scan_op *op)
{
	if (op->req->op != VOL_WRITE)
		op->req->seek_off = op->pos;
	return scan_op_goes_on(op);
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
	if (!goes_on(op))
		return true;
	if (r->status != STATUS_OK || r->len != bytes || (b && version_cmp(r->version, b->freed) < 0) ||
	    (stamps && !judge_by_stamps(op, r, bits))) {
		look(op); /* the next replica */
		return true;
	}
	op->tried = 0;
	op->at++;
	op->reads++;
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
	if (goes_on(op))
		look(op);
}

static void ask(struct scan_op *op, uint64_t no)
{
	struct file *f = op->f;
	struct msg m = {.type = MSG_TYPE_read};
	unsigned order[SLOTS], n, k = 0;
	server_id_t server[SLOTS];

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
	if (op->req->op == VOL_WRITE ? f->blocks.pinned && f->blocks.pinned->keep : base_may_show(op, no))
		m.read.flags |= READ_STAMPS;
	m.read.len = (uint32_t)file_block_bytes(f);
	op->rpc = file_rpc(f, &m, on_sums, op, 0);
	timer_set(f->v, &op->timer, f->v->now + MAX(4 * peer_rtt(f->v, m.dst), 200 * NSEC_MSEC));
}

/* A scan asks for ever, also for a file that was deleted after the lease had expired. */
static void on_scan_timer(struct volume *v, struct vol_timer *t)
{
	if (goes_on(container_of(t, struct scan_op, timer)))
		timer_set(v, t, v->now + SCAN_LOOK);
}

static void scan(struct scan_op *op, uint64_t first, uint64_t last)
{
	op->timer.fire = on_scan_timer;
	timer_set(op->f->v, &op->timer, op->f->v->now + SCAN_LOOK);
	scan_op_more(op, first, last);
}

static void scan_next(struct scan_op *op, uint64_t no)
{
	uint64_t blocks = 2 * (op->scan->last - op->scan->first + 1);

	op->at = 0;
	scan(op, no, MIN(no + blocks - 1, (op->f->inode.current.size - 1) / file_block_bytes(op->f)));
}

/* Goes on from op->pos: a gap between existing blocks is what the base has there. */
static void look(struct scan_op *op)
{
	struct file *f = op->f;
	bool want = (op->req->flags & VOL_F_SEEK_DATA) != 0;
	bool lent = (op->req->flags & VOL_F_FOR_REMOTE) != 0;
	uint64_t bytes = file_block_bytes(f);

	timer_stop(f->v, &op->timer);
	while (op->pos < f->inode.current.size) {
		struct scan *s = op->scan;
		uint64_t no = op->pos / bytes, end;

		if (op->req->op == VOL_WRITE ? op->pos >= op->req->off + op->req->data.len
		                             : op->req->seek_end && op->pos >= op->req->seek_end) {
			finish(op, 0, op->pos);
			return;
		}
		if (op->pos >= op->base.to || (lent && op->reads >= LENT_READS) ||
		    (no > s->last && lent && !want && no - op->req->off / bytes >= LENT_BLOCKS)) {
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

		if (e && e->no == no && lent && (e->pages > 0 || !base_may_show(op, no))) {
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
		if (base_run(&op->base, op->pos, &end) == want) {
			finish(op, 0, op->pos);
			return;
		}
		op->pos = MIN(end, (e ? e->no : s->last + 1) * bytes);
	}
	if (want)
		finish(op, -ENXIO, 0);
	else
		finish(op, 0, f->inode.current.size);
}

/* A SEEK keeps its progress in its result: what it looks for is not below `seek_off`. */
static uint64_t from_of(const struct vol_req *req)
{
	return MAX(req->off, req->seek_off);
}

/* Takes a copy of `base`. */
static void begin(struct file *f, struct vol_req *req, uint64_t last, const struct extents *base)
{
	struct scan_op *op = scan_op_new(f, req, look);

	op->pos = from_of(req);
	op->base = *base;
	op->base.all = base->n ? mem_dup(base->all, base->n * sizeof(*base->all)) : NULL;
	scan(op, op->pos / file_block_bytes(f), last);
}

static const struct extents no_base = {.to = UINT64_MAX};

void seek_hole_under(struct file *f, struct vol_req *write)
{
	begin(f, write, (write->off + write->data.len - 1) / file_block_bytes(f), &no_base);
}

/* The first extents of the base from `pos` on, valid until the next event. False: it waits. */
static bool base_from(struct file *f, uint64_t pos, struct extents *out)
{
	const struct extents *all;
	const struct extent *first;
	uint64_t limit;

	*out = no_base;
	if (!file_has_base(f))
		return true;
	if (!view_limit(f, &limit))
		return false;
	if (pos >= limit)
		return true;
	if (!(all = survey_at(f, 0, pos)))
		return false;
	out->to = MIN(all->to, ALIGN_UP(limit, PAGE_BYTES));
	if (!(first = extent_from(all, pos)))
		return true;
	out->all = all->all + (first - all->all);
	out->n = MIN(all->n - (size_t)(first - all->all), (size_t)BASE_EXTENTS);
	if (out->n == BASE_EXTENTS)
		out->to = MIN(out->to, first[BASE_EXTENTS - 1].end);
	return true;
}

bool seek_try(struct file *f, struct vol_req *req)
{
	const uint64_t bytes = file_block_bytes(f), size = f->inode.current.size;
	const bool data = req->flags & VOL_F_SEEK_DATA;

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
	while (from_of(req) < size) {
		const uint64_t pos = from_of(req);
		struct extents base;
		uint64_t end;

		if (!base_from(f, pos, &base)) {
			if (view_error(f))
				vol_complete(f->v, req, view_error(f));
			return view_error(f) != 0;
		}
		if (!file_is_snapshot(f)) {
			begin(f, req, MIN(pos / bytes + WINDOW - 1, (size - 1) / bytes), &base);
			return true;
		}
		if (base_run(&base, pos, &end) == data)
			break;
		req->seek_off = end;
	}
	req->seek_off = MIN(from_of(req), size);
	vol_complete(f->v, req, data && req->seek_off == size ? -ENXIO : 0);
	return true;
}
