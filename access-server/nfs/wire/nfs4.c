#include "access-server/nfs/wire/nfs4.h"

#include "access-server/nfs/wire/nfs4_types.h"
#include "access-server/nfs/wire/rpc.h"

/* The first operation of version 4.2, and the last one there is, with extended attributes (RFC 8276). */
#define OP_42 59
#define OP_LAST 75
#define OP_FIRST 3

/* --- directory entries: each behind a 1, a 0 ends them --- */

bool nfs4_put_entry(struct xdr_out *x, const struct nfs4_entry *e)
{
	struct xdr_out before = *x;

	xdr_put_bool(x, true);
	xdr_put_u64(x, e->cookie);
	xdr_put_span(x, e->name);
	nfs4_put_fattr(x, &e->attr);
	if (!x->bad)
		return true;
	*x = before;
	return false;
}

static void get_entry(struct xdr_in *x, struct nfs4_entry *e)
{
	e->cookie = xdr_get_u64(x);
	nfs3_get_name(x, &e->name);
	nfs4_get_fattr(x, &e->attr);
}

bool nfs4_get_entry(struct xdr_in *x, struct nfs4_entry *e)
{
	if (x->left == 0 || !xdr_get_bool(x))
		return false;
	get_entry(x, e);
	return !x->bad;
}

void nfs4_get_list4(struct xdr_in *x, struct span *s)
{
	const uint8_t *first = x->p;
	struct nfs4_entry e;

	while (xdr_get_bool(x))
		get_entry(x, &e);
	*s = xdr_since(x, first, 4);
}

void nfs4_put_list4(struct xdr_out *x, const struct span *s)
{
	nfs3_put_list(x, s);
}

/* --- operations --- */

#define GET(kind, name) nfs4_get_##kind(x, &f->name);
#define PUT(kind, name) nfs4_put_##kind(x, &f->name);

/* False: the list does not have it. */
static bool get_args(struct xdr_in *x, uint32_t op, union nfs4_args *a)
{
	switch (op) {
#define P(name, number, args, ok, no) \
	case NFS4_OP_##name: { \
		__typeof__(a->name) *f = &a->name; \
		(void)f; \
		args(GET) \
		return true; \
	}
		NFS4_OPS(P)
#undef P
	default:
		return false;
	}
}

enum nfs4_status nfs4_get_op(struct xdr_in *x, uint32_t minor, uint32_t *op, union nfs4_args *a)
{
	*op = xdr_get_u32(x);
	if (x->bad || *op < OP_FIRST || *op > OP_LAST || (*op >= OP_42 && minor < 2)) {
		*op = NFS4_OP_ILLEGAL;
		return x->bad ? NFS4_BADXDR : NFS4_ILLEGAL;
	}
	if (!get_args(x, *op, a))
		return NFS4_NOTSUPP;
	return x->bad ? NFS4_BADXDR : NFS4_OK;
}

/* --- results --- */

void nfs4_put_res(struct xdr_out *x, struct nfs4_answer *answer, uint32_t op, const struct nfs4_res *r)
{
	answer->ops++;
	xdr_put_u32(x, op);
	xdr_put_u32(x, r->status);
	switch (op) {
#define P(name, number, args, ok, no) \
	case NFS4_OP_##name: { \
		const __typeof__(r->name) *f = &r->name; \
		(void)f; \
		if (r->status == NFS4_OK) { \
			ok(PUT) \
		} \
		if (nfs4_has_no(op, r->status)) { \
			no(PUT) \
		} \
		break; \
	}
		NFS4_OPS(P)
#undef P
	default: /* a status alone */
		break;
	}
}

/* --- compounds --- */

bool nfs4_get_compound(struct xdr_in *x, struct nfs4_compound *c)
{
	c->tag = xdr_get_span(x, NFS4_TAG_BYTES_MAX);
	c->minor = xdr_get_u32(x);
	c->ops = xdr_get_u32(x);
	return !x->bad;
}

void nfs4_answer_begin(struct xdr_out *x, struct nfs4_answer *a, struct span tag)
{
	a->status_at = x->len;
	xdr_put_u32(x, 0);
	xdr_put_span(x, tag);
	a->ops_at = x->len;
	a->ops = 0;
	xdr_put_u32(x, 0);
}

static void fill_in(const struct xdr_out *x, size_t at, uint32_t v)
{
	v = htobe32(v);
	memcpy(x->p + at, &v, 4);
}

void nfs4_answer_end(struct xdr_out *x, const struct nfs4_answer *a, enum nfs4_status last)
{
	if (x->bad)
		return;
	fill_in(x, a->status_at, last);
	fill_in(x, a->ops_at, a->ops);
}

/* --- where bulk data begins --- */

bool nfs4_look_call(void *ctx, struct span start, uint32_t *at, uint32_t *len)
{
	struct xdr_in x = xdr_in(start.p, start.len);
	struct nfs4_compound compound;
	struct rpc_call c;

	(void)ctx;
	if (rpc_get_call(&x, &c) != RPC_SUCCESS || c.prog != NFS3_PROGRAM || c.vers != NFS4_VERSION ||
	    c.proc != NFS4_PROC_COMPOUND || !nfs4_get_compound(&x, &compound))
		return false;
	for (uint32_t i = 0; i < compound.ops; i++) {
		struct xdr_in here = x;
		union nfs4_args a;
		uint32_t op;

		if (xdr_get_u32(&here) == NFS4_OP_write) {
			(void)xdr_take(&here, 16 + 8 + 4); /* stateid, offset, stable */
			*len = xdr_get_u32(&here);
			*at = (uint32_t)(here.p - start.p);
			return !here.bad;
		}
		if (nfs4_get_op(&x, compound.minor, &op, &a) != NFS4_OK)
			return false;
	}
	return false;
}
