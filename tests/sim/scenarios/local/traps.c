/* Traps L1 to L12. The guest's next start is what finds a wrong state (check_cut). */
#include "common/base/mem.h"
#include "hint-server/quorum/state.h"
#include "tests/sim/scenarios/local/steps.h"

#define HOST cluster_access_id(1)
#define IN_BLOCK_1 (VM_BLOCK_UNITS + 4)

static void writes(struct cluster *c, uint32_t file, uint32_t unit, uint32_t units)
{
	must(c, vm_do((struct vm_op){VM_WRITE, file, unit, units}) == 0, "a write");
}

static void lose_home_and_end(struct cluster *c)
{
	stage_wait(c, A_WHILE);
	power(c, 1, false);
	starts_by_takeover(c, 2);
	home_end(c, false);
}

static void lose_host_and_end(struct cluster *c)
{
	stage_wait(c, A_WHILE);
	stage_crash(c, HOST, true);
	withhold_nothing();
	starts(c, 3);
	home_end(c, false);
}

/* --- L1: all but the first commit could reach the other sites --- */

void scenario_l1(struct cluster *c)
{
	home_start(c, LAG, 0);
	withhold((struct withheld){.file = 0, .parts = BLOCK_0 | LOG, .sites = AWAY});
	commit(c, 0, 1);
	writes(c, 0, IN_BLOCK_1, 1);
	writes(c, 1, 1, 1);
	(void)vm_begin((struct vm_op){VM_COMMIT, 2, 1, 1});
	must(c, stage_finish(vm_begin((struct vm_op){VM_COMMIT, VM_PLAIN, 1, 1}), A_WHILE) == 0,
	     "P14: a file beside the group does not wait for it");
	lose_home_and_end(c);
}

void scenario_l1_size(struct cluster *c)
{
	home_start(c, LAG, 0);
	withhold((struct withheld){.file = 0, .parts = ATTR, .sites = ANYWHERE});
	(void)vm_begin((struct vm_op){VM_COMMIT, 0, VM_UNITS_FIRST, 1});
	lose_host_and_end(c);
}

/* --- L2 --- */

void scenario_l2(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit_at_home(c);
	for (unsigned site = 1; site <= 3; site++)
		power(c, site, false);
	withhold_nothing();
	power(c, 2, true);
	power(c, 3, true);
	waits(c, 2);
	power(c, 1, true);
	must(c, vm_await(STAGE_OP_MAX), "P14: the guest starts when its home is back");
	home_end(c, false);
}

void scenario_l2_listing(struct cluster *c)
{
	stage_start(c);
	stage_distances(c, HALF_TRIP);
	stage_drop(c, MSG_TYPE_op_log, HOST, 0);
	home_install(c, LAG, 0);
	for (unsigned i = 0; i < 5; i++) {
		stage_wait(c, A_WHILE);
		must(c, vm_do((struct vm_op){VM_COMMIT, 0, 0, 1}) == 0, "a commit");
	}
	stage_wait(c, A_WHILE);
	withhold((struct withheld){.file = 0, .parts = ALL_PARTS, .sites = AWAY});
	(void)stage_finish(vm_begin((struct vm_op){VM_COMMIT, 0, 1, 1}), A_WHILE);
	power(c, 1, false);
	withhold_nothing();
	starts(c, 2);
	home_end(c, false);
}

/* --- L3 --- */

void scenario_l3(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit(c, 0, 1);
	must(c, vm_do((struct vm_op){VM_COMMIT, 0, 0, 20}) == 0, "a commit that is too large for the log");
	lose_host_and_end(c);
}

void scenario_l3_merge(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit_at_home(c);
	commit(c, 0, IN_BLOCK_1);
	commit(c, 0, IN_BLOCK_1);
	lose_host_and_end(c);
}

/* --- L4, L11: only the log has these commits --- */

static void recover_and_die(struct cluster *c, uint32_t file, uint32_t unit)
{
	must(c, stage_finish(vm_peek(2, file, unit, false), STAGE_OP_MAX) == 0, "a reader recovers the file");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, cluster_access_id(2), true);
}

