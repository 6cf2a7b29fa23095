/* The lock manager of NFSv3 (NLM version 4, X/Open XNFS) as far as clients need it to hear that there are no
 * locks. Pure.
 *
 * Locks that NLM grants outlive their host: its virtual machines could not be started elsewhere. So a lock is
 * refused at once. Without any answer a client looks for the service again and again first. */
#pragma once

#include "access-server/nfs/wire/rpc.h"

#define NLM4_PROGRAM 100021
#define NLM4_VERSION 4
#define NLM4_REPLY_BYTES_MAX 1200 /* the client's cookie comes back */

enum nlm4_proc {
	NLM4_PROC_null, NLM4_PROC_test, NLM4_PROC_lock, NLM4_PROC_cancel, NLM4_PROC_unlock,
	NLM4_PROC_share = 20, NLM4_PROC_unshare, NLM4_PROC_nm_lock, NLM4_PROC_free_all,
};

enum nlm4_status { NLM4_GRANTED = 0, NLM4_DENIED_NOLOCKS = 2 };

/* The whole reply to a call whose arguments are next in `x`. */
void nlm4_answer(const struct rpc_call *c, struct xdr_in *x, struct xdr_out *out);
