/* A writer of 1 MiB at a time, a link to its second replica and one to its third. */
#include "common/schedule/backlog.h"

#include <criterion/criterion.h>

#define MIB ((uint64_t)1 << 20)
#define LEAST (4 * MIB)
#define WRITES_MAX 8192

struct outcome {
	uint64_t mib_s;
	uint64_t unsettled, unflushed; /* the most */
};

/* Rates in MiB a second; 0: it never answers. */
static struct outcome write_for_5_s(uint64_t second, uint64_t third, nsec_t rtt)
{
	static nsec_t flush_at[WRITES_MAX], settle_at[WRITES_MAX];
	struct backlog_ask ask = {.bytes = MIB, .least = LEAST, .rtt = rtt};
	unsigned added = 0, flushed = 0, settled = 0;
	nsec_t free_at[2] = {0};
	struct outcome out = {0};
	struct backlog b = {0};

	for (nsec_t now = NSEC_SEC; now < 6 * NSEC_SEC; now += NSEC_MSEC) {
		for (; flushed < added && flush_at[flushed] <= now; flushed++)
			backlog_flushed(&b, MIB, now);
		for (; third && settled < flushed && settle_at[settled] <= now; settled++) {
			backlog_settled(&b, MIB, true, now);
			backlog_all_answered(&b, LEAST);
		}
		for (; backlog_wait(&b, &ask, now) == 0; added++) {
			cr_assert_lt(added, WRITES_MAX);
			free_at[0] = MAX(free_at[0], now) + NSEC_SEC / (nsec_t)second;
			free_at[1] = MAX(free_at[1], now) + NSEC_SEC / (nsec_t)MAX(third, 1u);
			flush_at[added] = free_at[0] + rtt;
			settle_at[added] = free_at[1] + rtt;
			backlog_added(&b, MIB, now);
		}
		out.unsettled = MAX(out.unsettled, b.unsettled / MIB);
		out.unflushed = MAX(out.unflushed, b.unflushed / MIB);
	}
	out.mib_s = flushed / 5;
	return out;
}

Test(backlog, is_half_a_second_of_the_rate_and_a_few_mib_at_least)
{
	struct outcome fast = write_for_5_s(100, 100, 10 * NSEC_MSEC);
	struct outcome slow = write_for_5_s(2, 2, 10 * NSEC_MSEC);

	cr_expect_geq(fast.mib_s, 98);
	cr_expect(fast.unsettled >= 40 && fast.unsettled <= 55, "%" PRIu64, fast.unsettled);
	cr_expect_eq(slow.unsettled, 4);
}

Test(backlog, grows_to_twice_what_a_long_link_holds)
{
	struct outcome far = write_for_5_s(40, 40, 400 * NSEC_MSEC);

	cr_expect(far.unsettled >= 30 && far.unsettled <= 36, "%" PRIu64, far.unsettled);
}

Test(backlog, keeps_pace_with_a_third_replica_that_is_somewhat_slower)
{
	struct outcome out = write_for_5_s(100, 60, 10 * NSEC_MSEC);

	cr_expect(out.mib_s >= 58 && out.mib_s <= 72, "%" PRIu64, out.mib_s);
	cr_expect_leq(out.unsettled, 55);
}

/* P6 */
Test(backlog, does_not_wait_for_one_that_crawls_or_is_dead)
{
	for (uint64_t third = 0; third <= 10; third += 5) {
		struct outcome out = write_for_5_s(100, third, 10 * NSEC_MSEC);

		cr_expect_geq(out.mib_s, 85, "%" PRIu64 " MiB/s beside %" PRIu64, out.mib_s, third);
		cr_expect_leq(out.unflushed, 55);
	}
}

/* P6: the next flush would have to send all of that. */
Test(backlog, does_not_grow_by_what_a_stale_replica_lacked)
{
	struct backlog_ask ask = {.bytes = MIB, .least = LEAST, .rtt = 10 * NSEC_MSEC, .replica_down = true};
	struct backlog b = {0};
	nsec_t now = NSEC_SEC;

	for (; now < 4 * NSEC_SEC; now += NSEC_SEC / 12) {
		cr_assert_eq(backlog_wait(&b, &ask, now), 0);
		backlog_added(&b, MIB, now);
		backlog_flushed(&b, MIB, now);
	}
	ask.replica_down = false;
	cr_assert_neq(backlog_wait(&b, &ask, now), 0);
	while (b.unsettled > 0)
		backlog_settled(&b, MIB, false, now);
	while (backlog_wait(&b, &ask, now) == 0)
		backlog_added(&b, MIB, now);
	cr_expect_leq(b.unflushed, 7 * MIB);
}
