/* Reads of a file that another access server is writing, as a backup makes them. The lease stays there, and the
 * data comes from the nearest replica.
 *
 *   holder unknown: ask the leader --> ask the holder for versions --> read the pieces (leaseless_read.c)
 *
 * Invariants (P3, P4, trap A9):
 * - a read goes by versions and a size that the holder was asked for after the read had begun. Those that came
 *   with the answer to GETATTR serve the READ of the same system call (vol_req.since_seq);
 * - the answer is `remote`: nobody may keep it. If a lease came meanwhile, the request starts again;
 * - nothing is read this way while the file is open for writing here. That is a use, and is announced with the
 *   request for a lease.
 *
 * A holder that has not written for a while declines. Then the reader takes a shared lease, and caches. So does
 * one whose questions fail again and again, and one that chases the end of a file that grows in each round
 * trip: it would never see that end, so it keeps the lease for a moment.
 *
 * SEEK_DATA and SEEK_HOLE are answered by the holder, in whole blocks: each extent costs its reader two round
 * trips, and the image of a virtual machine can have one for every other page. */
#include "access-server/volume/io/leaseless.h"

#define TRIES_MAX 4 /* counted in req_state.step */
#define RUNS_FOR (2 * NSEC_SEC)
#define CHASES_MAX 4
#define CATCHES_UP_WITHIN (20 * NSEC_MSEC)
#define BLOCKS_BEHIND (VERSIONS_BLOCKS / 4) /* the threads of one program read in no strict order */

bool leaseless_may(const struct file *f)
{
	if (file_has_base(f)) /* its replicas have only a part of it */
		return false;
	if (f->v->env->levels.cluster < LEVEL_LEASELESS || !file_regular(f) || f->lease.mode != LEASE_NONE ||
	    f->lease.phase != PHASE_IDLE || handles_write(f) || f->io.declined == f->lease.grant + 1)
		return false;
	if (leaseless_runs(f) && f->io.leaseless->catches_up == f->lease.grant + 1)
		return false;
	/* After a recall the file is probably held, whatever the catalog said before. */
	return holder_known(f) || file_held_remotely(f) || revoked_ever(f);
}

bool leaseless_runs(const struct file *f)
{
	return f->io.leaseless && f->v->now < f->io.leaseless->until &&
	       f->io.leaseless->read_grant == f->lease.grant;
}

nsec_t leaseless_keeps(const struct file *f)
{
	const bool keeps =
	    f->io.leaseless && f->lease.mode == LEASE_SHARED && f->io.leaseless->catches_up == f->lease.grant;

	return keeps ? f->lease.granted_at + CATCHES_UP_WITHIN : 0;
}

void leaseless_declined(struct file *f)
{
	f->io.declined = f->lease.grant + 1;
}

/* --- versions --- */

static void ask_around(const struct file *f, uint64_t off, struct msg_peer_attr *q)
{
	q->what = PEER_VERSIONS;
	q->off = off - MIN(off, BLOCKS_BEHIND * file_block_bytes(f));
}

void leaseless_ask_ahead(const struct file *f, struct msg_peer_attr *q)
{
	if (leaseless_runs(f) && leaseless_may(f))
		ask_around(f, f->io.leaseless->off, q);
}

static bool versions_decode(const struct file *f, const struct msg *m, struct asked_at at, struct versions *out)
{
	const struct msg_peer_attr_reply *r = &m->peer_attr_reply;
	const unsigned n = m->payload.len / PEER_VERSION_BYTES;

	if (r->what != PEER_VERSIONS || n > VERSIONS_BLOCKS)
		return false;
	*out = (struct versions){.at = at, .epoch = r->epoch, .size = r->size, .pages = r->pages,
	                         .mtime = r->mtime, .ctime = r->ctime, .cut = r->pos,
	                         .first = r->off / file_block_bytes(f), .blocks = n};
	for (unsigned i = 0; i < n; i++) {
		const uint8_t *e = slice_data(m->payload) + i * PEER_VERSION_BYTES;

		out->block[i] = (struct block_version){e[0], e[1], {get_u64le(e + 2), get_u64le(e + 10)}};
	}
	return true;
}

