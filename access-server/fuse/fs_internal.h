/* The state of a mount, for the files below this folder only. The headers of the topics have its parts. */
#pragma once

#include <pthread.h>
#include <utlist.h>

#include "access-server/fuse/device/background.h"
#include "access-server/fuse/device/mailbox_uv.h"
#include "access-server/fuse/device/serving.h"
#include "access-server/fuse/fs.h"
#include "access-server/fuse/inodes/inodes.h"
#include "access-server/fuse/inodes/kernel_names.h"
#include "access-server/fuse/mount/guard_sys.h"
#include "access-server/fuse/mount/mount.h"
#include "access-server/fuse/invalidate/notifier_sys.h"
#include "access-server/fuse/pages/pages.h"
#include "access-server/fuse/call.h"
#include "access-server/fuse/size/size.h"

#define FS_THREADS_MAX 32
#define FS_REQUEST_BYTES_MAX (1u << 20)
#define FS_LARGE_BYTES (64u << 10) /* larger requests are read by threads */

struct fs {
	struct fs_config config;
	uv_loop_t *loop;
	const struct fs_ops *ops;
	void *ctx;
	struct volume *volume;
	struct front front;
	struct fuse_session *session;
	uint64_t kernel_flags;       /* what the kernel offered in FUSE_INIT */
	struct kernel_names kernel_names;
	uint64_t page_bytes;         /* of this machine */
	char path[4096];
	struct mount_id connection;
	int abort_file;              /* of the connection; negative: there is none */
	pid_t guard;
	struct mailbox mailbox;
	struct serving serving;
	struct saving saving;
	struct inherited inherited;
	struct background background;
	pthread_t thread[FS_THREADS_MAX];
	unsigned threads;            /* how many there are to be; constant while any is running */
	unsigned threads_started;    /* used by the loop only */
	unsigned threads_waiting;    /* how many wait for buffer memory; atomic */
	struct invalidator invalidator[INVALIDATE_KINDS * FS_INVALIDATORS];
	struct notifier notifier;
	bool mounted, stopping;
	bool cut_off;                /* the mount was still in use when it was stopped */
	struct letter gone;          /* posted by the last serving thread when it ends */
	unsigned threads_ended;      /* atomic */
	bool gone_seen;

	struct known *known;         /* the members from here to `stats` are used by the loop only */
	struct known *awake;         /* the same ones, roughly in the order of their last use */
	struct resting resting;      /* inodes that the kernel knows as well, but has not used for a while */
	nsec_t rest_at;              /* when to look for more of them */
	unsigned fruitless;          /* how many were looked at in vain since the last */
	struct forgotten *forgotten; /* forget_sys.c: inodes that the kernel has forgotten, but not yet we */
	uint64_t forget_above;       /* when it knows more than that, it is made to forget */
	bool remounting;
	struct call *calls;
	struct reading reading;
	struct writeback *writebacks;
	unsigned unanswered;         /* how many writebacks the kernel still waits for */
	unsigned dropping;           /* how many invalidations of pages are under way */
	struct invalidation *recalls; /* those among them that a call may hold up */
	struct look *looks;          /* remote_read_sys.c */
	struct bulk_read *bulk_reads; /* leaseless_sys.c */
	struct sizes sizes;
	unsigned appends_held;       /* how many pieces wait, in all of known.appends */
	nsec_t appends_until;
	nsec_t appends_pause;        /* ... and how long that is after the last look */
	unsigned watched;            /* how many calls have call.watched set */
	unsigned leaving;            /* how many have call.leaving set */
	nsec_t watch_at;
	struct fs_stats stats;

	struct letter quiesced;
	pthread_t quiescer;
	bool quiesce_free;
	void (*quiesce_done)(void *ctx, bool free);
	void *quiesce_ctx;
	void (*stop_done)(void *ctx);
	void *stop_ctx;
};

/* session_sys.c */
void fs_start_threads(struct fs *fs);

/* stop_sys.c: to be called when the threads have ended. */
void fs_close(struct fs *fs);
bool fs_is_there(const struct fs *fs); /* this very mount is at its path */

/* The kernel calls its root 1, which in a project's mount is the project's directory. */
static inline uint64_t ino_of_node(const struct fs *fs, fuse_ino_t node)
{
	return node == FUSE_ROOT_ID ? project_root(fs->config.project) : node;
}

static inline fuse_ino_t node_of_ino(const struct fs *fs, uint64_t ino)
{
	return ino == project_root(fs->config.project) ? FUSE_ROOT_ID : ino;
}
