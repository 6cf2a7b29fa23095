/* The data of a read without a lease (leaseless.c), in one piece for each block.
 *
 *   read the nearest replica that is not stale --it has exactly the version that the holder named--> done
 *      |  it has another one, or none was named, or no replica answers
 *      v
 *   the holder compares: it gets the checksum of each page, and sends those pages that it has otherwise
 *
 * An older version would miss a write (P3), and a newer one may not be flushed (P4). One version has the same
 * bytes everywhere (trap A6), so nothing else about a replica has to be trusted, not even its placement.
 *
 * A block that is written all the time never has the version that was named a moment ago, and asking again
 * would not end. The comparison does, and moves only what was written. */
#include "access-server/volume/io/leaseless.h"

#define COMPARING_MAX 4 /* questions of all files: their answers take the way of heartbeats */

struct leaseless_piece {
	struct leaseless_piece *prev, *next; /* in vol_io.to_compare, if `waits` */
	struct leaseless_op *op;
	uint64_t no;
	uint64_t from, to;                   /* whole pages that are still missing, as offsets in the file */
	struct block_version block;
	server_id_t server[SLOTS];
	unsigned asked;                      /* bits: replicas that were asked, or must not be */
	struct rpc *rpc[SLOTS];
	struct vol_timer timer;
	bool waits;
	struct remote_ask *comparing;
};

static uint8_t *out_at(struct leaseless_op *op, uint64_t off)
{
	const uint32_t len = (uint32_t)(ALIGN_UP(op->end, PAGE_BYTES) - op->start);

	if (!op->out.buf) {
		op->out = (struct slice){iobuf_new_answer(len), 0, len};
		memset(op->out.buf->data, 0, len);
	}
	return op->out.buf->data + (off - op->start);
}

/* Copies the pages that have a bit to their places. */
static void spread(struct leaseless_piece *p, struct span bits, unsigned pages, const uint8_t *data)
{
	uint8_t *out = out_at(p->op, p->from);

	for (unsigned i = 0; i < pages; i++) {
		if (!bit_get(bits, i))
			continue;
		memcpy(out + i * PAGE_BYTES, data, PAGE_BYTES);
		data += PAGE_BYTES;
	}
}

static void one_less(struct leaseless_op *op)
{
	if (--op->left == 0)
		leaseless_read_done(op);
}

/* --- the holder compares --- */

static void compare_next(struct volume *v);

static uint32_t compared_bytes(const struct leaseless_piece *p)
{
	return (uint32_t)MIN(p->to - p->from, (uint64_t)COMPARE_BYTES);
}

static void compare(struct leaseless_piece *p)
{
	struct volume *v = p->op->f->v;

	p->waits = true;
	DL_APPEND(v->io.to_compare, p);
	compare_next(v);
}

/* False if the answer makes no sense, or the file was cut since its size was told. */
static bool take_differing(struct leaseless_piece *p, const struct msg *m)
{
	const struct msg_peer_attr_reply *r = &m->peer_attr_reply;
	const uint64_t end = p->from + compared_bytes(p);
	const unsigned pages = (unsigned)((r->pos - p->from) / PAGE_BYTES);
	struct span bits;

	if (r->what != PEER_COMPARE || r->pos <= p->from || r->pos > end || r->pos % PAGE_BYTES ||
	    p->from + r->bytes < MIN(end, p->op->end) || m->payload.len < COMPARE_BITS_BYTES)
		return false;
	bits = (struct span){slice_data(m->payload), COMPARE_BITS_BYTES};
	if (m->payload.len != COMPARE_BITS_BYTES + bits_count(bits, pages) * PAGE_BYTES)
		return false;
	spread(p, bits, pages, bits.p + COMPARE_BITS_BYTES);
	p->from = r->pos;
	return true;
}

static void on_compared(void *ctx, const struct msg *answer, struct asked_at at UNUSED)
{
	struct leaseless_piece *p = ctx;
	struct volume *v = p->op->f->v;

	p->comparing = NULL;
	v->io.comparing--;
	if (!answer || !take_differing(p, answer))
		leaseless_again(p->op);
	else if (p->from < p->to)
		compare(p);
	else
		one_less(p->op);
	compare_next(v);
}

static void compare_ask(struct leaseless_piece *p)
{
	struct file *f = p->op->f;
	const uint32_t len = compared_bytes(p), first = (uint32_t)(p->from % file_block_bytes(f) / PAGE_BYTES);
	const uint8_t *data = out_at(p->op, p->from);
	uint8_t sums[COMPARE_BYTES / PAGE_BYTES * 8];
	const struct msg_peer_attr q = {.what = PEER_COMPARE, .off = p->from, .len = len,
	                                .sums = {sums, len / PAGE_BYTES * 8}};

	for (uint32_t i = 0; i < len / PAGE_BYTES; i++)
		put_u64le(sums + i * 8, page_sum(f->ino, p->no, first + i, data + i * PAGE_BYTES));
	f->v->io.comparing++;
	f->v->stats.compared++;
	p->comparing = remote_question(f, &q, on_compared, p);
}

static void on_holder_unknown(struct volume *v UNUSED, struct vol_timer *t)
{
	struct leaseless_op *op = container_of(t, struct leaseless_piece, timer)->op;

	leaseless_again(op);
}

/* Ends no operation itself: its callers may be in the middle of one. */
static void compare_next(struct volume *v)
{
	while (v->io.to_compare && v->io.comparing < COMPARING_MAX) {
		struct leaseless_piece *p = v->io.to_compare;

		DL_DELETE(v->io.to_compare, p);
		p->waits = false;
		if (holder_known(p->op->f)) {
			compare_ask(p);
		} else {
			p->timer.fire = on_holder_unknown;
			timer_set(v, &p->timer, v->now);
		}
	}
}

