/* The volume as a front end sees it. A front end serves clients in one protocol, such as FUSE or NFS, and turns
 * their requests into those of request.h. All front ends of a server share its volume, with the leases, caches
 * and write buffer. access-server/front_ends.h says how the program starts and stops them.
 *
 * The first section is all that a front end without a cache needs. Call everything on the event loop's thread.
 * The volume checks no permissions: a front end without the kernel before it uses rights.h. */
#pragma once

#include "access-server/volume/request.h"
#include "common/base/bytes.h"

struct front_ops;
struct volume;

/* --- requests --- */

struct front {
	const struct front_ops *ops; /* NULL: it caches nothing, and gets no invalidations */
	void *ctx;                   /* for the ops */
	/* If its handles outlive what clients have open: whether one has that file open or locked. Or NULL. */
	bool (*has_open)(struct front *front, uint64_t ino);
	struct front *next;          /* private to the volume */
	unsigned bit;                /* the same */
};

#define FRONTS_MAX 8

/* Registers it, before its first request. The struct must last as long as the volume. */
void vol_front_add(struct volume *v, struct front *front);

/* Starts the request. req->done() is called later, never from within this call. There is no timeout: while the
 * server is partitioned, requests wait. Those that are unfinished when the volume is freed get no done(). */
void vol_submit(struct volume *v, struct vol_req *req);
/* Cancels the request if it is waiting, as for the session, a lock or a lease: it then ends with -EINTR.
 * Otherwise it completes as usual. done() is called in both cases. */
void vol_interrupt(struct volume *v, struct vol_req *req);
/* For back pressure: the submitted request waits for space in the write buffer, or for a project's limit. */
bool vol_waits_for_buffer(const struct vol_req *req);

/* Drops the front end's reference to an inode, as FUSE_FORGET does. It has one to each inode that its requests
 * have named or returned. They are not counted: one call is enough. */
void vol_forget(struct volume *v, struct front *front, uint64_t ino);

/* The project that this server is confined to; 0: none. Paths begin at the inode project_root() of it. */
project_t vol_project(const struct volume *v);
/* The project that is exported to NFS clients at this address; 0: none, or not known yet. */
project_t vol_exported_to(const struct volume *v, uint8_t family, const uint8_t addr[16]);

/* --- handles and attributes, without a request --- */

/* True if another server has taken the file over, or unflushed writes were dropped. Every request with the
 * handle then fails with -EIO until it is closed. */
bool vol_handle_lost(struct volume *v, uint64_t handle);
/* For a handle that several clients share: whether any of them has the file open for writing. */
bool vol_handle_writes(struct volume *v, uint64_t handle);
void vol_handle_set_writes(struct volume *v, uint64_t handle, bool writes);
/* From the ledger's next commit on it survives a restart, like one that was opened by a request with `id`. */
void vol_handle_keep(struct volume *v, uint64_t handle);
/* Grows whenever unflushed writes may have been dropped. NFS makes its write verifier from it. */
uint64_t vol_losses(const struct volume *v);

/* True if this server has the file's exclusive lease, so a write need not ask anybody. */
bool vol_has_write_lease(struct volume *v, uint64_t ino);
/* A write through an open handle is certain to come. The lease for it is asked for meanwhile. */
void vol_will_write(struct volume *v, uint64_t ino);
/* The attributes, if this server has a lease on the file's data. False: another may have newer ones. */
bool vol_leased_attr(struct volume *v, uint64_t ino, struct msg_r_inode *out);
/* The attributes, if they are cached and may be passed to a client. False: submit a GETATTR. */
bool vol_cached_attr(struct volume *v, uint64_t ino, struct msg_r_inode *out);
/* After a crash, mtime and ctime may be up to this much later than the last write. */
#define VOL_TIMES_AHEAD (2 * NSEC_SEC)

/* --- for a front end that caches --- */

#define VOL_ATTRIBUTES_ONLY UINT64_MAX

/* The volume invalidates what a front end has cached before another server may change it, and before it replies
 * to a change through another front end.
 *
 * Acknowledge each call that has a cookie other than 0 with vol_invalidated(): once, and after the call has
 * returned. Do not block the event loop, since an invalidation may wait for a request in flight (trap A11). */
struct front_ops {
	/* Drop the attributes, and the data in [off, off + len). len 0: to the end of the file.
	 * off VOL_ATTRIBUTES_ONLY: no data. */
	void (*invalidate)(void *ctx, uint64_t ino, uint64_t off, uint64_t len, uint64_t cookie);
	/* Drop a directory entry; with an empty name, all entries of the directory. */
	void (*invalidate_entry)(void *ctx, uint64_t dir, struct span name, uint64_t cookie);
	/* The entry still names the same inode, but revalidate it before its next use. */
	void (*expire_entry)(void *ctx, uint64_t dir, struct span name, uint64_t cookie);
	/* The inode was deleted: evict it unless it is in use. Returns 1 if vol_forget() may follow, 0 if the
	 * inode is not cached, and -ENOTSUP if it cannot be evicted. NULL: always -ENOTSUP. */
	int (*forget_unused)(void *ctx, uint64_t ino);
	/* Clients can use an inode without a handle, so a deleted one must last until vol_forget(). */
	bool pins_inodes;
	/* Whether it has a reference to the inode (vol_forget()). vol_evict() needs this if pins_inodes. */
	bool (*has_inode)(void *ctx, uint64_t ino);
};

void vol_invalidated(struct volume *v, uint64_t cookie);

/* Frees the volume's memory for an idle inode that the front end still has a reference to. The next request
 * loads it again. False: it is in use, or the front end may still cache its data, attributes or names. Cached
 * data is then invalidated, so a later call can succeed. */
bool vol_evict(struct volume *v, struct front *front, uint64_t ino);
void vol_evict_name(struct volume *v, uint64_t dir, struct span name); /* afterwards, for each of its names */

/* --- for a front end whose requests survive a restart ---
 *
 * It gives each request an `id`, and saves the request in memory that outlives the process. The volume keeps
 * the result in its ledger. The next process submits the saved requests again, with VOL_F_RESUBMITTED, and one
 * that was executed gets its old result. */

/* After done(): the client has the reply, so the request will not be resubmitted. */
void vol_reply_sent(struct volume *v, struct vol_req *req);
/* Keeps the result of that request beyond vol_resubmit_done(). True if the request was executed. */
bool vol_will_resubmit(struct volume *v, uint64_t id);
/* All saved requests were resubmitted or announced. The other results are dropped. */
void vol_resubmit_done(struct volume *v);
/* The front end has dropped a write to the file: all handles that can write it are lost. */
void vol_fail_writers(struct volume *v, uint64_t ino);
