/* Times on the command line. */
#include "cli/base/times.h"

#include <criterion/criterion.h>

static int64_t ms(const char *text)
{
	nsec_t time;

	return time_parse(text, &time) ? time / NSEC_MSEC : -1;
}

Test(times, have_a_unit_in_any_of_its_spellings)
{
	cr_assert_eq(ms("500ms"), 500);
	cr_assert_eq(ms("5 S"), 5000);
	cr_assert_eq(ms("2m"), 120000);
	cr_assert_eq(ms("2min"), 120000);
	cr_assert_eq(ms("2 hours"), 7200000);
	cr_assert_eq(ms("1d"), 86400000);
	cr_assert_eq(ms("2w"), ms("14days"));
	cr_assert_eq(ms("1month"), ms("30d"));
}

Test(times, that_are_unclear_or_endless_are_refused)
{
	const char *const wrong[] = {"",    "h",    "5",     "1M",           "-1s",
	                             " 1s", "1.5h", "1h30m", "99999999999d", "99999999999999999999999s"};

	for (unsigned i = 0; i < ARRAY_LEN(wrong); i++)
		cr_assert_eq(ms(wrong[i]), -1, "%s", wrong[i]);
}

Test(times, are_written_as_they_are_read)
{
	const char *const texts[] = {"1500ms", "90s", "90min", "36h", "7d", "30d"};
	char out[TIME_TEXT_BYTES];

	for (unsigned i = 0; i < ARRAY_LEN(texts); i++)
		cr_assert_str_eq(time_format(ms(texts[i]) * NSEC_MSEC, out), texts[i]);
}

Test(times, of_an_end_lack_the_date_only_on_the_same_day)
{
	const uint64_t began = 981173106000, year = 365 * 86400000ull; /* in February 2001 */

	cr_assert_str_eq(date_end_text(began, began + 1000), date_text(DATE_CLOCK, began + 1000));
	cr_assert_str_eq(date_end_text(began, began + year), date_text(DATE_SECOND, began + year));
}
