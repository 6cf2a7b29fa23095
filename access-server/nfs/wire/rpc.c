#include "access-server/nfs/wire/rpc.h"

enum { CALL = 0, REPLY = 1 };
enum { ACCEPTED = 0, DENIED = 1 };
enum { DENIED_MISMATCH = 0, DENIED_AUTH = 1 };

void rpc_begin(struct xdr_out *x)
{
	xdr_put_u32(x, 0);
}

bool rpc_end(struct xdr_out *x)
{
	size_t bytes = xdr_out_bytes(x) - RPC_MARK_BYTES;
	struct xdr_out mark = xdr_out(x->p, RPC_MARK_BYTES);

	if (x->bad || bytes >= RPC_MARK_LAST)
		return false;
	xdr_put_u32(&mark, RPC_MARK_LAST | (uint32_t)bytes);
	return true;
}

/* --- server --- */

static bool get_sys(struct span body, struct rpc_cred *c)
{
	struct xdr_in x = xdr_in(body.p, body.len);

	c->stamp = xdr_get_u32(&x);
	c->machine = xdr_get_span(&x, RPC_MACHINE_BYTES_MAX);
	c->uid = xdr_get_u32(&x);
	c->gid = xdr_get_u32(&x);
	c->groups_n = xdr_get_upto(&x, RPC_GROUPS_MAX);
	for (uint32_t i = 0; i < c->groups_n; i++)
		c->groups[i] = xdr_get_u32(&x);
	return !x.bad;
}

enum rpc_status rpc_get_call(struct xdr_in *x, struct rpc_call *c)
{
	struct span body;
	uint32_t type, version, flavor;

	*c = (struct rpc_call){.xid = xdr_get_u32(x)};
	type = xdr_get_u32(x);
	version = xdr_get_u32(x);
	if (x->bad || type != CALL)
		return RPC_NO_CALL;
	if (version != RPC_VERSION)
		return RPC_MISMATCH;
	c->prog = xdr_get_u32(x);
	c->vers = xdr_get_u32(x);
	c->proc = xdr_get_u32(x);
	flavor = xdr_get_u32(x);
	body = xdr_get_span(x, RPC_AUTH_BYTES_MAX);
	(void)xdr_get_u32(x); /* the verifier, which is empty with these flavors */
	(void)xdr_get_span(x, RPC_AUTH_BYTES_MAX);
	if (x->bad)
		return RPC_NO_CALL;
	if (flavor == RPC_AUTH_NONE)
		return RPC_SUCCESS;
	if (flavor != RPC_AUTH_SYS || !get_sys(body, &c->cred))
		return RPC_AUTH_BADCRED;
	c->cred.flavor = RPC_AUTH_SYS;
	return RPC_SUCCESS;
}

static void put_auth_none(struct xdr_out *x)
{
	xdr_put_u32(x, RPC_AUTH_NONE);
	xdr_put_u32(x, 0);
}

void rpc_put_reply(struct xdr_out *x, const struct rpc_reply *r)
{
	CHECK(r->status != RPC_NO_CALL);
	xdr_put_u32(x, r->xid);
	xdr_put_u32(x, REPLY);
	if (r->status >= RPC_AUTH_ERROR) {
		xdr_put_u32(x, DENIED);
		xdr_put_u32(x, DENIED_AUTH);
		xdr_put_u32(x, r->status - RPC_AUTH_ERROR);
	} else if (r->status == RPC_MISMATCH) {
		xdr_put_u32(x, DENIED);
		xdr_put_u32(x, DENIED_MISMATCH);
		xdr_put_u32(x, RPC_VERSION);
		xdr_put_u32(x, RPC_VERSION);
	} else {
		xdr_put_u32(x, ACCEPTED);
		put_auth_none(x);
		xdr_put_u32(x, r->status);
		if (r->status == RPC_PROG_MISMATCH) {
			xdr_put_u32(x, r->low);
			xdr_put_u32(x, r->high);
		}
	}
}

/* --- client --- */

static void put_sys(struct xdr_out *x, const struct rpc_cred *c)
{
	uint8_t body[RPC_AUTH_BYTES_MAX];
	struct xdr_out b = xdr_out(body, sizeof(body));

	xdr_put_u32(&b, c->stamp);
	xdr_put_span(&b, c->machine);
	xdr_put_u32(&b, c->uid);
	xdr_put_u32(&b, c->gid);
	xdr_put_u32(&b, c->groups_n);
	for (uint32_t i = 0; i < c->groups_n; i++)
		xdr_put_u32(&b, c->groups[i]);
	CHECK(!b.bad && c->groups_n <= RPC_GROUPS_MAX);
	xdr_put_u32(x, RPC_AUTH_SYS);
	xdr_put_span(x, (struct span){body, (uint32_t)b.len});
}

void rpc_put_call(struct xdr_out *x, const struct rpc_call *c)
{
	xdr_put_u32(x, c->xid);
	xdr_put_u32(x, CALL);
	xdr_put_u32(x, RPC_VERSION);
	xdr_put_u32(x, c->prog);
	xdr_put_u32(x, c->vers);
	xdr_put_u32(x, c->proc);
	if (c->cred.flavor == RPC_AUTH_SYS)
		put_sys(x, &c->cred);
	else
		put_auth_none(x);
	put_auth_none(x);
}

static void get_accepted(struct xdr_in *x, struct rpc_reply *r)
{
	(void)xdr_get_u32(x); /* the verifier */
	(void)xdr_get_span(x, RPC_AUTH_BYTES_MAX);
	r->status = xdr_get_upto(x, RPC_SYSTEM_ERR);
	if (r->status == RPC_PROG_MISMATCH) {
		r->low = xdr_get_u32(x);
		r->high = xdr_get_u32(x);
	}
}

bool rpc_get_reply(struct xdr_in *x, struct rpc_reply *r)
{
	*r = (struct rpc_reply){.xid = xdr_get_u32(x)};
	if (xdr_get_u32(x) != REPLY)
		return false;
	if (xdr_get_upto(x, DENIED) == ACCEPTED) {
		get_accepted(x, r);
	} else if (xdr_get_upto(x, DENIED_AUTH) == DENIED_AUTH) {
		r->status = RPC_AUTH_ERROR + xdr_get_upto(x, 0xff);
	} else {
		r->status = RPC_MISMATCH;
		r->low = xdr_get_u32(x);
		r->high = xdr_get_u32(x);
	}
	return !x->bad;
}
