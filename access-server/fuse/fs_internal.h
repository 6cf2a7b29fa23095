/* Shared by the files of this folder only. */
#pragma once

#define FUSE_USE_VERSION 314
#include <fuse3/fuse_lowlevel.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/stat.h>
#include <uthash.h>
#include <utlist.h>

#include "access-server/fuse/device/background.h"
#include "access-server/fuse/bugs.h"
#include "access-server/fuse/inodes/evicted_inodes.h"
#include "access-server/fuse/fs.h"
#include "access-server/fuse/mount/guard_sys.h"
#include "access-server/fuse/inodes/kernel_names.h"
#include "access-server/fuse/size/kernel_size.h"
#include "access-server/fuse/device/mailbox_uv.h"
#include "access-server/fuse/mount/mount.h"
#include "access-server/fuse/size/newest_attrs.h"
#include "access-server/fuse/pages/next_read.h"
#include "access-server/fuse/pages/notifier_sys.h"
#include "access-server/fuse/device/serving.h"
#include "access-server/fuse/size/stat_helper_sys.h"

#define FS_THREADS_MAX 32
#define FS_INVALIDATORS 8 /* threads of each kind */
#define FS_REQUEST_BYTES_MAX (1u << 20)
#define FS_LARGE_BYTES (64u << 10) /* larger requests are read by threads */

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
	void (*reply)(struct call *c);
	struct fuse_file_info fi;
	size_t room;                 /* how many bytes the answer may have */
	char text[];                 /* names and values in the request */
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

/* An inode that the kernel knows. `lookups` says how often it was told of it since it last forgot it; `dir`
 * and `name` are where it last found a directory. */
struct known {
	uint64_t ino;
	uint64_t lookups;
	uint64_t dir;
	char *name;                  /* NULL: not looked up yet */
	uint32_t mode;               /* only the file type is used */
	bool deleted;                /* it has no name any more */
	bool adopted; /* a predecessor told the kernel of it: `lookups` and names are not complete */
	struct told_name *names;     /* deleted_inodes_sys.c: names of an inode that is no directory */
	struct kernel_size size;
	unsigned changers;           /* calls that hold or await the inode's lock; the last caller */
	pid_t changer;
	pid_t reader;                /* remote_read_sys.c: asked for attributes last, to read */
	struct newest newest;
	uint64_t told_stamp;         /* the highest vol_req.stamp of the calls that were told attributes */
	struct tails {               /* page_tails_sys.c */
		struct tail *list;
		uint64_t shown;      /* the size that programs here know of, */
		uint64_t shown_at;   /* ... since so many calls had arrived */
		uint64_t settling;   /* the next one, when callers have returned; 0: there is none */
		uint32_t settles;    /* counts these */
	} tails;
	struct next_read next_read;
	struct call *reading, *writing; /* pages_sys.c: calls through the page cache */
	struct call *cutting;        /* calls that change the size */
	struct call *changing;       /* calls that change data past the cache */
	struct invalidation *recall; /* recalls_sys.c: the invalidation for the recall that is under way */
	nsec_t cached_at;            /* the last answer to these; 0: no pages are cached */
	bool emptying;
	struct pieces {              /* appends_sys.c: of the last write past the cache */
		uint64_t handle, off, end;
		uint64_t written_to; /* by those that did not fail, where they went; 0: none */
	} pieces;
	uint64_t undo, undo_size;    /* handle of a failed write, and the size that the kernel will cut to */
	nsec_t undo_until;           /* until when such a cut is expected, */
	pid_t undo_thread;           /* ... and from whom; 0: not known */
	struct call *appends;        /* pieces that wait for the one before them */
	uint64_t append_next;        /* where the last submitted piece ends */
	bool appending;              /* a piece is under way */
	unsigned leftovers;          /* how many invalidations of pages from an earlier lease are under way */
	struct known *prev, *next;   /* in fs.awake */
	bool used;                   /* since it was last looked at (known_inodes_sys.c) */
	UT_hash_handle hh;
};

struct pages {
	uint64_t from, end; /* in bytes; end UINT64_MAX: to the end of the file */
};

