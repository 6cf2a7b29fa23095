/* Criterion 2.4 takes a test for passed whose teardown fails an assertion. Ours look for leaks there, and for
 * contradictions in what is left, so this makes every program of tests fail then. And a program that
 * has skipped a case counts as skipped, so that the suite's count shows it. */
#include <criterion/criterion.h>
#include <criterion/hooks.h>
#include <stdio.h>
#include <stdlib.h>

#define EXIT_SKIPPED 77

static bool failed;
static char skipped[200]; /* the last reason */

ReportHook(ASSERT)(struct criterion_assert_stats *s)
{
	failed = failed || !s->passed;
}

ReportHook(POST_TEST)(struct criterion_test_stats *s)
{
	if (s->test_status == CR_STATUS_SKIPPED && s->message)
		snprintf(skipped, sizeof(skipped), "%s", s->message);
}

ReportHook(POST_ALL)(struct criterion_global_stats *s)
{
	if (s->tests_failed > 0 || s->tests_crashed > 0)
		return;
	if (failed) {
		fprintf(stderr, "an assertion failed after a test, see above\n");
		exit(EXIT_FAILURE);
	}
	if (skipped[0]) {
		fprintf(stderr, "in part: %s\n", skipped);
		exit(EXIT_SKIPPED);
	}
}
