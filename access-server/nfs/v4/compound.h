/* The inside of the room (v4.h): compounds, clients, sessions, and their opens and locks. */
#pragma once

#include "access-server/nfs/shared.h"
#include "access-server/nfs/wire/nfs4_attrs.h"

#define LEASE_SEC 30
#define CLIENTS_MAX 1024
#define SESSIONS_MAX 4    /* of a client, which uses one */
#define SLOTS_MAX 64
#define OPS_MAX 32        /* in a compound */
#define KEPT_BYTES_MAX 2048 /* of an answer, for a client that asks again */
#define STATES_MAX 262144 /* opens and owners of locks */
#define KEPT_LOCKS_MAX 262144 /* byte ranges of all courtesy clients */
#define ANSWER_BYTES 6144 /* but for data */

struct compound {
	struct nfs *n;
	struct nfs_call *call;         /* of the client */
	struct nfs_call step;
	void (*then)(struct compound *co, enum nfs4_status status); /* when the step is done */
	bool left;                     /* the client asks at another server */

	struct xdr_in in;              /* what follows */
	uint32_t ops_left;
	uint32_t op;                   /* the present operation */
	union nfs4_args a;
	struct nfs4_res r;
	struct xdr_out out;
	struct nfs4_answer answer;
	uint8_t *memory;               /* of `out` */
	unsigned keeps;                /* how many of call->keep are in use */
	struct iobuf *bulk;            /* data of the step's results */
	bool opened;                   /* the client has the file open for the step */
	bool by_writer;                /* ... and that open allows writing */
	bool by_reader;                /* ... or is that of a reader that is not fenced */
	uint64_t open;                 /* ... its number; 0: none */
	uint32_t stale_from;           /* ... and its state.stale_from */
	struct marker *marker;         /* that the operation waits for; put when it is done */

	struct nfs3_fh fh, saved_fh;   /* len 0: none */
	struct nfs4_stateid stateid, saved_stateid;

	/* By number, as they may end meanwhile. */
	uint64_t client;               /* 0: no SEQUENCE yet */
	struct nfs4_session_id session;
	uint32_t slot;

	/* --- of the operation --- */
	struct msg_r_inode attr;       /* GETATTR and what compares */
	struct msg_r_statfs statfs;
	bool again, created;
	uint64_t ino, owner, number;   /* LOCK: for the volume; of the state */
	uint32_t pid, era;
	bool denied;
	struct nfs3_fh file;           /* OPEN */
	struct nfs4_denied holder;
	uint8_t text[1536];            /* what `r` points to */
};

/* --- compound.c --- */
/* The operation is done. */
void compound_next(struct compound *co, enum nfs4_status status);
void compound_finish(struct compound *co); /* with the answer in `out` */
/* What of the arguments is set in co->step before; `then` gets how it ended. */
void compound_step(struct compound *co, enum nfs3_proc like, void (*proc)(struct op *op),
                   void (*then)(struct compound *co, enum nfs4_status status));
/* The same for a step that needs no current file. */
void compound_step_alone(struct compound *co, enum nfs3_proc like, void (*proc)(struct op *op),
                         void (*then)(struct compound *co, enum nfs4_status status));
/* For compound_step(): nothing else is to be done with its results. */
#define STEP(co, name, then) compound_step(co, NFS3_PROC_##name, proc_##name, then)

/* --- clients.c, slots.c --- */
struct slot {
	uint32_t sequence;
	bool busy;
	uint64_t asked;                /* hash of the request */
	uint8_t *answer;               /* NULL: not kept */
	uint32_t answer_bytes;
};

struct nfs_session {
	UT_hash_handle hh;
	struct nfs_session *next;      /* of the client */
	struct nfs4_session_id id;
	uint64_t client;
	uint32_t response_max, slots_n;
	struct slot slot[SLOTS_MAX];
};

enum presence {
	CLIENT_PRESENT,
	CLIENT_SILENT,                 /* its lease has expired: a courtesy client */
	CLIENT_RETURNING,              /* its requests wait until its locks are restored or lost */
};

