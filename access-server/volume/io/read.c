/* READ: pieces of blocks from the nearest replica that is not stale, checked page by page, with records
 * that are still on their way laid over them.
 *
 * Invariants (P3, P6, P7):
 * - the result contains every record acknowledged before: a replica's answer counts only if its version is
 *   at least block.freed *when it arrives*, and everything newer is still in block.records and is laid
 *   over, oldest first (laying a record over a page that has it already does no harm);
 * - a reply is given only under a lease that is valid at that moment; otherwise the request starts again
 *   under the next one;
 * - of a clone, a page comes from the base only if it has no stamp in that answer, and no record has it;
 * - a reply that shows a seal above our epoch ends the lease, whatever the clock says (trap A10c). */
#include "access-server/volume/io/read_ahead.h"

#define HEDGE_MIN (10 * NSEC_MSEC)
#define HEDGE_UNKNOWN (50 * NSEC_MSEC)
#define HEDGE_UNIT (128u << 10)         /* smaller reads cost a link next to nothing */
#define HEDGE_PER_UNIT (12 * NSEC_MSEC) /* at about 100 Mbit/s */
#define HEDGE_SILENT_MAX (125 * NSEC_MSEC)
#define HEDGE_BUSY_TIMES 4
#define RETRY (200 * NSEC_MSEC)

struct read_op;

struct read_piece {
	struct read_op *op;
	uint64_t no;
	uint32_t off, len;   /* the bytes that are wanted, as an offset in the block */
	uint32_t from, to;   /* the whole pages around them */
	uint32_t out_off;
	server_id_t server[SLOTS];
	unsigned order[SLOTS], replicas;
	unsigned tried;      /* bits: replicas that were asked */
	unsigned bad;        /* bits: replicas that said a page is bad */
	unsigned doubted;    /* bits: replicas that are to check the pages themselves */
	uint32_t end;        /* end of all pages; `to` is less if they are read one by one */
	bool single;
	struct rpc *rpc[SLOTS];
	unsigned last;       /* the replica that was asked last, */
	nsec_t asked_at;     /* ... when, */
	nsec_t patience;     /* ... and hedge_after() at that time */
	struct vol_timer timer;
	bool done;
	struct base_read *base;            /* of a snapshot or clone; NULL: it is not needed */
	bool base_done;
	uint8_t *own;                      /* with it: bits of the pages in the block that are not inherited */
	struct version written; /* of the newest record that its block had when a replica was asked */
};

struct read_op {
	struct read_op *prev, *next;
	struct file *f;
	struct vol_req *req;
	uint64_t epoch;
	nsec_t begun;
	struct slice out;
	uint32_t len;
	unsigned left, pieces;
	int base_error;
	struct block *lifts;               /* it has no request, and reads a page of this block for lift.c */
	struct chunk *chunk;               /* it has no request, and fills this for read_ahead.c */
	bool damaged; /* it has met a record that is */
	bool lapsed;  /* a piece has ended without the lease, and so lacks what it inherits (trap S26) */
	struct read_piece piece[];
};

static void piece_next(struct read_piece *p);

/* --- the end of an operation --- */

static void piece_quiet(struct read_piece *p)
{
	timer_stop(p->op->f->v, &p->timer);
	for (unsigned i = 0; i < SLOTS; i++) {
		rpc_cancel(p->rpc[i]);
		p->rpc[i] = NULL;
	}
}

static void op_free(struct read_op *op)
{
	for (unsigned i = 0; i < op->pieces; i++) {
		piece_quiet(&op->piece[i]);
		base_read_free(op->piece[i].base);
		mem_free(op->piece[i].own);
	}
	if (op->lifts)
		block_lifts(op->lifts, -1);
	DL_DELETE(op->f->io.reads, op);
	if (op->chunk)
		op->chunk->op = NULL;
	if (op->req)
		rs(op->req)->op = NULL;
	iobuf_put(op->out.buf);
	mem_free(op);
}

void reads_abort(struct file *f)
{
	read_ahead_end(f);
	while (f->io.reads) {
		struct read_op *op = f->io.reads;
		struct vol_req *req = op->req;

		op_free(op);
		if (req)
			file_requeue(f, req);
		file_wake(f);
	}
}

bool reads_since(const struct file *f, nsec_t since)
{
	return f->io.reads && f->io.reads->begun <= since; /* the first one is the oldest */
}