void leaseless_heard(struct file *f, const struct msg *answer, struct asked_at at)
{
	struct leaseless *l = f->io.leaseless;

	f->io.declined = answer->peer_attr_reply.lends ? 0 : f->lease.grant + 1;
	if (l && at.seq >= l->newest.at.seq && versions_decode(f, answer, at, &l->newest))
		l->grant = f->lease.grant;
}

/* True if neither a lease nor a change came between the question and now. */
static bool undisturbed(struct file *f, struct asked_at at, uint32_t grant)
{
	return holder_known(f) && f->lease.phase == PHASE_IDLE && f->lease.grant == grant &&
	       !revoked_since(f->v, f->ino, at.ticket);
}

static uint64_t read_end(const struct vol_req *req, uint64_t size)
{
	return req->off + MIN(size - MIN(req->off, size), MIN(req->len, (uint64_t)1 << BLOCK_SHIFT_MAX));
}

static bool newest_serves(struct file *f, const struct vol_req *req)
{
	const struct versions *n = &f->io.leaseless->newest;
	const uint64_t begun = req->since_seq ? req->since_seq : req->seq;
	const uint64_t bytes = file_block_bytes(f), end = read_end(req, n->size);

	return n->at.seq >= begun && undisturbed(f, n->at, f->io.leaseless->grant) &&
	       (end == req->off || (req->off / bytes >= n->first && (end - 1) / bytes < n->first + n->blocks));
}

/* --- operations --- */

static struct leaseless_op *op_new(struct file *f, struct vol_req *req)
{
	struct leaseless_op *op = mem_new(sizeof(*op));

	if (!f->io.leaseless)
		f->io.leaseless = mem_new(sizeof(*f->io.leaseless));
	op->f = f;
	op->req = req;
	op->grant = f->lease.grant;
	DL_APPEND(f->io.leaseless->ops, op);
	file_op_begins(f);
	return op;
}

static void op_free(struct leaseless_op *op)
{
	struct file *f = op->f;

	remote_cancel(op->ask);
	pieces_free(op);
	iobuf_put(op->out.buf);
	DL_DELETE(f->io.leaseless->ops, op);
	mem_free(op);
	file_op_ends(f);
}

static void op_end(struct leaseless_op *op, int rc)
{
	struct file *f = op->f;

	vol_complete(f->v, op->req, rc);
	op_free(op);
	file_put_if_unused(f);
}

void leaseless_again(struct leaseless_op *op)
{
	rs(op->req)->step++;
	file_requeue(op->f, op->req);
	op_free(op);
}

/* --- READ --- */

void leaseless_read_done(struct leaseless_op *op)
{
	struct vol_req *req = op->req;
	const uint32_t skip = (uint32_t)(req->off - op->start);

	if (!undisturbed(op->f, op->at, op->grant)) {
		leaseless_again(op);
		return;
	}
	req->out_len = op->end - req->off;
	if (req->out_len > 0)
		req->out = (struct slice){iobuf_get(op->out.buf), op->out.off + skip, (uint32_t)req->out_len};
	req->remote = true;
	req->as_of_seq = op->at.seq;
	op->f->v->stats.leaseless++;
	op_end(op, 0);
}

static void note_chase(struct file *f, const struct leaseless_op *op, uint64_t size)
{
	struct leaseless *l = f->io.leaseless;
	const bool goes_on = op->end == size && size > l->end && op->start == ALIGN_DOWN(l->end, PAGE_BYTES);

	l->chases = goes_on ? l->chases + 1 : 0;
	l->end = op->end;
	if (l->chases >= CHASES_MAX)
		l->catches_up = f->lease.grant + 1;
}

