/* The life of a COMPOUND: one operation after the other, each answered before the next one is looked at, until
 * one fails.
 *
 *   decoded -> op_NAME() -> steps through the volume (v3_step()) -> compound_next(): encoded
 *
 * The answer is encoded as it grows; data that was read stays where the volume has put it. */
#include "access-server/nfs/v4/compound.h"
#include "common/base/iobuf.h"

#define SPARE_BYTES 64 /* of the answer: for the operation that it has no room for */
#define RESEND_WITHIN NSEC_SEC

void compound_left(struct compound *co)
{
	co->left = true;
}

/* --- the end --- */

void compound_finish(struct compound *co)
{
	struct nfs_call *c = co->call;

	co->n->v4.under_way--;
	c->res.nfs4 = co->out;
	c->done(c);
	iobuf_put(co->bulk);
	mem_free(co->memory);
	mem_free(co);
}

static void end(struct compound *co, enum nfs4_status status)
{
	nfs4_answer_end(&co->out, &co->answer, status);
	slot_done(co);
	compound_finish(co);
}

/* --- operations --- */

/* Those that a client needs before it has a session. */
static bool stands_alone(uint32_t op)
{
	return op == NFS4_OP_exchange_id || op == NFS4_OP_create_session || op == NFS4_OP_destroy_session ||
	       op == NFS4_OP_destroy_clientid || op == NFS4_OP_bind_conn_to_session;
}

static enum nfs4_status may_come_here(const struct compound *co)
{
	if (co->left)
		return NFS4_DELAY;
	if (co->answer.ops > 0) {
		if (co->op == NFS4_OP_sequence)
			return NFS4_SEQUENCE_POS;
		return co->op == NFS4_OP_bind_conn_to_session ? NFS4_NOT_ONLY_OP : NFS4_OK;
	}
	if (co->op == NFS4_OP_sequence)
		return co->ops_left < OPS_MAX ? NFS4_OK : NFS4_TOO_MANY_OPS;
	if (!stands_alone(co->op))
		return NFS4_OP_NOT_IN_SESSION;
	return co->ops_left == 0 ? NFS4_OK : NFS4_NOT_ONLY_OP;
}

static void carry_out(struct compound *co)
{
	switch (co->op) {
#define P(name, number, args, ok, no) \
	case NFS4_OP_##name: \
		op_##name(co); \
		break;
		NFS4_OPS(P)
#undef P
	default:
		compound_next(co, NFS4_NOTSUPP);
	}
}

static void go_on(struct compound *co)
{
	enum nfs4_status status;

	if (co->ops_left == 0) {
		end(co, NFS4_OK);
		return;
	}
	co->ops_left--;
	co->r = (struct nfs4_res){0};
	co->opened = co->by_writer = co->by_reader = co->again = co->created = co->denied = false;
	co->open = co->stale_from = 0;
	co->holder = (struct nfs4_denied){0};
	status = nfs4_get_op(&co->in, co->call->args.nfs4.head.minor, &co->op, &co->a);
	if (status == NFS4_OK)
		status = may_come_here(co);
	if (status == NFS4_OK)
		carry_out(co);
	else
		compound_next(co, status);
}

/* Data that the answer points to is kept until it has left. */
static bool keep(struct compound *co, unsigned pieces_before)
{
	if (co->out.pieces_n == pieces_before)
		return true;
	if (!co->bulk || co->keeps == ARRAY_LEN(co->call->keep))
		return false;
	co->call->keep[co->keeps++] = co->bulk;
	co->bulk = NULL;
	return true;
}

void compound_next(struct compound *co, enum nfs4_status status)
{
	const struct xdr_out before = co->out;
	const struct nfs4_answer counted = co->answer;

	/* An open that could not be claimed now is claimed again. */
	marker_put(co->marker, co->op == NFS4_OP_open && co->a.open.claim.type == NFS4_CLAIM_PREVIOUS);
	co->marker = NULL;
	co->r.status = status;
	nfs4_put_res(&co->out, &co->answer, co->op, &co->r);
	if (co->out.bad || !keep(co, before.pieces_n)) {
		status = NFS4_REP_TOO_BIG;
		co->out = before;
		co->out.cap += SPARE_BYTES;
		co->answer = counted;
		co->r = (struct nfs4_res){.status = status};
		nfs4_put_res(&co->out, &co->answer, co->op, &co->r);
	}
	iobuf_put(co->bulk);
	co->bulk = NULL;
	if (status == NFS4_OK)
		go_on(co);
	else
		end(co, status);
}

/* --- steps --- */

/* Most have the same number. */
static enum nfs4_status status_4(enum nfs3_status status)
{
	return status == NFS3_NODEV ? NFS4_IO : (enum nfs4_status)status;
}

static void on_step(struct nfs_call *step)
{
	struct compound *co = container_of(step, struct compound, step);

	if (step->status != RPC_SUCCESS) { /* the server ends */
		co->call->status = step->status;
		compound_finish(co);
		return;
	}
	iobuf_put(co->bulk);
	co->bulk = step->keep[0];
	step->keep[0] = NULL;
	co->then(co, status_4(step->res.nfs3.status));
}

/* A client that comes from another server first claims what it held there. What it sends then may have been
 * done there. */
static bool is_resent(const struct compound *co)
{
	const struct nfs_client *c = co->call->resent ? client_find(co->n, co->client) : NULL;

	return c && c->complete && co->n->env->now(co->n->env) < c->complete + RESEND_WITHIN;
}

void compound_step_alone(struct compound *co, enum nfs3_proc like, void (*proc)(struct op *op),
                         void (*then)(struct compound *co, enum nfs4_status status))
{
	struct nfs_call *step = &co->step;

	co->then = then;
	if (co->left) { /* it may have repeated this elsewhere already */
		compound_next(co, NFS4_DELAY);
		return;
	}
	step->rpc = co->call->rpc;
	step->rpc.vers = NFS3_VERSION;
	step->rpc.proc = like;
	step->from = co->call->from;
	step->record.bulk = co->call->record.bulk;
	step->resent = is_resent(co);
	step->done = on_step;
	step->res = (__typeof__(step->res)){0};
	v3_step(co->n, step,
	        &(struct step){co, co->call, {co->opened, co->by_writer, co->by_reader, co->stale_from}}, proc);
}

void compound_step(struct compound *co, enum nfs3_proc like, void (*proc)(struct op *op),
                   void (*then)(struct compound *co, enum nfs4_status status))
{
	if (co->fh.len)
		compound_step_alone(co, like, proc, then);
	else
		compound_next(co, NFS4_NOFILEHANDLE);
}

/* --- the beginning --- */

void compound_begin(struct nfs *n, struct nfs_call *c)
{
	const struct nfs4_compound *head = &c->args.nfs4.head;
	struct compound *co;

	c->status = RPC_SUCCESS;
	n->v4.calls++;
	if (c->rpc.proc == NFS4_PROC_NULL) {
		c->done(c);
		return;
	}
	n->v4.under_way++;
	co = mem_new(sizeof(*co));
	co->n = n;
	co->call = c;
	co->in = c->args.nfs4.ops;
	co->ops_left = head->ops;
	co->memory = mem_new(ANSWER_BYTES);
	co->out = xdr_out(co->memory, ANSWER_BYTES - SPARE_BYTES);
	nfs4_answer_begin(&co->out, &co->answer, head->tag);
	if (head->minor < NFS4_MINOR_MIN || head->minor > NFS4_MINOR_MAX)
		end(co, NFS4_MINOR_VERS_MISMATCH);
	else
		go_on(co);
}
