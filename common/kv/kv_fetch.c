/* The bookkeeping of fetches, on the owner's thread. */
#include "common/kv/kv_fetch.h"

#include <utlist.h>

#include "common/base/mem.h"
#include "common/kv/kv_ops.h"

#define SMALLEST_PAGE_BYTES 4096u

void kv_set_fetcher(struct kv *kv, struct kv_fetcher *f)
{
	kv->fetcher = f;
}

bool kv_is_cold(struct kv *kv)
{
	return kv->fetcher && kv->fetcher->is_cold(kv->fetcher);
}

unsigned kv_fetch_jobs(const struct kv *kv, enum priority p)
{
	return kv->fetcher ? kv->fetcher->n_jobs[p] : 0;
}

void kv_fetch_add(struct kv *kv, struct kv_fetch *f, kv_job_fn *fn, const void *arg, size_t bytes)
{
	struct kv_fetcher *fetcher = kv->fetcher;
	struct kv_job *job;

	if (!fetcher || (!f && fetcher->n_jobs[PRIORITY_BACKGROUND] >= KV_FETCH_JOBS_MAX / 2))
		return;
	job = mem_new(sizeof(*job) + bytes);
	job->priority = f ? f->priority : PRIORITY_BACKGROUND;
	CHECK(job->priority == PRIORITY_WAITED || job->priority == PRIORITY_BACKGROUND);
	job->fn = fn;
	job->fetch = f;
	memcpy(job->arg, arg, bytes);
	if (f)
		DL_APPEND2(f->jobs, job, fetch_prev, fetch_next);
	DL_APPEND(fetcher->jobs, job);
	fetcher->n_jobs[job->priority]++;
	fetcher->start(fetcher, job);
}

/* Returns the fetch that the job belonged to, or NULL. */
static struct kv_fetch *detach(struct kv_job *job)
{
	struct kv_fetch *f = job->fetch;

	if (f)
		DL_DELETE2(f->jobs, job, fetch_prev, fetch_next);
	job->fetch = NULL;
	return f;
}

void kv_fetch_cancel(struct kv_fetch *f)
{
	for (struct kv_job *job = f->jobs; job; job = job->fetch_next)
		job->fetch = NULL;
	f->jobs = NULL;
}

void kv_fetch_cancel_all(struct kv *kv)
{
	for (struct kv_job *job = kv->fetcher ? kv->fetcher->jobs : NULL; job; job = job->next)
		(void)detach(job);
}

void kv_job_ended(struct kv_fetcher *fetcher, struct kv_job *job)
{
	struct kv_fetch *f = detach(job);

	CHECK(fetcher->n_jobs[job->priority] > 0);
	DL_DELETE(fetcher->jobs, job);
	fetcher->n_jobs[job->priority]--;
	mem_free(job);
	if (f && !f->jobs && f->done)
		f->done(f);
}

void kv_fetcher_drop_jobs(struct kv_fetcher *fetcher)
{
	struct kv_job *job, *next;

	DL_FOREACH_SAFE(fetcher->jobs, job, next) {
		(void)detach(job);
		mem_free(job);
	}
	fetcher->jobs = NULL;
	memset(fetcher->n_jobs, 0, sizeof(fetcher->n_jobs));
}

/* A large value has pages of its own, which finding its key does not read. */
static bool read_record(void *ctx, struct kv_span key UNUSED, struct kv_span value)
{
	const volatile uint8_t *bytes = value.p;
	unsigned *left = ctx;

	for (size_t at = 0; at < value.len; at += SMALLEST_PAGE_BYTES)
		(void)bytes[at];
	if (value.len > 0)
		(void)bytes[value.len - 1];
	return --*left > 0;
}

unsigned kv_fetch_records(struct kv *reader, struct kv_span from, size_t prefix, unsigned records)
{
	unsigned left = records;

	if (records > 0)
		(void)!kv_walk(reader, from, prefix, read_record, &left); /* the owner meets an error too */
	return records - left;
}
