/* Coding of each kind of field that nfs3.h lists. */
#pragma once

#include "access-server/nfs/wire/nfs3.h"

#define NFS3_KINDS(K) \
	K(u32, uint32_t) K(u64, uint64_t) K(flag, bool) K(stable, enum nfs3_stable) K(name, struct span) \
	K(data, struct span) K(list, struct span) K(list_plus, struct span) K(fh, struct nfs3_fh) \
	K(time, struct nfs3_time) K(attr, struct nfs3_attr) K(post_attr, struct nfs3_post_attr) \
	K(post_fh, struct nfs3_post_fh) K(wcc, struct nfs3_wcc) K(sattr, struct nfs3_sattr) \
	K(guard, struct nfs3_guard) K(how, struct nfs3_how) K(node, struct nfs3_node)

#define K(kind, type) \
	void nfs3_get_##kind(struct xdr_in *x, type *v); \
	void nfs3_put_##kind(struct xdr_out *x, const type *v);
NFS3_KINDS(K)
#undef K
