/* When the keeper takes its server for hung. */
#include <criterion/criterion.h>

#include "access-server/keeper/watchdog.h"

#define NEVER 1000u

/* Punctual ticks without an answer. Returns after how many the server is killed. */
static unsigned ticks_to_kill(struct watchdog *w, unsigned hangs, nsec_t now)
{
	unsigned n = 1;

	while (n < NEVER && watchdog_tick(w, hangs, now + n * WATCHDOG_TICK) != WATCHDOG_KILL)
		n++;
	return n;
}

Test(watchdog, a_server_that_has_never_answered_is_not_killed)
{
	cr_assert_eq(ticks_to_kill(&(struct watchdog){0}, 0, 1), NEVER);
}

Test(watchdog, each_hang_doubles_the_time_up_to_a_limit)
{
	static const unsigned wanted[] = {11, 21, 41, 81, 161, 321, 321};
	struct watchdog w;

	for (unsigned hangs = 0; hangs < ARRAY_LEN(wanted); hangs++) {
		watchdog_answered(&w, 1);
		cr_assert_eq(ticks_to_kill(&w, hangs, 1), wanted[hangs]);
		cr_assert_eq(ticks_to_kill(&w, hangs, NEVER * WATCHDOG_TICK), NEVER, "it is killed twice");
	}
}

Test(watchdog, a_stall_of_the_whole_machine_begins_the_count_again)
{
	const nsec_t awake = 3600 * NSEC_SEC;
	struct watchdog w;

	watchdog_answered(&w, 0);
	cr_assert_eq(watchdog_tick(&w, 0, WATCHDOG_TICK), WATCHDOG_ASK);
	for (unsigned n = 2; n <= WATCHDOG_SILENT_TICKS; n++)
		cr_assert_eq(watchdog_tick(&w, 0, n * WATCHDOG_TICK), WATCHDOG_WAIT);
	cr_assert_eq(watchdog_tick(&w, 0, awake), WATCHDOG_WAIT);
	cr_assert_eq(ticks_to_kill(&w, 0, awake), WATCHDOG_SILENT_TICKS);
}
