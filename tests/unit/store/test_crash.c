/* P1, P4 and trap A13: power cuts at random disk operations, thousands of short lives. Each planted
 * bug must be found. */
#include <criterion/criterion.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core-server/store/store.h"
#include "tests/planted/disk.h"
#include "tests/planted/store.h"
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

/* Trap D2. */
Test(store_crash, keeps_its_promises_on_two_disks_that_fill_separately)
{
	unsigned index_full = 0, data_full = 0;

	for (uint64_t seed = 70001; seed <= 70120; seed++) {
		const struct crash_options o = {.rounds = 4, .two_disks = true, .large = seed % 3 == 0,
		                                .snapshots = seed % 4 == 0, .sync_fails = seed % 5 == 0};

		cr_assert_eq(broken(seed, 1, o), 0);
		index_full += crash_counts.index_full;
		data_full += crash_counts.data_full;
	}
	cr_assert(index_full > 500 && data_full > 100, "%u %u", index_full, data_full);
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

/* P13: every snapshot equals a full copy. */
Test(store_crash, keeps_every_snapshot)
{
	struct crash_options o = {.rounds = 4, .snapshots = true};
	struct crash_counts sum = {0};

	for (uint64_t seed = 60001; seed <= 60100; seed++) {
		cr_assert_eq(broken(seed, 1, o), 0);
		sum.compared += crash_counts.compared;
		sum.refused += crash_counts.refused;
		sum.pruned += crash_counts.pruned;
		sum.mended += crash_counts.mended;
	}
	cr_assert(sum.compared > 1000 && sum.refused > 20 && sum.pruned > 100 && sum.mended > 10, "%u %u %u %u",
	          sum.compared, sum.refused, sum.pruned, sum.mended);
}

Test(store_crash, keeps_every_snapshot_on_a_bad_disk)
{
	const struct crash_options bad[] = {{.full_disk = true}, {.full_disk = true}, {.starves = true},
	                                    {.sync_fails = true}, {.rot = true}};

	for (unsigned i = 0; i < ARRAY_LEN(bad); i++) {
		struct crash_options o = bad[i];

		o.rounds = 4;
		o.snapshots = true;
		cr_assert_eq(broken(61001 + 1000 * i, 20, o), 0);
	}
}

/* The file system has room for the pages that the replay needs, but not for the whole reserve. */
Test(store_crash, finds_places_after_a_replay_over_a_part_of_a_checkpoint)
{
	const struct crash_options o = {.rounds = 4, .snapshots = true, .full_disk = true};

	cr_assert_eq(broken(484811785, 1, o), 0);
}

Test(store_crash, keeps_every_snapshot_if_cut_off_at_every_operation)
{
	unsigned operations = 0, compared = 0;

	for (uint64_t seed = 1; operations < 300; seed++) {
		struct crash_options o = {.rounds = 1, .snapshots = true};

		do {
			o.crash_at++;
			cr_assert_eq(broken(seed, 1, o), 0, "at operation %" PRIu64, o.crash_at);
			compared += crash_counts.compared;
			operations++;
		} while (crash_counts.cut_at);
	}
	cr_assert_gt(compared, 1000);
}

Test(store_crash, keeps_its_promises_in_further_data_files)
{
	const struct crash_options kinds[] = {{0}, {.snapshots = true}, {.full_disk = true}, {.starves = true},
	                                      {.sync_fails = true}, {.rot = true}};

	for (unsigned i = 0; i < ARRAY_LEN(kinds); i++) {
		struct crash_options o = kinds[i];
		unsigned further = 0;

		o.rounds = 4;
		o.large = true;
		for (uint64_t seed = 70001 + 1000 * i; seed % 1000 <= 25; seed++) {
			cr_assert_eq(broken(seed, 1, o), 0);
			further += crash_counts.further;
		}
		cr_assert_gt(further, 100, "kind %u: %u", i, further);
	}
}

Test(store_crash, becomes_large_if_cut_off_at_every_operation)
{
	unsigned operations = 0, further = 0;

	for (uint64_t seed = 1; operations < 200; seed++) {
		struct crash_options o = {.rounds = 1, .snapshots = true, .large = true};

		do {
			o.crash_at++;
			cr_assert_eq(broken(seed, 1, o), 0, "at operation %" PRIu64, o.crash_at);
			further += crash_counts.further;
			operations++;
		} while (crash_counts.cut_at);
	}
	cr_assert_gt(further, 100);
}

/* The tests of the test. */
Test(store_crash, finds_a_further_data_file_that_is_not_synced, PLANTS)
{
	const struct crash_options o = {.rounds = 4, .large = true, .bug = STORE_BUG_ONE_FILE_SYNCED};

	cr_assert_gt(broken(1, 20, o), 0);
}

Test(store_crash, finds_a_failed_sync_tried_again, PLANTS)
{
	cr_assert_gt(broken(1, 20, (struct crash_options){.rounds = 4, .sync_fails = true,
	                                                  .bug = STORE_BUG_SYNC_RETRIED}), 0);
}

Test(store_crash, finds_a_sync_that_waits_for_room, PLANTS)
{
	cr_assert_gt(broken(1, 40, (struct crash_options){.rounds = 4, .starves = true, .sync_fails = true,
	                                                  .bug = DISK_BUG_SYNC_WAITS}), 0);
}

Test(store_crash, finds_a_refused_write_that_is_only_synced, PLANTS)
{
	cr_assert_gt(broken(1, 40, (struct crash_options){.rounds = 4, .starves = true,
	                                                  .bug = DISK_BUG_ONLY_SYNCED}), 0);
}

Test(store_crash, finds_large_writes_in_place, PLANTS)
{
	cr_assert_gt(broken(1, 20, (struct crash_options){.rounds = 4, .bug = STORE_BUG_IN_PLACE}), 0);
}

Test(store_crash, finds_a_commit_without_its_data, PLANTS)
{
	cr_assert_gt(broken(1, 20, (struct crash_options){.rounds = 4, .bug = STORE_BUG_NO_DATA_SYNC}),
	             0);
}

Test(store_crash, finds_a_commit_without_its_data_on_the_second_disk, PLANTS)
{
	const struct crash_options o = {.rounds = 4, .two_disks = true, .bug = STORE_BUG_NO_DATA_SYNC};

	cr_assert_gt(broken(1, 20, o), 0);
}

/* A checkpoint's last commit takes a while: until then the journal is what a crash leaves. Replay
 * contradicts itself, and a CHECK says so. */
Test(store_crash, finds_a_journal_cut_before_the_index_is_durable, .signal = SIGABRT, PLANTS)
{
	broken(1, 200, (struct crash_options){.rounds = 4, .bug = STORE_BUG_EARLY_CUT});
}

/* A place that is used twice may trip a CHECK before the model sees it, so each seed has a process. */
static bool is_found(enum store_bug bug, bool full_disk)
{
	const struct crash_options o = {.rounds = 4, .snapshots = true, .full_disk = full_disk, .bug = bug};
	int status = 0;

	for (uint64_t seed = 1; seed <= 100 && status == 0; seed++) {
		const pid_t child = fork();

		if (child == 0) {
			(void)prctl(PR_SET_DUMPABLE, 0);
			(void)close(STDERR_FILENO);
			_exit((int)broken(seed, 1, o));
		}
		cr_assert_eq(waitpid(child, &status, 0), child);
	}
	return WIFEXITED(status) ? WEXITSTATUS(status) == 1 : WTERMSIG(status) == SIGABRT;
}

Test(store_crash, finds_a_retained_page_that_is_overwritten_or_dropped, PLANTS)
{
	cr_assert(is_found(STORE_BUG_PLACE_SHARED, false));
	cr_assert(is_found(STORE_BUG_NOT_RELOGGED, false));
}

Test(store_crash, finds_a_retained_page_that_is_freed_or_mistaken, PLANTS)
{
	cr_assert(is_found(STORE_BUG_FREES_RETAINED, false));
	cr_assert(is_found(STORE_BUG_REPLAY_DECIDES, false));
}

Test(store_crash, finds_retaining_without_space_and_pruning_that_needs_some, PLANTS)
{
	cr_assert(is_found(STORE_BUG_RETAINS_FREELY, true));
	cr_assert(is_found(STORE_BUG_PRUNE_RESERVES, true));
}

Test(store_crash, finds_a_late_list_that_prunes_a_newer_snapshot, PLANTS)
{
	cr_assert(is_found(STORE_BUG_NO_HORIZON, false));
}
