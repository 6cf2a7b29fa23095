#include "access-server/nfs/wire/nfs3_types.h"
#include "access-server/nfs/wire/rpc.h"

#define GET(kind, name) nfs3_get_##kind(x, &f->name);
#define PUT(kind, name) nfs3_put_##kind(x, &f->name);

bool nfs3_get_args(struct xdr_in *x, enum nfs3_proc proc, union nfs3_args *a)
{
	switch (proc) {
#define P(name, number, args, ok, no) \
	case NFS3_PROC_##name: { \
		__typeof__(a->name) *f = &a->name; \
		args(GET) \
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

void nfs3_put_res(struct xdr_out *x, enum nfs3_proc proc, const struct nfs3_res *r)
{
	if (proc == NFS3_PROC_null)
		return;
	xdr_put_u32(x, r->status);
	switch (proc) {
#define P(name, number, args, ok, no) \
	case NFS3_PROC_##name: { \
		const __typeof__(r->name) *f = &r->name; \
		if (r->status == NFS3_OK) { \
			ok(PUT) \
		} else { \
			no(PUT) \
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
}

const char *nfs3_proc_name(uint32_t proc)
{
	static const char *const names[] = {
		"null",
#define P(name, number, args, ok, no) [number] = #name,
		NFS3_PROCS(P)
#undef P
	};

	return proc < ARRAY_LEN(names) ? names[proc] : NULL;
}

/* --- where bulk data begins --- */

/* Sets *at to the place after the length of the data. False: the message does not reach that far. */
static bool found(const struct xdr_in *x, struct span start, uint32_t data_len, uint32_t *at, uint32_t *len)
{
	*at = (uint32_t)(x->p - start.p);
	*len = data_len;
	return !x->bad;
}

bool nfs3_look_call(void *ctx, struct span start, uint32_t *at, uint32_t *len)
{
	struct xdr_in x = xdr_in(start.p, start.len);
	struct rpc_call c;
	struct nfs3_fh fh;

	(void)ctx;
	if (rpc_get_call(&x, &c) != RPC_SUCCESS || c.prog != NFS3_PROGRAM || c.vers != NFS3_VERSION ||
	    c.proc != NFS3_PROC_write)
		return false;
	nfs3_get_fh(&x, &fh);
	(void)xdr_take(&x, 8 + 4 + 4); /* offset, count, stable */
	return found(&x, start, xdr_get_u32(&x), at, len);
}
