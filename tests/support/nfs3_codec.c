#include "tests/support/nfs_codec.h"

#include "access-server/nfs/wire/nfs3_types.h"
#include "access-server/nfs/wire/rpc.h"

#define GET(kind, name) nfs3_get_##kind(x, &f->name);
#define PUT(kind, name) nfs3_put_##kind(x, &f->name);

void nfs3_put_args(struct xdr_out *x, enum nfs3_proc proc, const union nfs3_args *a)
{
	switch (proc) {
#define P(name, number, args, ok, no) \
	case NFS3_PROC_##name: { \
		const __typeof__(a->name) *f = &a->name; \
		args(PUT) break; \
	}
		NFS3_PROCS(P)
#undef P
	case NFS3_PROC_null:
	case NFS3_PROC_MAX:
		break;
	}
}

bool nfs3_get_res(struct xdr_in *x, enum nfs3_proc proc, struct nfs3_res *r)
{
	*r = (struct nfs3_res){0};
	if (proc == NFS3_PROC_null)
		return !x->bad;
	r->status = xdr_get_u32(x);
	switch (proc) {
#define P(name, number, args, ok, no) \
	case NFS3_PROC_##name: { \
		__typeof__(r->name) *f = &r->name; \
		if (r->status == NFS3_OK) { \
			ok(GET) \
		} else { \
			no(GET) \
		} \
		(void)f; \
		break; \
	}
		NFS3_PROCS(P)
#undef P
	case NFS3_PROC_null:
	case NFS3_PROC_MAX:
		break;
	}
	return !x->bad;
}

bool nfs3_look_reply(void *ctx, struct span start, uint32_t *at, uint32_t *len)
{
	struct xdr_in x = xdr_in(start.p, start.len);
	struct nfs3_post_attr attr;
	struct rpc_reply r;

	(void)ctx;
	if (!rpc_get_reply(&x, &r) || r.status != RPC_SUCCESS || (r.xid & 31) != NFS3_PROC_read ||
	    xdr_get_u32(&x) != NFS3_OK)
		return false;
	nfs3_get_post_attr(&x, &attr);
	(void)xdr_take(&x, 4 + 4); /* count, eof */
	*len = xdr_get_u32(&x);
	*at = (uint32_t)(x.p - start.p);
	return !x.bad;
}
