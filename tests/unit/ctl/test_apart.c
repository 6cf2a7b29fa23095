/* Jobs in processes of their own. */
#include "cli/snapshots/private.h"

#include <criterion/criterion.h>
#include <signal.h>

#define JOBS 40
#define HANGS 3
#define DIES 7
#define LONG_BYTES 200000 /* more than a pipe holds */

static json_t *job(void *ctx, unsigned i)
{
	while (i == HANGS)
		pause();
	if (i == DIES)
		(void)raise(SIGKILL);
	return json_pack("[i, s]", (int)i, (const char *)ctx);
}

Test(apart, a_job_that_hangs_or_dies_stops_no_other)
{
	char *text = mem_new(LONG_BYTES + 1);
	json_t *results;

	memset(text, 'x', LONG_BYTES);
	results = apart_on_each(&(const struct apart){JOBS, 5, job, text});
	cr_assert_eq(json_array_size(results), JOBS);
	for (unsigned i = 0; i < JOBS; i++) {
		json_t *wanted = i == HANGS || i == DIES ? json_null() : job(text, i);

		cr_assert(json_equal(json_array_get(results, i), wanted), "job %u", i);
		json_decref(wanted);
	}
	json_decref(results);
	mem_free(text);
}
