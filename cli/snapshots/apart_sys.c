/* Jobs in processes of their own, so that one which hangs or dies stops no other. */
#include "cli/snapshots/private.h"

#include "common/base/clock.h"

#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#define AT_ONCE 16u
#define READ_BYTES 65536

struct child {
	unsigned job;
	pid_t pid;
	nsec_t until;
	char *said;
	size_t len;
};

static int own_pipe = -1; /* if this process is a job. Its own jobs must not keep that open */

static bool start(const struct apart *a, unsigned job, struct child *c, struct pollfd *from)
{
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) < 0)
		return false;
	fflush(NULL);
	*c = (struct child){job, fork(), clock_boottime() + (nsec_t)a->seconds * NSEC_SEC, NULL, 0};
	if (c->pid == 0) {
		struct turn_report result = {0};

		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		shut(own_pipe);
		close(ends[0]);
		own_pipe = ends[1];
		a->run(a->ctx, job, &result.turns);
		fflush(NULL);
		_exit(json_dumpfd(TO_JSON(turn_report, &result), own_pipe, JSON_COMPACT) < 0);
	}
	close(ends[1]);
	if (c->pid < 0)
		close(ends[0]);
	*from = (struct pollfd){.fd = ends[0], .events = POLLIN};
	return c->pid > 0;
}

/* True when it has ended or was killed. One that hangs in the kernel is not waited for. */
static bool hear(struct child *c, const struct pollfd *from, struct turn_report *results)
{
	ssize_t n = 1;

	if (from->revents) {
		c->said = mem_resize(c->said, c->len + READ_BYTES, 1);
		n = read(from->fd, c->said + c->len, READ_BYTES);
		c->len += (size_t)MAX(n, 0);
	}
	if (n != 0 && clock_boottime() < c->until)
		return false;
	if (n == 0)
		(void)FROM_JSON_TEXT(turn_report, ctl_arena(), c->said, c->len, &results[c->job]);
	else
		(void)kill(c->pid, SIGKILL);
	(void)waitpid(c->pid, NULL, n == 0 ? 0 : WNOHANG);
	close(from->fd);
	mem_free(c->said);
	return true;
}

struct turn_report *apart_on_each(const struct apart *a)
{
	struct child child[AT_ONCE];
	struct pollfd from[AT_ONCE];
	struct turn_report *results = arena_alloc(ctl_arena(), a->jobs * sizeof(*results));
	unsigned next = 0, running = 0;

	for (unsigned i = 0; i < a->jobs; i++)
		results[i].invalid = "it has not answered";
	while (next < a->jobs || running > 0) {
		for (; next < a->jobs && running < AT_ONCE; next++)
			if (start(a, next, &child[running], &from[running]))
				running++;
			else if (running > 0)
				break; /* it is tried again when another has ended */
		if (running > 0 && poll(from, running, 1000) < 0)
			continue;
		for (unsigned i = running; i-- > 0;)
			if (hear(&child[i], &from[i], results)) {
				child[i] = child[--running];
				from[i] = from[running];
			}
	}
	return results;
}