void scenario_l4(struct cluster *c)
{
	home_start(c, LAG, 0);
	withhold((struct withheld){.file = 0, .parts = DATA, .sites = ANYWHERE});
	commit(c, 0, 1);
	commit(c, 0, 5);
	stage_wait(c, A_WHILE);
	stage_crash(c, HOST, true);
	withhold_nothing();
	withhold((struct withheld){.file = 0, .parts = DATA, .sites = ANYWHERE, .unit = 5});
	recover_and_die(c, 0, 1);
	withhold_nothing();
	starts(c, 3);
	home_end(c, false);
}

void scenario_l4_ring(struct cluster *c)
{
	unsigned commits = 0;

	home_start(c, LAG, 0);
	withhold((struct withheld){.file = 0, .parts = BLOCK_0, .sites = ANYWHERE});
	commit(c, 0, 1);
	while (commits < 40 &&
	       stage_finish(vm_begin((struct vm_op){VM_COMMIT, 0, IN_BLOCK_1, 1}), A_WHILE) == 0) {
		stage_wait(c, 3 * HALF_TRIP);
		commits++;
	}
	must(c, commits > 8, "the ring fills up");
	lose_host_and_end(c);
}

/* A block whose servers in sites 2 and 3 the log and the attribute record can do without. */
static bool lies_apart(struct cluster *c, uint32_t file, uint64_t block)
{
	unsigned log = 0, attr = 0;

	for (unsigned site = 2; site <= 3; site++) {
		log += replica_of(c, file, block, site) != replica_of(c, file, BLOCK_LOG, site);
		attr += replica_of(c, file, block, site) != replica_of(c, file, BLOCK_ATTR, site);
	}
	return log && attr;
}

void scenario_l4_partial(struct cluster *c)
{
	uint32_t file, block, i = 0;

	home_start(c, LAG, 0);
	while (i < 3 * VM_DISKS && !lies_apart(c, i / 3, i % 3))
		i++;
	must(c, i < 3 * VM_DISKS, "a block lies apart");
	file = i / 3;
	block = i % 3;
	withhold((struct withheld){.file = file, .parts = DATA, .sites = ANYWHERE});
	commit(c, file, block * VM_BLOCK_UNITS);
	stage_wait(c, A_WHILE);
	stage_crash(c, HOST, true);
	withhold_nothing();
	for (unsigned site = 2; site <= 3; site++)
		stage_crash(c, replica_of(c, file, block, site), true);
	must(c, stage_finish(vm_peek(2, file, block * VM_BLOCK_UNITS, false), 6 * NSEC_SEC) == -ETIMEDOUT,
	     "the block waits");
	stage_crash(c, cluster_access_id(2), true);
	home_end(c, false);
}

void scenario_l11(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit(c, 0, VM_UNITS_FIRST - 1);
	must(c, vm_do((struct vm_op){VM_TRUNCATE, 0, VM_UNITS_LEAST, 0}) == 0, "a truncate");
	must(c, vm_do((struct vm_op){.call = VM_FSYNC}) == 0, "it is flushed");
	home_warm(c, 0);
	withhold((struct withheld){.file = 0, .parts = BLOCK_0, .sites = ANYWHERE});
	commit(c, 0, 1);
	stage_wait(c, A_WHILE);
	stage_crash(c, HOST, true);
	recover_and_die(c, 0, 1);
	withhold_nothing();
	starts(c, 3);
	home_end(c, false);
}

/* --- L5 --- */

void scenario_l5(struct cluster *c)
{
	home_start(c, LAG, 0);
	withhold((struct withheld){.file = 0, .parts = DATA, .sites = ANYWHERE});
	must(c, vm_do((struct vm_op){VM_COMMIT, 0, 4, 2}) == 0 &&
	     vm_do((struct vm_op){VM_COMMIT, 0, 3, 2}) == 0,
	     "two commits that overlap");
	keeper_kill(stage_access(c, 1));
	withhold_nothing();
	withhold((struct withheld){.file = 0, .parts = DATA, .sites = ANYWHERE, .unit = 3,
	                           .but_intents = true});
	stage_wait(c, NSEC_SEC);
	lose_host_and_end(c);
}

