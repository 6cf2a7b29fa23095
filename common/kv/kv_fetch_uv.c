/* Each thread has a read transaction of its own, which lasts for one job at most.
 *
 * Handing a lookup to a thread costs some tens of microseconds, which a store in memory must not pay. So the
 * store counts as cold only after a major page fault of the process, which maps nothing else but its program.
 * It is warm again when some time and some jobs have passed without one. */
#include "common/kv/kv_fetch_uv.h"

#include <pthread.h>
#include <sys/resource.h>
#include <utlist.h>

#include "common/base/clock.h"
#include "common/kv/kv_view.h"

#define COLD_FOR (2 * NSEC_SEC)
#define COLD_FOR_JOBS 256u /* keeps a server cold that gets few requests */
#define LOOK_WHILE_WARM NSEC_MSEC
#define LOOK_WHILE_COLD (100 * NSEC_MSEC)
/* Threads of the background. It cannot starve, since guests also wait for checkpoints in the end. */
#define BACKGROUND_THREADS_MIN 8u
#define BACKGROUND_THREADS_MAX (KV_FETCH_THREADS_MAX / 2)
#define STACK_BYTES (256u << 10)

/* --- the threads --- */

static struct kv_job *take_job(struct kv_fetch_threads *t)
{
	const unsigned allowed = t->queue[PRIORITY_WAITED] ? BACKGROUND_THREADS_MIN : BACKGROUND_THREADS_MAX;
	const bool background = t->queue[PRIORITY_BACKGROUND] && t->running[PRIORITY_BACKGROUND] < allowed;
	const enum priority p = background ? PRIORITY_BACKGROUND : PRIORITY_WAITED;
	struct kv_job *job = t->queue[p];

	if (!job)
		return NULL;
	DL_DELETE2(t->queue[p], job, queue_prev, queue_next);
	t->queued[p]--;
	t->running[p]++;
	return job;
}

static void run_jobs(void *arg)
{
	struct kv_fetch_thread *self = arg;
	struct kv_fetch_threads *t = self->all;
	struct kv *reader = kv_new_reader(t->lmdb, &self->lookups);

	(void)pthread_setname_np(pthread_self(), "fetch");
	uv_mutex_lock(&t->lock);
	while (!t->stop) {
		struct kv_job *job = take_job(t);

		if (!job) {
			uv_cond_wait(&t->work, &t->lock);
			continue;
		}
		self->running = true;
		__atomic_add_fetch(&self->lookups, 1, __ATOMIC_RELAXED);
		uv_mutex_unlock(&t->lock);
		job->fn(reader, job->arg);
		kv_reader_reset(reader);
		uv_mutex_lock(&t->lock);
		self->running = false;
		t->running[job->priority]--;
		DL_APPEND2(t->finished, job, queue_prev, queue_next);
		uv_mutex_unlock(&t->lock);
		uv_async_send(&t->ended);
		uv_mutex_lock(&t->lock);
	}
	uv_mutex_unlock(&t->lock);
	kv_close(reader);
}

/* --- the loop --- */

static void on_ended(uv_async_t *async)
{
	struct kv_fetch_threads *t = container_of(async, struct kv_fetch_threads, ended);
	struct kv_job *finished, *job, *next;

	clock_awake();
	uv_mutex_lock(&t->lock);
	finished = t->finished;
	t->finished = NULL;
	uv_mutex_unlock(&t->lock);
	DL_FOREACH_SAFE2(finished, job, next, queue_next)
		kv_job_ended(&t->fetcher, job);
	if (!t->fetcher.jobs)
		uv_unref((uv_handle_t *)async);
}

static int add_thread(struct kv_fetch_threads *t)
{
	const uv_thread_options_t options = {.flags = UV_THREAD_HAS_STACK_SIZE, .stack_size = STACK_BYTES};
	struct kv_fetch_thread *thread = &t->thread[t->threads];
	int rc;

	thread->all = t;
	rc = uv_thread_create_ex(&thread->id, &options, run_jobs, thread);
	t->threads += rc == 0;
	return rc;
}