bool read_interrupt(struct file *f, struct vol_req *req)
{
	struct read_op *op;

	DL_FOREACH(f->io.reads, op)
		if (op->req == req) {
			op_free(op);
			rs(req)->flags |= REQ_INTERRUPTED;
			vol_complete(f->v, req, -EINTR);
			file_wake(f);
			return true;
		}
	return false;
}

/* Ends the answer at the present size, because the file may have been cut while it was read. Otherwise a
 * program could see zeros beyond the end before the kernel has dropped these pages. */
static void end_at_size(struct read_op *op)
{
	uint64_t left = op->f->inode.current.size - MIN(op->req->off, op->f->inode.current.size);

	op->len = (uint32_t)MIN(op->len, left);
	op->out.len = MIN(op->out.len, op->len);
}

static bool lease_holds(const struct read_op *op)
{
	return !op->lapsed && file_lease_good(op->f, LEASE_SHARED) && op->f->lease.epoch == op->epoch;
}

static void lift_ends(struct read_op *op, int rc)
{
	const struct read_piece *p = &op->piece[0];
	const uint32_t page = p->off / PAGE_BYTES;
	const bool inherited = p->done && p->own && !bit_get((struct span){p->own, page / 8 + 1}, page);

	if (lease_holds(op))
		lift_read(op->f, p->no, page, inherited ? op->out : (struct slice){0}, rc);
	file_wake(op->f);
	op_free(op);
}

static void chunk_ends(struct read_op *op, bool good)
{
	if (good && lease_holds(op) && !op->damaged && !op->base_error) {
		op->chunk->data = op->out;
		op->out = (struct slice){0};
	}
	file_wake(op->f);
	op_free(op);
}

static void op_finish(struct read_op *op)
{
	struct file *f = op->f;
	struct vol_req *req = op->req;

	if (op->chunk) {
		chunk_ends(op, true);
		return;
	}
	if (op->lifts) {
		lift_ends(op, op->base_error);
		return;
	}
	if (!lease_holds(op)) {
		op_free(op);
		file_requeue(f, req);
		return;
	}
	if (op->damaged || op->base_error) {
		const int rc = op->damaged ? -EIO : op->base_error;

		op_free(op);
		vol_complete(f->v, req, rc);
		file_wake(f);
		return;
	}
	end_at_size(op);
	req->out = op->out;
	req->out_len = op->len;
	op->out = (struct slice){0};
	op_free(op);
	cache_filled(f, req);
	vol_complete(f->v, req, 0);
	file_wake(f);
}

static uint8_t *op_out(struct read_op *op)
{
	if (!op->out.buf) {
		op->out = (struct slice){iobuf_new_answer(op->len), 0, op->len};
		memset(op->out.buf->data, 0, op->len);
	}
	return op->out.buf->data;
}

/* --- what a piece inherits --- */

static bool is_own(const struct read_piece *p, uint32_t off)
{
	return p->own[off / PAGE_BYTES / 8] >> off / PAGE_BYTES % 8 & 1;
}

static uint32_t pages_inherited(const struct read_piece *p)
{
	uint32_t n = 0;

	for (uint32_t off = ALIGN_DOWN(p->off, PAGE_BYTES); off < p->end; off += PAGE_BYTES)
		n += !is_own(p, off);
	return n;
}

static void inherit(struct read_piece *p)
{
	struct read_op *op = p->op;
	const uint32_t from = ALIGN_DOWN(p->off, PAGE_BYTES), end = p->off + p->len;
	const struct slice whole = base_read_whole(p->base);

	if (op->chunk && whole.buf)
		op->chunk->fetched += pages_inherited(p) * PAGE_BYTES;
	if (op->pieces == 1 && !op->lifts && whole.buf && pages_inherited(p) == (p->end - from) / PAGE_BYTES) {
		iobuf_put(op->out.buf);
		op->out = (struct slice){iobuf_get(whole.buf), whole.off + (p->off - from), p->len};
		return;
	}
	for (uint32_t off = p->off, to; off < end && !op->base_error; off = to) {
		to = MIN(ALIGN_DOWN(off, PAGE_BYTES) + PAGE_BYTES, end);
		if (!is_own(p, off))
			op->base_error = base_read_copy(p->base, off, to - off,
			                                op_out(op) + p->out_off + (off - p->off));
	}
}