void scenario_l5_group(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit_at_home(c);
	writes(c, 1, 1, 1);
	keeper_kill(stage_access(c, 1));
	stage_wait(c, NSEC_SEC);
	lose_home_and_end(c);
}

/* --- L6 --- */

static void all_disks_fail(struct cluster *c)
{
	for (uint32_t file = VM_DISKS; file-- > 0;)
		must(c, vm_do((struct vm_op){VM_COMMIT, file, 7, 1}) == -EIO,
		     "P14: the old writer's handles fail");
}

static void take_over_cut_off(struct cluster *c)
{
	simnet_cut_site(&c->net, 1, true);
	take_over(c);
	withhold_nothing();
	simnet_cut_site(&c->net, 1, false);
	all_disks_fail(c);
	must(c, vm_do((struct vm_op){VM_COMMIT, VM_PLAIN, 7, 1}) == 0, "a file beside the group goes on");
	home_end(c, false);
}

void scenario_l6(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit_at_home(c);
	writes(c, 1, 1, 1);
	take_over_cut_off(c);
}

void scenario_l6_idle(struct cluster *c)
{
	home_start(c, LAG, 0);
	stage_wait(c, 3 * NSEC_SEC);
	take_over_cut_off(c);
}

/* The host returns before the takeover, and without its home. A reader has ended the epoch of disk 0. */
void scenario_l6_dropped(struct cluster *c)
{
	home_start(c, LAG, 0);
	stage_wait(c, 3 * NSEC_SEC); /* until disk 2 has written its times */
	commit_at_home(c);
	writes(c, 1, 1, 1);
	stage_crash(c, cluster_core_id(1, 0), true);
	simnet_cut_site(&c->net, 1, true);
	must(c, stage_finish(vm_peek(2, 0, 1, false), 6 * NSEC_SEC) == -ETIMEDOUT, "the reader waits");
	withhold_nothing();
	simnet_cut_site(&c->net, 1, false);
	stage_wait(c, 3 * NSEC_SEC);
	(void)vm_do((struct vm_op){VM_COMMIT, 2, 1, 1});
	take_over(c);
	(void)vm_do((struct vm_op){VM_READ, 0, 1, 1});
	starts(c, 3);
	must(c, vm_counts().dropped > 0, "the takeover drops a commit");
	home_end(c, false);
}

/* The same, and disk 2 grows behind the commit. Only the catalog has its size, since it was released. */
void scenario_l6_dropped_size(struct cluster *c)
{
	home_start(c, LAG, 0);
	stage_wait(c, 3 * NSEC_SEC);
	starts(c, 2);
	writes(c, 2, 1, 1);
	starts(c, 1);
	home_warm(c, 0);
	writes(c, 2, 1, 1);
	commit_at_home(c);
	simnet_cut_site(&c->net, 1, true);
	(void)vm_begin((struct vm_op){VM_TRUNCATE, 2, VM_UNITS - 1, 0});
	stage_crash(c, cluster_core_id(1, 0), true);
	must(c, stage_finish(vm_peek(2, 0, 1, false), 6 * NSEC_SEC) == -ETIMEDOUT, "the reader waits");
	withhold_nothing();
	simnet_cut_site(&c->net, 1, false);
	stage_wait(c, 3 * NSEC_SEC);
	take_over(c);
	starts(c, 3);
	must(c, vm_counts().dropped > 0, "the takeover drops a commit");
	home_end(c, false);
}

/* The writer returns when the setting has ended, too. */
void scenario_l6_default(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit_at_home(c);
	writes(c, 1, 1, 1);
	simnet_cut_site(&c->net, 1, true);
	(void)vm_begin((struct vm_op){VM_RENAME, 0, VM_LINKS, VM_LINKS + 1});
	take_over(c);
	home_set(c, 0, 0);
	withhold_nothing();
	for (uint32_t file = 0; file < VM_DISKS; file++)
		must(c, stage_finish(vm_peek(2, file, 1, false), STAGE_OP_MAX) == 0,
		     "a reader recovers a disk");
	stage_wait(c, NSEC_SEC);
	must(c, !home_has_logs(c), "the group is gone");
	simnet_cut_site(&c->net, 1, false);
	all_disks_fail(c);
	home_end(c, false);
}

