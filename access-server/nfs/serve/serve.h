/* The life of a procedure (struct op): it sends the volume one request at a time and is answered exactly once.
 *
 *   serve_new() -> { serve_start(), fill in op->req, serve_submit() -> `then` }* -> serve_end()
 *
 * This room knows no procedure and no client. It owns the list of ops and their timeouts, the format of file
 * handles, the background requests and the inode LRU. It calls only the volume and the continuations that it
 * was given. Any function that takes a continuation may run it, and so free the op, before it returns. */
#pragma once

#include "access-server/nfs/wire/wire.h"
#include "access-server/volume/volume.h"

#define IO_BYTES_MAX (1u << 20)
#define NOBODY 65534

struct nfs;
struct op;

struct nfs_serve {
	struct front front;
	struct op *ops;
	struct background_req *background;
	struct lru_inode *inodes;
	uint64_t calls, under_way; /* of NFS 3 and MOUNT */
	uint64_t stale;            /* replies with STALE, in all versions */
};

/* Makes a procedure a step of an NFS 4 compound. */
struct step {
	struct compound *of;
	struct nfs_call *origin;
	struct step_open {        /* the open that the operation names */
		bool allows;      /* it permits this step, whatever the file's mode has become */
		bool writes;      /* it permits writing */
		bool good_reader; /* it only reads, and is not fenced */
		uint32_t stale_from; /* as in vol_req */
	} open;
};

/* --- serve.c --- */

/* `step` may be NULL. `ends` runs when the result is final, before the reply is sent. */
struct op *serve_new(struct nfs *n, struct nfs_call *c, const struct step *step, void (*ends)(struct op *op));
/* Prepares op->req, and frees the output of the previous request. */
void serve_start(struct op *op, enum vol_op what, uint64_t ino, void (*then)(struct op *op, int rc));
/* `then` gets -EINTR if the op is abandoned or has waited too long. */
void serve_submit(struct op *op);
/* From now on its requests for that file have this vol_req.stale_from. */
void serve_stale_from(struct op *op, uint64_t ino, uint32_t generation);
bool serve_is_stale(const struct op *op, const struct msg_r_inode *attr); /* by that */
/* The procedure has changed something, so the client can no longer be told to retry. */
void serve_note_change(struct op *op);
/* The op waits for something other than the volume, until serve_resume(), serve_end() or its timeout. */
void serve_park(struct op *op, void (*resume)(struct op *op));
void serve_resume(struct op *op);

/* Each of these frees the op. */
void serve_end(struct op *op, enum nfs3_status status);
void serve_answer(struct op *op, int rc); /* with a result of the volume */
void serve_leave(struct op *op);          /* without a reply and without `ends`: the caller takes op->c */

/* A request of this front end, for work that belongs to no op. Needs inode_lru_touch() before it is
 * submitted. */
struct vol_req serve_request(struct nfs *n, enum vol_op what, uint64_t ino, void (*done)(struct vol_req *req));
enum nfs3_status status_of(int rc);
static inline bool wants_no_jukebox(const struct nfs_call *c)
{
	return nfs_call_is_libnfs(c) && !c->abandoned;
}

/* For nfs.c. */
void serve_init(struct nfs *n, bool (*has_open)(struct front *front, uint64_t ino));
struct op *serve_find(const struct nfs *n, const struct nfs_call *origin); /* NULL: none */
void serve_abandon(struct op *op);                    /* it submits nothing more, except to sync a change */
void serve_interrupt_slow(struct nfs *n, nsec_t now); /* slow ops that can be retried get JUKEBOX */
void serve_fail_waiting(struct nfs *n);               /* all that can be retried get EIO */
void serve_drop_all(struct nfs *n);                   /* at shutdown: no replies are sent */

/* --- filehandle.c --- */
struct nfs3_fh handle_make(const struct nfs *n, uint64_t ino, uint32_t era);
struct nfs3_fh handle_with_generation(struct nfs3_fh fh, uint16_t generation);
uint16_t handle_generation(const struct nfs3_fh *fh);
project_t handle_project(const struct nfs *n, const struct nfs_call *origin); /* all that this client sees */
enum nfs3_status handle_read(const struct nfs *n, const struct nfs3_fh *fh, uint64_t *ino, uint32_t *era);

/* --- background.c: requests to the volume whose result nobody needs --- */
struct vol_req *background_new(struct nfs *n, enum vol_op what, uint64_t ino);
void background_submit(struct nfs *n, struct vol_req *req);
void background_free(struct nfs *n);

/* --- inode_lru.c: the volume caches the inodes that were used last --- */
void inode_lru_touch(struct nfs *n, uint64_t ino);
void inode_lru_free(struct nfs *n);