/* Its own pages are in the answer. */
static void piece_done(struct read_piece *p)
{
	piece_quiet(p);
	p->done = true;
	if (p->base && pages_inherited(p) > 0) {
		if (!p->base_done)
			return;
		if (lease_holds(p->op))
			inherit(p);
		else
			p->op->lapsed = true;
	}
	base_read_free(p->base);
	p->base = NULL;
	if (--p->op->left == 0) {
		op_out(p->op);
		op_finish(p->op);
	}
}

static void on_base(void *ctx)
{
	struct read_piece *p = ctx;

	p->base_done = true;
	if (p->done)
		piece_done(p);
}

/* Notes which of the pages [from, to) the clone has, by a reply or by its records. False: the reply has no
 * stamps (trap S23). */
static bool note_own(struct read_piece *p, const struct msg_read_reply *r)
{
	struct file *f = p->op->f;
	const uint32_t first = p->from / PAGE_BYTES, pages = (p->to - p->from) / PAGE_BYTES;
	uint64_t *stamp = r ? mem_new_array(pages, sizeof(*stamp)) : NULL;
	const bool good = !r || stamps_decode(r->stamps, pages, stamp) == 0;
	struct block *b = block_find(f, p->no);

	for (uint32_t i = 0; good && i < pages; i++) {
		if (!block_owns(b, first + i) && !(r && (stamp[i] || bit_get(r->present, i))))
			continue;
		bit_set(p->own, first + i);
		if (f->lease.mode == LEASE_EXCLUSIVE && f->blocks.pinned)
			block_own(b = block_get(f, p->no), first + i, first + i + 1);
	}
	mem_free(stamp);
	return good;
}

bool read_waits_for_base(const struct vol_req *req)
{
	const struct read_op *op = ((const struct req_state *)(const void *)req->backend)->op;

	for (unsigned i = 0; i < op->pieces; i++)
		if (!op->piece[i].done)
			return false;
	return true;
}

/* --- putting a piece together --- */

static bool overlaps(const struct record *r, const struct read_piece *p)
{
	return r->off < p->off + p->len && p->off < r->off + r->len;
}

static void lay_over(struct read_piece *p, const struct block *b)
{
	uint8_t *out = op_out(p->op) + p->out_off;
	struct record *r;

	DL_FOREACH(b->records, r) {
		uint32_t from = MAX(r->off, p->off), to = MIN(r->off + r->len, p->off + p->len);

		if (from >= to)
			continue;
		if (r->op == WRITE_ZERO)
			memset(out + (from - p->off), 0, to - from);
		else
			memcpy(out + (from - p->off), slice_data(r->data) + (from - r->off), to - from);
		p->op->damaged |= !record_intact(r, from, to);
	}
}

/* True if the records here cover everything that is wanted, so that no replica has to be asked. */
static bool covered(const struct read_piece *p, const struct block *b)
{
	uint32_t at = p->off;
	struct record *r;
	bool grew = true;

	while (grew && at < p->off + p->len) {
		grew = false;
		DL_FOREACH(b->records, r)
			if (r->off <= at && r->off + r->len > at) {
				at = r->off + r->len;
				grew = true;
			}
	}
	return at >= p->off + p->len;
}

static bool overlaid(const struct read_piece *p, const struct block *b)
{
	struct record *r;

	if (b)
		DL_FOREACH(b->records, r)
			if (overlaps(r, p))
				return true;
	return false;
}

static void copy_pages(struct read_piece *p, const struct msg_read_reply *r, struct slice payload)
{
	uint8_t *out = op_out(p->op) + p->out_off;
	uint32_t at = 0;

	for (uint32_t i = 0; i < r->len / PAGE_BYTES; i++) {
		uint32_t page = r->off + i * PAGE_BYTES;
		uint32_t from = MAX(page, p->off), to = MIN(page + PAGE_BYTES, p->off + p->len);

		if (!bit_get(r->present, i))
			continue;
		if (from < to)
			memcpy(out + (from - p->off),
			       slice_data(payload) + at * PAGE_BYTES + (from - page), to - from);
		at++;
	}
}

static void page_next(struct read_piece *p);

