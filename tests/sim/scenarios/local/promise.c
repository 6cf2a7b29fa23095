/* The rest of P14: the bound, and what loses nothing although the guest is at work. */
#include "access-server/volume/inspect_local.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/scenarios/local/steps.h"
#include "tests/sim/world/simlink.h"

#define THINK (8 * NSEC_MSEC)

static nsec_t between(struct cluster *c, nsec_t least, nsec_t most)
{
	return world_between(&c->w, STREAM_OPERATOR, least, most);
}

static void work_for(struct cluster *c, nsec_t least, nsec_t most)
{
	vm_work(THINK);
	stage_wait(c, between(c, least, most));
	must(c, vm_state() == VM_RUNS, "no call of the guest fails");
}

static void rest(struct cluster *c)
{
	vm_work(0);
	must(c, cluster_wait(c, STAGE_OP_MAX, clients_idle) && vm_state() == VM_RUNS, "the guest's calls end");
}

/* --- the bound --- */

void scenario_local_bound(struct cluster *c)
{
	const nsec_t lag = 200 * NSEC_MSEC;

	home_start(c, lag, 0);
	commit_at_home(c);
	for (uint32_t unit = 2; unit < 12; unit++) {
		stage_wait(c, lag / 3);
		if (stage_finish(vm_begin((struct vm_op){VM_COMMIT, 0, unit, 1}), lag) != 0)
			break;
	}
	power(c, 1, false);
	starts_by_takeover(c, 2);
	home_end(c, false);
}

void shape_local_slow(struct shape *s)
{
	shape_local(s);
	s->full_size = true;
	s->disk_bytes = 1u << 30;
	s->block_shift = BLOCK_SHIFT_DEFAULT;
	s->session_timeout = 5 * NSEC_SEC;
}

/* 8 KiB at a time, as fast as it can, at 10 Mbit/s. */
void scenario_local_slow(struct cluster *c)
{
	struct volume *host;
	unsigned commits = 0;
	struct vol_stats stats;
	uint64_t group;

	home_start(c, LAG, 0);
	host = stage_access(c, 1)->volume;
	simlink_start(c, 1250000);
	stage_wait(c, NSEC_SEC);
	for (const nsec_t until = c->w.now + 6 * NSEC_SEC; c->w.now < until; commits++) {
		const struct client *cl = vm_begin((struct vm_op){VM_COMMIT, 0, commits % 16 * 4, 4});

		while (cl->busy && c->w.now < until + STAGE_OP_MAX) {
			stage_wait(c, NSEC_MSEC / 2);
			must(c, vol_behind(host, &group) <= LAG,
			     "P14: the other sites are the lag behind at most");
		}
		vol_get_stats(host, &stats);
		must(c, !cl->busy && cl->rc == 0 && !stats.stale_blocks, "P14: no replica becomes stale");
	}
	must(c, commits > 150 && stats.logged > 100, "the link is used");
	power(c, 1, false);
	waits(c, 2);
	take_over(c);
	must(c, vm_await(STAGE_OP_MAX), "P14: the guest starts after a takeover");
}

/* --- without a takeover --- */

/* Site 3 lacks the log, and reads it over a link that needs over 4 s for a MiB. */
void scenario_local_slow_start(struct cluster *c)
{
	home_start(c, LAG, 0);
	withhold((struct withheld){.file = 0, .parts = LOG, .sites = 1 << 3});
	for (unsigned n = 0; n < 200; n++)
		must(c, stage_finish(vm_begin((struct vm_op){VM_COMMIT, 0, n % 16 * 4, 4}), STAGE_OP_MAX) == 0,
		     "a commit");
	stage_wait(c, A_WHILE);
	stage_crash(c, cluster_access_id(1), true);
	simlink_start(c, 250000);
	vm_boot(3);
	must(c, vm_await(3 * STAGE_OP_MAX), "P14: the guest starts behind a slow link");
}

void scenario_local_migration(struct cluster *c)
{
	home_start(c, LAG, 0);
	for (unsigned site = 2; site <= 3; site++) {
		work_for(c, A_WHILE, NSEC_SEC);
		rest(c);
		home_warm(c, 0);
		commit_at_home(c);
		withhold_nothing();
		starts(c, site);
		home_warm(c, 0);
	}
	power(c, 1, false);
	work_for(c, NSEC_SEC, 3 * NSEC_SEC);
	stage_crash(c, cluster_access_id(3), true);
	starts(c, 2);
	home_end(c, false);
}

static void stall(struct cluster *c, unsigned site, nsec_t sync)
{
	const struct sim_disk_faults faults = {.slow_sync_permille = sync ? 500 : 0, .slow_sync_ns = sync};

	sim_disk_set_faults(stage_core(c, site, 0)->disk, &faults);
}

/* A replica that has become stale may still get the holder's records before the source of its repair does. */
void scenario_local_stall(struct cluster *c)
{
	home_start(c, LAG, 0);
	for (unsigned round = 0; round < 4; round++) {
		stall(c, 1, between(c, NSEC_SEC, 5 * NSEC_SEC));
		stall(c, 2, between(c, 0, 2 * NSEC_SEC));
		work_for(c, 2 * NSEC_SEC, 6 * NSEC_SEC);
		stall(c, 1, 0);
		work_for(c, 0, 2 * NSEC_SEC);
	}
	stall(c, 2, 0);
	work_for(c, 8 * NSEC_SEC, 10 * NSEC_SEC);
	rest(c);
	home_warm_all(c);
	starts(c, 2);
	for (unsigned site = 1; site <= 3; site++) {
		struct vol_stats stats;

		vol_get_stats(stage_access(c, site)->volume, &stats);
		must(c, stats.recoveries == 0, "slow disks leave no file unclean");
	}
	home_end(c, false);
}

