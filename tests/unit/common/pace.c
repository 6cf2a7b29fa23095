/* TCP's counters, a tenth of a second apart, with packets of 1,000 bytes. */
#include "common/schedule/pace.h"

#include <criterion/criterion.h>

static struct pace p;
static struct pace_sample s = {NSEC_SEC, UINT32_MAX - 1500, UINT32_MAX - 50, 1000, 500};

static uint32_t limit_after(uint32_t delivered, uint32_t resent)
{
	const uint32_t before = p.limit;
	bool changed;

	s.at += 100 * NSEC_MSEC;
	s.delivered += delivered;
	s.resent += resent;
	changed = pace_tick(&p, &s, s.at);
	cr_assert_eq(changed, p.limit != before);
	return p.limit;
}

Test(pace, leaves_ordinary_loss_to_tcp)
{
	cr_assert_eq(limit_after(1000, 1000), 0); /* the first sample says nothing */
	cr_assert_eq(limit_after(1000, 100), 0);
	cr_assert_eq(limit_after(2, 5), 0);
}

Test(pace, follows_what_arrives_and_lets_go)
{
	limit_after(1000, 0);
	cr_assert_eq(limit_after(800, 400), 7000000);
	cr_assert_eq(limit_after(80, 400), 700000);
	for (unsigned i = 0; i < 10; i++) /* old losses are repeated, and all of that arrives */
		cr_assert_eq(limit_after(70, 70), 700000);
	cr_assert_eq(limit_after(70, 0), 700000);
	cr_assert_eq(limit_after(70, 0), 700000);
	cr_assert_eq(limit_after(70, 0), 0);
}

Test(pace, never_stops_a_connection)
{
	limit_after(1000, 0);
	cr_assert_gt(limit_after(0, 100), 100000);
	cr_assert(pace_tick(&p, &(struct pace_sample){0}, s.at + NSEC_SEC));
	cr_assert_eq(p.limit, 0);
}

Test(pace, lets_tcp_repeat_what_an_outage_has_lost)
{
	for (unsigned silent = 2; silent < 8; silent++) {
		for (unsigned i = 0; i < 4; i++)
			limit_after(1000, 0);
		for (unsigned i = 0; i < silent; i++)
			cr_assert_eq(limit_after(0, i == 2), 0);
		cr_assert_eq(limit_after(10, 20), 0);
		cr_assert_eq(limit_after(300, 480), 0);
		cr_assert_eq(limit_after(800, 400), 7000000); /* more than were on their way: an overflow */
	}
}

Test(pace, excuses_no_stall_within_an_overflow)
{
	limit_after(1000, 0);
	cr_assert_eq(limit_after(800, 400), 7000000);
	limit_after(0, 0);
	limit_after(0, 0);
	cr_assert_eq(limit_after(80, 400), 700000);
}
