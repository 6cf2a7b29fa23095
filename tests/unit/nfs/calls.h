/* Calls of versions 3 and 4 as a client sends them: encoded, received, decoded, and handed to the server. */
#pragma once

#include "access-server/nfs/nfs.h"
#include "access-server/nfs/wire/wire.h"
#include "common/topology/quorums.h" /* before `server`, which its parameters would shadow */

struct sent {
	struct nfs_call call;
	bool done, compound;
	struct nfs3_res res;     /* version 3; its spans are gone */
	enum nfs4_status status; /* the rest is for compounds */
	uint32_t results;
	uint8_t *answer;
	struct xdr_in in;        /* of it: what the results follow in. Also the entries of READDIRPLUS */
};

extern struct nfs *server;
extern uint8_t calls_from;              /* last byte of the client's address */
extern uint32_t calls_uid, calls_stamp; /* of the credential */
extern const char *calls_machine;       /* ... too */
extern bool calls_resent;               /* another server may have had them first */
void calls_end(void);

/* --- version 3 --- */

/* `number` becomes the xid: the same one makes it a repetition. */
struct sent *call_nfs(unsigned number, enum nfs3_proc proc, const union nfs3_args *args);
struct sent *call_mount(unsigned number, const char *path); /* the answer: call.res.mount3 */

/* --- version 4 --- */

struct task {
	enum nfs4_op op;
	union nfs4_args a;
};
#define TASK(name, ...) {NFS4_OP_##name, {.name = {__VA_ARGS__}}}

extern uint32_t compounds_minor;

/* The server, in the test's world. */
void compounds_begin(struct env *env, struct volume *v, const struct session *s);
/* The bytes as they are, and a compound of its own. */
struct sent *send_ops(const struct task *ops, unsigned n);
/* Gets a session, and has nothing to claim. */
void client_up(uint64_t verifier);
void client_known(uint64_t verifier); /* only EXCHANGE_ID and CREATE_SESSION */
/* In the session, with the next number of slot 0. */
struct sent *send_in_session(const struct task *ops, unsigned n);
#define SEND(...) \
	send_in_session((const struct task[]){__VA_ARGS__}, \
	                sizeof((const struct task[]){__VA_ARGS__}) / sizeof(struct task))
extern struct nfs4_session_id session_used;
extern uint32_t slot_used, sequence_used; /* of the last one; to be changed before the next */
extern uint64_t client_used;

/* Result number n, from 0; SEQUENCE counts. */
struct nfs4_res result(const struct sent *s, unsigned n);
struct nfs4_fh fh_of(uint64_t ino);
struct nfs4_owner owner_named(const char *name);