static void piece_take(struct read_piece *p, const struct msg_read_reply *r, struct slice payload)
{
	struct read_op *op = p->op;
	struct block *b = block_find(op->f, p->no);
	bool whole = payload.len == p->to - p->from && !p->single;

	if (op->chunk)
		op->chunk->fetched += payload.len;
	if (op->pieces == 1 && whole && !overlaid(p, b)) {
		op->out = (struct slice){iobuf_get(payload.buf), payload.off + (p->off - p->from), p->len};
	} else {
		copy_pages(p, r, payload);
		if (b)
			lay_over(p, b);
	}
	if (p->single) {
		unreadable_written(op->f, p->no, p->from, PAGE_BYTES); /* it can be read after all */
		page_next(p);
	} else {
		piece_done(p);
	}
}

/* --- asking replicas --- */

/* A replica that has not checked the pages is asked again, so that it finds and reports the bad one. */
static void note_mismatch(struct read_piece *p, const struct rpc *rpc)
{
	struct file *f = p->op->f;

	if (rpc->m.read.flags & READ_UNCHECKED) {
		p->doubted |= 1u << rpc->tag;
		p->tried &= ~(1u << rpc->tag);
		return;
	}
	vol_log(f->v, "volume.checksum", "file=%" PRIu64 " block=%" PRIu64 " server=%u", f->ino, p->no,
	        rpc->m.dst);
	lag_note_bad(f, p->no, rpc->m.dst, PAGE_UNKNOWN);
}

/* True if an answer lacks records that are no longer here to be laid over it. Their block may have been evicted
 * since the question. */
static bool is_overtaken(const struct read_piece *p, const struct block *b, struct version answer)
{
	return version_cmp(answer, b && b->known ? b->freed : p->written) < 0;
}

/* An answer of replica rpc->tag. If it does not help another replica is asked. */
static bool on_read(struct rpc *rpc, const struct msg *m)
{
	struct read_piece *p = rpc->ctx;
	struct file *f = p->op->f;
	struct volume *v = f->v;
	const struct msg_read_reply *r = &m->read_reply;
	struct block *b = block_find(f, p->no);
	unsigned i = rpc->tag;

	peer_answered(v, m, r->status);
	if (r->status == STATUS_OK && r->off == p->from && r->len == p->to - p->from &&
	    !is_overtaken(p, b, r->version)) {
		if (!read_reply_good(f, r, m->payload)) {
			note_mismatch(p, rpc);
		} else if (!p->own || note_own(p, r)) {
			peer_read_answered(v, rpc);
			piece_take(p, r, m->payload);
			return true;
		}
	} else if (r->status == STATUS_OK && p->op->chunk && b && !version_eq(rpc->m.read.min, b->freed)) {
		p->tried = 0; /* no failure: a write to another part of the block has overtaken it */
	} else if (r->status == STATUS_BAD_PAGE) {
		p->bad |= 1u << i;
		lag_note_bad(f, p->no, m->src, r->off / PAGE_BYTES);
	} else if (r->status == STATUS_UNKNOWN) {
		lag_note_blank(f, m->src);
	}
	p->rpc[i] = NULL;
	rpc_cancel(rpc);
	piece_next(p);
	return true;
}

static void ask(struct read_piece *p, unsigned i)
{
	struct file *f = p->op->f;
	struct block *b = block_find(f, p->no);
	struct msg m = {.type = MSG_TYPE_read, .dst = p->server[i]};

	peer_read_asked(f->v, m.dst);
	p->last = i;
	p->asked_at = f->v->now;
	p->tried |= 1u << i;
	m.read.block = p->no;
	m.read.flags = p->own ? READ_STAMPS : 0;
	m.read.off = p->from;
	m.read.len = p->to - p->from;
	m.read.min = b ? b->freed : VERSION_NONE;
	if (b && b->records)
		p->written = b->records->prev->version;
	if (f->v->env->levels.cluster >= LEVEL_UNCHECKED && !(p->doubted >> i & 1) && !p->single)
		m.read.flags |= READ_UNCHECKED;
	if (p->op->chunk && f->v->env->levels.cluster >= LEVEL_PARTS)
		m.read.flags |= READ_BACKGROUND;
	p->rpc[i] = file_rpc(f, &m, on_read, p, i);
}

static nsec_t hedge_after(struct volume *v, server_id_t s)
{
	nsec_t latency = peer_get(v, s)->latency;

	return latency ? MAX(2 * latency, HEDGE_MIN) : MAX(2 * peer_rtt(v, s), HEDGE_UNKNOWN);
}