static void heir_finds_takeover(struct cluster *c)
{
	commit_at_home(c);
	stage_crash(c, cluster_core_id(1, 0), true);
	keeper_kill(stage_access(c, 1));
	withhold_nothing();
	take_over(c);
	(void)vm_do((struct vm_op){VM_READ, 0, 1, 1});
}

void scenario_l6_heir(struct cluster *c)
{
	home_start(c, LAG, 0);
	heir_finds_takeover(c);
	all_disks_fail(c);
	home_end(c, false);
}

/* Disk 2 is open, but this guest has not written it. */
void scenario_l6_unheld(struct cluster *c)
{
	home_start(c, LAG, 0);
	starts(c, 2);
	writes(c, 2, 1, 1);
	starts(c, 1);
	home_warm(c, 0);
	heir_finds_takeover(c);
	stage_wait(c, NSEC_SEC);
	keeper_kill(stage_access(c, 1));
	stage_wait(c, NSEC_SEC);
	all_disks_fail(c);
	home_end(c, false);
}

static uint64_t group_untold; /* the leader hears no question about this file's group */

static enum simnet_verdict withhold_group(void *ctx UNUSED, struct node *from UNUSED, struct node *to UNUSED,
                                          const struct msg *m, nsec_t *delay UNUSED)
{
	const bool asks = m->type == MSG_TYPE_q_durability && m->q_durability.ino == group_untold;

	return asks ? SIMNET_DROP : SIMNET_PASS;
}

/* An idle file is a group by itself. The host restarts after the loss, and before it has learned that. */
void scenario_l6_other_group(struct cluster *c)
{
	struct client *idle;

	home_start(c, LAG, 0);
	for (unsigned n = 0; !takeover_set(c, "/f1", LAG, 0); n++) {
		must(c, n < 100, "a second group is made");
		stage_wait(c, A_WHILE);
	}
	idle = stage_client(c, 2);
	must(c, stage_open(idle, 1) == 0 && stage_write(idle, 1, 0, 1, true) == 0, "site 2 holds its file");
	idle = stage_client(c, 1);
	must(c, stage_open(idle, 1) == 0, "the host opens it");
	stage_wait(c, NSEC_SEC);
	home_warm(c, 0);
	group_untold = c->hist.file[1].ino;
	simnet_add_hook(&c->net, &(struct simnet_hook){withhold_group, NULL});
	heir_finds_takeover(c);
	keeper_kill(stage_access(c, 1));
	group_untold = 0;
	all_disks_fail(c);
	must(c, stage_write(idle, 1, 0, 1, true) == 0, "P10: the other group goes on");
	home_end(c, false);
}

/* The other sites have only the log of a commit to disk 0, and nothing of a later one to disk 1. The successor
 * replays the first and drops it with the second. */
static void kill_with_logs(struct cluster *c, unsigned epochs)
{
	home_start(c, LAG, 0);
	for (unsigned i = 0; i < epochs; i++) {
		starts(c, 2 + i % 2);
		writes(c, 0, 1, 1);
	}
	starts(c, 1);
	home_warm_all(c);
	home_warm(c, 0);
	stage_wait(c, A_WHILE);
	withhold((struct withheld){.file = 0, .parts = BLOCK_0, .sites = AWAY});
	commit(c, 0, 30);
	stage_wait(c, A_WHILE);
	writes(c, 0, IN_BLOCK_1, 1);
	stage_wait(c, A_WHILE);
	withhold((struct withheld){.file = 1, .parts = ALL_PARTS, .sites = AWAY});
	commit(c, 1, 1);
	stage_crash(c, cluster_core_id(1, 0), true);
	keeper_kill(stage_access(c, 1));
	withhold_nothing();
	stage_wait(c, NSEC_SEC);
}