struct invalidation {
	struct cds_wfcq_node node;
	struct letter letter;
	struct fs *fs;
	struct call *then;           /* is answered afterwards; NULL: the volume is told */
	bool entry, quit;
	bool leftover;               /* pages of an earlier lease, see known.leftovers */
	bool absent, again;          /* the kernel did not know the inode; this is a further try */
	struct pages *ranges;        /* if some pages are locked: the others, instead of off and len, */
	unsigned ranges_n;
	uint64_t recall;             /* ... and the cookie of the recall that they belong to */
	nsec_t look_at;              /* when to see if a call holds it up; 0: not in fs.recalls */
	struct invalidation *held_prev, *held_next;
	struct invalidator *by;
	struct slice stored;         /* FS_BUG_STORE: data to store in the cache */
	nsec_t since;
	uint64_t calls;              /* how many had arrived by then */
	bool posted;                 /* counted in fs.dropping */
	bool forget;                 /* entry: forget the name; otherwise the kernel only looks it up again */
	bool keep;                   /* entry: if the kernel cannot look it up again, leave it */
	uint64_t ino, off, len, cookie;
	uint32_t name_len;
	char name[];
};

/* Each kind waits for different things, see invalidate_sys.c. */
enum { INVALIDATE_RECALLED, INVALIDATE_NAMES, INVALIDATE_OWN, INVALIDATE_OVERTAKEN, INVALIDATE_OTHERS,
       INVALIDATE_KINDS };

/* A thread that drops what the kernel caches. Many threads put into its queue, only this one takes. */
struct invalidator {
	pthread_t thread;
	struct cds_wfcq_head head;
	struct cds_wfcq_tail tail;
	sem_t count;
	int line;                    /* to the notifier */
	unsigned given;              /* how many invalidations it has; used by the loop only */
	struct fs *fs;
};

/* call_sys.c: whether a program reads one small piece after the other. */
struct reading {
	unsigned calls;              /* READs under way */
	nsec_t answered;             /* the last one */
	bool eager;                  /* the last one was small, and came just after an answer */
};

/* size_uv.c */
struct sizes {
	struct askers askers;
	struct taking {              /* size_pending_sys.c: the size each asker passes on; ino 0: none */
		uint64_t ino, size;
		bool passed;         /* by a write here, which has ended */
		nsec_t since;
	} taking[ASKERS];
	uv_poll_t poll;
	bool open;
	struct question *questions;
	struct msg_r_inode root;     /* its attributes as last sent to the kernel */
	void (*closed)(struct fs *fs);
};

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

/* What the volume has the kernel forget: front.h. */
extern const struct front_ops fs_front_ops; /* invalidate_sys.c */
int unused_forget(void *ctx, uint64_t ino); /* deleted_inodes_sys.c */

/* ops_*.c. These run on the thread that read the request. */
void fs_fill_ops(struct fuse_lowlevel_ops *ops);
void fs_fill_data_ops(struct fuse_lowlevel_ops *ops);
void op_copy_file_range(fuse_req_t fuse, fuse_ino_t ino, off_t off, struct fuse_file_info *fi,
                        fuse_ino_t to_ino, off_t to_off, struct fuse_file_info *to_fi, size_t len,
                        int flags); /* copy_range_sys.c */
/* The raw request that this thread is processing: libfuse hides some of its flags. */
const struct fuse_in_header *fs_raw_request(void);
bool fs_raw_nameless(void); /* a FUSE_CREATE that was a FUSE_TMPFILE */
bool fs_raw_kill_sgid(void); /* a FUSE_SETXATTR that changes an ACL and has to clear setgid */


/* stop_sys.c: to be called when the threads have ended. */
void fs_close(struct fs *fs);
bool fs_is_there(const struct fs *fs); /* this very mount is at its path */

struct call *call_new(fuse_req_t fuse, enum vol_op op, uint64_t ino, size_t text_bytes);
void call_post(struct call *c, void (*reply)(struct call *c));
/* Delivers the letter on the loop; at once if this is the loop. */
void fs_post(struct fs *fs, struct letter *letter, void (*deliver)(struct letter *letter));

/* reply_sys.c, on the loop. */
void reply_none(struct call *c);       /* only an error number */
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
struct stat stat_of(const struct msg_r_inode *a);
double seconds(nsec_t ns);
double attr_seconds(struct fs *fs, uint64_t ino, nsec_t valid); /* how long the kernel may use them */

/* call_sys.c, on the loop. */
void call_close_handle(struct fs *fs, uint64_t ino, uint64_t handle);
void call_continue(struct call *c, void (*reply)(struct call *c)); /* a request's next call, as call_post() */
void call_submit(struct call *c);   /* hands it to the volume */
void call_answered(struct call *c); /* to be called before the answer: no interrupt comes after this */
void calls_abandon(struct fs *fs);
void call_finish(struct call *c); /* after the answer to a deferred call */
void call_reply(struct call *c);  /* answers a deferred call and finishes it */
void known_add(struct call *c, struct msg_r_inode *a); /* the answer to `c` tells the kernel of this inode */
void known_forget(struct fs *fs, uint64_t ino, uint64_t lookups);
void known_free(struct fs *fs);
struct known *known_find(struct fs *fs, uint64_t ino); /* NULL: the kernel does not know it */
bool known_has(void *ctx, uint64_t ino);               /* as front_ops.knows */
nsec_t known_watch(struct fs *fs, nsec_t now);         /* lets some rest; when to call it again */
int fs_errno(int rc); /* a positive number that the kernel accepts */