static void read_by(struct leaseless_op *op, const struct versions *versions)
{
	struct vol_req *req = op->req;

	file_fill_attr(op->f, &req->attr);
	req->attr.size = versions->size;
	req->attr.pages = versions->pages;
	req->attr.mtime = versions->mtime;
	req->attr.ctime = MAX(req->attr.ctime, versions->ctime);
	op->at = versions->at;
	op->epoch = versions->epoch;
	op->start = ALIGN_DOWN(req->off, PAGE_BYTES);
	op->end = read_end(req, versions->size);
	note_chase(op->f, op, versions->size);
	if (op->end == req->off)
		leaseless_read_done(op);
	else
		pieces_start(op, versions);
}

static void on_versions(void *ctx, const struct msg *answer, struct asked_at at)
{
	struct leaseless_op *op = ctx;
	struct versions versions;

	op->ask = NULL;
	if (answer && versions_decode(op->f, answer, at, &versions))
		read_by(op, &versions);
	else
		leaseless_again(op);
}

static void read_start(struct leaseless_op *op)
{
	struct file *f = op->f;
	struct msg_peer_attr q = {0};

	f->io.leaseless->off = op->req->off;
	f->io.leaseless->read_grant = f->lease.grant;
	f->io.leaseless->until = f->v->now + RUNS_FOR;
	if (newest_serves(f, op->req)) {
		read_by(op, &f->io.leaseless->newest);
		return;
	}
	ask_around(f, op->req->off, &q);
	op->ask = remote_question(f, &q, on_versions, op);
}

/* --- SEEK --- */

static void seek_from(struct leaseless_op *op, uint64_t off);

static enum peer_what sought(const struct vol_req *req)
{
	return req->flags & VOL_F_SEEK_DATA ? PEER_SEEK_DATA : PEER_SEEK_HOLE;
}

static void on_sought(void *ctx, const struct msg *answer, struct asked_at at UNUSED)
{
	struct leaseless_op *op = ctx;
	const struct msg_peer_attr_reply *r = answer ? &answer->peer_attr_reply : NULL;
	/* After data there must be a hole, unless the file was cut meanwhile. */
	const bool must = sought(op->req) == PEER_SEEK_HOLE && op->start > op->req->off;

	op->ask = NULL;
	if (!r || r->what != sought(op->req) || r->pos < op->start + r->more || (r->pos > r->size && must)) {
		leaseless_again(op);
	} else if (r->pos > r->size) {
		op_end(op, -ENXIO);
	} else if (r->more) {
		seek_from(op, r->pos);
	} else {
		op->req->seek_off = r->pos;
		op_end(op, 0);
	}
}

static void seek_from(struct leaseless_op *op, uint64_t off)
{
	op->start = off;
	op->ask = remote_question(op->f, &(struct msg_peer_attr){.what = (uint8_t)sought(op->req), .off = off},
	                        on_sought, op);
}

/* --- entry points --- */

static void on_leader_asked(struct file *f, struct vol_req *req)
{
	rs(req)->step = file_held_remotely(f) ? rs(req)->step + 1 : TRIES_MAX;
	file_requeue(f, req);
}

bool leaseless_try(struct file *f, struct vol_req *req)
{
	const bool reads = req->op == VOL_READ && req->len > 0;

	if ((!reads && req->op != VOL_SEEK) || req->flags & (VOL_F_NEEDS_LEASE | VOL_F_BY_WRITER) ||
	    rs(req)->step >= TRIES_MAX || !leaseless_may(f))
		return false;
	if (!holder_known(f))
		inode_ask(f, req, on_leader_asked);
	else if (reads)
		read_start(op_new(f, req));
	else
		seek_from(op_new(f, req), req->off);
	return true;
}

bool leaseless_interrupt(struct file *f, struct vol_req *req)
{
	for (struct leaseless_op *op = f->io.leaseless ? f->io.leaseless->ops : NULL; op; op = op->next)
		if (op->req == req) {
			rs(req)->flags |= REQ_INTERRUPTED;
			op_end(op, -EINTR);
			return true;
		}
	return false;
}

void leaseless_file_free(struct file *f)
{
	while (f->io.leaseless && f->io.leaseless->ops)
		op_free(f->io.leaseless->ops);
	mem_free(f->io.leaseless);
}
