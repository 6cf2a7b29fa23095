/* Leases on names: who may cache them, and who must give up first. */
#include <criterion/criterion.h>
#include <sys/stat.h>

#include "tests/planted/quorum.h"
#include "tests/unit/quorum/leases.h"

TestSuite(leases, .fini = stop);

Test(leases, a_lookup_brings_a_lease_that_a_change_recalls)
{
	start(2);
	cr_assert_eq(rig_create(&g, 0, "a"), STATUS_OK);
	cr_assert_eq(lookup(1, "a")->r_inode.status, STATUS_OK);
	cr_assert_eq(g.client[1].reply.r_inode.meta, 1);
	cr_assert_eq(g.client[1].recalls, 0);
	cr_assert_eq(rig_create(&g, 0, "b"), STATUS_OK);
	cr_assert_eq(g.client[1].recalls, 1);
	cr_assert_eq(g.client[1].recall.ino, FILE_ROOT);
	cr_assert_eq(g.client[1].recall.what, RECALL_META);
	/* The changer's own cache is not recalled. */
	cr_assert_eq(g.client[0].recalls, 0);
}

Test(leases, an_absent_name_is_leased_too)
{
	start(2);
	cr_assert_eq(lookup(1, "x")->r_inode.status, STATUS_NOT_FOUND);
	cr_assert_eq(g.client[1].reply.r_inode.meta, 1);
	cr_assert_eq(rig_create(&g, 0, "x"), STATUS_OK);
	cr_assert_eq(g.client[1].recalls, 1);
}

/* Who has looked at very many files gives back those it has had for longest. */
Test(leases, there_is_always_room_for_new_ones)
{
	char name[8];

	start_with(2, 64);
	for (unsigned i = 0; i < 200; i++) {
		snprintf(name, sizeof(name), "d%u", i);
		cr_assert_eq(rig_create(&g, 0, name), STATUS_OK);
	}
	for (unsigned i = 0; i < 200; i++) {
		snprintf(name, sizeof(name), "d%u", i);
		cr_assert_eq(lookup(1, name)->r_inode.meta, 1, "%s", name);
	}
}

/* As with snapshots that a schedule makes and deletes. At its limit the reader would get recalls. */
Test(leases, those_of_removed_files_are_forgotten)
{
	struct msg unlink = {.type = MSG_TYPE_op_unlink, .op_unlink = {.dir = FILE_ROOT, .name = span_of("f")}};

	rig_init(&g, 3, 5, 2);
	g.config.holds_max = 16;
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader), "no leader");
	for (unsigned i = 0; i < 5; i++) {
		g.client[i].kind = i < 2 ? SERVER_ACCESS : SERVER_CORE;
		g.client[i].not_open = true;
		rig_open(&g, i);
	}
	rig_run(&g, 2 * NSEC_SEC);
	for (unsigned i = 0; i < 20; i++) {
		const uint64_t ino = make_file(0, "f");
		struct msg m = unlink;

		cr_assert_eq(take_lease(1, ino, LEASE_SHARED, NSEC_SEC)->granted, LEASE_SHARED);
		cr_assert_eq(rig_call(&g, 0, &m, 5 * NSEC_SEC)->r_inode.status, STATUS_OK);
		rig_run(&g, 2 * NSEC_SEC);
		cr_assert_eq(g.client[2].told_gone, ino);
	}
	cr_assert_eq(g.client[1].recalls, 0);
}

Test(leases, a_change_waits_until_the_reader_gave_up)
{
	nsec_t began;

	start(2);
	g.client[1].acks = false;
	cr_assert_eq(lookup(1, "x")->r_inode.meta, 1);
	began = g.w.now;
	send_create(0, "x");
	rig_run(&g, 300 * NSEC_MSEC);
	cr_assert_not(rig_replied(&g, 0), "the reader still trusts its cache");
	cr_assert_gt(g.client[1].recalls, 1, "recalls are repeated");
	rig_run(&g, 3 * NSEC_SEC);
	cr_assert(rig_replied(&g, 0));
	cr_assert_geq(g.w.now - began, 800 * NSEC_MSEC);
	/* It was not answered for as long as its cache was trusted; then it is told that all is void. */
	cr_assert_eq(lookup(1, "x")->r_inode.status, STATUS_OK);
}

