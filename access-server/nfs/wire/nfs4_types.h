/* Coding of each kind of field that nfs4.h and nfs4_attrs.h list. */
#pragma once

#include "access-server/nfs/wire/nfs3_types.h"
#include "access-server/nfs/wire/nfs4_attrs.h"

#define NFS4_KINDS(K) \
	K(fh4, struct nfs4_fh) K(list4, struct span) K(stateids, struct span) K(words, struct span) \
	K(sec, struct span) K(bitmap, struct nfs4_bitmap) K(fattr, struct nfs4_fattr) \
	K(stateid, struct nfs4_stateid) K(session, struct nfs4_session_id) K(change, struct nfs4_change) \
	K(owner, struct nfs4_owner) K(how4, struct nfs4_how) K(claim, struct nfs4_claim) \
	K(no_delegation, uint32_t) K(node4, struct nfs4_node) K(locker, struct nfs4_locker) \
	K(denied, struct nfs4_denied) K(channel, struct nfs4_channel) K(program, struct nfs4_program) \
	K(protect, enum nfs4_protect) K(flavors, struct nfs4_flavors) \
	K(fsid, struct nfs4_pair) K(device, struct nfs4_pair) K(time4, struct nfs4_time) \
	K(set_time, struct nfs4_set_time) K(layouts, uint8_t) K(mode_umask, struct nfs4_mode_umask)

#define K(kind, type) \
	void nfs4_get_##kind(struct xdr_in *x, type *v); \
	void nfs4_put_##kind(struct xdr_out *x, const type *v);
NFS4_KINDS(K)
#undef K

/* As in version 3. */
#define nfs4_get_u32 nfs3_get_u32
#define nfs4_put_u32 nfs3_put_u32
#define nfs4_get_u64 nfs3_get_u64
#define nfs4_put_u64 nfs3_put_u64
#define nfs4_get_flag nfs3_get_flag
#define nfs4_put_flag nfs3_put_flag
#define nfs4_get_stable nfs3_get_stable
#define nfs4_put_stable nfs3_put_stable
#define nfs4_get_name nfs3_get_name
#define nfs4_put_name nfs3_put_name
#define nfs4_get_data nfs3_get_data
#define nfs4_put_data nfs3_put_data
