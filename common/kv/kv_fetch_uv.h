/* The threads behind kv_fetch.h, for a libuv loop and an LMDB store. They are started as they are needed, so
 * a server whose store stays in memory has hardly any. */
#pragma once

#include <uv.h>

#include "common/kv/kv_fetch.h"

#define KV_FETCH_THREADS_MAX 64u /* and as many reads on the disk at once; LMDB allows 126 readers */

struct kv_fetch_thread {
	struct kv_fetch_threads *all;
	uv_thread_t id;
	bool running;     /* under the lock */
	uint64_t lookups; /* and jobs that it has begun; atomic */
	uint64_t lookups_seen;
	nsec_t seen_at;   /* when the loop first saw that number */
};

struct kv_fetch_threads {
	struct kv_fetcher fetcher;
	struct kv *lmdb; /* NULL: not started */
	uv_async_t ended;
	struct kv_fetch_thread thread[KV_FETCH_THREADS_MAX];
	unsigned threads;
	/* Whether the store is cold: */
	long faults;              /* major page faults of the process */
	nsec_t faulted, look_at;  /* when their number had last risen, and when it is read again */
	unsigned jobs_until_warm;
	uv_mutex_t lock;
	uv_cond_t work;
	/* Under the lock: */
	struct kv_job *queue[PRIORITIES], *finished;
	unsigned queued[PRIORITIES], running[PRIORITIES];
	bool stop;
};

/* `t` is zeroed. Afterwards kv_set_fetcher() gives `t->fetcher` to the store, or to the one above it. */
MUST_CHECK int kv_fetch_threads_start(struct kv_fetch_threads *t, uv_loop_t *loop, struct kv *lmdb);
/* Waits for the jobs that run, and drops the others. It does nothing unless `t` was started. */
void kv_fetch_threads_stop(struct kv_fetch_threads *t);
/* For how long a thread has been in one lookup, at least; exact to the time between two calls. */
nsec_t kv_fetch_threads_stalled(struct kv_fetch_threads *t, nsec_t now);