/* forget_sys.c. The first on any thread, the others on the loop. */
void forget_post(struct fs *fs, const struct fuse_forget_data *items, size_t n);
void forget_remounted(struct fs *fs, int rc);          /* an asker's answer to ASK_FORGET */
nsec_t forget_watch(struct fs *fs, nsec_t now);
void forget_free(struct fs *fs);

/* writeback_sys.c, on the loop. */
void writeback_begin(struct call *c);       /* answers the kernel if there is memory; the call itself goes on */
void writebacks_answer(struct fs *fs);      /* answers all that are not answered yet */
bool writeback_holds(struct call *c);       /* true: it will be submitted when older writebacks are done */
void writeback_leave(struct call *c);       /* ends its waiting */
int writeback_error(struct fs *fs, uint64_t ino, bool sync); /* the error of earlier writebacks */
bool writeback_any(struct fs *fs, uint64_t ino); /* one is not done, or its error was not reported */
void writeback_forget(struct fs *fs, uint64_t ino); /* the inode is forgotten, nobody can ask for the error */
void writebacks_free(struct fs *fs);

/* moved_dirs_sys.c, on the loop. */
bool place_left(struct call *c);    /* true if a LOOKUP found a moved directory: it will be answered later */
void place_told(struct call *c);
void place_moved(struct call *c);   /* after a RENAME by this machine */
void place_listed(struct fs *fs, uint64_t dir, const char *name, uint64_t ino);
nsec_t places_watch(struct fs *fs, nsec_t now);

/* deleted_inodes_sys.c, on the loop. */
/* The kernel was told of this name. */
void names_told(struct fs *fs, uint64_t ino, uint64_t dir, struct span name);
void names_free(struct known *k);
struct rested *names_rest(const struct known *k);      /* with its names; the rest is to be filled in */
void names_woken(struct known *k, const struct rested *r);

/* size_uv.c, on the loop. */
MUST_CHECK int size_start(struct fs *fs);        /* once it is mounted */
void size_close(struct fs *fs, void (*closed)(struct fs *fs)); /* after the mount has ended */
void size_free(struct fs *fs);
nsec_t size_watch(struct fs *fs, nsec_t now);
bool size_asked(struct call *c);                 /* true if an asker sent it: it has been answered */
/* A call arrived; if it has the inode's lock, earlier callers are through. */
void size_changer(struct call *c);
void size_changed(struct call *c);               /* a call was answered */
/* For a GETATTR or LOOKUP of a file that the kernel knows. True: it will be answered when the kernel has the
 * size. */
bool size_holds(struct call *c);
/* The same for any call, with the size in `a`. */
bool size_awaits(struct call *c, const struct msg_r_inode *a);
/* To be called for attributes that go to the kernel; replaces them by newer ones. */
void size_told(struct call *c, struct msg_r_inode *a);
/* A write was answered, and the kernel believes that it ended there. */
void size_written(struct call *c, uint64_t end);
void size_pages_dropped(struct fs *fs, uint64_t ino); /* known.leftovers is 0 again */
/* An asker need not wait for the lock of the inode, but does. */
void size_unlocked(struct fs *fs, uint64_t ino);
/* Has an asker take the inode's lock; tails_locked() follows, with `number`. False: there is no asker. */
bool size_ask_lock(struct fs *fs, uint64_t ino, uint32_t number);

/* page_tails_sys.c, on the loop. */
void tails_begin(struct call *c);                /* it arrived */
bool tails_hold(struct call *c);                 /* it is done; true: it will be answered later */
void tails_read(struct call *c, struct known *k); /* a READ through the cache was answered */
bool tails_below(const struct known *k, uint64_t size);
/* The answer to `c` has attributes, sets the size, or makes the file at least that long. */
void tails_size_told(struct call *c, struct known *k, uint64_t size);
void tails_size_set(struct call *c, struct known *k, uint64_t size);
void tails_size_written(struct call *c, struct known *k, uint64_t end);
/* The kernel has this size, and answers are about to show it. They wait for known.leftovers. */
void tails_size_seen(struct fs *fs, struct known *k, uint64_t size);
void tails_locked(struct fs *fs, uint64_t ino, uint32_t number);
void tails_dropped(struct known *k, const struct invalidation *in);
void tails_free(struct known *k);

