/* Compounds as a client of version 4 sends them: encoded, received, decoded, and handed to the server. */
#pragma once

#include "access-server/nfs/nfs.h"
#include "access-server/nfs/wire/wire.h"

struct sent {
	struct nfs_call call;
	bool done;
	enum nfs4_status status;
	uint32_t results;
	uint8_t *answer;
	struct xdr_in in;       /* of it: what the results follow in */
};

struct task {
	enum nfs4_op op;
	union nfs4_args a;
};
#define TASK(name, ...) {NFS4_OP_##name, {.name = {__VA_ARGS__}}}

extern struct nfs *server;
extern uint8_t compounds_from; /* last byte of the client's address */
extern uint32_t compounds_uid, compounds_minor;
extern bool compounds_resent;  /* the connection began with calls that another server may have had */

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
void compounds_end(void);
