/* What a request holds of its file, its block and the space, and how it ends. */
#include "core-server/store/state.h"

void op_spend_grant(struct op *op)
{
	space_spend(op->store, op->grant);
	op->grant = 0;
}

void op_unreserve(struct op *op)
{
	space_unreserve(op->store, op->reserved);
	op->reserved = 0;
}

static void end_preparing(struct op *op)
{
	if (!op->preparing)
		return;
	CHECK(op->file->preparing > 0);
	op->preparing = false;
	op->file->preparing--;
	if (op->blk)
		op->blk->preparing = false;
}

static bool makes_room(const struct op *op)
{
	for (unsigned i = 0; i < op->c.runs_n && !is_of_history(op->c.op); i++)
		if (op->c.runs[i].kind == RUN_ZERO || op->c.runs[i].kind == RUN_LOST)
			return true;
	return false;
}

void op_in_flight(struct op *op)
{
	struct blk *b = op->blk;

	CHECK(op->reads_left == 0 && !op->in_batch);
	end_preparing(op);
	if (b) {
		DL_APPEND2(b->inflight, op, bprev, bnext);
		b->zeroing += makes_room(op);
	}
}

void op_landed(struct op *op)
{
	struct blk *b = op->blk;

	if (!b)
		return;
	DL_DELETE2(b->inflight, op, bprev, bnext);
	b->zeroing -= makes_room(op);
}

void op_free(struct op *op)
{
	struct store *s = op->store;

	CHECK(s->writes.ops_n > 0);
	CHECK(!op->admitted || s->writes.admitted_bytes >= op->cost);
	if (op->admitted)
		s->writes.admitted_bytes -= op->cost;
	room_leave(op);
	s->writes.ops_n--;
	index_release(op->file, op->blk);
	iobuf_put(op->data);
	iobuf_put(op->scratch);
	iobuf_put(op->bounce);
	mem_free(op->src);
	mem_free(op->writes);
	change_fini(&op->c);
	retain_fini(op);
	mem_free(op);
}

/* Later changes of its block build on it. */
static bool breaks_chain(const struct op *op)
{
	return op->blk && op->result != -ECANCELED && !is_of_history(op->req->op);
}

static void on_fail_later(struct later *l)
{
	struct op *op = container_of(l, struct op, later);
	struct store *s = op->store;
	struct store_req *req = op->req;

	if (breaks_chain(op))
		op->blk->fail_below = s->writes.submit_seq + 1;
	req->result = op->result;
	op_spend_grant(op);
	DL_DELETE(s->writes.failing, op);
	op_free(op);
	store_kick(s); /* it has made room */
	req->done(req);
}

/* Answers a request from the loop. It is in no list any more. */
void op_fail(struct op *op, int rc)
{
	struct store *s = op->store;

	end_preparing(op);
	op->result = rc;
	if (breaks_chain(op))
		op->blk->fail_below = UINT64_MAX;
	op_unreserve(op);
	DL_APPEND(s->writes.failing, op);
	op->later.fn = on_fail_later;
	store_later(s, &op->later);
}
