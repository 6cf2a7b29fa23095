/* The TIME of `distcloud incidents --since`. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <time.h>

#include "cli/commands/commands.h"

#define HOUR ((int64_t)3600 * 1000)
#define NOW ((int64_t)1896134400 * 1000) /* 2030-02-01 09:00 in Japan */

static int64_t hours_ago(const char *text)
{
	int64_t since;

	return ctl_parse_since(text, NOW, &since) ? (NOW - since) / HOUR : -1;
}

Test(since, is_an_age_or_a_local_time)
{
	setenv("TZ", "JST-9", 1);
	tzset();
	cr_assert_eq(hours_ago("120min"), 2);
	cr_assert_eq(hours_ago("7d"), 168);
	cr_assert_eq(hours_ago("08:00"), 1);
	cr_assert_eq(hours_ago("22:00"), 11);
	cr_assert_eq(hours_ago("2030-01-31"), 33);
	cr_assert_eq(hours_ago("2030-01-31 22:00"), 11);
	cr_assert_eq(hours_ago("120m"), 2);
	cr_assert_eq(hours_ago("1w"), 168);
	cr_assert_eq(hours_ago("today"), 9);
	cr_assert_eq(hours_ago("yesterday"), 33);
	cr_assert_eq(hours_ago("2030-01-31T22:00Z"), 2);
	cr_assert_eq(hours_ago("2030-01-31T22:00:00.000Z"), 2);
	cr_assert_eq(hours_ago("2030-01-31T22:00:00+09:00"), 11);
	cr_assert_eq(hours_ago("2030-01-31 15:30-0530"), 3);
	cr_assert_eq(hours_ago("2029-02-30T00:00Z"), -1);
	for (const char *const *bad = (const char *[]){"", "7", "-1h", "soon", "25:00", "2029-02-30", NULL};
	     *bad; bad++)
		cr_assert_eq(hours_ago(*bad), -1, "%s", *bad);
}
