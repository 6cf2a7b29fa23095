/* A request of the kernel, from the thread that reads it to its reply. */
#pragma once

#define FUSE_USE_VERSION 314
#include <fuse3/fuse_lowlevel.h>
#include <linux/fuse.h>
#include <sys/stat.h>

#include "access-server/fuse/device/mailbox_uv.h"
#include "access-server/fuse/fs.h"

/* A request of the kernel. Owned by the thread that read it until it is posted, then by the loop. */
struct call {
	struct vol_req req;
	struct call *prev, *next;    /* in fs.calls */
	struct call *wait_prev, *wait_next; /* in a list of waiting calls */
	struct call *begun_prev, *begun_next; /* in a list of unfinished writebacks */
	uint64_t number;             /* counts the calls in the order of their arrival on the loop */
	bool waits;
	bool failed;                 /* fs_fail_waiting() ended it, not a signal */
	struct fs *fs;
	fuse_req_t fuse;             /* NULL: nobody waits for an answer */
	struct saved *saved;         /* NULL: no successor would run it */
	struct letter letter;        /* the request on its way to the loop */
	struct letter interrupt;     /* FUSE_INTERRUPT on its way to the loop */
	bool interrupt_posted;       /* guarded by libfuse's lock of the request; then the call is kept until */
	bool interrupted;            /* ... this is set by the loop */
	bool watched;                /* the caller got a signal that may not end it */
	bool ended;                  /* the caller is dying and does not wait any more */
	pid_t thread;                /* of the caller */
	bool submitted;
	bool replied;
	bool deferred;               /* answered later: after invalidations, or when the kernel has the size */
	unsigned drops;              /* how many invalidations that are */
	bool cached;                 /* READ, WRITE: the kernel keeps the data */
	struct bulk_read *bulk_read; /* leaseless_sys.c: the read(2) that a cached READ belongs to, */
	nsec_t bulk_read_since;      /* ... when it was last submitted, */
	unsigned again;              /* ... and how often it was too late */
	bool changes;                /* counted in known.changers */
	bool grows;                  /* ends behind the size that the kernel had on its arrival */
	bool append;                 /* sets known.appending */
	struct call **among;         /* the list of its struct known that it is in, by */
	struct call *io_prev, *io_next;
	struct overtaking *overtaken; /* WRITE: reads that overtook it */
	struct invalidation *leaving; /* the answer waits for this invalidation (places_watch()), */
	nsec_t leave_until;          /* ... but not longer than that */
	struct call *open;           /* GETATTR: the OPEN that is answered in its stead, or NULL */
	bool after_passive;          /* OPEN: the last GETATTR before it was passive */
	void (*reply)(struct call *c);
	struct fuse_file_info fi;
	size_t room;                 /* how many bytes the answer may have */
	_Alignas(uint64_t) char text[]; /* names and values in the request; page checksums of a write */
};

static inline bool call_is_writeback(const struct call *c)
{
	return c->req.op == VOL_WRITE && (c->req.flags & VOL_F_WRITEBACK);
}

/* A handle as the kernel gets it: the volume's handle, whether it bypasses the page cache, and whether it was
 * opened with O_SYNC or O_DSYNC. */
static inline uint64_t fh_make(uint64_t handle, bool direct, bool syncs)
{
	return handle << 2 | (syncs ? 2 : 0) | (direct ? 1 : 0);
}

static inline uint64_t fh_handle(uint64_t fh)
{
	return fh >> 2;
}

static inline bool fh_direct(uint64_t fh)
{
	return fh & 1;
}

static inline bool fh_syncs(uint64_t fh)
{
	return fh & 2;
}

/* call_sys.c: whether a program reads one small piece after the other. */
struct reading {
	unsigned calls;              /* READs under way */
	nsec_t answered;             /* the last one */
	bool eager;                  /* the last one was small, and came just after an answer */
};

/* ops_*.c. These run on the thread that read the request. */
void fs_fill_ops(struct fuse_lowlevel_ops *ops);
void fs_fill_data_ops(struct fuse_lowlevel_ops *ops);
void op_copy_file_range(fuse_req_t fuse, fuse_ino_t ino, off_t off, struct fuse_file_info *fi,
                        fuse_ino_t to_ino, off_t to_off, struct fuse_file_info *to_fi, size_t len,
                        int flags); /* copy_range_sys.c */
void op_ioctl(fuse_req_t fuse, fuse_ino_t ino, unsigned cmd, void *arg, struct fuse_file_info *fi,
              unsigned flags, const void *in, size_t in_len, size_t out_len); /* ioctl_sys.c */

/* call_sys.c, on any thread. */
struct call *call_new(fuse_req_t fuse, enum vol_op op, uint64_t ino, size_t text_bytes);
void call_post(struct call *c, void (*reply)(struct call *c));

/* call_sys.c, on the loop. */
void call_close_handle(struct fs *fs, uint64_t ino, uint64_t handle);
void call_continue(struct call *c, void (*reply)(struct call *c)); /* a request's next call, as call_post() */
void call_submit(struct call *c);   /* hands it to the volume, an append in its turn */
nsec_t calls_watch(struct fs *fs, nsec_t now); /* ends those whose callers are dying */
void calls_abandon(struct fs *fs);
void call_finish(struct call *c); /* after the answer to a deferred call */
void call_reply(struct call *c);  /* answers a deferred call and finishes it */
int fs_errno(int rc); /* a positive number that the kernel accepts */

/* reply_sys.c, on the loop. */
void reply_none(struct call *c);       /* only an error number */
void reply_rmdir(struct call *c);
void reply_rename(struct call *c);
void reply_allocate(struct call *c);
void reply_sync(struct call *c);       /* also reports errors of earlier writebacks */
void reply_entry(struct call *c);
void reply_create(struct call *c);
void reply_attr(struct call *c);
void reply_open(struct call *c);
void reply_read(struct call *c);
void reply_write(struct call *c);
void reply_readlink(struct call *c);
void reply_xattr(struct call *c);
void reply_statfs(struct call *c);
void reply_lock(struct call *c);
void reply_seek(struct call *c);
void reply_dirents(struct call *c);
void reply_dirents_plus(struct call *c);
double seconds(nsec_t ns);
double attr_seconds(struct fs *fs, uint64_t ino, nsec_t valid); /* how long the kernel may use them */
