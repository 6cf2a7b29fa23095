/* Programs whose standard error is not read, as child processes. One that blocks runs into the timeout. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/trace.h"

#define LINES 3000 /* more than the queue keeps */

TestSuite(log_queue, .timeout = 300);

struct program {
	pid_t pid;
	int log;                  /* the reading end of its standard error */
	struct log_counts counts; /* after it has logged LINES */
};

static char text[1 << 20];

static void fill(int fd)
{
	CHECK(fcntl(fd, F_SETFL, O_NONBLOCK) == 0);
	while (write(fd, "\n\n\n\n\n\n\n\n", 8) > 0)
		;
	CHECK(fcntl(fd, F_SETFL, 0) == 0);
}

/* The leak sanitizer would write a warning about the fork to the full pipe. */
static void skip_later_exit_handlers(void)
{
	_exit(0);
}

/* The program logs LINES and one more into `ends`, which is full, and calls `end`. */
static struct program start(const int ends[2], void (*end)(void))
{
	struct program p = {.log = ends[0]};
	int told[2];

	fill(ends[1]);
	cr_assert_eq(pipe(told), 0);
	p.pid = fork();
	if (p.pid == 0) {
		(void)setrlimit(RLIMIT_CORE, &(struct rlimit){0});
		(void)signal(SIGPIPE, SIG_DFL);
		dup2(ends[1], STDERR_FILENO);
		close(ends[0]);
		CHECK(atexit(skip_later_exit_handlers) == 0);
		log_never_block();
		for (unsigned i = 0; i < LINES; i++)
			log_plain(LOG_INFO, "one of many lines that nobody reads: %u", i);
		log_info("test.last", "the last line");
		log_get_counts(&p.counts);
		CHECK(write(told[1], &p.counts, sizeof(p.counts)) == sizeof(p.counts));
		end();
	}
	close(ends[1]);
	close(told[1]);
	cr_assert_eq(read(told[0], &p.counts, sizeof(p.counts)), (ssize_t)sizeof(p.counts));
	close(told[0]);
	return p;
}

static struct program start_on_pipe(void (*end)(void))
{
	int ends[2];

	cr_assert_eq(pipe(ends), 0);
	return start(ends, end);
}

static void read_all(const struct program *p)
{
	size_t len = 0;
	ssize_t n;

	while ((n = read(p->log, text + len, sizeof(text) - 1 - len)) > 0)
		len += (size_t)n;
	text[len] = '\0';
}

static int state_of(const struct program *p)
{
	int state;

	cr_assert_eq(waitpid(p->pid, &state, 0), p->pid);
	return state;
}

static void exit_well(void)
{
	exit(0);
}

static void fail_a_check(void)
{
	TRACE("last seen", 7, 8, 9, 10);
	CHECK(!"what must not be");
}

/* On a socket, as the journal has. */
Test(log_queue, drops_the_oldest_lines_and_counts_them)
{
	uint64_t written = 0;
	struct program p;
	char notice[64];
	int ends[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	p = start(ends, exit_well);
	read_all(&p);
	cr_expect_eq(state_of(&p), 0);
	for (const char *at = text; (at = strstr(at, "one of many")) != NULL; at++)
		written++;
	cr_expect_gt(p.counts.dropped, 0);
	cr_expect_eq(p.counts.dropped + p.counts.queued, LINES + 1);
	cr_expect_eq(p.counts.dropped + written, LINES);
	cr_expect(strstr(text, "test.last: the last line\n"));
	snprintf(notice, sizeof(notice), "log.dropped: %" PRIu64 " lines were dropped", p.counts.dropped);
	cr_expect(strstr(text, notice));
}

Test(log_queue, is_written_before_a_failed_check)
{
	struct program p = start_on_pipe(fail_a_check);
	const char *last;

	read_all(&p);
	cr_expect_eq(WTERMSIG(state_of(&p)), SIGABRT);
	last = strstr(text, "test.last: the last line\n");
	cr_expect(last && strstr(last, "CHECK failed at ") && strstr(last, "last seen: 7 8 9 10\n"));
}

Test(log_queue, keeps_no_program_from_exiting_and_ends_none)
{
	struct program exits = start_on_pipe(exit_well), fails = start_on_pipe(fail_a_check);
	struct program reader_gone = start_on_pipe(exit_well);

	close(reader_gone.log);
	cr_expect_eq(state_of(&reader_gone), 0);
	cr_expect_eq(state_of(&exits), 0);
	cr_expect_eq(WTERMSIG(state_of(&fails)), SIGABRT);
}