/* When to ask the next replica. A second copy of a large read takes a link from others, so such a read waits
 * longer: until the server has answered no read for as long as that copy would take, and a few times as long
 * if it goes on answering others. A server that hangs costs that once, not for each read (P6). */
static nsec_t hedge_at(const struct read_piece *p)
{
	struct volume *v = p->op->f->v;
	const struct peer *peer = peer_get(v, p->server[p->last]);
	const nsec_t copy = MIN((p->to - p->from) / HEDGE_UNIT * HEDGE_PER_UNIT, HEDGE_SILENT_MAX);
	const nsec_t silent = peer->silent_since + copy, busy = p->asked_at + HEDGE_BUSY_TIMES * copy;
	const nsec_t usual = (peer->down ? p->asked_at : MAX(p->asked_at, MIN(silent, busy))) + p->patience;

	return MAX(usual, rpc_progress_until(p->rpc));
}

/* --- bad pages --- */

/* Finds the replicas to ask. If pages are read one by one, this includes a replica that is stale only because
 * of a bad page: its other pages are good. */
static void find_replicas(struct read_piece *p)
{
	struct file *f = p->op->f;
	struct block *b = block_find(f, p->no);

	p->replicas = replicas_by_nearness(f, p->no, p->order, p->server);
	for (unsigned i = 0; b && p->single && i < SLOTS; i++)
		if ((b->only_bad >> i & 1) && (stale_get(&f->blocks.stale, p->no) >> i & 1) &&
		    !lag_unsynced(f, b->server[i]))
			p->order[p->replicas++] = i;
}

/* True if all replicas that can be reached have said that a page is bad. */
static bool all_bad(const struct read_piece *p)
{
	for (unsigned k = 0; k < p->replicas; k++)
		if (!(p->bad >> p->order[k] & 1) &&
		    !(peer_get(p->op->f->v, p->server[p->order[k]])->down && (p->tried >> p->order[k] & 1)))
			return false;
	return p->bad != 0;
}

static void page_ask(struct read_piece *p, uint32_t page)
{
	piece_quiet(p);
	p->single = true;
	p->from = page;
	p->to = page + PAGE_BYTES;
	p->tried = p->bad = 0;
	find_replicas(p);
	piece_next(p);
}

static void page_next(struct read_piece *p)
{
	if (p->to >= p->end)
		piece_done(p);
	else
		page_ask(p, p->to);
}

/* True if records here cover the wanted part of the page. */
static bool page_covered(const struct read_piece *p)
{
	struct block *b = block_find(p->op->f, p->no);
	struct read_piece part = *p;

	part.off = MAX(p->off, p->from);
	part.len = MIN(p->off + p->len, p->to) - part.off;
	return b && b->records && covered(&part, b);
}

static void op_fail(struct read_op *op)
{
	struct file *f = op->f;
	struct vol_req *req = op->req;

	if (op->lifts) {
		lift_ends(op, -EIO);
		return;
	}
	if (!lease_holds(op)) {
		op_finish(op);
		return;
	}
	op_free(op);
	vol_complete(f->v, req, -EIO);
	file_wake(f);
}

/* A page is bad on all replicas. Reads the pages one by one to find out which. If a wanted page is bad
 * everywhere, only this read fails (P7). */
static void piece_bad(struct read_piece *p)
{
	struct file *f = p->op->f;

	if (!p->single) {
		page_ask(p, p->from);
	} else if (page_covered(p)) {
		if (p->own)
			(void)note_own(p, NULL);
		lay_over(p, block_find(f, p->no));
		page_next(p);
	} else {
		unreadable_add(f, p->no, p->from / PAGE_BYTES);
		op_fail(p->op);
	}
}

/* Only the nearest replica is asked. */
static void piece_of_chunk_next(struct read_piece *p)
{
	if (p->tried)
		chunk_ends(p->op, false);
	else if (p->replicas > 0)
		ask(p, p->order[0]);
}

/* A disk that may have gone back is the last resort, and must not overtake a sound one that is being asked. */
static bool yields_to_another(const struct read_piece *p, unsigned i)
{
	struct volume *v = p->op->f->v;

	if (!peer_may_have_gone_back(v, p->server[i]))
		return false;
	for (unsigned k = 0; k < SLOTS; k++)
		if (p->rpc[k] && !peer_unwell(v, p->server[k]) && !peer_may_have_gone_back(v, p->server[k]))
			return true;
	return false;
}