/* --- replicas --- */

static void ask_next(struct leaseless_piece *p);

static void replicas_quiet(struct leaseless_piece *p)
{
	timer_stop(p->op->f->v, &p->timer);
	for (unsigned i = 0; i < SLOTS; i++) {
		rpc_cancel(p->rpc[i]);
		p->rpc[i] = NULL;
	}
}

static bool is_named(const struct leaseless_piece *p, unsigned replica, const struct msg_read_reply *r)
{
	return p->block.named && !(p->block.stale >> replica & 1) && version_eq(r->version, p->block.version);
}

static void take_pages(struct leaseless_piece *p, const struct msg *m, bool named)
{
	struct leaseless_op *op = p->op;
	const struct msg_read_reply *r = &m->read_reply;

	replicas_quiet(p);
	if (named && op->pieces == 1 && m->payload.len == r->len)
		op->out = (struct slice){iobuf_get(m->payload.buf), m->payload.off, m->payload.len};
	else
		spread(p, r->present, r->len / PAGE_BYTES, m->payload.len ? slice_data(m->payload) : NULL);
	if (named)
		one_less(op);
	else
		compare(p);
}

static bool on_read(struct rpc *rpc, const struct msg *m)
{
	struct leaseless_piece *p = rpc->ctx;
	struct file *f = p->op->f;
	const struct msg_read_reply *r = &m->read_reply;
	const struct msg_read *q = &rpc->m.read;

	if (m->type != MSG_TYPE_read_reply || r->file != f->ino || r->block != p->no)
		return false;
	peer_answered(f->v, m, r->status);
	if (r->status == STATUS_OK && r->off == q->off && r->len == q->len &&
	    read_reply_good(f, r, m->payload)) {
		take_pages(p, m, is_named(p, rpc->tag, r));
	} else {
		p->rpc[rpc->tag] = NULL;
		rpc_cancel(rpc);
		ask_next(p);
	}
	return true;
}

static nsec_t distance(const struct leaseless_piece *p, unsigned i)
{
	struct file *f = p->op->f;
	const nsec_t rtt = peer_rtt(f->v, p->server[i]);

	if (peer_unwell(f->v, p->server[i]))
		return NSEC_NEVER - 1;
	return f->blocks.site[i] == f->v->config.site ? 0 : rtt ? rtt : NSEC_SEC;
}

/* The next replica is asked later than by a reader with a lease: it is behind a link that the writer needs. */
static void ask_next(struct leaseless_piece *p)
{
	struct file *f = p->op->f;
	struct msg m = {.type = MSG_TYPE_read};
	unsigned best = SLOTS;

	for (unsigned i = 0; i < SLOTS; i++)
		if (!(p->asked >> i & 1) && (best == SLOTS || distance(p, i) < distance(p, best)))
			best = i;
	if (best == SLOTS) {
		replicas_quiet(p);
		compare(p);
		return;
	}
	p->asked |= 1u << best;
	m.dst = p->server[best];
	m.read = (struct msg_read){.file = f->ino, .map = file_placement(f, m.dst), .epoch = p->op->epoch,
	                           .block = p->no, .block_shift = f->inode.catalog.block_shift,
	                           .off = (uint32_t)(p->from % file_block_bytes(f)),
	                           .len = (uint32_t)(p->to - p->from)};
	p->rpc[best] = rpc_start(f->v, &m, on_read, p, best);
	timer_set(f->v, &p->timer, f->v->now + peer_resend_after(f->v, m.dst));
}

static void on_silence(struct volume *v, struct vol_timer *t)
{
	struct leaseless_piece *p = container_of(t, struct leaseless_piece, timer);

	if (v->now < rpc_progress_until(p->rpc))
		timer_set(v, t, rpc_progress_until(p->rpc));
	else
		ask_next(p);
}

static void piece_start(struct leaseless_piece *p, const struct versions *versions)
{
	struct file *f = p->op->f;

	if (p->no >= versions->first && p->no - versions->first < versions->blocks)
		p->block = versions->block[p->no - versions->first];
	p->block.named &= p->to <= versions->cut;
	if (p->block.named && version_eq(p->block.version, VERSION_NONE)) {
		(void)out_at(p->op, p->from);
		one_less(p->op);
		return;
	}
	p->asked = p->block.stale | slots_in_site(f->blocks.site, 0);
	if (!file_place(f, p->no, p->server))
		p->asked = SLOTS_ALL; /* the map is still being fetched */
	p->timer.fire = on_silence;
	ask_next(p);
}

void pieces_start(struct leaseless_op *op, const struct versions *versions)
{
	const uint64_t bytes = file_block_bytes(op->f), first = op->start / bytes;

	op->pieces = (unsigned)(DIV_UP(op->end, bytes) - first);
	op->piece = mem_new_array(op->pieces, sizeof(*op->piece));
	op->left = op->pieces + 1;
	for (unsigned i = 0; i < op->pieces; i++) {
		struct leaseless_piece *p = &op->piece[i];

		p->op = op;
		p->no = first + i;
		p->from = MAX(op->start, p->no * bytes);
		p->to = MIN(ALIGN_UP(op->end, PAGE_BYTES), (p->no + 1) * bytes);
		piece_start(p, versions);
	}
	one_less(op);
}

void pieces_free(struct leaseless_op *op)
{
	struct volume *v = op->f->v;

	for (unsigned i = 0; i < op->pieces; i++) {
		struct leaseless_piece *p = &op->piece[i];

		replicas_quiet(p);
		if (p->waits)
			DL_DELETE(v->io.to_compare, p);
		v->io.comparing -= p->comparing != NULL;
		remote_cancel(p->comparing);
	}
	mem_free(op->piece);
	compare_next(v);
}
