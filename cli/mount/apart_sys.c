#include "cli/mount/apart.h"

#include "cli/base/ctl.h"
#include "cli/base/files.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define AT_ONCE 16u
#define READ_BYTES 65536

struct child {
	unsigned job;
	pid_t pid;
	nsec_t until;
	char *said;
	size_t len;
	uint64_t used_ns;
	unsigned stalled_s; /* counted in idle polls, so that a stop of both processes does not count */
};

const char apart_killed[] = "it was killed";

static int own_pipe = -1; /* if this process is a job. Its own jobs must not keep that open */

static bool start(const struct apart *a, unsigned job, struct child *c, struct pollfd *from)
{
	const pid_t parent = getpid();
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) < 0)
		return false;
	fflush(NULL);
	*c = (struct child){job, fork(), .until = clock_boottime() + (nsec_t)a->seconds * NSEC_SEC};
	if (c->pid == 0) {
		void *result = arena_alloc(ctl_arena(), a->result->bytes);

		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (getppid() != parent)
			_exit(1);
		shut(own_pipe);
		close(ends[0]);
		own_pipe = ends[1];
		a->run(a->ctx, job, result);
		fflush(NULL);
		_exit(json_dumpfd(schema_encode(a->result, result, true), own_pipe, JSON_COMPACT) < 0);
	}
	close(ends[1]);
	if (c->pid < 0)
		close(ends[0]);
	*from = (struct pollfd){.fd = ends[0], .events = POLLIN};
	return c->pid > 0;
}

static void set_invalid(const struct apart *a, uint8_t *result, const char *why)
{
	memcpy(result + a->result->invalid_at, &why, sizeof(why));
}

static bool is_overdue(const struct apart *a, struct child *c, bool was_idle)
{
	if (!a->while_stalled)
		return clock_boottime() >= c->until;
	if (was_idle)
		c->stalled_s = process_is_stalled(c->pid, &c->used_ns) ? c->stalled_s + 1 : 0;
	return c->stalled_s >= a->seconds;
}

/* True when it has ended or was killed. One that hangs in the kernel is not waited for. */
static bool hear(const struct apart *a, struct child *c, const struct pollfd *from, bool was_idle,
                 uint8_t *results)
{
	uint8_t *result = results + (size_t)c->job * a->result->bytes;
	ssize_t n = 1;

	if (from->revents) {
		c->said = mem_resize(c->said, c->len + READ_BYTES, 1);
		n = read(from->fd, c->said + c->len, READ_BYTES);
		c->len += (size_t)MAX(n, 0);
	}
	if (n != 0 && !is_overdue(a, c, was_idle))
		return false;
	if (n == 0) {
		const json_t *json = arena_take_json(ctl_arena(), json_loadb(c->said, c->len, 0, NULL));

		(void)schema_decode(a->result, ctl_arena(), json, result);
	} else {
		(void)kill(c->pid, SIGKILL);
		set_invalid(a, result, apart_killed);
	}
	(void)waitpid(c->pid, NULL, n == 0 ? 0 : WNOHANG);
	close(from->fd);
	mem_free(c->said);
	return true;
}

void *apart_on_each(const struct apart *a)
{
	struct child child[AT_ONCE];
	struct pollfd from[AT_ONCE];
	uint8_t *results = arena_alloc(ctl_arena(), (size_t)a->jobs * a->result->bytes);
	unsigned next = 0, running = 0;

	for (unsigned i = 0; i < a->jobs; i++)
		set_invalid(a, results + (size_t)i * a->result->bytes, "it has not answered");
	while (next < a->jobs || running > 0) {
		int ready;

		for (; next < a->jobs && running < AT_ONCE; next++)
			if (start(a, next, &child[running], &from[running]))
				running++;
			else if (running > 0)
				break; /* it is tried again when another has ended */
		ready = running > 0 ? poll(from, running, 1000) : 0;
		for (unsigned i = running; ready >= 0 && i-- > 0;)
			if (hear(a, &child[i], &from[i], ready == 0, results)) {
				child[i] = child[--running];
				from[i] = from[running];
			}
	}
	return results;
}