/* remote_read_sys.c, on the loop. */
void look_begins(struct call *c);                /* it arrived */
bool look_is_late(struct call *c);               /* it is done: true, and it is done again, under the lease */
void look_told(struct call *c);                  /* its attributes are about to be sent */
void look_answered(struct call *c);              /* a READ whose pages nobody may keep */
void looks_free(struct fs *fs);
nsec_t looks_watch(struct fs *fs, nsec_t now);

/* leaseless_sys.c: the same for reads from a replica; called by remote_read_sys.c and pages_sys.c. */
void bulk_read_begins(struct call *c);
bool bulk_read_is_late(struct call *c, const struct known *k);
void bulk_read_told(struct call *c);
void bulk_read_answered(struct call *c);         /* one with call.bulk_read */
void bulk_reads_watch(struct fs *fs, nsec_t now);
nsec_t bulk_reads_until(const struct fs *fs);
void bulk_reads_free(struct fs *fs);

/* size_pending_sys.c, on the loop. */
void taking_begins(struct fs *fs, pid_t asker, uint64_t ino, uint64_t size);
bool taking_size(struct fs *fs, uint64_t ino);   /* no asker may be told another size of it now */
void taking_limits(struct call *c);              /* it is about to be answered */

/* pages_sys.c, on the loop. */
void pages_begin(struct call *c);                /* it arrived */
/* The volume is done with a call; true: it will be answered later. */
bool pages_hold(struct call *c);
void pages_answered(struct call *c);
void pages_dropped(struct fs *fs, struct invalidation *in);
void pages_forget(struct known *k);
void pages_call_free(struct call *c);

/* recalls_sys.c, on the loop. */
void recall_begins(struct fs *fs, struct known *k, struct invalidation *in);
void recall_may_wait(struct fs *fs, struct known *k); /* a call arrived that may hold up the recall */
void recall_ends(struct fs *fs, struct known *k, struct invalidation *in);
void recall_others_dropped(struct fs *fs, const struct invalidation *others);
nsec_t recalls_watch(struct fs *fs, nsec_t now);

/* appends_sys.c, on the loop. */
/* True if an earlier piece is missing: it will be submitted later. */
bool append_holds(struct call *c);
bool append_written(struct call *c);             /* a WRITE is done; true: it will be answered later */
/* A call arrived, perhaps the kernel's way to undo a failed write. */
void append_undo(struct call *c);
nsec_t appends_watch(struct fs *fs, nsec_t now);

/* invalidate_sys.c */
/* Drops pages (len 0: to the end of the file). `then` (may be NULL) is answered after its last
 * invalidation. */
void drop_pages(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len, struct call *then);
/* The same for pages of a READ that overtook the write `then`. */
void drop_overtaken(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len, struct call *then);
/* The same for the page with the byte at `off`. `then` waits no longer than `limit`, unless that is 0. */
void drop_tail(struct fs *fs, uint64_t ino, uint64_t off, struct call *then, nsec_t limit);
void drop_leftover(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len);
/* Takes ownership of `list`. Calls recall_others_dropped() afterwards. */
void drop_ranges(struct fs *fs, uint64_t ino, struct pages *list, unsigned n, uint64_t recall);
void store_pages(struct fs *fs, uint64_t ino, uint64_t off, struct slice data); /* for FS_BUG_STORE */
/* Makes the kernel forget a directory entry, then answers `then` (may be NULL), unless the caller clears that
 * before. */
struct invalidation *forget_then(struct fs *fs, uint64_t dir, const char *name, struct call *then);
/* Drops the attributes of an open inode. Returns when that is done, since it waits for no page. */
void drop_attributes(struct fs *fs, uint64_t ino);
MUST_CHECK int invalidators_start(struct fs *fs);
void invalidators_stop(struct fs *fs);
int invalidator_line(void); /* of the calling thread; -1: it is no invalidator */

/* The kernel calls its root 1, which in a project's mount is the project's directory. */
static inline uint64_t ino_of_node(const struct fs *fs, fuse_ino_t node)
{
	return node == FUSE_ROOT_ID ? project_root(fs->config.project) : node;
}

static inline fuse_ino_t node_of_ino(const struct fs *fs, uint64_t ino)
{
	return ino == project_root(fs->config.project) ? FUSE_ROOT_ID : ino;
}
