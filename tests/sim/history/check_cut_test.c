/* The checker of takeovers must be able to fail. Histories by hand; each call takes a millisecond. */

#include "tests/sim/history/check_cut.h"

#include <criterion/criterion.h>

#define LAG (10 * NSEC_MSEC)

static struct cut_history h;
static uint64_t found[CUT_CELLS];
static char why[CUT_WHY_BYTES];
static nsec_t now;

static void setup(void)
{
	cut_start(&h, found);
}

TestSuite(cut, .init = setup);

static void writes(uint32_t cell, uint64_t value, bool confirms)
{
	(void)cut_stamp(&h);
	cut_change(&h, cell, value, now);
	cut_return(&h, h.changes - 1, 1, confirms, now += NSEC_MSEC);
}

static int finds(uint64_t first, uint64_t second, bool taken_over)
{
	found[0] = first;
	found[1] = second;
	return cut_check(&h, found, taken_over, LAG, why);
}

Test(cut, only_a_takeover_drops_what_was_confirmed)
{
	writes(0, 1, true);
	writes(1, 2, false);
	cr_assert_eq(finds(1, 0, false), 0);
	cr_assert_eq(finds(1, 2, false), 0);
	cr_assert_eq(finds(0, 0, false), -1);
	cr_assert_eq(finds(0, 0, true), 1);
	h.cell[0].strict = true;
	cr_assert_eq(finds(0, 0, true), -1);
}

Test(cut, nothing_is_there_that_began_after_a_missing_confirmation)
{
	writes(1, 1, true);
	writes(0, 2, false);
	cr_assert_eq(finds(2, 0, true), -1);
	cr_assert(strstr(why, "without one that was confirmed before it"), "%s", why);
}

Test(cut, writes_before_one_fsync_have_no_order)
{
	writes(0, 1, false);
	writes(1, 2, false);
	cut_flush(&h, 0, 2, cut_stamp(&h), now);
	cr_assert_eq(finds(0, 2, true), 1);
	cr_assert_eq(finds(0, 2, false), -1);
}

Test(cut, an_fsync_confirms_only_what_returned_before_it)
{
	const uint32_t begun = cut_stamp(&h);

	writes(0, 1, false);
	cut_flush(&h, 0, 2, begun, now);
	cr_assert_eq(finds(0, 0, false), 0);
}

Test(cut, zeros_may_be_those_from_before_the_cut)
{
	writes(0, 1, true);
	writes(1, 2, true);
	writes(0, 0, true);
	cr_assert_eq(finds(0, 0, true), 2);
	cr_assert_eq(finds(0, 2, true), 0);
}

Test(cut, the_loss_spans_the_lag_at_most)
{
	writes(0, 1, true);
	now += 2 * LAG;
	writes(1, 2, true);
	cr_assert_eq(finds(1, 0, true), 1);
	cr_assert_eq(finds(0, 0, true), -1);
}

Test(cut, what_another_site_has_read_stays)
{
	writes(0, 1, false);
	cut_read(&h, 0, 1, cut_stamp(&h));
	cr_assert_eq(finds(0, 0, true), -1);
}

Test(cut, another_site_reads_nothing_old)
{
	writes(0, 1, true);
	cut_read(&h, 0, 0, cut_stamp(&h));
	cr_assert_eq(finds(1, 0, false), -1);
}

Test(cut, a_value_from_nowhere_is_found)
{
	cr_assert_eq(finds(7, 0, true), -1);
	h.cell[0].unknown = true;
	cr_assert_eq(finds(7, 0, true), 0);
}