struct nfs_client {
	UT_hash_handle hh;
	uint64_t id;
	uint64_t key;                  /* who it is: its name, its address, and how it reached this server */
	uint64_t who;                  /* the same at every server, until it starts anew */
	struct nfs_client_addr addr;   /* of its last request */
	struct nfs_client_addr to;     /* how it reached this server */
	enum presence presence;
	struct kept_file *kept;        /* courtesy.c; none while it is present */
	uint64_t verifier;             /* of its start */
	bool confirmed;                /* it has had a session */
	bool strayed;                  /* since its last request its host has come with another server's id */
	uint32_t sequence;             /* of the last CREATE_SESSION */
	struct nfs4_res created;       /* ... and its answer */
	nsec_t heard, since;           /* since: it was confirmed */
	nsec_t complete;               /* when it had claimed again what it held; 0: not yet */
	unsigned busy;                 /* compounds under way */
	unsigned sessions_n;
	struct nfs_session *sessions;
	struct state *states;
};

struct nfs_client *client_find(const struct nfs *n, uint64_t id);
/* Only a client that comes from another server, or from one that has started anew, may claim what it had. */
bool client_may_claim(struct nfs *n, const struct nfs_client *c);
struct nfs_session *nfs_session_find(const struct nfs *n, const struct nfs4_session_id *id);
struct nfs_client *nfs_session_client(const struct nfs *n, const struct nfs4_session_id *id); /* or NULL */
void client_end(struct nfs *n, struct nfs_client *c); /* with all that it has */
/* Ends the courtesy client that is silent for longest, of those with or without states. False: none. */
bool clients_evict(struct nfs *n, bool with_states);
void nfs_session_end(struct nfs *n, struct nfs_client *c, struct nfs_session *s);
void slot_done(struct compound *co); /* the compound has its answer */
void slots_free(struct nfs_session *s);

/* --- courtesy.c: clients whose lease has expired --- */
void courtesy_begin(struct nfs *n, struct nfs_client *c);
/* For SEQUENCE of a client that is not present. `then` gets NFS4_OK when it is. */
void courtesy_return(struct compound *co, void (*then)(struct compound *co, enum nfs4_status status));
void courtesy_claimed(struct nfs *n, uint64_t client, uint64_t ino); /* a marker is no longer awaited */
void courtesy_end(struct nfs_client *c); /* before its states end */
void courtesy_tick(struct nfs *n, nsec_t now);
void courtesy_free(struct nfs *n);       /* after all clients have ended */

/* --- markers.c: what the catalog knows of opens for writing --- */
/* That of the compound's client, which is set or claimed in the background. NULL: the client has ended. */
struct marker *marker_get(struct compound *co, const struct nfs3_fh *fh, bool claims);
void marker_put(struct marker *m, bool leaves); /* or NULL. `leaves`: the client may claim it elsewhere */
/* `then` when co->marker is set, or the client was refused the file (writers.c). */
void marker_await(struct compound *co, void (*then)(struct compound *co, enum nfs4_status status));
/* In place of compound_next(), for an operation that has changed the file through co->open. */
void marker_changed(struct compound *co, enum nfs4_status status);
void marker_leave(struct marker *m);  /* the client's lease has expired */
void marker_return(struct marker *m); /* it is claimed; courtesy_claimed() follows if marker_awaited() */
bool marker_awaited(const struct marker *m);
void markers_tick(struct nfs *n);
void markers_free(struct nfs *n);     /* after all clients have ended */

