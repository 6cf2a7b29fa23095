/* The way of a request from the kernel to its call: who reads it, where it is saved, and what a successor does
 * with it. Part of fs_internal.h. */
#pragma once

#include <pthread.h>
#include <sys/uio.h>

#include "access-server/fuse/fs.h"
#include "access-server/fuse/device/saved.h"
#include "common/ledger/ledger.h"

struct call;
struct fuse_buf;
struct fuse_in_header;

/* serving_uv.c */
struct serving {
	uv_poll_t poll;
	bool open;
	pthread_mutex_t lock;
	pthread_cond_t turned;
	bool by_loop;                /* only the loop changes it, with the lock held */
	bool ready;                  /* FUSE_INIT is answered; atomic */
	bool large;                  /* a thread has read a large write; atomic */
	bool several;                /* the last look found several, or took only one and looked no further */
	bool no_memory;              /* the loop read a write for which only the reserve had memory */
	nsec_t now, until;           /* threads read requests until then */
	void (*closed)(struct fs *fs);
};

/* saved_sys.c */
struct saving {
	struct saved_mount *memory;
	pthread_mutex_t lock;
	uint32_t *free;              /* slots */
	unsigned free_n, free_capacity;
	unsigned readers;            /* buffers that threads have taken; atomic */
	pid_t thread[SAVED_READERS]; /* that reads into each; atomic */
};

/* inherit_sys.c */
struct inherited {
	bool successor;
	bool dropping;               /* the volume is having the pages of open files dropped */
	struct saved **request;      /* NULL: all of them have run again */
	size_t n, next;
	nsec_t careful_until, marked_until;
	nsec_t remount_at;           /* forget_sys.c: the earliest time for that, */
	bool remount_due;            /* ... which a deleted inode waits for */
};

/* serving_uv.c. On the loop: */
void serving_init(struct fs *fs);
MUST_CHECK int serving_start(struct fs *fs);       /* once it is mounted */
nsec_t serving_tick(struct fs *fs, nsec_t now);
/* Makes threads read again; they also notice the end of the session. */
void serving_stop(struct fs *fs);
void serving_close(struct fs *fs, void (*closed)(struct fs *fs));
void serving_free(struct fs *fs);
/* On any thread: */
/* True if the loop reads requests, and this is called from one of them. */
bool serving_on_loop(void);
void serving_park(struct fs *fs);                  /* waits until threads are to read requests */
/* Tells the loop the size of a request that a thread has read. */
void serving_saw(struct fs *fs, size_t bytes);
/* Delivers the letter on the loop; at once if this is the loop. */
void fs_post(struct fs *fs, struct letter *letter, void (*deliver)(struct letter *letter));
void serving_enter(bool loop);                     /* sets what serving_on_loop() says */
/* On the loop: processes a request of a predecessor. */
void serving_run_here(struct fs *fs, const struct fuse_buf *buf, struct saved *slot);

/* raw_sys.c. Processes a request on the thread that read it. Its call takes the slot, which may be NULL. */
void fs_process(struct fs *fs, const struct fuse_buf *buf, struct saved *slot, bool again);
struct saved *fs_raw_saved(void);                  /* of the request that this thread is processing */
bool fs_raw_again(void);                           /* a predecessor has read that one */
void fs_raw_take(struct call *c);
void call_answered(struct call *c); /* to be called before the answer: no interrupt comes after this */
/* The raw request that this thread is processing: libfuse hides some of its flags. */
const struct fuse_in_header *fs_raw_request(void);
bool fs_raw_nameless(void); /* a FUSE_CREATE that was a FUSE_TMPFILE */
bool fs_raw_kill_sgid(void); /* a FUSE_SETXATTR that changes an ACL and has to clear setgid */

/* saved_sys.c. Reader 0 is the loop. */
ssize_t saved_answer(int device, const struct iovec *iov, int n); /* as writev(2) */
void saved_prepare(struct fs *fs, unsigned reader);
int saved_serve_one(struct fs *fs, unsigned reader); /* returns as fuse_session_receive_buf() */
struct saved *saved_put(struct fs *fs, const struct fuse_in_header *in); /* NULL: no call will answer it */
uint64_t saved_sum(const struct saved *write); /* of its data when it was read; 0: not known */
/* Those that saved_sum() is made of, while the thread that has read the write processes it; otherwise none. */
struct span saved_page_sums(const struct saved *write);
void saved_forget_sum(struct saved *write);    /* before its data is changed */
/* False if no append to the file has left the kernel and is unanswered, with a `unique` between these two. */
bool saved_may_have_append(struct fs *fs, uint64_t ino, uint64_t after, uint64_t before);
void saved_free(struct fs *fs, struct saved *slot);
void saved_list_free(struct fs *fs, struct saved *slot); /* one that is free already */

/* inherit_sys.c, on the loop. */
void inherit_prepare(struct fs *fs);
bool inherit_blame(struct fs *fs, bool blame); /* as fs_inherit() */
void inherit_begin(struct fs *fs, bool careful);
nsec_t inherit_watch(struct fs *fs, nsec_t now);
void writebacks_inherit(struct fs *fs);
void failed_writes_inherit(struct fs *fs); /* once the volume has its handles */
