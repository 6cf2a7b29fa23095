/* An image of large blocks has aged under snapshots. On disks that seek, all work ends, stays within a bound
 * of the work asked for, and holds up no neighbour (trap B14). Over distance its rebuild keeps its rate. */
#include "tests/sim/clients/aged.h"
#include "tests/sim/clients/load.h"
#include "tests/sim/scenarios/snapshots/shots.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/simlink.h"

#define MIB (1u << 20)
#define LINK (1000000000u / 8)
#define SITES 3
#define WAIT_MAX (500 * NSEC_MSEC)
/* A window shrinks only after slow pieces, so one commit can wait for a whole one. P6 allows a second. */
#define WINDOW_SEEKS 64
#define WAIT_BESIDES (100 * NSEC_MSEC) /* its round trip and its own seeks */
#define REBUILD_MAX (300 * NSEC_SEC)

void shape_aging(struct shape *s)
{
	shape_neighbours(s);
	s->cores_per_site = 1;
	s->previous = s->moves = s->added = false;
	s->follow = s->follow_writer = 0;
}

static struct aged *begin(struct cluster *c, uint32_t bytes)
{
	stage_start(c);
	stage_distances(c, 15 * NSEC_MSEC);
	c->shape.block_shift = BLOCK_SHIFT_DEFAULT;
	stage_reboot(c, cluster_access_id(1), false);
	stage_wait(c, 2 * NSEC_SEC);
	simlink_start(c, LINK);
	stage_stop_if_failed(c);
	return aged_new(stage_access(c, 1), bytes);
}

/* Checkpoints follow, so that no page is read from memory. */
static uint64_t age(struct cluster *c, struct aged *a, unsigned hours, unsigned permille)
{
	uint64_t pages = 0;

	while (hours-- > 0)
		pages += aged_hour(a, permille);
	stage_wait(c, 35 * NSEC_SEC);
	stage_stop_if_failed(c);
	return pages * PAGE_BYTES;
}

static uint64_t bytes_read(struct cluster *c, unsigned but_site)
{
	uint64_t bytes = 0;

	for (unsigned site = 1; site <= SITES; site++)
		bytes += site == but_site ? 0 : sim_disk_bytes_read(stage_core(c, site, 0)->disk);
	return bytes;
}

/* Its guest goes on writing. Returns the rate, without the first and the last twentieth of what is stored.
 * The leader recalls the file once for the new disk, and a rebuild that has begun then rests for a second.
 * `steady` keeps that out of the rate: the guest waits for the recall. */
static uint64_t rebuild(struct cluster *c, struct aged *a, unsigned site, uint64_t stored, bool steady)
{
	const nsec_t until = c->w.now + REBUILD_MAX;
	const uint64_t before = bytes_read(c, site);
	nsec_t began = 0, ended = 0;

	stage_replace_disk(c, cluster_core_id(site, 0));
	while (steady && aged_held(a)) {
		stage_wait(c, NSEC_MSEC);
		shots_need(c, c->w.now < until, "B13: the holder is told of the new disk");
	}
	while (!ended || aged_lags(a)) {
		aged_touch(a);
		shots_need(c, c->w.now < until, "B14: the rebuild ends");
		if (!began && bytes_read(c, site) - before > stored / 20)
			began = c->w.now;
		else if (!ended && bytes_read(c, site) - before > stored - stored / 20)
			ended = c->w.now;
	}
	return stored / 10 * 9 * NSEC_SEC / (uint64_t)(ended - began);
}

static void expect_bounded(struct cluster *c, const char *what, uint64_t read, uint64_t asked, unsigned percent,
                           struct load *guest, nsec_t seek)
{
	const struct load_lap lap = load_lap(guest);

	world_trace(&c->w, "aging: %s reads %" PRIu64 " for %" PRIu64 ", and commits wait %" PRId64 " ms", what,
	            read, asked, lap.longest / NSEC_MSEC);
	if (read < asked * 9 / 10 || read > asked * percent / 100)
		world_fail(&c->w, "B14: %s reads %" PRIu64 " bytes for %" PRIu64, what, read, asked);
	else if (lap.commits == 0 || lap.longest > MAX(WAIT_MAX, WINDOW_SEEKS * seek + WAIT_BESIDES))
		world_fail(&c->w, "B14: beside %s a commit takes %" PRId64 " ms", what,
		           lap.longest / NSEC_MSEC);
	stage_stop_if_failed(c);
}

void scenario_b14(struct cluster *c)
{
	const nsec_t seek = world_between(&c->w, STREAM_FAULT, 5 * NSEC_MSEC, 12 * NSEC_MSEC);
	const struct sim_disk_faults seeks = {.serial = true, .byte_ps = 5000, .seek_ns = seek};
	const uint32_t bytes = 16 * MIB;
	const unsigned site = 1 + (unsigned)random_below(&c->w.stream[STREAM_FAULT], SITES);
	struct aged *a = begin(c, bytes);
	const uint64_t retained = age(c, a, 4, 50 + (unsigned)random_below(&c->w.stream[STREAM_FAULT], 150));
	struct load *guest;
	uint64_t before = bytes_read(c, 0);

	for (unsigned s = 1; s <= SITES; s++)
		sim_disk_set_faults(stage_core(c, s, 0)->disk, &seeks);
	guest = load_start(stage_access(c, 1), &(struct load_kind){PAGE_BYTES, 1, true, 1, MIB / 16});
	aged_export(a, 1);
	stage_wait(c, 10 * NSEC_SEC); /* for reads that nobody waits for any more */
	expect_bounded(c, "an export", bytes_read(c, 0) - before, bytes, 120, guest, seek);
	before = bytes_read(c, site);
	(void)rebuild(c, a, site, bytes + retained, false);
	expect_bounded(c, "a rebuild", bytes_read(c, site) - before, bytes + retained, 150, guest, seek);
	load_end(guest, stage_access(c, 2));
	aged_end(a);
	stage_end(c);
}

void scenario_aged_far(struct cluster *c)
{
	const uint32_t bytes = 128 * MIB;
	const unsigned site = 1 + (unsigned)random_below(&c->w.stream[STREAM_FAULT], 2);
	struct aged *a = begin(c, bytes);
	const uint64_t young = rebuild(c, a, site, bytes, true);
	const uint64_t aged = rebuild(c, a, site, bytes + age(c, a, 31, 10), true);

	world_trace(&c->w, "aging: site %u is rebuilt at %" PRIu64 " MiB/s, young at %" PRIu64, site,
	            aged / MIB, young / MIB);
	if (aged < young / 2)
		world_fail(&c->w, "B13: site %u is rebuilt at %" PRIu64 " MiB/s, and young at %" PRIu64, site,
		           aged / MIB, young / MIB);
	aged_end(a);
	stage_end(c);
}