/* --- states.c: what a client has open or locked --- */
struct state {
	UT_hash_handle hh;             /* by number, which is in its stateid */
	UT_hash_handle used;           /* by `use` */
	struct state *prev, *next;     /* of the client */
	struct state *sibling;         /* courtesy.c: of the same client and file */
	uint64_t number;
	struct state_use {
		uint64_t client, ino;
		uint64_t owner;        /* as the volume knows it: a hash, see state_use() */
	} use;
	uint32_t seqid;
	uint8_t access, deny;          /* enum nfs4_share; access 0: an owner of locks */
	bool held, held_to_write;      /* writers_hold(), writers_hold_to_write() */
	uint64_t open;                 /* locks: number of the open they belong to */
	uint32_t pid;                  /* ... and of their owner, with LOCK_PID_CLAIMABLE */
	uint32_t era;                  /* of the file handle that it was opened by, or last locked by */
	struct marker *marker;         /* an open that allows writing */
	uint32_t stale_from;           /* ... and was claimed: the next takeover ends it, as in vol_req */
	enum locker {                  /* an open that has locks, or has lost them */
		LOCKER_NONE,
		LOCKER_READS,
		LOCKER_WRITES,         /* it has allowed writing at some time since */
	} locker;
	uint32_t lock_era;             /* ... a loss with a later era fences it */
	unsigned locks;                /* opens: how many such states there are */
};

/* The client's state for this owner and file handle, made if there is none. `open`: the open that locks belong
 * to, or NULL if it is one itself. NULL: there are too many. */
struct state *state_get(struct compound *co, const struct nfs3_fh *fh, struct span owner, struct state *open);
/* An open; NULL: none. */
struct state *state_known(const struct compound *co, const struct nfs3_fh *fh, struct span owner);
void state_share(struct nfs *n, struct state *s, uint32_t access, uint32_t deny);
void state_end(struct nfs *n, struct state *s); /* what it had locked is unlocked */
struct state *state_number(const struct nfs *n, uint64_t number);
/* For an owner of locks, or of opens. Handles of two eras are two files to a client, so they share no state. */
struct state_use state_use(const struct compound *co, const struct nfs3_fh *fh, struct span owner, bool locks);
uint64_t client_lock_owner(const struct nfs_client *c, uint64_t hash); /* the catalog tells whose it is */
/* `silent`: the client may come to another server, and claim it there. */
void state_unlock(struct nfs *n, uint64_t ino, uint64_t owner, bool silent);
/* The current file has to be that of the state. */
enum nfs4_status state_is_here(const struct compound *co, const struct state *s);
/* An open that only reads, and has either no locks or not lost them. */
bool state_is_good_reader(struct nfs *n, const struct state *open);
void state_hold(struct nfs *n, struct state *s);
void state_unhold(struct nfs *n, struct state *s);
struct nfs4_stateid stateid_of(const struct nfs *n, const struct state *s);
/* The state that a stateid names. `special`: those that name none give OK and NULL. */
enum nfs4_status state_find(struct compound *co, const struct nfs4_stateid *id, bool special,
                            struct state **out);
/* The same for reading (or writing) the current file. *opened: the client has it open for that. */
enum nfs4_status state_allows(struct compound *co, const struct nfs4_stateid *id, enum nfs4_share access,
                              bool *opened);
/* NFS4_OK, or SHARE_DENIED: somebody else's open is in the way. A courtesy client that is in the way ends. */
enum nfs4_status share_check(struct nfs *n, uint64_t ino, const struct state *own, uint32_t access,
                             uint32_t deny);

/* --- attrs.c --- */
/* All there are; names point into co->text. */
void attrs_fill(struct compound *co, const struct msg_r_inode *a, const struct nfs3_fh *fh,
                struct nfs4_attrs *out);
bool attrs_only_set(const struct nfs4_bitmap *b); /* there are some that cannot be asked for */
uint64_t change_of(const struct msg_r_inode *a);
/* Of the directory, after a change of names. */
struct nfs4_change change_after(const struct nfs *n, const struct nfs3_fh *dir);
enum nfs4_status sattr_read(const struct nfs4_fattr *f, struct nfs3_sattr *out);

/* --- operations --- */
#define P(name, number, args, ok, no) void op_##name(struct compound *co);
NFS4_OPS(P)
#undef P
