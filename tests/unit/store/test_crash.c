/* P1, P4 and trap A13: power cuts at random disk operations, thousands of short lives. Each planted
 * bug must be found. */
#include <criterion/criterion.h>
#include <signal.h>

#include "common/disk/bugs.h"
#include "core-server/store/bugs.h"
#include "core-server/store/store.h"
#include "tests/unit/store/crash.h"

static unsigned broken(uint64_t first, uint64_t count, struct crash_options o)
{
	unsigned n = 0;

	for (o.seed = first; o.seed < first + count; o.seed++) {
		const char *error = crash_run(&o);

		if (error && !o.bug)
			cr_log_error("%s", error);
		n += error != NULL;
	}
	return n;
}

Test(store_crash, loses_nothing_acknowledged_and_tears_no_page)
{
	cr_assert_eq(broken(1, 600, (struct crash_options){.rounds = 4}), 0);
}

Test(store_crash, keeps_its_promises_on_a_full_disk)
{
	cr_assert_eq(broken(10001, 200, (struct crash_options){.rounds = 4, .full_disk = true}), 0);
}

Test(store_crash, keeps_its_promises_when_syncs_fail)
{
	cr_assert_eq(broken(20001, 200, (struct crash_options){.rounds = 4, .sync_fails = true}), 0);
}

Test(store_crash, keeps_its_promises_while_the_file_system_refuses_writes)
{
	cr_assert_eq(broken(40001, 100, (struct crash_options){.rounds = 4, .starves = true}), 0);
	cr_assert_eq(broken(50001, 50, (struct crash_options){.rounds = 4, .starves = true,
	                                                      .sync_fails = true}), 0);
}

Test(store_crash, may_run_out_of_room_at_every_operation)
{
	unsigned opened = 0, operations = 0;

	for (uint64_t seed = 1; seed <= 3; seed++) {
		struct crash_options o = {.rounds = 1, .starves = true};

		do {
			o.starve_at++;
			cr_assert_eq(broken(seed, 1, o), 0, "at operation %" PRIu64, o.starve_at);
			opened += crash_counts.opened_starved;
			operations++;
		} while (crash_counts.starved);
	}
	cr_assert_gt(operations, 100);
	cr_assert_gt(opened, 10, "it is read after a start without room");
}

/* P7: what rotted is refused, named or shown by an older journal position, never returned. */
Test(store_crash, returns_nothing_rotten)
{
	cr_assert_eq(broken(30001, 200, (struct crash_options){.rounds = 4, .rot = true}), 0);
}

/* The tests of the test. */
Test(store_crash, finds_a_failed_sync_tried_again)
{
	cr_assert_gt(broken(1, 20, (struct crash_options){.rounds = 4, .sync_fails = true,
	                                                  .bug = STORE_BUG_SYNC_RETRIED}), 0);
}

Test(store_crash, finds_a_sync_that_waits_for_room)
{
	cr_assert_gt(broken(1, 40, (struct crash_options){.rounds = 4, .starves = true, .sync_fails = true,
	                                                  .bug = DISK_BUG_SYNC_WAITS}), 0);
}

Test(store_crash, finds_a_refused_write_that_is_only_synced)
{
	cr_assert_gt(broken(1, 40, (struct crash_options){.rounds = 4, .starves = true,
	                                                  .bug = DISK_BUG_ONLY_SYNCED}), 0);
}

Test(store_crash, finds_large_writes_in_place)
{
	cr_assert_gt(broken(1, 20, (struct crash_options){.rounds = 4, .bug = STORE_BUG_IN_PLACE}), 0);
}

Test(store_crash, finds_a_commit_without_its_data)
{
	cr_assert_gt(broken(1, 20, (struct crash_options){.rounds = 4, .bug = STORE_BUG_NO_DATA_SYNC}),
	             0);
}

/* A checkpoint's last commit takes a while: until then the journal is what a crash leaves. Replay
 * contradicts itself, and a CHECK says so. */
Test(store_crash, finds_a_journal_cut_before_the_index_is_durable, .signal = SIGABRT)
{
	broken(1, 200, (struct crash_options){.rounds = 4, .bug = STORE_BUG_EARLY_CUT});
}
