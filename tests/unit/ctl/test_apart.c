/* Jobs in processes of their own. */
#include "cli/mount/apart.h"
#include "cli/snapshots/private.h"

#include <criterion/criterion.h>
#include <signal.h>

#define JOBS 40
#define HANGS 3
#define DIES 7
#define LONG_BYTES 200000 /* more than a pipe holds */

static void job(void *ctx, unsigned i, void *result)
{
	struct turn_report *report = result;

	while (i == HANGS)
		pause();
	if (i == DIES)
		(void)raise(SIGKILL);
	LIST_NEW(ctl_arena(), &report->turns, .schedule.keep = i, .taken = ctx);
}

Test(apart, a_job_that_hangs_or_dies_stops_no_other)
{
	char *text = mem_new(LONG_BYTES + 1);
	const struct turn_report *results;

	memset(text, 'x', LONG_BYTES);
	results = apart_on_each(&(const struct apart){JOBS, 5, job, text, .result = schema_turn_report()});
	for (unsigned i = 0; i < JOBS; i++) {
		const bool answers = i != HANGS && i != DIES;

		cr_assert_eq(!results[i].invalid, answers, "job %u", i);
		cr_assert_eq(results[i].invalid == apart_killed, i == HANGS, "job %u", i);
		cr_assert_eq(results[i].turns.n, answers ? 1 : 0, "job %u", i);
		FOR_EACH_IN(turn, &results[i].turns)
			cr_assert(turn->schedule.keep == i && strcmp(turn->taken, text) == 0, "job %u", i);
	}
	mem_free(text);
}