/* Asks the next replica. If all were asked, waits for an answer and then begins again. */
static void piece_next(struct read_piece *p)
{
	struct file *f = p->op->f;
	bool asking = false;

	if (p->op->chunk) {
		piece_of_chunk_next(p);
		return;
	}
	if (all_bad(p)) {
		piece_bad(p);
		return;
	}
	for (unsigned k = 0; k < p->replicas; k++) {
		unsigned i = p->order[k];

		if (p->tried >> i & 1 || yields_to_another(p, i))
			continue;
		ask(p, i);
		p->patience = hedge_after(f->v, p->server[i]);
		timer_set(f->v, &p->timer, hedge_at(p));
		return;
	}
	for (unsigned i = 0; i < SLOTS; i++)
		asking |= p->rpc[i] != NULL;
	timer_set(f->v, &p->timer, f->v->now + (asking ? 5 * RETRY : RETRY));
}

static void on_piece_timer(struct volume *v, struct vol_timer *t)
{
	struct read_piece *p = container_of(t, struct read_piece, timer);
	unsigned asked = 0;

	for (unsigned k = 0; k < p->replicas; k++)
		asked += p->tried >> p->order[k] & 1;
	if (asked == p->replicas) {
		/* Some replicas may have become stale, or clean, since then. Asks all that are not being
		 * asked already. */
		if (all_bad(p)) {
			piece_bad(p);
			return;
		}
		if (!lease_holds(p->op)) { /* the file may have left these servers */
			op_finish(p->op);
			return;
		}
		find_replicas(p);
		if (p->replicas == 0 && !p->op->chunk)
			lag_note_stuck(p->op->f);
		p->tried = p->bad = 0;
		for (unsigned i = 0; i < SLOTS; i++)
			if (p->rpc[i])
				p->tried |= 1u << i;
	} else if (hedge_at(p) > v->now) {
		timer_set(v, t, hedge_at(p));
		return;
	} else {
		v->stats.hedged++;
	}
	piece_next(p);
}

static bool hole(struct file *f, const struct block *b)
{
	if (f->lease.mode != LEASE_EXCLUSIVE)
		return false;
	if (!b)
		return f->blocks.all_known;
	return b->known && !b->records && version_eq(b->version, VERSION_NONE);
}

/* The base is asked at the same time as the clone's own replicas, unless it cannot show through. */
static void base_start(struct read_piece *p)
{
	struct file *f = p->op->f;

	if (f->blocks.pinned && p->no * file_block_bytes(f) + p->from >= clone_limit(f))
		return;
	p->own = mem_new(file_block_bytes(f) / PAGE_BYTES / 8);
	(void)note_own(p, NULL);
	if (pages_inherited(p) > 0) {
		p->base = base_read_start(f, p->no, p->from, p->to, p->op->chunk != NULL, on_base, p);
		return;
	}
	mem_free(p->own);
	p->own = NULL;
}

static void piece_start(struct read_piece *p)
{
	struct file *f = p->op->f;
	struct block *b = block_find(f, p->no);

	if (file_has_base(f))
		base_start(p);
	if (hole(f, b) || file_is_snapshot(f)) {
		piece_done(p);
		return;
	}
	if (b && b->records && covered(p, b) && !p->base) {
		lay_over(p, b);
		piece_done(p);
		return;
	}
	find_replicas(p);
	piece_next(p);
}

static void pieces_cut(struct read_op *op, uint64_t off, uint64_t end)
{
	uint64_t bytes = file_block_bytes(op->f), at = off;

	for (unsigned i = 0; i < op->pieces; i++) {
		struct read_piece *p = &op->piece[i];
		uint64_t no = at / bytes, to = MIN(end, (no + 1) * bytes);

		p->op = op;
		p->no = no;
		p->off = (uint32_t)(at - no * bytes);
		p->len = (uint32_t)(to - at);
		p->from = ALIGN_DOWN(p->off, PAGE_BYTES);
		p->to = p->end = ALIGN_UP(p->off + p->len, PAGE_BYTES);
		p->out_off = (uint32_t)(at - off);
		p->timer.fire = on_piece_timer;
		at = to;
	}
}

