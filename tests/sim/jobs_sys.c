#include "tests/sim/jobs.h"

#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/base/hash.h"
#include "common/base/mem.h"
#include "tests/sim/mixed/mixed.h"

/* What a child says of one job. A job is a seed, or with several scenarios a seed of one of them. */
struct verdict {
	uint64_t job;
	struct run_result r;
};

struct child {
	pid_t pid;         /* 0: none */
	int fd;
	uint64_t at, last; /* the job it is at; the last it was given */
};

struct pool {
	const struct jobs_options *o;
	struct jobs_result *out; /* one for each scenario */
	struct child child[JOBS_MAX];
	uint64_t next;     /* job nobody was given yet */
	uint64_t last;
	time_t end;
};

#define BATCH 100
#define SHORT_BATCH 10 /* where nobody knows beforehand which seed is the last */

static uint64_t scenario_of(const struct pool *p, uint64_t job)
{
	return p->o->scenarios_n ? (job - p->o->first) / (p->o->last - p->o->first + 1) : 0;
}

static uint64_t seed_of(const struct pool *p, uint64_t job)
{
	return job - scenario_of(p, job) * (p->o->last - p->o->first + 1);
}

static void silence(void)
{
	if (!freopen("/dev/null", "w", stdout) || !freopen("/dev/null", "w", stderr))
		_exit(2);
}

static NORETURN void work(const struct pool *p, uint64_t first, uint64_t last, int fd)
{
	struct run_options o = p->o->run;
	struct verdict v;

	silence();
	/* Runs free what they took: memory stays in the process instead of going back and forth. */
	mallopt(M_MMAP_THRESHOLD, 1 << 26);
	mallopt(M_TRIM_THRESHOLD, 1 << 29);
	for (uint64_t job = first; job <= last; job++) {
		memset(&v, 0, sizeof(v));
		v.job = job;
		o.seed = seed_of(p, job);
		if (p->o->scenarios_n)
			o.scenario = p->o->scenarios[scenario_of(p, job)];
		o.tracing = TRACING_OFF;
		run(&o, &v.r);
		if (write(fd, &v, sizeof(v)) != sizeof(v))
			_exit(2);
	}
	_exit(0);
}

static void start(struct pool *p, struct child *ch, uint64_t first, uint64_t last)
{
	int fd[2];

	if (pipe(fd) < 0) {
		perror("pipe");
		exit(2);
	}
	fflush(stdout);
	ch->pid = fork();
	if (ch->pid < 0) {
		perror("fork");
		exit(2);
	}
	if (ch->pid == 0) {
		close(fd[0]);
		work(p, first, last, fd[1]);
	}
	close(fd[1]);
	ch->fd = fd[0];
	ch->at = first;
	ch->last = last;
}

static bool more(const struct pool *p)
{
	if (p->o->stop_at_failure && p->out->failed)
		return false;
	if (p->o->stop_when_met && pairs_complete(&p->out->pairs))
		return false;
	return p->end ? time(NULL) < p->end : p->next <= p->last;
}

/* Towards the end batches shrink, so that all children have work. */
static uint64_t batch(const struct pool *p)
{
	if (p->o->run.dense && p->end)
		return BATCH / 2;
	if (p->o->stop_at_failure)
		return 1;
	if (p->end || p->o->stop_when_met)
		return SHORT_BATCH;
	return MIN(DIV_UP(p->last - p->next + 1, p->o->jobs), (uint64_t)BATCH);
}

static void feed(struct pool *p, struct child *ch)
{
	uint64_t last = p->next + batch(p) - 1;

	if (!p->end)
		last = MIN(last, p->last);
	start(p, ch, p->next, last);
	p->next = last + 1;
}

static void count(struct pool *p, uint64_t job, bool failed, const char *why)
{
	struct jobs_result *out = &p->out[scenario_of(p, job)];
	const uint64_t seed = seed_of(p, job);

	if (!failed) {
		out->passed++;
		return;
	}
	if (out->failed < JOBS_SHRUNK_MAX)
		out->failed_seed[out->failed] = seed;
	if (out->failed++ == 0 || seed < out->first_failed) {
		out->first_failed = seed;
		snprintf(out->why, sizeof(out->why), "%s", why);
	}
	if (out->failed > JOBS_FAILED_MAX || p->o->quiet)
		return;
	if (p->o->scenarios_n)
		printf("%s, ", p->o->scenarios[scenario_of(p, job)]);
	printf("seed %" PRIu64 ": %s\n", seed, why);
	fflush(stdout);
}