/* In some epochs repair delays the release after that. */
void scenario_l6_replayed(struct cluster *c)
{
	kill_with_logs(c, c->shape.seed % 16);
	take_over(c);
	stage_drop(c, MSG_TYPE_seal, 0, cluster_core_id(1, 0)); /* so that its repair lasts */
	stage_restart(c, cluster_core_id(1, 0));
	(void)vm_do((struct vm_op){VM_READ, 0, 1, 1});
	starts(c, 1);
	stage_lift(c);
	must(c, vm_counts().dropped > 0, "the takeover drops a commit");
	home_end(c, false);
}

/* The leases come one by one, so disk 0 is being read when the loss of disk 1 becomes known. */
void scenario_l6_replayed_read(struct cluster *c)
{
	kill_with_logs(c, 0);
	take_over(c);
	stage_slow(c, MSG_TYPE_r_lease, cluster_hint_id(1), HOST, 400 * NSEC_MSEC);
	stage_delay(c, MSG_TYPE_read_reply, 0, HOST, 50 * NSEC_MSEC);
	for (unsigned i = 0; i < 200 && vm_do((struct vm_op){VM_READ, 0, 28, 10}) == 0; i++)
		continue;
	stage_lift(c);
	starts(c, 1);
	must(c, vm_counts().dropped > 0, "the takeover drops a commit");
	home_end(c, false);
}

/* --- L7 --- */

void scenario_l7(struct cluster *c)
{
	home_start(c, LAG, 0);
	withhold((struct withheld){.file = 0, .parts = DATA, .sites = ANYWHERE});
	commit_at_home(c);
	stage_crash(c, HOST, true);
	rot_logs(c, 1);
	starts_by_takeover(c, 2);
	home_end(c, true);
}

/* Only site 2 has the end of the log, with a bad page. The home is away, or with odd seeds blank. */
void scenario_l7_last_copy(struct cluster *c)
{
	home_start(c, LAG, 0);
	withhold((struct withheld){.file = 0, .parts = DATA, .sites = ANYWHERE});
	withhold((struct withheld){.file = 0, .parts = LOG, .sites = 1 << 3});
	commit(c, 0, 1);
	stage_wait(c, 3 * HALF_TRIP);
	stage_crash(c, HOST, true);
	rot_logs(c, 2);
	if (c->shape.seed % 2)
		stage_replace_disk(c, cluster_core_id(1, 0));
	else
		stage_crash(c, cluster_core_id(1, 0), true);
	withhold_nothing();
	waits(c, 2);
	take_over(c);
	must(c, !vm_await(5 * NSEC_SEC), "P14: a takeover accepts no other loss");
	for (unsigned tries = 0; tries <= VM_DISKS && !vm_await(6 * NSEC_SEC); tries++)
		give_up_rotten_logs(c);
	must(c, vm_state() == VM_RUNS && vm_counts().dropped > 0, "P8: the guest starts without that commit");
	home_end(c, true);
}

static void replace_home(struct cluster *c, bool host_lives_on)
{
	home_start(c, LAG, 0);
	commit_at_home(c);
	withhold((struct withheld){.file = 0, .parts = BLOCK_0 | LOG, .sites = ANYWHERE, .but_writes = true});
	stage_replace_disk(c, cluster_core_id(1, 0));
	if (host_lives_on) {
		(void)vm_begin((struct vm_op){VM_COMMIT, 0, IN_BLOCK_1, 1}); /* finds the new disk */
		stage_wait(c, 15 * NSEC_SEC);
	}
	stage_crash(c, HOST, true);
	starts_by_takeover(c, 2);
	home_end(c, true);
}

void scenario_l7_blank(struct cluster *c)
{
	replace_home(c, false);
}

void shape_local_waiting(struct shape *s)
{
	shape_local(s);
	shape_rooms(s);
	s->go_on = false;
}

void scenario_l7_proven(struct cluster *c)
{
	replace_home(c, true);
}

/* --- L8: a second crash, and the entry of the first takeover comes once more --- */

