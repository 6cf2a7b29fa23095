/* The client's side of the NFS protocols: it encodes calls and decodes replies. */
#pragma once

#include "access-server/nfs/wire/mount3.h"
#include "access-server/nfs/wire/nfs3.h"
#include "access-server/nfs/wire/nfs4.h"

/* --- nfs3_codec.c --- */

void nfs3_put_args(struct xdr_out *x, enum nfs3_proc proc, const union nfs3_args *a);
MUST_CHECK bool nfs3_get_res(struct xdr_in *x, enum nfs3_proc proc, struct nfs3_res *r);
/* For record_rx_init(): finds the data of a READ in replies, if the calls were numbered by nfs3_xid(). */
bool nfs3_look_reply(void *ctx, struct span start, uint32_t *at, uint32_t *len);

static inline uint32_t nfs3_xid(uint32_t number, enum nfs3_proc proc)
{
	return number << 5 | proc;
}

/* --- nfs4_codec.c --- */

const char *nfs4_op_name(uint32_t op); /* NULL: not one of the list */
void nfs4_put_compound(struct xdr_out *x, const struct nfs4_compound *c);
void nfs4_put_op(struct xdr_out *x, enum nfs4_op op, const union nfs4_args *a);
/* Status of the compound, and how many results follow. */
MUST_CHECK bool nfs4_get_answer(struct xdr_in *x, enum nfs4_status *status, uint32_t *ops);
MUST_CHECK bool nfs4_get_res(struct xdr_in *x, uint32_t *op, struct nfs4_res *r);

/* --- mount3_codec.c --- */

void mount3_put_args(struct xdr_out *x, enum mount3_proc proc, const struct mount3_args *a);
MUST_CHECK bool mount3_get_res(struct xdr_in *x, enum mount3_proc proc, struct mount3_res *r);
/* Appends an entry to the `list` of DUMP: who has mounted what. */
void mount3_put_mounted(struct xdr_out *x, struct span host, struct span dir);
/* Takes the next entry from a `list`. False: there are no more. */
bool mount3_get_mounted(struct xdr_in *x, struct span *host, struct span *dir);
/* The same for EXPORT. Stores at most `max` groups; *n is how many there are. */
bool mount3_get_export(struct xdr_in *x, struct span *dir, struct span *groups, unsigned max, unsigned *n);
