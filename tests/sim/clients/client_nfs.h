/* Clients that speak NFS to their access server. */
#pragma once

#include "access-server/nfs/nfs.h"
#include "access-server/nfs/wire/wire.h"
#include "tests/sim/world/cluster.h"

struct client;

#define NFS_CALL_BYTES 4096
#define NFS_NAME_BYTES 8

struct nfs_file {
	struct nfs3_fh fh;
	uint64_t verifier;  /* of the last unstable write */
	uint32_t dirty;     /* through which mount, as there was one since the last COMMIT; 0: there was none */
	bool lost;          /* the verifier has changed since the last COMMIT */
	uint32_t wrote;     /* version 3: stamp of the first write since it was looked up; 0: none */
	bool write_answered;             /* the server may open the file as late as that first write ends */
	struct nfs4_stateid open, lock; /* version 4; lock.seqid 0: none */
	bool locked, read_lock;
	uint8_t claim;      /* NFS_CLAIM_*: what is to be claimed from a server that died */
};
#define NFS_CLAIM_OPEN 1
#define NFS_CLAIM_LOCK 2

struct nfs_side {
	bool v4;
	uint32_t who;       /* the id of the first client that it was: it goes on when its server has died */
	struct nfs3_fh root, dir, depot; /* dir: of the names */
	uint32_t calls;
	uint32_t cut;       /* stamp at which its link was cut first; 0: never */
	bool unclaimed;     /* a lock or an open that it claimed was refused */
	struct nfs_file file[FILES_MAX];
	/* version 4 */
	uint64_t id;                     /* 0: it has to make itself known */
	struct nfs4_session_id session;
	uint32_t created, sequence;      /* numbers of CREATE_SESSION, and of the calls in slot 0 */
	bool session_up, complete;       /* complete: it claims nothing any more */
	uint32_t claims;                 /* until then: the file whose open or lock it claims */
	nsec_t asked;                    /* when it sent its last call */
	bool lapsed;                     /* its lease may have expired at some time, as it renews nothing */
	uint32_t granted;                /* when it got the lock of the history that it has */
};

void client_nfs_new(struct client *cl, bool v4);
/* Since when the server may hold the file open for this client, as the history has it. With version 3 only a
 * WRITE opens it: a change of size is durable when it is answered. */
uint32_t client_nfs_opened(struct client *cl, bool writes);
void client_nfs_submit(struct client *cl); /* cl->req, in place of vol_submit() */
/* Its access server has died, or its link was cut. The client has not died: it is a new one in the history, and
 * goes on at another access server with the file handles, opens and locks that it had. */
void client_nfs_goes_on(struct client *cl);

/* That access server has a successor. Its clients go on there in the same way. */
void clients_nfs_reconnect(struct node *n);

/* Its link is cut. Then client_nfs_missed() has its server notice that; false: not yet. */
void client_nfs_cut(struct client *cl);
bool client_nfs_missed(const struct client *cl);
void client_nfs_found(struct client *cl); /* its link is whole again */

/* --- client_nfs3.c, client_nfs4*.c: each version asks for cl->req, and takes what is answered --- */
void client_nfs3_ask(struct client *cl);
void client_nfs3_answered(struct client *cl, struct nfs_call *c);
void client_nfs4_ask(struct client *cl);
void client_nfs4_answered(struct client *cl, struct nfs_call *c);
struct nfs_file *client_nfs4_file(struct client *cl); /* the one it asks about, or claims */

/* --- for them --- */
/* The name of the file that it asks about. True: it is a clone in the depot. */
bool client_nfs_name(const struct client *cl, char name[NFS_NAME_BYTES]);
void client_nfs_send(struct client *cl, struct xdr_out *x); /* a call that was begun, now and then twice */
void client_nfs_begin(struct client *cl, struct xdr_out *x, const struct rpc_call *rpc);
void client_nfs_answer(struct client *cl, int rc); /* of cl->req */
void client_nfs_again(struct client *cl, nsec_t after); /* asks for it once more */
void client_nfs_take_data(struct client *cl, struct span data);
/* Entries of a listing become records as the volume gives them. `attr` has what is known of type and size. */
void client_nfs_take_entry(struct client *cl, struct span name, uint64_t cookie,
                           const struct msg_r_inode *attr);
void client_nfs_take_eof(struct client *cl, bool eof);
/* A WRITE or COMMIT was answered with this verifier. If it has changed, what was written since the last COMMIT
 * may be gone: a real client would send it again; this one knows as much as after an error. */
int client_nfs_verify(struct client *cl, struct nfs_file *f, uint64_t verifier, bool commit);
