/* Threads that keep many requests under way. */
#include "cli/snapshots/private.h"

#include "common/base/clock.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>

#define THREADS 16u
#define PIECE_BYTES ((uint64_t)1 << 20)
#define SAY_AT_TERMINAL (500 * NSEC_MSEC)
#define SAY_TO_LOG (10 * NSEC_SEC)

/* --- a loop --- */

struct loop {
	atomic_uint next;
	unsigned n;
	void (*each)(void *ctx, unsigned i);
	void *ctx;
};

static void *run_loop(void *arg)
{
	struct loop *l = arg;

	for (unsigned i; (i = atomic_fetch_add(&l->next, 1)) < l->n;)
		l->each(l->ctx, i);
	return NULL;
}

/* The caller is one of the threads, so it also works where no other can be started. */
void work_on_each(unsigned n, void (*each)(void *ctx, unsigned i), void *ctx)
{
	struct loop l = {.n = n, .each = each, .ctx = ctx};
	pthread_t thread[THREADS];
	unsigned started = 0;

	while (started + 1 < MIN(n, THREADS) && pthread_create(&thread[started], NULL, run_loop, &l) == 0)
		started++;
	run_loop(&l);
	while (started > 0)
		pthread_join(thread[--started], NULL);
}

/* --- a copy --- */

struct copy {
	struct copying *job;
	pthread_mutex_t lock; /* of all below */
	size_t range;         /* the next piece is in this one, */
	uint64_t skip;        /* ... so far from its beginning */
	uint64_t begun, done, total; /* bytes of data */
	nsec_t said_at;
	bool terminal;
	int rc;
};

struct piece {
	struct range range;
	uint64_t to;
};

static void say_progress(struct copy *c, bool last)
{
	c->said_at = clock_boottime();
	fprintf(stderr, "%s%s: %s of %s (%" PRIu64 " %%)%s", c->terminal ? "\r" : "", c->job->what,
	        ctl_size_text(c->done), ctl_size_text(c->total), c->total ? c->done * 100 / c->total : 100,
	        !c->terminal ? "\n" : last ? "\033[K\n" : "\033[K");
}

static bool next_piece(struct copy *c, struct piece *out)
{
	const struct ranges *list = c->job->ranges;
	const struct range *r;

	while (c->job->packed && c->range < list->n && !list->at[c->range].data)
		c->range++;
	if (c->rc < 0 || c->range == list->n)
		return false;
	r = &list->at[c->range];
	out->range = (struct range){r->off + c->skip, r->len - c->skip, r->data};
	out->to = c->job->packed ? c->job->at + c->begun : out->range.off;
	if (r->data) {
		out->range.len = MIN(out->range.len, PIECE_BYTES - out->range.off % PIECE_BYTES);
		c->begun += out->range.len;
	}
	c->skip += out->range.len;
	if (c->skip == r->len) {
		c->range++;
		c->skip = 0;
	}
	return true;
}

static int transfer(int fd, uint8_t *buffer, uint64_t len, uint64_t off, bool writes)
{
	for (uint64_t done = 0; done < len;) {
		const ssize_t n = writes ? pwrite(fd, buffer + done, len - done, (off_t)(off + done))
		                         : pread(fd, buffer + done, len - done, (off_t)(off + done));

		if (n <= 0)
			return n < 0 ? -errno : -EIO;
		done += (uint64_t)n;
	}
	return 0;
}

static int copy_piece(const struct copying *job, const struct piece *p, uint8_t *buffer, bool *writes)
{
	const int punch = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
	const int rc = p->range.data ? transfer(job->from, buffer, p->range.len, p->range.off, false) : 0;

	*writes = rc == 0;
	if (rc < 0)
		return rc;
	if (p->range.data)
		return transfer(job->to, buffer, p->range.len, p->to, true);
	return fallocate(job->to, punch, (off_t)p->to, (off_t)p->range.len) < 0 ? -errno : 0;
}

static void copy_pieces(void *ctx, unsigned thread UNUSED)
{
	struct copy *c = ctx;
	uint8_t *memory = mem_new(PIECE_BYTES + PAGE_BYTES);
	uint8_t *buffer = memory + (PAGE_BYTES - (uintptr_t)memory % PAGE_BYTES); /* for O_DIRECT */
	struct piece p;

	pthread_mutex_lock(&c->lock);
	while (next_piece(c, &p)) {
		bool writes;
		int rc;

		pthread_mutex_unlock(&c->lock);
		rc = copy_piece(c->job, &p, buffer, &writes);
		pthread_mutex_lock(&c->lock);
		if (rc < 0 && c->rc == 0) {
			c->rc = rc;
			c->job->failed_write = writes;
		}
		c->done += rc == 0 && p.range.data ? p.range.len : 0;
		if (clock_boottime() - c->said_at >= (c->terminal ? SAY_AT_TERMINAL : SAY_TO_LOG))
			say_progress(c, false);
	}
	pthread_mutex_unlock(&c->lock);
	mem_free(memory);
}

int work_copy(struct copying *job)
{
	struct copy c = {.job = job, .lock = PTHREAD_MUTEX_INITIALIZER, .terminal = isatty(STDERR_FILENO),
	                 .total = ranges_bytes(job->ranges, true)};

	say_progress(&c, false);
	work_on_each(THREADS, copy_pieces, &c);
	if (c.terminal || c.total > 0)
		say_progress(&c, true);
	return c.rc;
}

/* --- an interruption --- */

static const int interruptions[] = {SIGINT, SIGTERM};
static struct sigaction usual[ARRAY_LEN(interruptions)];
static char hint[2 * PATH_MAX];

static void on_interruption(int number)
{
	(void)!write(STDERR_FILENO, hint, strlen(hint));
	(void)raise(number);
}

void work_if_interrupted(const char *fmt, ...)
{
	const struct sigaction action = {.sa_handler = on_interruption, .sa_flags = (int)SA_RESETHAND};
	char text[sizeof(hint) - 32];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	snprintf(hint, sizeof(hint), "%sdistcloud: interrupted: %s\n", isatty(STDERR_FILENO) ? "\n" : "", text);
	for (unsigned i = 0; i < ARRAY_LEN(interruptions); i++)
		if (sigaction(interruptions[i], NULL, &usual[i]) == 0 && usual[i].sa_handler != SIG_IGN)
			(void)sigaction(interruptions[i], &action, NULL);
}

void work_is_over(void)
{
	for (unsigned i = 0; i < ARRAY_LEN(interruptions); i++)
		(void)sigaction(interruptions[i], &usual[i], NULL);
}
