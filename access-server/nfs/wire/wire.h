/* The wire formats: ONC RPC over TCP, NFS 3, NFS 4.1 and 4.2, MOUNT, PORTMAP and NLM. Each protocol has a
 * header in this folder with its arguments and results as structs, for servers and clients. Pure and stateless;
 * calls no other room. Input is untrusted: a decoder checks every length.
 *
 * struct nfs_call carries one call through the server. Its receiver (the listener, the simulator) decodes it
 * with nfs_call_read(), passes it to nfs_call() (nfs.h), and encodes the reply with nfs_call_write(). The
 * receiver itself answers unknown procedures, malformed arguments, PORTMAP and NLM. */
#pragma once

#include "access-server/nfs/wire/mount3.h"
#include "access-server/nfs/wire/nfs4.h"
#include "access-server/nfs/wire/record.h"
#include "access-server/nfs/wire/rpc.h"

struct nfs_client_addr {
	uint8_t ip[16];  /* the client's address; IPv4 as ::ffff:a.b.c.d */
	uint16_t port;
};

struct nfs_call {
	/* The arguments, until done() is called: names and data point into `record`. */
	struct record record;
	struct nfs_client_addr from;
	struct nfs_client_addr to;     /* where the client reached this server */
	uint16_t project;              /* the only one that the client gets; 0: all that the server has */
	bool resent;                   /* perhaps: to another server first, which has died */
	bool abandoned;                /* its connection has ended since: no answer reaches the client */
	struct rpc_call rpc;           /* rpc.prog is NFS3_PROGRAM or MOUNT3_PROGRAM; rpc.cred says who asks */
	union {
		union nfs3_args nfs3;
		struct mount3_args mount3;
		struct {
			struct nfs4_compound head;
			struct xdr_in ops; /* nfs4_get_op() takes one after the other */
		} nfs4;
	} args;

	/* The answer. What its spans point into stays until done() returned or, if it is put into `keep`, until
	 * the answer has left: data that was read goes from there to the socket, without a copy. */
	union {
		struct nfs3_res nfs3;
		struct mount3_res mount3;
		struct xdr_out nfs4;   /* what answers a COMPOUND, encoded */
	} res;
	struct iobuf *keep[2];         /* references for that, given away with done(), or NULL */
	/* RPC_SUCCESS; RPC_SYSTEM_ERR: `res` is not used; RPC_NO_CALL: nothing is answered */
	enum rpc_status status;

	void (*done)(struct nfs_call *c); /* called once, perhaps by nfs_call() itself; frees the call */
	void *backend[8];              /* for nfs_call() */
};

static inline bool nfs_call_is_4(const struct nfs_call *c)
{
	return c->rpc.prog == NFS3_PROGRAM && c->rpc.vers == NFS4_VERSION;
}

/* As in QEMU's nfs: driver. It neither compares write verifiers nor repeats a call after JUKEBOX. */
static inline bool nfs_call_is_libnfs(const struct nfs_call *c)
{
	const struct span machine = c->rpc.cred.machine;

	return machine.len == 6 && memcmp(machine.p, "libnfs", 6) == 0;
}

/* Decodes c->record. RPC_SUCCESS: rpc and args are set, and the call can be given to nfs_call(). RPC_NO_CALL:
 * the connection has to be closed. Otherwise this is the answer, with the supported versions in *r. Not for
 * calls of PORTMAP. */
MUST_CHECK enum rpc_status nfs_call_read(struct nfs_call *c, struct rpc_reply *r);
/* Encodes the whole record that answers the call. False: there is not enough room. */
MUST_CHECK bool nfs_call_write(const struct nfs_call *c, struct xdr_out *x);

/* How many bytes of data the answer may have at most: what the call asks for. */
uint32_t nfs_call_wants(const struct nfs_call *c);
/* record_look function: the data of a WRITE. */
bool nfs_call_look(void *ctx, struct span start, uint32_t *at, uint32_t *len);

/* The data of a WRITE for the volume. It is part of the record, and freed with the call. */
static inline struct slice nfs_call_data(const struct nfs_call *c)
{
	return c->record.bulk;
}
