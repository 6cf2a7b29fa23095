/* ONC RPC version 2 (RFC 5531): the headers of calls and replies, for servers and clients. Pure.
 *
 * A message on a connection is a record: a mark of four bytes, then the message. rpc_begin() leaves room for
 * the mark, rpc_end() fills it in. Records that come in: record.h. */
#pragma once

#include "access-server/nfs/wire/xdr.h"

#define RPC_VERSION 2
#define RPC_AUTH_BYTES_MAX 400
#define RPC_GROUPS_MAX 16
#define RPC_MACHINE_BYTES_MAX 255
#define RPC_MARK_BYTES 4
#define RPC_MARK_LAST 0x80000000u
/* What rpc_put_reply() and rpc_put_call() need at most, with the mark. */
#define RPC_REPLY_BYTES_MAX 64
#define RPC_CALL_BYTES_MAX (64 + RPC_AUTH_BYTES_MAX)

enum rpc_flavor { RPC_AUTH_NONE = 0, RPC_AUTH_SYS = 1 };

/* What happens to a call: enum accept_stat, reject_stat and auth_stat in one. */
enum rpc_status {
	RPC_SUCCESS = 0,
	RPC_PROG_UNAVAIL = 1,
	RPC_PROG_MISMATCH = 2,  /* `low` and `high` say which versions exist */
	RPC_PROC_UNAVAIL = 3,
	RPC_GARBAGE_ARGS = 4,
	RPC_SYSTEM_ERR = 5,
	RPC_DENIED = 0x100,     /* from here on the call is rejected */
	RPC_MISMATCH = RPC_DENIED, /* wrong version of RPC */
	RPC_AUTH_ERROR = 0x200, /* plus an enum auth_stat */
	RPC_AUTH_BADCRED = RPC_AUTH_ERROR + 1,
	RPC_AUTH_REJECTEDCRED = RPC_AUTH_ERROR + 2,
	RPC_AUTH_BADVERF = RPC_AUTH_ERROR + 3,
	RPC_AUTH_TOOWEAK = RPC_AUTH_ERROR + 5,
	RPC_NO_CALL = 0x400,    /* no answer: the stream has to be closed */
};

/* From AUTH_SYS. With AUTH_NONE everything is 0. */
struct rpc_cred {
	enum rpc_flavor flavor;
	uint32_t stamp, uid, gid;
	uint32_t groups_n;
	uint32_t groups[RPC_GROUPS_MAX];
	struct span machine;
};

struct rpc_call {
	uint32_t xid, prog, vers, proc;
	struct rpc_cred cred;
};

struct rpc_reply {
	uint32_t xid;
	enum rpc_status status;
	uint32_t low, high;
};

void rpc_begin(struct xdr_out *x);
/* Completes the message. False: there was not enough room, and nothing can be sent. */
MUST_CHECK bool rpc_end(struct xdr_out *x);

/* --- server --- */

/* Decodes everything before the arguments. Returns RPC_NO_CALL, or the status for the reply; then c->xid is
 * set. */
MUST_CHECK enum rpc_status rpc_get_call(struct xdr_in *x, struct rpc_call *c);
/* Encodes everything before the results, which follow if the call succeeds. */
void rpc_put_reply(struct xdr_out *x, const struct rpc_reply *r);

/* --- client --- */

void rpc_put_call(struct xdr_out *x, const struct rpc_call *c);
/* Decodes everything before the results. False: this is no reply. */
MUST_CHECK bool rpc_get_reply(struct xdr_in *x, struct rpc_reply *r);