void scenario_l8(struct cluster *c)
{
	struct node *leader;
	struct msg first;

	home_start(c, LAG, 0);
	commit_at_home(c);
	power(c, 1, false);
	withhold_nothing();
	waits(c, 2);
	must(c, takeovers_prepare(stage_need_leader(c)->hint, vm_group(), 0, &first) > 0, "logs wait");
	take_over(c);
	must(c, vm_await(STAGE_OP_MAX), "P14: the guest starts after a takeover");
	power(c, 1, true);
	stage_wait(c, 10 * NSEC_SEC);
	starts(c, 1);
	home_warm(c, 0);
	commit_at_home(c);
	power(c, 1, false);
	withhold_nothing();
	waits(c, 2);
	leader = stage_need_leader(c);
	propose_own(leader->hint, &first);
	mem_free((void *)(uintptr_t)first.op_takeover.files.p);
	node_after(leader);
	must(c, !vm_await(3 * NSEC_SEC), "P14: a takeover covers no later crash");
	home_end(c, false);
}

#define TIMED_S 2

void scenario_l8_timed(struct cluster *c)
{
	nsec_t back;

	home_start(c, LAG, TIMED_S);
	commit_at_home(c);
	power(c, 1, false);
	withhold_nothing();
	must(c, stage_finish(vm_peek(3, 0, 1, true), 5 * TIMED_S * NSEC_SEC) == -ETIMEDOUT &&
	                !takeover_last(c, vm_group()),
	     "P14: a reader causes no takeover");
	stage_crash(c, cluster_hint_id(2), true);
	stage_crash(c, cluster_hint_id(3), true);
	vm_boot(2);
	stage_wait(c, 2 * TIMED_S * NSEC_SEC);
	power(c, 2, true);
	power(c, 3, true);
	while (!stage_leader(c) && !c->w.failed)
		stage_wait(c, HALF_TRIP);
	for (back = c->w.now; c->w.now < back + TIMED_S * NSEC_SEC - HALF_TRIP; stage_wait(c, HALF_TRIP))
		must(c, !takeover_last(c, vm_group()), "P14: the time counts only while a majority serves");
	must(c, vm_await(STAGE_OP_MAX) && vm_counts().dropped > 0, "P14: the leader takes over by itself");
	home_end(c, false);
}

/* --- L9, L10, L12 --- */

void scenario_l9(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit_at_home(c);
	(void)vm_begin((struct vm_op){VM_RENAME, 0, VM_LINKS, VM_LINKS + 1});
	lose_home_and_end(c);
}

/* The successor is killed while it notes the takeover in its ledger, and the next one gets the rename. */
void scenario_l9_heir(struct cluster *c)
{
	struct client *renames;

	home_start(c, LAG, 0);
	commit_at_home(c);
	renames = vm_begin((struct vm_op){VM_RENAME, 0, VM_LINKS, VM_LINKS + 1});
	stage_crash(c, cluster_core_id(1, 0), true);
	keeper_kill(stage_access(c, 1));
	withhold_nothing();
	stage_wait(c, 3 * NSEC_SEC);
	stage_access(c, 1)->keeper.kill_in = 26 + (unsigned)(c->shape.seed % 20);
	take_over(c);
	must(c, stage_finish(renames, STAGE_OP_MAX) != -ETIMEDOUT, "the rename ends");
	home_end(c, false);
}

void scenario_l10(struct cluster *c)
{
	home_start(c, LAG, 0);
	must(c, stage_finish(vm_peek(3, 0, 1, true), STAGE_OP_MAX) == 0, "site 3 learns who writes");
	home_warm(c, 0);
	commit_at_home(c);
	(void)vm_peek(3, 0, 1, false);
	for (unsigned i = 0; i < 5; i++) {
		stage_wait(c, 3 * HALF_TRIP);
		commit(c, 0, IN_BLOCK_1);
	}
	lose_home_and_end(c);
}

void scenario_l12(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit(c, 0, 1);
	stage_crash(c, cluster_core_id(1, 0), true);
	stage_wait(c, 4 * NSEC_SEC);
	lose_host_and_end(c);
}
