#include "common/base/log_queue.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>
#include <utlist.h>

#include "common/base/mem.h"

#define PUT_PATIENCE (10 * NSEC_MSEC)

struct entry {
	struct entry *prev, *next;
	size_t len;
	uint64_t lines;
	char text[];
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t more = PTHREAD_COND_INITIALIZER, empty;
static atomic_bool started;
static void (*on_resumed)(uint64_t dropped);
static struct entry *queue;
static size_t queue_bytes;
static uint64_t lines_queued; /* with those that the thread is writing */
static uint64_t lines_dropped;

static bool write_all(const char *p, size_t len)
{
	while (len > 0) {
		ssize_t n = write(STDERR_FILENO, p, len);

		if (n < 0 && errno == EAGAIN) /* another process has made it non-blocking */
			(void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
		else if (n == 0 || (n < 0 && errno != EINTR))
			return false;
		p += MAX(n, (ssize_t)0);
		len -= (size_t)MAX(n, (ssize_t)0);
	}
	return true;
}

static struct entry *take_oldest(void)
{
	struct entry *e = queue;

	DL_DELETE(queue, e);
	queue_bytes -= e->len;
	return e;
}

static void finish(struct entry *e, bool written)
{
	lines_queued -= e->lines;
	lines_dropped += written ? 0 : e->lines;
	mem_free(e);
}

static void NORETURN *write_queue(void *arg UNUSED)
{
	uint64_t reported = 0;

	pthread_mutex_lock(&lock);
	for (;;) {
		struct entry *e;
		bool written;

		while (!queue) {
			pthread_cond_broadcast(&empty);
			pthread_cond_wait(&more, &lock);
		}
		e = take_oldest();
		pthread_mutex_unlock(&lock);
		written = write_all(e->text, e->len);
		pthread_mutex_lock(&lock);
		if (written && !queue && lines_dropped > reported) {
			const uint64_t n = lines_dropped - reported;

			reported = lines_dropped;
			pthread_mutex_unlock(&lock);
			on_resumed(n); /* `e` still counts as queued, so what this logs is not waited for */
			pthread_mutex_lock(&lock);
		}
		finish(e, written);
	}
}

void log_queue_start(void (*resumed)(uint64_t dropped))
{
	pthread_condattr_t monotonic;
	sigset_t all, before;
	pthread_t thread;

	on_resumed = resumed;
	pthread_condattr_init(&monotonic);
	pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	pthread_cond_init(&empty, &monotonic);
	pthread_condattr_destroy(&monotonic);
	sigfillset(&all); /* SIGPIPE, too: a reader that is gone ends no server */
	pthread_sigmask(SIG_BLOCK, &all, &before);
	CHECK(pthread_create(&thread, NULL, write_queue, NULL) == 0);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_detach(thread);
	started = true;
}

bool log_queue_started(void)
{
	return started;
}

static void wait_until_written(nsec_t patience)
{
	struct timespec end;

	clock_gettime(CLOCK_MONOTONIC, &end);
	patience += end.tv_nsec;
	end.tv_sec += patience / NSEC_SEC;
	end.tv_nsec = patience % NSEC_SEC;
	while (lines_queued > 0 && pthread_cond_timedwait(&empty, &lock, &end) == 0)
		;
}

void log_queue_put(const char *lines, size_t len)
{
	struct entry *e;
	bool alone;

	if (!started) {
		(void)write_all(lines, len);
		return;
	}
	e = mem_new(sizeof(*e) + len);
	e->len = len;
	memcpy(e->text, lines, len);
	for (size_t i = 0; i < len; i++)
		e->lines += lines[i] == '\n';

	pthread_mutex_lock(&lock);
	alone = lines_queued == 0;
	/* The oldest go: the last lines say why a server ends. */
	while (queue && queue_bytes + len > LOG_QUEUE_BYTES)
		finish(take_oldest(), false);
	DL_APPEND(queue, e);
	queue_bytes += len;
	lines_queued += e->lines;
	pthread_cond_signal(&more);
	if (alone)
		wait_until_written(PUT_PATIENCE);
	pthread_mutex_unlock(&lock);
}

void log_queue_flush(nsec_t patience)
{
	if (!started)
		return;
	pthread_mutex_lock(&lock);
	wait_until_written(patience);
	pthread_mutex_unlock(&lock);
}

void log_queue_counts(uint64_t *dropped, uint64_t *queued)
{
	pthread_mutex_lock(&lock);
	*dropped = lines_dropped;
	*queued = lines_queued;
	pthread_mutex_unlock(&lock);
}
