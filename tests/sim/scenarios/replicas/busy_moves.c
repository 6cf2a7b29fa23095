/* Trap A4 in two sites: a drain moves the only replica in one of them, while a guest writes all over its file
 * faster than blocks can be copied. */
#include "tests/sim/scenarios/scenarios.h"

#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/load.h"
#include "tests/sim/operators/shapes.h"

#define MIB (1u << 20)
#define MOVED_WITHIN_MS 40000
#define NAMED_WITHIN_S 120

void shape_busy_move(struct shape *s)
{
	shape_rooms(s);
	s->cores_per_site = s->machines[0] = s->machines[1] = 3;
	s->cores[0] = 2;
	s->cores[1] = 2 + (unsigned)(s->seed % 2);
	s->full_size = true;
	s->disk_bytes = (uint64_t)1024 * MIB;
	s->upgrade = s->previous = s->rests = s->go_on = false;
	s->requests_max = s->holds_max = s->exceptions_max = 0;
}

static struct catalog_inode inode_of(struct cluster *c, const struct load *guest)
{
	struct catalog_inode i = {0};

	for (unsigned ms = 0; ms < 1000 && !stage_catalog(c); ms++)
		stage_wait(c, NSEC_MSEC); /* the leader is moving to the guest's site */
	stage_expect(c, stage_catalog(c) && catalog_inode(stage_catalog(c), load_ino(guest), &i),
	             "the guest has its file");
	return i;
}

/* Returns the guest's longest wait. If `lossy`, some writes to a target are lost. */
static nsec_t move_under_guest(struct cluster *c, bool lossy)
{
	const struct load_kind kind = {PAGE_BYTES, 1, true, lossy ? 40 : 8, lossy ? MIB : 12 * MIB};
	struct stage_rule *loss;
	struct load *guest;
	nsec_t longest;
	uint64_t map;

	stage_start(c);
	stage_distances(c, 5 * NSEC_MSEC);
	guest = load_start(stage_access(c, 1), &kind);
	stage_wait(c, 2 * NSEC_SEC);
	map = inode_of(c, guest).fields.map;
	stage_drain(c, cluster_core_id(2, 0));
	load_lap(guest);
	loss = stage_drop(c, MSG_TYPE_write, 0, cluster_core_id(2, 1));
	for (unsigned ms = 0; inode_of(c, guest).fields.map == map; ms++) {
		stage_expect(c, ms < MOVED_WITHIN_MS, "the file moves while it is written");
		loss->times = lossy && ms % 7 < 2;
		stage_wait(c, NSEC_MSEC);
		stage_stop_if_failed(c);
	}
	stage_expect(c, !(inode_of(c, guest).fields.state & INODE_STALE),
	             "P1: every block is still in both sites after the move");
	stage_lift(c);
	stage_wait(c, 200 * NSEC_MSEC);
	longest = load_lap(guest).longest_call;
	load_stop(guest);
	load_end(guest, stage_access(c, 2));
	return longest;
}

void scenario_busy_move(struct cluster *c)
{
	stage_expect(c, move_under_guest(c, false) < 200 * NSEC_MSEC, "the guest hardly waits for the move");
	stage_end(c);
}

void scenario_busy_move_lossy(struct cluster *c)
{
	(void)move_under_guest(c, true);
	stage_end(c);
}

void shape_busy_move_outrun(struct shape *s)
{
	shape_busy_move(s);
	s->cores[1] = 2;
}

void scenario_busy_move_outrun(struct cluster *c)
{
	const struct load_kind kind = {PAGE_BYTES, 1, true, 2, 2 * MIB};
	const server_id_t target = cluster_core_id(2, 1);
	struct load *guest;
	uint64_t map;

	stage_start(c);
	stage_distances(c, 5 * NSEC_MSEC);
	guest = load_start(stage_access(c, 1), &kind);
	stage_wait(c, 2 * NSEC_SEC);
	map = inode_of(c, guest).fields.map;
	stage_drain(c, cluster_core_id(2, 0));
	stage_slow(c, MSG_TYPE_write, 0, target, 20 * NSEC_MSEC);
	stage_slow(c, MSG_TYPE_install, 0, target, 600 * NSEC_MSEC);
	for (unsigned s = 0; !stage_has_problem(c, "stall-refused"); s++) {
		stage_expect(c, s < NAMED_WITHIN_S, "status tells that the move makes no progress");
		stage_expect(c, inode_of(c, guest).fields.map == map, "the target cannot follow");
		stage_wait(c, NSEC_SEC);
		stage_stop_if_failed(c);
	}
	stage_expect(c, stage_status_says(c, "fall behind"), "status names the cause");
	stage_lift(c);
	for (unsigned ms = 0; inode_of(c, guest).fields.map == map; ms += 100) {
		stage_expect(c, ms < MOVED_WITHIN_MS, "the file moves once its target can follow");
		stage_wait(c, 100 * NSEC_MSEC);
		stage_stop_if_failed(c);
	}
	load_stop(guest);
	load_end(guest, stage_access(c, 2));
	stage_end(c);
}
