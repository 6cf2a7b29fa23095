/* Shared by the files that answer calls. */
#pragma once

#include <sys/stat.h>
#include <uthash.h>
#include <utlist.h>

#include "access-server/nfs/bugs.h"
#include "access-server/nfs/fence/away_record.h"
#include "access-server/nfs/nfs.h"
#include "access-server/nfs/wire/wire.h"
#include "access-server/volume/rights.h"
#include "common/base/mem.h"

#define IO_BYTES_MAX (1u << 20)
#define NOBODY 65534
#define ACL_NAME "system.posix_acl_access"

/* A call on its way through the volume: one request after the other, and what they brought. */
struct op {
	struct op *prev, *next;
	struct nfs *n;
	struct nfs_call *c;
	struct compound *of;         /* version 4: the call is a step of it */
	bool allowed;                /* ... on a file that the client has open for that */
	struct vol_req req;
	bool submitted;              /* req is the volume's */
	bool hurried, failed;        /* it was interrupted: for JUKEBOX, or for an error */
	bool left;                   /* nfs_left() */
	void (*waits)(struct op *op); /* for caller_enters(): what follows; NULL: for nothing */
	nsec_t since;
	struct who who;
	void (*then)(struct op *op, int rc); /* when req is done */

	/* serve_look() */
	void (*looked)(struct op *op, int rc);
	struct msg_r_inode *look_attr;
	struct iobuf *acl;
	struct secured dir;          /* of the last inode that was looked at */

	uint64_t ino, other;         /* the file or directory of the call; the second one */
	uint32_t era;                /* of the handle that it came with; the second one's, if there are two */
	struct msg_r_inode attr, other_attr;
	struct msg_r_inode found;    /* by name; ino 0: nothing */
	void (*opened)(struct op *op, int rc); /* writers_open() */
	bool again;                  /* CREATE: it met a file that came meanwhile */
	bool changed;                /* something of it is done: it cannot be asked for again */
	struct repeat *repeat;
	struct iobuf *list;          /* READDIR: entries; WRITE: short data */
	uint32_t list_bytes;         /* READ: given */
	struct xdr_out entries;
	uint64_t cookie;
	uint64_t cookie_next;        /* ... behind the entry whose attributes are fetched into `found` */
};

/* --- a file that clients write, or wrote when it was lost: writers.c --- */
struct written;

struct nfs {
	struct env *env;
	struct volume *v;
	const struct session *session;
	struct nfs_config config;
	struct front front;
	struct op *ops;
	struct written *written;     /* by inode; each is also in one of these, the last used one last */
	struct written *kept, *lost; /* lost: another server took it over at least once */
	struct caller *callers;
	struct behind *behind;
	struct clients *clients;     /* of version 4 */
	struct seen *seen;
	struct repeat *repeats;
	uint64_t boot;               /* part of write verifiers */
	struct nfs_stats stats;
	nsec_t look_at;
};

/* --- serve.c --- */
void serve_start(struct op *op, enum vol_op what, uint64_t ino, void (*then)(struct op *op, int rc));
/* After serve_start(), when more of op->req is filled in. The call may be answered when it returns: for a
 * client that has left no more is done here. */
void serve_submit(struct op *op);
void serve_end(struct op *op, enum nfs3_status status);
void serve_leave(struct op *op); /* without an answer: another one gives it */
void serve_answer(struct op *op, int rc);
/* Carries out a procedure, or what is like one, as a step of a compound. c->done() goes on with it. */
void serve_step(struct nfs *n, struct compound *of, struct nfs_call *c, bool allowed,
                void (*proc)(struct op *op));
/* The inode's attributes, and what rights_check() needs (op->dir). -ESTALE: it has no name any more. */
void serve_look(struct op *op, uint64_t ino, struct msg_r_inode *attr, void (*looked)(struct op *op, int rc));
/* The inode of a handle that a call came with. False: the call is answered. */
bool serve_file(struct op *op, const struct nfs3_fh *fh, uint64_t *ino);
static inline bool wants_no_jukebox(const struct nfs_call *c)
{
	return nfs_call_is_libnfs(c) && !c->abandoned;
}
uint64_t nfs_verifier(const struct nfs *n);

/* --- attrs.c --- */
uint64_t device_of(uint32_t major, uint32_t minor); /* as stat(2) has it */
struct nfs3_attr attr_of(const struct nfs *n, const struct msg_r_inode *a);
struct nfs3_post_attr post_attr_of(const struct nfs *n, const struct msg_r_inode *a);
/* As it is known here now, without asking anybody. */
struct nfs3_post_attr post_attr(const struct nfs *n, uint64_t ino);
struct nfs3_wcc wcc(const struct nfs *n, uint64_t ino);
enum nfs3_status status_of(int rc);
/* As SETATTR wants them. With `verifier` times as they tell an exclusive CREATE. */
void sattr_fill(struct vol_req *req, const struct nfs3_sattr *s);
#define VERIFIER_ATIME(v) (((v) >> 32) * (uint64_t)NSEC_SEC)
#define VERIFIER_MTIME(v) (((v) & UINT32_MAX) * (uint64_t)NSEC_SEC)

