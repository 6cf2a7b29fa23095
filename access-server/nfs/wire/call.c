#include "access-server/nfs/wire/wire.h"

static enum rpc_status read_nfs4(struct nfs_call *c, struct xdr_in *x)
{
	if (c->rpc.proc == NFS4_PROC_NULL)
		return RPC_SUCCESS;
	if (c->rpc.proc != NFS4_PROC_COMPOUND)
		return RPC_PROC_UNAVAIL;
	if (!nfs4_get_compound(x, &c->args.nfs4.head))
		return RPC_GARBAGE_ARGS;
	c->args.nfs4.ops = *x;
	return RPC_SUCCESS;
}

static enum rpc_status read_nfs(struct nfs_call *c, struct xdr_in *x, struct rpc_reply *r)
{
	r->low = NFS3_VERSION;
	r->high = NFS4_VERSION;
	if (c->rpc.vers == NFS4_VERSION)
		return read_nfs4(c, x);
	if (c->rpc.vers != NFS3_VERSION)
		return RPC_PROG_MISMATCH;
	if (c->rpc.proc >= NFS3_PROC_MAX)
		return RPC_PROC_UNAVAIL;
	return nfs3_get_args(x, c->rpc.proc, &c->args.nfs3) ? RPC_SUCCESS : RPC_GARBAGE_ARGS;
}

static enum rpc_status read_mount3(struct nfs_call *c, struct xdr_in *x, struct rpc_reply *r)
{
	r->low = r->high = MOUNT3_VERSION;
	if (c->rpc.vers != MOUNT3_VERSION)
		return RPC_PROG_MISMATCH;
	if (c->rpc.proc >= MOUNT3_PROC_MAX)
		return RPC_PROC_UNAVAIL;
	return mount3_get_args(x, c->rpc.proc, &c->args.mount3) ? RPC_SUCCESS : RPC_GARBAGE_ARGS;
}

enum rpc_status nfs_call_read(struct nfs_call *c, struct rpc_reply *r)
{
	struct xdr_in x = record_in(&c->record);

	*r = (struct rpc_reply){.status = rpc_get_call(&x, &c->rpc)};
	r->xid = c->rpc.xid;
	if (r->status != RPC_SUCCESS)
		return r->status;
	if (c->rpc.prog == NFS3_PROGRAM)
		r->status = read_nfs(c, &x, r);
	else if (c->rpc.prog == MOUNT3_PROGRAM)
		r->status = read_mount3(c, &x, r);
	else
		r->status = RPC_PROG_UNAVAIL;
	return r->status;
}

bool nfs_call_write(const struct nfs_call *c, struct xdr_out *x)
{
	struct rpc_reply r = {.xid = c->rpc.xid, .status = c->status};

	rpc_begin(x);
	rpc_put_reply(x, &r);
	if (c->status == RPC_SUCCESS && nfs_call_is_4(c) && c->rpc.proc == NFS4_PROC_COMPOUND)
		xdr_put_message(x, &c->res.nfs4);
	else if (c->status == RPC_SUCCESS && c->rpc.prog == NFS3_PROGRAM && c->rpc.vers == NFS3_VERSION)
		nfs3_put_res(x, c->rpc.proc, &c->res.nfs3);
	else if (c->status == RPC_SUCCESS && c->rpc.prog == MOUNT3_PROGRAM)
		mount3_put_res(x, c->rpc.proc, &c->res.mount3);
	return rpc_end(x);
}

static uint32_t wants_3(const struct nfs_call *c)
{
	switch (c->rpc.proc) {
	case NFS3_PROC_read: return c->args.nfs3.read.count;
	case NFS3_PROC_readdir: return c->args.nfs3.readdir.count;
	case NFS3_PROC_readdirplus: return c->args.nfs3.readdirplus.count;
	default: return 0;
	}
}

static uint32_t wants_4(const struct nfs_call *c)
{
	struct xdr_in ops = c->args.nfs4.ops;
	uint64_t sum = 0;
	union nfs4_args a;
	uint32_t op;

	for (uint32_t i = 0; i < c->args.nfs4.head.ops; i++) {
		if (nfs4_get_op(&ops, c->args.nfs4.head.minor, &op, &a) != NFS4_OK)
			break;
		if (op == NFS4_OP_read)
			sum += a.read.count;
		else if (op == NFS4_OP_readdir)
			sum += a.readdir.count;
	}
	return (uint32_t)MIN(sum, (uint64_t)UINT32_MAX);
}

uint32_t nfs_call_wants(const struct nfs_call *c)
{
	if (c->rpc.prog != NFS3_PROGRAM)
		return 0;
	if (!nfs_call_is_4(c))
		return wants_3(c);
	return c->rpc.proc == NFS4_PROC_COMPOUND ? wants_4(c) : 0;
}

bool nfs_call_look(void *ctx, struct span start, uint32_t *at, uint32_t *len)
{
	return nfs3_look_call(ctx, start, at, len) || nfs4_look_call(ctx, start, at, len);
}
