/* The round trips of a switchover, between two sites that do not have the leader. */
#include "tests/sim/scenarios/migration/steps.h"

#define ROUND_TRIP (50 * NSEC_MSEC)
#define TIMES 4

static void measure(struct cluster *c, unsigned disks, bool locks, unsigned round_trips)
{
	struct mount_qemu *host[2] = {guest_new(c, 1, disks), guest_new(c, 2, disks)};
	nsec_t pause = 0;

	host[0]->no_locks = host[1]->no_locks = !locks;
	guest_must(host[0], QEMU_STARTS | QEMU_COMMITS, "a guest starts");
	for (unsigned i = 0; i < TIMES; i++) {
		struct mount_qemu *source = host[i % 2], *target = host[1 - i % 2];

		stage_wait(c, 6 * NSEC_SEC);
		if (i >= 2) /* the target's reads take the lease only from an idle guest */
			guest_must(source, QEMU_COMMITS, "the guest is busy");
		guest_must(target, QEMU_OPENS, "the target waits");
		guest_must(source, QEMU_COMMITS, "the source goes on meanwhile");
		stage_wait(c, 500 * NSEC_MSEC);
		pause += guest_switch_over(source, target) / TIMES;
		guest_must(source, QEMU_EXITS, "the source exits");
		guest_must(target, QEMU_COMMITS, "the target commits to all disks");
	}
	if (pause > round_trips * ROUND_TRIP)
		world_fail(&c->w,
		           "a guest with %u disks and %s locks pauses for %" PRId64 " round trips, not %u",
		           disks, locks ? "their" : "no", pause / ROUND_TRIP, round_trips);
	guest_must(host[0], QEMU_EXITS, "the guest exits");
}

void scenario_migration_pause(struct cluster *c)
{
	stage_distances(c, ROUND_TRIP / 2);
	guest_stage(c, c->shape.seed % 2 == 0, 3);
	measure(c, 1, true, 11);
	measure(c, 3, true, 12);
	measure(c, 1, false, 8);
	measure(c, 3, false, 12);
	guest_end(c);
}