/* True while the child lives. */
static bool hear(struct pool *p, struct child *ch)
{
	struct verdict v;
	ssize_t n = read(ch->fd, &v, sizeof(v));

	if (n == sizeof(v)) {
		struct jobs_result *out = &p->out[scenario_of(p, v.job)];

		count(p, v.job, v.r.failed, v.r.failure);
		out->hash += hash64_seeded(&v.r.hash, sizeof(v.r.hash), seed_of(p, v.job));
		out->in_part += v.r.in_part;
		out->ops += v.r.ops;
		out->lost_alone[v.r.lost_alone]++;
		out->leaseless += v.r.leaseless;
		out->compared += v.r.compared;
		out->events += v.r.events;
		pairs_add(&out->pairs, v.r.met);
		for (unsigned i = 0; i < RARE_PATHS; i++)
			out->reached[i] += v.r.reached >> i & 1;
		out->virtual_time += v.r.virtual_time;
		ch->at = v.job + 1;
		return true;
	}
	close(ch->fd);
	waitpid(ch->pid, NULL, 0);
	ch->pid = 0;
	if (ch->at > ch->last)
		return false;
	count(p, ch->at, true, "the process died");
	if (ch->at < ch->last)
		start(p, ch, ch->at + 1, ch->last);
	return ch->pid != 0;
}

static void loop(struct pool *p)
{
	for (;;) {
		struct pollfd fds[JOBS_MAX];
		unsigned of[JOBS_MAX], n = 0;

		for (unsigned i = 0; i < p->o->jobs; i++) {
			struct child *ch = &p->child[i];

			if (!ch->pid && more(p))
				feed(p, ch);
			if (ch->pid) {
				of[n] = i;
				fds[n++] = (struct pollfd){.fd = ch->fd, .events = POLLIN};
			}
		}
		if (n == 0)
			return;
		if (poll(fds, n, -1) < 0)
			continue;
		for (unsigned i = 0; i < n; i++) {
			if (fds[i].revents)
				hear(p, &p->child[of[i]]);
		}
	}
}

/* Again, in a child of its own, with a trace: whoever looks at the failure wants to see it. */
static void replay(const struct jobs_options *o, uint64_t seed)
{
	pid_t pid;

	printf("--- the end of seed %" PRIu64 " ---\n", seed);
	fflush(stdout);
	pid = fork();
	if (pid == 0) {
		struct run_options r = o->run;
		struct run_result result;

		r.seed = seed;
		r.tracing = TRACING_RING;
		run(&r, &result);
		fflush(stdout);
		_exit(0);
	}
	if (pid > 0)
		waitpid(pid, NULL, 0);
}

uint64_t jobs_new_seed(bool mixed)
{
	uint32_t n;

	if (getrandom(&n, sizeof(n), 0) != sizeof(n)) {
		perror("getrandom");
		exit(2);
	}
	return mixed ? MIXED_FIRST_SEED + n % 3000000000u : 1000000 + n % 900000000;
}

void jobs_run(const struct jobs_options *o, struct jobs_result *out)
{
	const unsigned results = MAX(o->scenarios_n, 1u);
	struct pool *p = mem_new(sizeof(*p));

	CHECK(o->jobs > 0 && o->jobs <= JOBS_MAX);
	CHECK(!o->scenarios_n || (!o->soak_seconds && !o->verbose));
	memset(out, 0, results * sizeof(*out));
	p->o = o;
	p->out = out;
	p->next = o->first;
	p->last = o->last + (results - 1) * (o->last - o->first + 1);
	p->end = o->soak_seconds ? time(NULL) + o->soak_seconds : 0;
	loop(p);
	if (out->failed && o->verbose && !o->quiet)
		replay(o, out->first_failed);
	mem_free(p);
}
