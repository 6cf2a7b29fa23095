/* Hint servers whose disks hang, are full, or were replaced by new ones. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/quorum/rig.h"

static struct rig g;

static void stop(void)
{
	rig_fini(&g);
}

TestSuite(disks, .fini = stop);

static void replace(unsigned i)
{
	rig_kill(&g, i);
	rig_wipe(&g, i);
	rig_start(&g, i);
}

/* The same with a leader that stays, and remembers what the old disk acknowledged: one disk after the other is
 * replaced, and each counts before the next. */
static void replace_all(unsigned names)
{
	unsigned leader = (unsigned)rig_leader(&g);
	char name[16];

	g.client[0].at = leader;
	for (unsigned i = 0; i < names; i++) {
		snprintf(name, sizeof(name), "f%u", i);
		cr_assert_eq(rig_create(&g, 0, name), STATUS_OK);
	}
	rig_run(&g, NSEC_SEC);
	for (unsigned i = 1; i < 3; i++) {
		replace((leader + i) % 3);
		rig_run(&g, 5 * NSEC_SEC);
		rig_kill(&g, (leader + 3 - i) % 3);
		snprintf(name, sizeof(name), "with %u", i);
		cr_assert_eq(rig_create(&g, 0, name), STATUS_OK, "the new disk does not count");
		rig_start(&g, (leader + 3 - i) % 3);
		rig_run(&g, NSEC_SEC);
	}
	cr_assert_eq((unsigned)rig_leader(&g), leader);
	rig_kill(&g, leader);
	g.client[0].at = (leader + 1) % 3;
	cr_assert_eq(rig_lookup(&g, 0, "f0"), STATUS_OK);
	cr_assert_eq(rig_create(&g, 0, "without the old leader"), STATUS_OK);
}

Test(disks, a_leader_that_stays_fills_new_disks)
{
	rig_begin(&g, 3, 1, 1, 0);
	replace_all(20);
}

Test(disks, a_leader_that_stays_fills_new_disks_by_snapshots)
{
	rig_begin(&g, 3, 1, 5, 64);
	replace_all(300);
}

static bool votes(unsigned i)
{
	struct hint_status st;

	hint_get_status(g.node[i].hint, &st);
	return st.term > 1 && !st.unproven;
}

Test(disks, a_new_one_votes_again_over_long_distances)
{
	unsigned fresh;

	rig_begin(&g, 3, 1, 1, 0);
	g.delay = 80 * NSEC_MSEC;
	rig_run(&g, 2 * NSEC_SEC);
	fresh = ((unsigned)rig_leader(&g) + 1) % 3;
	replace(fresh);
	rig_run(&g, 10 * NSEC_SEC);
	cr_assert(votes(fresh));
}

/* The others have it, raft commits, and who asked waits for the one disk that hangs. */
Test(disks, a_leader_whose_disk_hangs_hands_over)
{
	struct sim_disk_faults hangs = {.slow_sync_permille = 1000, .slow_sync_ns = 60 * NSEC_SEC};
	unsigned leader;

	rig_begin(&g, 3, 1, 1, 0);
	rig_run(&g, 3 * NSEC_SEC);
	leader = (unsigned)rig_leader(&g);
	g.client[0].at = (leader + 1) % 3;
	sim_disk_set_faults(g.node[leader].disk, &hangs);
	cr_assert_eq(rig_create(&g, 0, "a"), STATUS_OK);
	cr_assert_neq((unsigned)rig_leader(&g), leader);
	cr_assert_eq(rig_create(&g, 0, "b"), STATUS_OK);
}

