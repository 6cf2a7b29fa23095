#include "access-server/nfs/wire/nlm4.h"

#define COOKIE_BYTES_MAX 1024

static enum rpc_status answer(const struct rpc_call *c, struct xdr_in *x, struct xdr_out *out)
{
	struct span cookie;

	if (c->vers != NLM4_VERSION)
		return RPC_PROG_MISMATCH;
	if (c->proc == NLM4_PROC_null || c->proc == NLM4_PROC_free_all)
		return RPC_SUCCESS;
	if (c->proc > NLM4_PROC_free_all || (c->proc > NLM4_PROC_unlock && c->proc < NLM4_PROC_share))
		return RPC_PROC_UNAVAIL; /* those that are answered by a call back */
	cookie = xdr_get_span(x, COOKIE_BYTES_MAX);
	if (x->bad)
		return RPC_GARBAGE_ARGS;
	xdr_put_span(out, cookie);
	switch (c->proc) {
	case NLM4_PROC_cancel: /* nothing is held, which is what these want */
	case NLM4_PROC_unlock:
		xdr_put_u32(out, NLM4_GRANTED);
		break;
	case NLM4_PROC_share:
	case NLM4_PROC_unshare:
		xdr_put_u32(out, c->proc == NLM4_PROC_share ? NLM4_DENIED_NOLOCKS : NLM4_GRANTED);
		xdr_put_u32(out, 0); /* sequence */
		break;
	default:
		xdr_put_u32(out, NLM4_DENIED_NOLOCKS);
		break;
	}
	return RPC_SUCCESS;
}

void nlm4_answer(const struct rpc_call *c, struct xdr_in *x, struct xdr_out *out)
{
	struct rpc_reply r = {.xid = c->xid, .low = NLM4_VERSION, .high = NLM4_VERSION};
	struct xdr_out before = *out;

	rpc_put_reply(out, &r);
	r.status = answer(c, x, out);
	if (r.status == RPC_SUCCESS)
		return;
	*out = before;
	rpc_put_reply(out, &r);
}
