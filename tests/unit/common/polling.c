#include "common/server/polling.h"

#include <criterion/criterion.h>

#define SOON (POLLING_LONGEST / 2)

static struct polling polling;
static nsec_t now;

/* Waits for a second for events that take `usual`, and every `nth` one `rare`. Percent of the time polled. */
static nsec_t polled(nsec_t usual, unsigned nth, nsec_t rare)
{
	const nsec_t began = now;
	nsec_t sum = 0;

	for (unsigned i = 1; now < began + NSEC_SEC; i++) {
		nsec_t takes = i % nth ? usual : rare;

		if (polling_pays(&polling, now)) {
			polling_ended(&polling, now, now + takes);
			sum += takes;
		}
		now += takes;
	}
	return 100 * sum / (now - began);
}

Test(polling, goes_on_though_some_events_come_late)
{
	cr_assert_eq(polled(SOON, 10, POLLING_LONGEST), 100);
}

Test(polling, ends_when_events_come_late_and_begins_again)
{
	cr_assert_leq(polled(POLLING_LONGEST, 2, SOON), 3);
	cr_assert_geq(polled(SOON, 1, SOON), 98);
}

/* Another program gets the processor for a time slice. */
Test(polling, leaves_a_busy_processor_to_others)
{
	cr_assert_leq(polled(SOON, 24, 3 * NSEC_MSEC), 5);
}

Test(polling, begins_again_soon_after_the_process_stood_still)
{
	polling_ended(&polling, 0, 60 * NSEC_SEC);
	cr_assert(polling_pays(&polling, 61 * NSEC_SEC));
}
