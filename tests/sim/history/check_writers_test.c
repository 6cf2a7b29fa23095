#include "tests/sim/history/check_writers.h"

#include <criterion/criterion.h>

static struct check_writers checker;

static uint64_t wrote(uint64_t guest, nsec_t since, nsec_t begun)
{
	return check_writers_note(&checker, (struct writer_write){guest, since, begun, begun + 5});
}

Test(writers, may_follow_each_other)
{
	cr_assert_eq(wrote(1, 1, 10), 0);
	cr_assert_eq(wrote(1, 1, 20), 0);
	cr_assert_eq(wrote(2, 30, 40), 0);
	cr_assert_eq(wrote(3, 50, 60), 0);
}

Test(writers, may_not_take_turns)
{
	cr_assert_eq(wrote(1, 1, 10), 0);
	cr_assert_eq(wrote(2, 20, 30), 0);
	cr_assert_eq(wrote(2, 20, 40), 0);
	cr_assert_eq(wrote(1, 1, 50), 2);
}

Test(writers, a_paused_guest_may_not_write_after_a_later_one)
{
	cr_assert_eq(wrote(2, 20, 30), 0);
	cr_assert_eq(wrote(1, 1, 50), 2);
}

Test(writers, a_late_answer_hides_no_later_write)
{
	cr_assert_eq(wrote(2, 20, 30), 0);
	cr_assert_eq(check_writers_note(&checker, (struct writer_write){1, 1, 10, 40}), 0);
	cr_assert_eq(wrote(1, 1, 50), 2);
}
