/* Which disk counts as slow. */
#include <criterion/criterion.h>

#include "hint-server/monitor/state.h"

#define DISKS 3

static struct monitor m;
static unsigned usual_requests = 100;
static struct member member[DISKS];

static void start(void)
{
	m = (struct monitor){.now = 60000};
	for (server_id_t i = 0; i < DISKS; i++) {
		struct member *s = &member[i];

		*s = (struct member){.heard = m.now, .shown = {.id = i + 1, .kind = SERVER_CORE}};
		HASH_ADD(hh, m.members, shown.id, sizeof(s->shown.id), s);
	}
	disks_tick(&m);
}

static void stop(void)
{
	HASH_CLEAR(hh, m.members);
}

TestSuite(slow_disk, .init = start, .fini = stop);

/* In each the first disk has so many requests of `ms`, and those of the others take `usual_ms`. True: slow. */
static bool after(unsigned periods, unsigned requests, unsigned ms, unsigned usual_ms)
{
	while (periods-- > 0) {
		m.now += 10000;
		for (unsigned i = 0; i < DISKS; i++) {
			member[i].heard = m.now;
			for (unsigned k = 0; k < (i ? usual_requests : requests); k++)
				io_meter_add(&member[i].shown.figures.io, IO_WRITE, 4096,
				             (nsec_t)(i ? usual_ms : ms) * NSEC_MSEC);
		}
		disks_tick(&m);
	}
	cr_assert(!member[1].disk.slow && !member[2].disk.slow);
	return member[0].disk.slow;
}

Test(slow_disk, is_named_after_three_periods_and_until_three_good_ones)
{
	cr_assert(!after(2, 100, 40, 1));
	cr_assert(after(1, 100, 40, 1));
	cr_assert(member[0].disk.ns == 40 * NSEC_MSEC && member[0].disk.usual_ns == NSEC_MSEC);
	cr_assert(after(10, 0, 0, 1), "an idle disk has not got better");
	cr_assert(after(2, 100, 1, 1));
	cr_assert(!after(1, 100, 1, 1));
}

Test(slow_disk, is_none_that_stumbles_is_busy_or_is_like_the_others)
{
	for (unsigned i = 0; i < 5; i++)
		cr_assert(!after(2, 100, 400, 1) && !after(1, 100, 1, 1));
	for (unsigned i = 0; i < 5; i++)
		cr_assert(!after(2, 100, 400, 1) && !after(1, 0, 0, 1));
	cr_assert(!after(5, 450, 40, 1));
	cr_assert(!after(5, 100, 40, 10));
	cr_assert(!after(5, 100, 15, 1));
	usual_requests = 2000;
	cr_assert(!after(5, 2000, 40, 1));
}