/* Of the two others one is new and needs a snapshot, which a full disk cannot make. */
Test(disks, a_full_leader_hands_over_to_one_that_can_lead)
{
	unsigned leader, fresh, other;

	rig_begin(&g, 3, 1, 5, 64);
	leader = (unsigned)rig_leader(&g);
	fresh = leader == 0 ? 1 : 0;
	other = 3 - leader - fresh;
	g.client[0].at = other;
	for (unsigned i = 0; i < 200; i++) {
		char name[16];

		snprintf(name, sizeof(name), "f%u", i);
		cr_assert_eq(rig_create(&g, 0, name), STATUS_OK);
	}
	g.cut[fresh][leader] = g.cut[leader][fresh] = true;
	replace(fresh);
	sim_kv_fill(&g.node[leader].kv, 0);
	g.cut[fresh][leader] = g.cut[leader][fresh] = false;
	rig_create(&g, 0, "a");
	rig_run(&g, 3 * NSEC_SEC);
	cr_assert_eq((unsigned)rig_leader(&g), other);
	cr_assert_eq(rig_create(&g, 0, "b"), STATUS_OK);
}

static void describe_site(unsigned i, const char *name, uint8_t network)
{
	g.config.site[i] = (struct map_site){.id = (uint16_t)(i + 1), .prefixes = 1,
	                                     .prefix = {{4, 16, {10, network}}}};
	snprintf(g.config.site[i].name, sizeof(g.config.site[i].name), "%s", name);
}

/* The catalog keeps the prefixes that it was formatted with. */
Test(disks, a_hint_server_stays_in_its_site_when_that_gets_another_network)
{
	json_t *status, *vote;
	size_t n;

	rig_init(&g, 3, 1, 1);
	for (uint8_t network = 1; network <= 2; network++) {
		describe_site(0, "nara", network);
		for (unsigned i = 0; i < 3; i++)
			snprintf(g.config.voter[i].addr, ADDR_TEXT_MAX, "10.%u.0.%u:7200", network, i + 1);
		for (unsigned i = 0; i < 3; i++) {
			(network == 1 ? rig_wipe : rig_kill)(&g, i);
			rig_start(&g, i);
		}
		cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader));
	}
	status = hint_status_json(g.node[rig_leader(&g)].hint);
	cr_assert_eq(json_array_size(json_object_get(status, "votes")), 3);
	json_array_foreach(json_object_get(status, "votes"), n, vote)
		cr_assert_str_eq(json_string_value(json_object_get(vote, "site")), "nara");
	json_decref(status);
}

/* `site add` brought a site after the others were formatted; or somebody changed a time. */
Test(disks, a_new_one_made_of_something_else_gets_the_catalog)
{
	nsec_t session, shared;
	unsigned fresh;

	rig_begin(&g, 3, 1, 1, 0);
	fresh = ((unsigned)rig_leader(&g) + 1) % 3;
	g.config.shared_timeout = 700 * NSEC_MSEC;
	replace(fresh);
	rig_run(&g, 5 * NSEC_SEC);
	cr_assert(votes(fresh));
	hint_get_times(g.node[fresh].hint, &session, &shared);
	cr_assert_neq(shared, 700 * NSEC_MSEC);
}

Test(disks, before_an_upgrade_it_is_refused)
{
	struct hint_status st;
	unsigned fresh;

	rig_init(&g, 3, 1, 1);
	rig_use_old_level(&g);
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader));
	rig_open(&g, 0);
	fresh = ((unsigned)rig_leader(&g) + 1) % 3;
	g.config.shared_timeout = 700 * NSEC_MSEC;
	replace(fresh);
	rig_run(&g, 2 * NSEC_SEC);
	hint_get_status(g.node[fresh].hint, &st);
	cr_assert(st.failed);
	cr_assert(strstr(hint_why(g.node[fresh].hint), "[site] sections"));
	cr_assert(strstr(hint_why(g.node[fresh].hint), "distcloud site formatted"));
	cr_assert_not(strstr(hint_why(g.node[fresh].hint), "Invalid argument"));
	g.client[0].at = (unsigned)rig_leader(&g);
	cr_assert_eq(rig_create(&g, 0, "a"), STATUS_OK);
	g.config.shared_timeout = 0;
	rig_kill(&g, fresh);
	rig_wipe(&g, fresh);
	rig_start(&g, fresh);
	rig_run(&g, 5 * NSEC_SEC);
	cr_assert(votes(fresh));
}