Test(leases, a_dead_reader_costs_no_more_than_r)
{
	nsec_t began;

	start(2);
	cr_assert_eq(lookup(1, "x")->r_inode.meta, 1);
	rig_run(&g, NSEC_SEC);
	g.client[1].beating = g.client[1].acks = false;
	began = g.w.now;
	cr_assert_eq(rig_create(&g, 0, "x"), STATUS_OK);
	cr_assert_leq(g.w.now - began, 1000 * NSEC_MSEC);
}

static void send_create_in(unsigned client, uint64_t dir, const char *name, uint64_t now)
{
	struct msg m = {.type = MSG_TYPE_op_create};

	m.op_create.dir = dir;
	m.op_create.name = span_of(name);
	m.op_create.mode = S_IFDIR | 0755;
	m.op_create.now = now;
	rig_send(&g, client, &m);
	rig_run(&g, NSEC_MSEC / 10);
}

/* Files are made in a directory beside each other; who wants to change its mode has a turn all the same. */
Test(leases, a_busy_directory_can_be_changed_itself)
{
	struct msg m = {.type = MSG_TYPE_op_setattr};
	uint64_t dir;

	start(3);
	g.jitter = 0;
	for (unsigned i = 0; i < 3; i++)
		g.client[i].at = (unsigned)rig_leader(&g);
	cr_assert_eq(rig_create(&g, 0, "d"), STATUS_OK);
	dir = g.client[0].reply.r_inode.ino;
	g.client[0].beating = false;
	rig_run(&g, 2 * NSEC_SEC); /* nobody shares it any more */
	m.op_setattr.ino = dir;
	m.op_setattr.valid = SETATTR_MODE | SETATTR_CTIME;
	m.op_setattr.ctime = 2;
	send_create_in(1, dir, "a", 1);
	rig_send(&g, 2, &m);
	rig_run(&g, NSEC_MSEC / 10);
	send_create_in(0, dir, "b", 3);
	rig_run(&g, 100 * NSEC_MSEC);
	cr_assert(rig_replied(&g, 0) && rig_replied(&g, 1) && rig_replied(&g, 2));
	cr_assert_eq(lookup(1, "d")->r_inode.ctime, 3, "the later file came first");
}

static unsigned recalls_missed(unsigned bug)
{
	rig_init(&g, 3, 2, 2);
	plant_only(bug);
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	for (unsigned i = 0; i < 2; i++)
		rig_open(&g, i);
	rig_run(&g, 2 * NSEC_SEC);
	(void)lookup(1, "x");
	cr_assert_eq(rig_create(&g, 0, "x"), STATUS_OK);
	return g.client[1].recalls == 0;
}

Test(leases, the_test_of_recalls_can_fail, PLANTS)
{
	cr_assert_eq(recalls_missed(HINT_BUG_NO_RECALL), 1);
}

Test(leases, a_new_leader_waits_for_readers_of_the_old_one)
{
	unsigned leader;
	nsec_t answered;

	start(2);
	leader = (unsigned)rig_leader(&g);
	g.client[0].at = g.client[1].at = (leader + 1) % 3;
	cr_assert_eq(lookup(1, "x")->r_inode.meta, 1);
	rig_run(&g, 250 * NSEC_MSEC);
	answered = g.client[1].valid_sent;
	rig_kill(&g, leader);
	g.client[1].acks = false;
	cr_assert_eq(rig_create(&g, 0, "x"), STATUS_OK);
	cr_assert_geq(g.w.now, answered + 800 * NSEC_MSEC, "the reader could still show the old");
}