static void start_job(struct kv_fetcher *fetcher, struct kv_job *job)
{
	struct kv_fetch_threads *t = container_of(fetcher, struct kv_fetch_threads, fetcher);
	unsigned background, wanted;

	uv_ref((uv_handle_t *)&t->ended); /* the loop goes on while a job is under way */
	t->jobs_until_warm -= t->jobs_until_warm > 0;
	uv_mutex_lock(&t->lock);
	DL_APPEND2(t->queue[job->priority], job, queue_prev, queue_next);
	t->queued[job->priority]++;
	background = t->queued[PRIORITY_BACKGROUND] + t->running[PRIORITY_BACKGROUND];
	wanted = t->queued[PRIORITY_WAITED] + t->running[PRIORITY_WAITED];
	wanted += MIN(background, BACKGROUND_THREADS_MAX);
	uv_mutex_unlock(&t->lock);
	if (t->threads < MIN(wanted, KV_FETCH_THREADS_MAX))
		(void)add_thread(t); /* if that fails, the existing ones do the job */
	uv_cond_signal(&t->work);
}

static long major_faults(void)
{
	struct rusage used;

	return getrusage(RUSAGE_SELF, &used) == 0 ? used.ru_majflt : 0;
}

static bool was_cold(const struct kv_fetch_threads *t, nsec_t now)
{
	return t->jobs_until_warm > 0 || (t->faulted && now < t->faulted + COLD_FOR);
}

static void look_at_faults(struct kv_fetch_threads *t, nsec_t now)
{
	long faults;

	if (now < t->look_at)
		return;
	faults = major_faults();
	if (faults > t->faults) {
		t->faults = faults;
		t->faulted = now;
		t->jobs_until_warm = COLD_FOR_JOBS;
	}
	t->look_at = now + (was_cold(t, now) ? LOOK_WHILE_COLD : LOOK_WHILE_WARM);
}

static bool is_cold(struct kv_fetcher *fetcher)
{
	struct kv_fetch_threads *t = container_of(fetcher, struct kv_fetch_threads, fetcher);
	const nsec_t now = clock_boottime();

	look_at_faults(t, now);
	return was_cold(t, now);
}

nsec_t kv_fetch_threads_stalled(struct kv_fetch_threads *t, nsec_t now)
{
	nsec_t longest = 0;

	uv_mutex_lock(&t->lock);
	for (struct kv_fetch_thread *thread = t->thread; thread < t->thread + t->threads; thread++) {
		const uint64_t lookups = __atomic_load_n(&thread->lookups, __ATOMIC_RELAXED);

		if (!thread->running || lookups != thread->lookups_seen)
			thread->seen_at = now;
		thread->lookups_seen = lookups;
		longest = MAX(longest, now - thread->seen_at);
	}
	uv_mutex_unlock(&t->lock);
	return longest;
}

int kv_fetch_threads_start(struct kv_fetch_threads *t, uv_loop_t *loop, struct kv *lmdb)
{
	const int rc = uv_async_init(loop, &t->ended, on_ended);

	if (rc < 0)
		return rc;
	uv_unref((uv_handle_t *)&t->ended);
	CHECK(uv_mutex_init(&t->lock) == 0 && uv_cond_init(&t->work) == 0);
	t->fetcher = (struct kv_fetcher){.is_cold = is_cold, .start = start_job};
	t->lmdb = lmdb;
	t->faults = major_faults();
	return add_thread(t);
}

void kv_fetch_threads_stop(struct kv_fetch_threads *t)
{
	if (!t->lmdb)
		return;
	uv_mutex_lock(&t->lock);
	t->stop = true;
	uv_cond_broadcast(&t->work);
	uv_mutex_unlock(&t->lock);
	while (t->threads > 0)
		uv_thread_join(&t->thread[--t->threads].id);
	kv_fetcher_drop_jobs(&t->fetcher);
	t->finished = NULL;
	uv_close((uv_handle_t *)&t->ended, NULL);
	t->lmdb = NULL;
}