static server_id_t drained;

static bool has_left(struct cluster *c)
{
	for (uint32_t file = 0; file < VM_DISKS; file++)
		if (!stage_leader(c) || replica_of(c, file, BLOCK_LOG, 1) == drained)
			return false;
	return true;
}

void scenario_local_drain(struct cluster *c)
{
	home_start(c, LAG, 0);
	drained = replica_of(c, 0, BLOCK_LOG, 1);
	work_for(c, A_WHILE, NSEC_SEC);
	stage_drain(c, drained);
	must(c, cluster_wait(c, 3 * STAGE_OP_MAX, has_left), "the logs leave a drained server");
	rest(c);
	stage_wait(c, 3 * NSEC_SEC);
	home_warm(c, 0);
	commit_at_home(c);
	stage_crash(c, drained, true);
	stage_crash(c, cluster_access_id(1), true);
	withhold_nothing();
	starts(c, 2);
	home_end(c, false);
}

void scenario_local_default(struct cluster *c)
{
	home_start(c, LAG, 0);
	commit_at_home(c);
	home_set(c, 0, 0);
	stage_wait(c, NSEC_SEC);
	must(c, home_has_logs(c), "P14: a log stays listed while only the home has it");
	withhold_nothing();
	work_for(c, 0, A_WHILE);
	for (const nsec_t until = c->w.now + STAGE_OP_MAX; home_has_logs(c); stage_wait(c, NSEC_MSEC))
		must(c, c->w.now < until, "P14: the logs go with the setting");
	power(c, 1, false);
	starts(c, 2);
	home_end(c, false);
}

void scenario_local_restart(struct cluster *c)
{
	struct node *host;

	home_start(c, LAG, 0);
	host = stage_access(c, 1);
	for (unsigned i = 0; i < 12; i++) {
		work_for(c, 2 * A_WHILE, 4 * A_WHILE);
		host->keeper.kill_in = (unsigned)between(c, 1, 60);
		host->keeper.kill_next = i % 3 ? 0 : (unsigned)between(c, 1, 60);
	}
	work_for(c, 0, A_WHILE);
	must(c, host->keeper.successors > 6, "the access server restarts");
	stage_crash(c, host->id, true);
	starts(c, 2);
	home_end(c, false);
}

void scenario_local_power(struct cluster *c)
{
	home_start(c, LAG, 0);
	for (unsigned i = 0; i < 4; i++) {
		work_for(c, 2 * A_WHILE, NSEC_SEC);
		for (unsigned site = 1; site <= 3; site++)
			power(c, site, false);
		for (unsigned k = 0; k < 3; k++) {
			stage_wait(c, between(c, 0, NSEC_SEC));
			power(c, 1 + (i + k) % 3, true);
		}
		starts(c, (unsigned)between(c, 1, 3));
	}
	home_end(c, false);
}

/* --- takeovers --- */

/* Site 3 has missed writes, and is getting them slowly. */
void scenario_local_repair(struct cluster *c)
{
	struct vol_stats stats;

	home_start(c, LAG, 0);
	stage_crash(c, cluster_core_id(3, 0), true);
	work_for(c, 2 * NSEC_SEC, 3 * NSEC_SEC);
	stage_slow(c, MSG_TYPE_install, 0, cluster_core_id(3, 0), A_WHILE);
	stage_restart(c, cluster_core_id(3, 0));
	work_for(c, 2 * A_WHILE, NSEC_SEC);
	vol_get_stats(stage_access(c, 1)->volume, &stats);
	must(c, stats.stale_blocks > 0, "the repair is under way");
	power(c, 1, false);
	stage_lift(c);
	waits(c, 3);
	take_over(c);
	must(c, vm_await(STAGE_OP_MAX), "P14: the guest starts after a takeover");
	home_end(c, false);
}

void shape_local_in_rooms(struct shape *s)
{
	shape_local(s);
	if (s->seed % 2)
		shape_rooms(s);
	else
		shape_rooms_three(s);
}

/* Room 1 is still heard by the witness, but the verdict is for room 2. */
void scenario_local_verdict(struct cluster *c)
{
	struct node *leader;

	home_start(c, LAG, 2);
	for (unsigned tries = 0; !(leader = stage_leader(c)) || leader->site == 1; tries++) {
		must(c, tries < 20, "room 1 does not lead");
		if (leader) {
			hint_stepdown(leader->hint);
			node_after(leader);
		}
		stage_wait(c, NSEC_SEC);
	}
	must(c, hint_set_policy(leader->hint, true, 2) == STATUS_OK, "room 2 is preferred");
	node_after(leader);
	home_warm(c, 0);
	shapes_cut_link(c, 1, 2, true);
	commit(c, 0, 1);
	work_for(c, NSEC_SEC, 3 * NSEC_SEC);
	vm_boot(2);
	must(c, vm_await(STAGE_OP_MAX) && vm_counts().dropped > 0, "P14: room 2 takes over by itself");
	work_for(c, NSEC_SEC, 2 * NSEC_SEC);
	home_end(c, false);
}