/* --- filehandle.c --- */
struct nfs3_fh handle_make(const struct nfs *n, uint64_t ino, uint32_t era);
enum nfs3_status handle_read(const struct nfs *n, const struct nfs3_fh *fh, uint64_t *ino, uint32_t *era);

/* --- writers.c --- */
/* May this client use the file by a handle of that era? */
bool writers_admit(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era);
/* The first era that this kind of loss has not fenced; 0: the client has not had one. */
uint32_t writers_era_after(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, enum loss loss);
/* Below LEVEL_USES the catalog cannot tell a reader whether the file was written. */
static inline enum loss loss_at_level(const struct nfs *n, enum loss loss)
{
	return n->env->levels.cluster < LEVEL_USES ? LOSS_OF_ALL : loss;
}
/* writers_admit() for a call that has waited since serve_file(), with op->ino: 0 or -ESTALE. */
int writers_admit_again(struct op *op);
/* It had the file at another server, and has lost it to somebody else: it is refused from now on, unless it
 * looks the file up again. It gets handles of `era` then; 0: of a new one. */
void writers_refuse(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era,
                    enum loss loss);
/* The client has been at another server with a handle of `era`, so it may itself have taken the file from this
 * one. That loss no longer refuses it; what writers_refuse() said stays. */
void writers_forgive(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era);
void writers_wrote(struct op *op); /* the client of op->ino, and it is done */
/* Another client of this server has written the file since. */
bool writers_others_wrote(const struct nfs *n, const struct nfs_client_addr *client, uint64_t ino,
                          nsec_t since);
/* Adds what the client writes, and nobody else. */
void writers_alone(struct nfs *n, const struct nfs_client_addr *client, struct away *a);
/* The handle that this client gets when it looks up the file. */
struct nfs3_fh writers_handle(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino);
uint32_t writers_era(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino); /* of that handle */
/* op->req gets the volume's handle of the file; `then` when there is one. */
void writers_open(struct op *op, uint64_t ino, void (*then)(struct op *op, int rc));
void writers_open_to_lock(struct op *op, uint64_t ino, void (*then)(struct op *op, int rc));
/* The same, with one that CREATE has brought. */
void writers_adopt(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint64_t handle);
uint64_t writers_find(const struct nfs *n, uint64_t ino); /* 0: not open */
uint64_t writers_find_to_lock(const struct nfs *n, uint64_t ino, bool by_writer);
void writers_deleted(struct nfs *n, uint64_t ino);
void writers_tick(struct nfs *n, nsec_t now);
unsigned writers_count(const struct nfs *n);
void writers_free(struct nfs *n);
/* An open of version 4 begins to use the file, or ends: while there is one the file is kept open. `by_client`:
 * the client ends it, not the expiry of its lease. */
void writers_hold(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino);
void writers_unhold(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, bool by_client);
/* In addition. */
void writers_hold_to_write(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, bool on);
void writers_closed(struct nfs *n, uint64_t ino); /* a client has given up an open that allowed writing */

/* --- returning.c --- */
/* The first call on files of a client that was not heard of lately waits until it is known which of them it has
 * lost while it was cut off. True: it need not, or any more. */
bool caller_enters(struct op *op);
/* Has the catalog note the loss, which writers.c knows already. */
void caller_loses(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, enum loss loss);
void callers_tick(struct nfs *n, nsec_t now);
void callers_free(struct nfs *n);

/* --- background.c: requests to the volume that nobody waits for --- */
struct vol_req *behind_new(struct nfs *n, enum vol_op what, uint64_t ino);
void behind_submit(struct nfs *n, struct vol_req *req);
void behind_free(struct nfs *n);

/* --- inode_lru.c: inodes stay known to the volume for as long as they are used --- */
void seen_note(struct nfs *n, uint64_t ino);
void seen_free(struct nfs *n);

/* --- reply_cache.c --- */
/* True: it is the repetition of a call that was answered, or will be: it gets the same answer. */
bool repeat_begins(struct op *op);
void repeat_answered(struct op *op);
void repeats_free(struct nfs *n);

/* --- compound.c, clients.c: version 4 --- */
void compound_begin(struct nfs *n, struct nfs_call *c);
void compound_left(struct compound *co);
struct nfs_call *compound_call(const struct compound *co); /* of the client */
bool compound_by_writer(const struct compound *co); /* the operation names an open that allows writing */
/* states.c: the answer to a client that has lost the file. NFS3_OK: it has a reader that goes on. */
enum nfs3_status compound_refusal(const struct compound *co, uint64_t ino, uint32_t era);
/* readdir.c: adds an entry of READDIR. False: there is no room for it. */
bool compound_put_entry(struct op *op, uint64_t ino, uint64_t cookie, struct span name,
                        const struct vol_dirent_plus *plus);
bool compound_needs_attrs(const struct compound *co, struct span name); /* it cannot be listed without */
struct clients *clients_new(void);
void clients_tick(struct nfs *n, nsec_t now);
void clients_free(struct nfs *n);

/* --- procedures: files.c, write.c, names.c, create.c, readdir.c, mount.c --- */
#define P(name, number, args, ok, no) void proc_##name(struct op *op);
NFS3_PROCS(P)
#undef P
void proc_mount(struct op *op);
bool name_is_good(struct op *op, struct span name); /* to make something; false: the call is answered */