static struct read_op *op_new(struct file *f, uint64_t off, uint64_t end)
{
	const unsigned pieces = (unsigned)(DIV_UP(end, file_block_bytes(f)) - off / file_block_bytes(f));
	struct read_op *op = mem_new(sizeof(*op) + pieces * sizeof(op->piece[0]));

	op->f = f;
	op->epoch = f->lease.epoch;
	op->begun = f->v->now;
	op->len = (uint32_t)(end - off);
	op->pieces = op->left = pieces;
	DL_APPEND(f->io.reads, op);
	pieces_cut(op, off, end);
	return op;
}

void read_to_lift(struct file *f, struct block *b, uint32_t page)
{
	const uint64_t off = b->no * file_block_bytes(f) + page * PAGE_BYTES;
	struct read_op *op;

	for (op = b->lifts ? f->io.reads : NULL; op; op = op->next)
		if (op->lifts == b && op->piece[0].off == page * PAGE_BYTES)
			return;
	op = op_new(f, off, off + PAGE_BYTES);
	op->lifts = b;
	block_lifts(b, 1);
	piece_start(&op->piece[0]);
}

void read_chunk(struct file *f, struct chunk *c)
{
	struct read_op *op = c->op = op_new(f, c->off, c->end);

	op->chunk = c;
	for (unsigned i = 0, pieces = op->pieces; i < pieces; i++)
		piece_start(&op->piece[i]); /* after the last piece `op` may be freed */
}

void read_chunk_cancel(struct chunk *c)
{
	op_free(c->op);
}

/* 0: there is none. */
static server_id_t nearest_replica(struct file *f, uint64_t off)
{
	server_id_t server[SLOTS];
	unsigned order[SLOTS];

	return replicas_by_nearness(f, off / file_block_bytes(f), order, server) ? server[order[0]] : 0;
}

nsec_t read_patience(struct file *f, uint64_t off)
{
	const server_id_t server = nearest_replica(f, off);

	return server ? hedge_after(f->v, server) : 0;
}

nsec_t read_rtt(struct file *f, uint64_t off)
{
	const server_id_t server = nearest_replica(f, off);

	return server ? peer_rtt(f->v, server) : 0;
}

/* With cache=none QEMU first opens an image read-only, and tries which alignment O_DIRECT needs: it reads one
 * byte at offset 0, and then one page. If these waited for the home, it would never come to the open for
 * writing that a timed takeover needs (trap L8). It wants no data, and takes any error but EINVAL for a yes. */
static bool probe_fails(struct file *f, const struct vol_req *req)
{
	struct handle *h = f->recovery.log_waits && req->handle ? handle_find(f->v, req->handle) : NULL;
	bool second;

	if (!h || !h->read_only || req->off != 0)
		return false;
	second = h->probes && req->len == PAGE_BYTES;
	h->probes = req->len == 1;
	return h->probes || second;
}

bool read_try(struct file *f, struct vol_req *req)
{
	uint64_t bytes = file_block_bytes(f), end;
	struct read_op *op;
	enum ahead_answer ahead;
	unsigned pieces, i;

	if (req->off >= f->inode.current.size || req->len == 0) {
		cache_filled(f, req);
		vol_complete(f->v, req, 0);
		return true;
	}
	f->io.read_awaited = false;
	end = MIN(f->inode.current.size, req->off + MIN(req->len, (uint64_t)1 << BLOCK_SHIFT_MAX));
	if (recovery_refuses(f, req->off, end)) {
		vol_complete(f->v, req, -EIO);
		return true;
	}
	if (probe_fails(f, req)) {
		vol_complete(f->v, req, -EBUSY);
		return true;
	}
	pieces = (unsigned)(DIV_UP(end, bytes) - req->off / bytes);
	for (uint64_t no = req->off / bytes; no * bytes < end; no++)
		if (recovery_block_waits(f, no))
			return false;
	ahead = read_ahead_take(f, req->off, end, &req->out);
	if (ahead == AHEAD_WAITS)
		return false;
	f->v->stats.reads++;
	if (ahead == AHEAD_HAS) {
		req->out_len = req->out.len;
		cache_filled(f, req);
		vol_complete(f->v, req, 0);
		return true;
	}
	op = op_new(f, req->off, end);
	op->req = req;
	rs(req)->op = op;
	for (i = 0; i < pieces; i++)
		piece_start(&op->piece[i]); /* after the last piece `op` may be freed */
	read_ahead_more(f);
	return true;
}
