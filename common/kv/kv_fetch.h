/* Prefetching, for a store that is larger than memory: other threads look records up, only to bring their pages
 * into memory. They return nothing, since their view may be older than the owner's. The owner then looks the
 * records up as always, and waits for the disk if a page is still missing. So only time depends on a fetch.
 *
 * kv_fetch_uv.h has the threads of the servers. The simulator ends fetches in virtual time. */
#pragma once

#include "common/kv/kv.h"
#include "common/schedule/priority.h"

#define KV_FETCH_JOBS_MAX 8192u /* of each priority; those who add jobs keep to it */

/* Jobs that somebody waits for together. Its owner embeds it, zeroed but for the first two fields. */
struct kv_fetch {
	enum priority priority; /* PRIORITY_WAITED or PRIORITY_BACKGROUND */
	void (*done)(struct kv_fetch *f); /* called from the loop when the last job has ended; may be NULL */
	struct kv_job *jobs;
};

/* Runs on another thread. It may only read `reader`, and its argument. Each lookup may see a later commit
 * than the one before, and ends the life of what that one returned. */
typedef void kv_job_fn(struct kv *reader, const void *arg);

/* As kv_open_lmdb(), but the kernel does not read around a page fault, which would make each lookup cost
 * 128 KiB or more. Walks then need fetches to be fast. */
MUST_CHECK int kv_open_lmdb_large(struct kv **out, const char *path, uint64_t map_bytes);

/* True if pages were missing from memory lately, so that a fetch is worth its price. */
bool kv_is_cold(struct kv *kv);
/* Adds a job, with a copy of its argument. Without `f` nobody waits for it, and it is left out if there are too
 * many. It does nothing in a store that has no threads for this. */
void kv_fetch_add(struct kv *kv, struct kv_fetch *f, kv_job_fn *fn, const void *arg, size_t bytes);
unsigned kv_fetch_jobs(const struct kv *kv, enum priority p); /* that have not ended */
void kv_fetch_cancel(struct kv_fetch *f); /* done() is not called, and `f` may be freed */
void kv_fetch_cancel_all(struct kv *kv);

static inline bool kv_fetching(const struct kv_fetch *f)
{
	return f->jobs != NULL;
}

/* For a job: reads up to `records` entries as kv_walk() finds them. Returns how many there were. */
unsigned kv_fetch_records(struct kv *reader, struct kv_span from, size_t prefix, unsigned records);

/* --- for those who run the jobs --- */

struct kv_job {
	enum priority priority;
	kv_job_fn *fn;
	struct kv_fetch *fetch; /* NULL: nobody waits. Only the owner's thread uses it */
	struct kv_job *prev, *next; /* of the fetcher, oldest first */
	struct kv_job *fetch_prev, *fetch_next; /* of `fetch` */
	struct kv_job *queue_prev, *queue_next; /* the fetcher's own */
	uint64_t arg[];
};

struct kv_fetcher {
	bool (*is_cold)(struct kv_fetcher *f);
	void (*start)(struct kv_fetcher *f, struct kv_job *job); /* kv_job_ended() follows from the loop */
	struct kv_job *jobs;
	unsigned n_jobs[PRIORITIES];
};

void kv_set_fetcher(struct kv *kv, struct kv_fetcher *f); /* NULL: none */
void kv_job_ended(struct kv_fetcher *f, struct kv_job *job); /* frees the job */
void kv_fetcher_drop_jobs(struct kv_fetcher *f); /* none may be running; nobody is called */
