#include "tests/support/nfs_codec.h"

#include "access-server/nfs/wire/nfs4_types.h"

#define GET(kind, name) nfs4_get_##kind(x, &f->name);
#define PUT(kind, name) nfs4_put_##kind(x, &f->name);

const char *nfs4_op_name(uint32_t op)
{
	static const char *const names[] = {
#define P(name, number, args, ok, no) [number] = #name,
		NFS4_OPS(P)
#undef P
	};

	return op < ARRAY_LEN(names) ? names[op] : NULL;
}

void nfs4_put_op(struct xdr_out *x, enum nfs4_op op, const union nfs4_args *a)
{
	xdr_put_u32(x, op);
	switch (op) {
#define P(name, number, args, ok, no) \
	case NFS4_OP_##name: { \
		const __typeof__(a->name) *f = &a->name; \
		(void)f; \
		args(PUT) break; \
	}
		NFS4_OPS(P)
#undef P
	case NFS4_OP_ILLEGAL:
		break;
	}
}

bool nfs4_get_res(struct xdr_in *x, uint32_t *op, struct nfs4_res *r)
{
	*r = (struct nfs4_res){0};
	*op = xdr_get_u32(x);
	r->status = xdr_get_u32(x);
	switch (*op) {
#define P(name, number, args, ok, no) \
	case NFS4_OP_##name: { \
		__typeof__(r->name) *f = &r->name; \
		(void)f; \
		if (r->status == NFS4_OK) { \
			ok(GET) \
		} \
		if (nfs4_has_no(*op, r->status)) { \
			no(GET) \
		} \
		break; \
	}
		NFS4_OPS(P)
#undef P
	default:
		break;
	}
	return !x->bad;
}

void nfs4_put_compound(struct xdr_out *x, const struct nfs4_compound *c)
{
	xdr_put_span(x, c->tag);
	xdr_put_u32(x, c->minor);
	xdr_put_u32(x, c->ops);
}

bool nfs4_get_answer(struct xdr_in *x, enum nfs4_status *status, uint32_t *ops)
{
	*status = xdr_get_u32(x);
	(void)xdr_get_span(x, NFS4_TAG_BYTES_MAX);
	*ops = xdr_get_u32(x);
	return !x->bad;
}
