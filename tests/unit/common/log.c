/* The log's limit per key, and the trace ring: bounded, oldest first, shown when a CHECK fails. */
#include <criterion/criterion.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/trace.h"

static char text[1 << 20];

/* What is written to standard error between the two. */
static FILE *capture_begin(int *saved)
{
	FILE *f = tmpfile();

	cr_assert(f);
	fflush(stderr);
	*saved = dup(STDERR_FILENO);
	dup2(fileno(f), STDERR_FILENO);
	return f;
}

static void capture_end(FILE *f, int saved)
{
	fflush(stderr);
	dup2(saved, STDERR_FILENO);
	close(saved);
	rewind(f);
	text[fread(text, 1, sizeof(text) - 1, f)] = '\0';
	fclose(f);
}

static unsigned lines_with(const char *part)
{
	unsigned n = 0;

	for (const char *p = text; (p = strstr(p, part)) != NULL; p++)
		n++;
	return n;
}

/* As `log =` has them in a configuration. */
Test(log, levels_have_names)
{
	static const char *const name[] = {"error", "warn", "info", "debug"};
	enum log_level level;

	for (unsigned i = 0; i < 4; i++) {
		cr_assert_eq(log_level_parse(name[i], &level), 0);
		cr_assert_eq(level, i);
	}
	cr_assert_eq(log_level_parse("warning", &level), -EINVAL);
}

/* A flood of one event neither fills the disk nor hides another event; what was left out is known. */
Test(log, of_one_key_is_limited)
{
	struct log_counts n;
	int saved;
	FILE *f = capture_begin(&saved);

	log_init("core 1", LOG_INFO);
	for (unsigned i = 0; i < 1000; i++)
		log_warn("test.flood", "line %u", i);
	log_error("test.other", "not to be missed");
	log_debug("test.debug", "not wanted");
	capture_end(f, saved);
	log_get_counts(&n);
	cr_expect_eq(n.lines[LOG_WARN], lines_with("test.flood"));
	cr_expect_lt(n.lines[LOG_WARN], 1000);
	cr_expect_eq(n.lines[LOG_WARN] + n.left_out, 1000);
	cr_expect(strstr(text, "warn core 1 test.flood: line 0\n"));
	cr_expect(strstr(text, "error core 1 test.other: not to be missed\n"));
	cr_expect_eq(n.lines[LOG_DEBUG] + lines_with("test.debug"), 0);
}

Test(log, a_line_stays_one_line_of_text)
{
	char controls[2000] = "";
	int saved;
	FILE *f = capture_begin(&saved);

	memset(controls, 1, sizeof(controls) - 1);
	log_warn("test.name", "%s is odd", "広島\nerror \033[2J\xff");
	log_warn("test.long", "%s", controls);
	log_plain(LOG_ERROR, "program: %s\n", "a\rb");
	capture_end(f, saved);
	cr_expect(strstr(text, " test.name: 広島\\nerror \\x1b[2J\\xff is odd\n"), "%s", text);
	cr_expect(strstr(text, "\\x01\nprogram: a\\rb\n"), "%s", text);
	cr_expect_eq(lines_with("\n"), 3);
}

/* `off`: added to the inode that JOURNAL_STREAM names. */
static void log_with_journal_stream(unsigned off)
{
	char stream[64];
	struct stat st;
	int saved;
	FILE *f = capture_begin(&saved);

	CHECK(fstat(STDERR_FILENO, &st) == 0);
	snprintf(stream, sizeof(stream), "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino + off);
	setenv("JOURNAL_STREAM", stream, 1);
	log_init("core 1", LOG_DEBUG);
	for (enum log_level level = LOG_ERROR; level <= LOG_DEBUG; level++)
		log_line(level, "test.level", "%d", level);
	trace_clear();
	TRACE("event", 1, 2, 3, 4);
	log_trace();
	capture_end(f, saved);
}

Test(log, has_priorities_in_the_journal_alone)
{
	log_with_journal_stream(0);
	cr_expect_eq(strncmp(text, "<3>2", 4), 0, "%s", text);
	cr_expect(strstr(text, ": 0\n<4>2") && strstr(text, ": 1\n<6>2") && strstr(text, ": 2\n<7>2"));
	cr_expect(strstr(text, "\n<6>event: 1 2 3 4\n"), "%s", text);
	log_with_journal_stream(1);
	cr_expect_eq(lines_with("\n"), 5);
	cr_expect_eq(lines_with("<"), 0, "%s", text);
}

Test(trace, keeps_the_newest_oldest_first)
{
	FILE *f = tmpfile();

	trace_clear();
	for (unsigned i = 0; i < TRACE_EVENTS + 10; i++)
		TRACE("event i", i, 0, 0, 0);
	trace_dump(f);
	rewind(f);
	text[fread(text, 1, sizeof(text) - 1, f)] = '\0';
	fclose(f);
	cr_expect_eq(lines_with("event i: "), TRACE_EVENTS);
	cr_expect_eq(strncmp(text, "event i: 10 0 0 0\n", 18), 0, "%.40s", text);
}

Test(trace, is_shown_when_a_check_fails)
{
	int saved, state;
	FILE *f = capture_begin(&saved);
	pid_t pid = fork();

	if (pid == 0) {
		TRACE("last seen", 7, 8, 9, 10);
		CHECK(!"what must not be");
	}
	cr_assert(waitpid(pid, &state, 0) == pid);
	capture_end(f, saved);
	cr_expect(WIFSIGNALED(state) && WTERMSIG(state) == SIGABRT);
	cr_expect(strstr(text, "CHECK failed at "));
	cr_expect(strstr(text, "last seen: 7 8 9 10\n"));
}
