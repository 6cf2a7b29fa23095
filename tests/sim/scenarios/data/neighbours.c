/* A guest beside bulk work, with 10 ms of round trip between the sites and links of limited rate. The bounds
 * are those of `make bench-neighbours`, in virtual time. */
#include "tests/sim/scenarios/scenarios.h"

#include "common/net/compressor.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/load.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/world/simlink.h"

#define MIB (1u << 20)
#define THIN (100000000u / 8)
#define THICK (1000000000u / 8)
#define PERIOD (8 * NSEC_SEC) /* of a window, by the clock */
#define GUESTS 30
#define COPIES 24
#define MS(t) ((double)(t) / NSEC_MSEC)

static const struct load_kind guest_kind = {PAGE_BYTES, 1, true, 1, 8 * MIB};
static const struct load_kind copy_kind = {MIB, 1, false, 0, 24 * MIB};
static const struct load_kind random_kind = {PAGE_BYTES, 32, true, 0, 16 * MIB};

void shape_neighbours(struct shape *s)
{
	shape_two_cores(s);
	s->full_size = true;
	s->clients = 0;
	s->disk_bytes = 1024 * MIB;
	s->old_programs = s->rests = false;
	s->requests_max = s->holds_max = 0;
	s->session_timeout = 5 * NSEC_SEC;
}

/* The files that every run has keep their small blocks. Rate 0: the links are not limited yet. */
static void begin_with(struct cluster *c, uint64_t rate, uint8_t block_shift)
{
	stage_start(c);
	stage_distances(c, 5 * NSEC_MSEC);
	c->shape.block_shift = block_shift;
	for (unsigned site = 1; site <= c->shape.sites; site++)
		stage_reboot(c, cluster_access_id(site), false);
	stage_wait(c, 2 * NSEC_SEC);
	if (rate)
		simlink_start(c, rate);
	stage_stop_if_failed(c);
}

static void begin(struct cluster *c, uint64_t rate)
{
	begin_with(c, rate, BLOCK_SHIFT_DEFAULT);
}

/* Starts a guest in site 1, and returns its median alone. */
static nsec_t begin_guest(struct cluster *c, const struct load_kind *kind, struct load **guest)
{
	*guest = load_start(stage_access(c, 1), kind);
	stage_wait(c, NSEC_SEC / 2);
	load_lap(*guest);
	stage_wait(c, NSEC_SEC / 2);
	return load_lap(*guest).median;
}

static bool is_harmed(struct load_lap lap, nsec_t alone)
{
	return lap.commits < 20 || lap.median > alone * 3 / 2 || lap.p99 > alone * 4;
}

/* The bounds are `times` as wide as usual. */
static void expect_within(struct cluster *c, struct load_lap lap, nsec_t alone, int times, const char *beside)
{
	world_trace(&c->w, "neighbours: beside %s: median %.1f ms, p99 %.1f ms; alone %.1f ms", beside,
	            MS(lap.median), MS(lap.p99), MS(alone));
	if (is_harmed(lap, times * alone))
		world_fail(&c->w, "neighbours: beside %s %u commits take %.1f ms, p99 %.1f ms; alone %.1f ms",
		           beside, lap.commits, MS(lap.median), MS(lap.p99), MS(alone));
}

static void expect_unharmed(struct cluster *c, struct load *guest, nsec_t alone, const char *beside)
{
	expect_within(c, load_lap(guest), alone, 1, beside);
}

static void expect_rate(struct cluster *c, uint64_t rate, uint64_t least, const char *of)
{
	world_trace(&c->w, "neighbours: %s: %" PRIu64 " bytes a second, at least %" PRIu64, of, rate, least);
	if (rate < least)
		world_fail(&c->w, "neighbours: %s gets %" PRIu64 " bytes a second, less than %" PRIu64,
		           of, rate, least);
}

/* By the link, since a writer's own rate includes what fills its buffer. */
static uint64_t carried_for(struct cluster *c, unsigned from, unsigned to, nsec_t time)
{
	uint64_t before = simlink_carried(c->net.links, from, to);

	stage_wait(c, time);
	return (simlink_carried(c->net.links, from, to) - before) * NSEC_SEC / (uint64_t)time;
}

/* The guest is measured from the first write of its neighbour on. */
static void beside(struct cluster *c, uint64_t rate, const struct load_kind *kind, nsec_t time,
                   const char *what)
{
	struct load *guest, *bulk;
	nsec_t alone;

	begin(c, rate);
	alone = begin_guest(c, &guest_kind, &guest);
	bulk = load_start(stage_access(c, 1), kind);
	stage_wait(c, time / 2);
	load_lap(bulk);
	expect_rate(c, carried_for(c, 1, 2, time / 2), rate * 9 / 10, "the link");
	expect_rate(c, load_lap(bulk).rate, rate * 3 / 4, what);
	expect_unharmed(c, guest, alone, what);
	load_end(bulk, stage_access(c, 2));
	load_end(guest, stage_access(c, 3));
	stage_end(c);
}

void scenario_neighbour_copy(struct cluster *c)
{
	beside(c, THIN, &copy_kind, 4 * NSEC_SEC, "a copy");
}

void scenario_neighbour_copy_fast(struct cluster *c)
{
	beside(c, THICK, &copy_kind, 3 * NSEC_SEC, "a copy at 1 Gbit/s");
}

void scenario_neighbour_random(struct cluster *c)
{
	beside(c, THIN, &random_kind, 2 * NSEC_SEC, "a random writer");
}

/* An equal share is not enough here: a commit would wait for a turn of every copy. */
void scenario_neighbour_many(struct cluster *c)
{
	static const struct load_kind kind = {MIB / 16, 1, false, 0, MIB / 4};
	struct load *guest, *copy[COPIES];
	nsec_t alone;

	c->shape.backlog_bytes = MIB / 8;
	begin(c, THIN);
	alone = begin_guest(c, &guest_kind, &guest);
	for (unsigned i = 0; i < COPIES; i++)
		copy[i] = load_start(stage_access(c, 1), &kind);
	load_lap(guest);
	expect_rate(c, carried_for(c, 1, 2, NSEC_SEC / 2), THIN * 4 / 5, "the link");
	expect_unharmed(c, guest, alone, "many copies");
	for (unsigned i = 0; i < COPIES; i++)
		load_stop(copy[i]);
	for (unsigned i = 0; i < COPIES; i++)
		load_end(copy[i], stage_access(c, 2));
	load_end(guest, stage_access(c, 3));
	stage_end(c);
}

/* Each site has one access server here. The copy of site 2 fills the link over which the guest's answers come,
 * and that of site 1 the one over which its writes go. Every 8 s a window decides anew which delay it
 * tolerates, so there are four such periods. In one of them it may take the other direction's queue for
 * foreign traffic (docs/reference/hypervisors.md). */
void scenario_neighbour_hosts(struct cluster *c)
{
	struct load *guest, *near, *far;
	uint64_t rates = 0;
	bool harmed = false;
	nsec_t alone;

	begin(c, THIN);
	alone = begin_guest(c, &guest_kind, &guest);
	far = load_start(stage_access(c, 2), &copy_kind);
	near = load_start(stage_access(c, 1), &copy_kind);
	stage_wait(c, PERIOD - c->w.now % PERIOD);
	expect_within(c, load_lap(guest), alone, 3, "copies that begin");
	for (unsigned period = 0; period < 4; period++) {
		struct load_lap lap;

		rates += carried_for(c, 2, 1, PERIOD);
		lap = load_lap(guest);
		expect_within(c, lap, alone, harmed ? 1 : 3, "copies both ways");
		harmed |= is_harmed(lap, alone);
	}
	expect_rate(c, rates / 4, THIN * 2 / 3, "a link with copies both ways");
	load_end(near, stage_access(c, 3));
	load_end(far, stage_access(c, 3));
	load_end(guest, stage_access(c, 3));
	stage_end(c);
}

/* Equal guests, whose commits are large enough to fill the link. */
void scenario_neighbour_thirty(struct cluster *c)
{
	static const struct load_kind kind = {4 * PAGE_BYTES, 1, true, 1, MIB};
	struct load *guest[GUESTS];
	unsigned commits[GUESTS], all = 0;

	begin_with(c, THIN, FILE_BLOCK_SHIFT); /* small images with many blocks */
	for (unsigned i = 0; i < GUESTS; i++)
		guest[i] = load_start(stage_access(c, 1), &kind);
	for (unsigned i = 0; i < GUESTS; i++)
		load_lap(guest[i]);
	stage_wait(c, 3 * NSEC_SEC);
	for (unsigned i = 0; i < GUESTS; i++)
		all += commits[i] = load_lap(guest[i]).commits;
	expect_rate(c, (uint64_t)all * kind.bytes / 3, THIN * 4 / 5, "thirty guests");
	for (unsigned i = 0; i < GUESTS; i++)
		if (commits[i] * GUESTS * 4 < all * 3 || commits[i] * GUESTS * 4 > all * 5)
			world_fail(&c->w, "neighbours: guest %u has %u of %u commits", i, commits[i], all);
	for (unsigned i = 0; i < GUESTS; i++)
		load_stop(guest[i]);
	for (unsigned i = 0; i < GUESTS; i++)
		load_end(guest[i], stage_access(c, 2));
	stage_end(c);
}

static void expect_quick(struct cluster *c, nsec_t took, const char *what)
{
	world_trace(&c->w, "neighbours: %s takes %.0f ms", what, MS(took));
	if (took > NSEC_SEC)
		world_fail(&c->w, "neighbours: %s takes %.0f ms", what, MS(took));
}

static void expect_none_stale(struct cluster *c, struct node *n)
{
	struct vol_stats stats;

	vol_get_stats(n->volume, &stats);
	stage_expect(c, stats.stale_blocks == 0 && stats.repairs == 0, "no replica becomes stale");
}

static void expect_short_backlog(struct cluster *c, struct node *n)
{
	struct vol_stats stats;

	vol_get_stats(n->volume, &stats);
	if (stats.buffered_bytes > THIN)
		world_fail(&c->w, "neighbours: one file has %" PRIu64 " bytes buffered, more than the link "
		           "carries in a second", stats.buffered_bytes);
}

/* A guest copies inside its own disk. */
void scenario_neighbour_own(struct cluster *c)
{
	struct load *guest;

	begin(c, THIN);
	guest = load_start(stage_access(c, 1), &copy_kind);
	stage_wait(c, NSEC_SEC / 10);
	expect_short_backlog(c, stage_access(c, 1));
	stage_wait(c, 14 * NSEC_SEC / 10);
	expect_quick(c, load_sync(guest), "an fsync during a copy");
	expect_quick(c, load_take_over(guest, stage_access(c, 2)), "a takeover during a copy");
	expect_none_stale(c, stage_access(c, 1));
	load_end(guest, stage_access(c, 3));
	stage_end(c);
}

/* P6: the bound on a file's backlog does not make its writer wait for a site that has died. */
void scenario_neighbour_dead_site(struct cluster *c)
{
	struct load *copy;

	begin(c, THIN);
	copy = load_start(stage_access(c, 1), &copy_kind);
	stage_wait(c, NSEC_SEC);
	for (unsigned i = 0; i < c->shape.cores_per_site; i++)
		node_pause(stage_core(c, 3, i), c->w.now + 2 * NSEC_SEC);
	expect_rate(c, carried_for(c, 1, 2, 3 * NSEC_SEC / 2), THIN * 3 / 4, "a copy while a site hangs");
	load_end(copy, stage_access(c, 2));
	stage_end(c);
}

/* Files of site 1 that nobody uses, for background work. */
static struct load *at_rest(struct cluster *c)
{
	struct load *l = load_start(stage_access(c, 1), &copy_kind);

	stage_wait(c, 2 * NSEC_SEC);
	load_stop(l);
	return l;
}

static uint64_t into_site_1(struct cluster *c)
{
	return simlink_carried(c->net.links, 2, 1) + simlink_carried(c->net.links, 3, 1);
}

/* The guest's own site gets new disks, so each commit needs both other sites, while all data comes from there.
 * One commit is slow: the holder learns of the new disks by giving the file back. */
void scenario_neighbour_refill(struct cluster *c)
{
	static const struct load_kind small = {PAGE_BYTES, 1, true, 1, MIB / 8};
	struct load *guest, *old;
	uint64_t before;
	nsec_t alone, began;

	begin(c, THIN);
	old = at_rest(c);
	alone = begin_guest(c, &small, &guest);
	for (unsigned i = 0; i < c->shape.cores_per_site; i++)
		stage_replace_disk(c, cluster_core_id(1, i));
	before = into_site_1(c);
	for (unsigned n = 0; n < 2000 && into_site_1(c) < before + 2 * MIB; n++)
		stage_wait(c, 10 * NSEC_MSEC);
	load_lap(guest);
	began = c->w.now;
	before = into_site_1(c);
	while (c->w.now < began + 10 * NSEC_SEC && into_site_1(c) < before + 20 * MIB && !c->w.failed)
		stage_wait(c, 10 * NSEC_MSEC);
	expect_rate(c, (into_site_1(c) - before) * NSEC_SEC / (uint64_t)MAX(c->w.now - began, 1), THIN * 3 / 4,
	            "the refill");
	expect_unharmed(c, guest, alone, "a refill");
	load_end(old, stage_access(c, 1));
	load_end(guest, stage_access(c, 1));
	stage_end(c);
}

void shape_compressed(struct shape *s)
{
	shape_neighbours(s);
	s->loads_shrink = true;
}

static void set_compression(struct cluster *c, bool on)
{
	struct node *leader = stage_need_leader(c);

	stage_expect(c, hint_set_compression(leader->hint, on) == STATUS_OK, "the policy changes");
	node_after(leader);
	stage_wait(c, NSEC_SEC / 2);
}

/* File data that all servers have sent to other sites while compression was on. */
static uint64_t before_compression(struct cluster *c)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < c->nodes; i++)
		bytes += simlink_compressor(c->net.links, &c->node[i])->stats.before;
	return bytes;
}

/* The switch is turned off while payloads are half sent. */
void scenario_neighbour_compressed(struct cluster *c)
{
	struct load *guest, *copy;
	uint64_t before;
	nsec_t alone;

	begin(c, THIN);
	set_compression(c, true);
	stage_reboot(c, stage_need_leader(c)->id, true);
	stage_reboot(c, cluster_access_id(1), false);
	stage_wait(c, 5 * NSEC_SEC);
	alone = begin_guest(c, &guest_kind, &guest);
	copy = load_start(stage_access(c, 1), &copy_kind);
	stage_wait(c, NSEC_SEC);
	before = before_compression(c);
	stage_wait(c, NSEC_SEC);
	expect_rate(c, (before_compression(c) - before) / 2, THIN * 18 / 10, "a compressed copy");
	expect_unharmed(c, guest, alone, "a compressed copy");
	set_compression(c, false);
	before = before_compression(c);
	load_end(copy, stage_access(c, 2));
	stage_expect(c, before_compression(c) == before, "nothing is compressed any more");
	load_end(guest, stage_access(c, 3));
	stage_end(c);
}

/* Site 2 gets new disks. */
void scenario_neighbour_compressed_refill(struct cluster *c)
{
	static const struct load_kind small = {PAGE_BYTES, 1, true, 1, MIB / 8};
	struct load *guest, *old;
	uint64_t before;
	nsec_t alone;

	begin(c, THIN);
	set_compression(c, true);
	old = at_rest(c);
	alone = begin_guest(c, &small, &guest);
	for (unsigned i = 0; i < c->shape.cores_per_site; i++)
		stage_replace_disk(c, cluster_core_id(2, i));
	before = before_compression(c);
	for (unsigned n = 0; n < 2000 && before_compression(c) < before + 2 * MIB; n++) {
		if (n % 50 == 0) /* the guest's own writes must not add up to that */
			before = before_compression(c);
		stage_wait(c, 10 * NSEC_MSEC);
	}
	load_lap(guest);
	before = before_compression(c);
	stage_wait(c, NSEC_SEC / 3); /* the refill is over within half a second */
	expect_rate(c, (before_compression(c) - before) * 3, THIN * 18 / 10, "a compressed refill");
	expect_unharmed(c, guest, alone, "a compressed refill");
	load_end(old, stage_access(c, 2));
	load_end(guest, stage_access(c, 1));
	stage_end(c);
}

void shape_neighbour_catalog(struct shape *s)
{
	shape_neighbours(s);
	s->catalog_room = 8 * MIB; /* as in the servers, so that the catalog grows quickly */
}

/* Runs until the new hint server has the leader's catalog, and measures the guest from the first chunk on. */
static void await_catalog(struct cluster *c, struct node *leader, struct node *fresh, struct load *guest,
                          uint64_t least, unsigned mib)
{
	const struct stage_rule *chunks = stage_delay(c, MSG_TYPE_snapshot_chunk, leader->id, fresh->id, 0);
	const struct hint_status before = stage_hint_status(leader);
	nsec_t began = c->w.now, until = c->w.now + 30 * NSEC_SEC;

	while (stage_hint_status(fresh).applied < before.applied && c->w.now < until && !c->w.failed) {
		if (chunks->hits == 0) {
			began = c->w.now;
			load_lap(guest);
		}
		stage_wait(c, 10 * NSEC_MSEC);
	}
	stage_expect(c, chunks->hits > 0 && c->w.now < until, "the catalog is transferred");
	stage_expect(c, stage_leads(leader) && stage_hint_status(leader).term == before.term, "no election");
	expect_rate(c, (uint64_t)mib * MIB * NSEC_SEC / (uint64_t)MAX(c->w.now - began, 1), least,
	            "the catalog's transfer");
}

/* A hint server has lost its directory. The guest is in the leader's site, and the third site is far away: so
 * each commit needs the link that carries the catalog. */
static void beside_catalog(struct cluster *c, uint64_t rate, unsigned mib, uint64_t least, nsec_t slack)
{
	struct node *leader, *fresh;
	struct load *guest;
	unsigned far;
	nsec_t alone;

	begin(c, 0);
	leader = stage_need_leader(c);
	fresh = stage_hint(c, leader->site % 3u + 1);
	far = fresh->site % 3u + 1;
	guest = load_start(stage_access(c, leader->site), &guest_kind);
	load_fill_catalog(guest, mib);
	for (unsigned site = 1; site <= 3; site++)
		if (site != far)
			c->net.latency[site][far] = c->net.latency[far][site] = 50 * NSEC_MSEC;
	simlink_start(c, rate);
	stage_wait(c, NSEC_SEC);
	load_lap(guest);
	stage_wait(c, NSEC_SEC / 2);
	alone = load_lap(guest).median;
	if (c->w.failed)
		return;
	stage_replace_disk(c, fresh->id);
	fresh->kv.copy_takes = 5 * NSEC_MSEC; /* the link is the limit, not its disk */
	await_catalog(c, leader, fresh, guest, least, mib);
	expect_unharmed(c, guest, alone + slack, "the catalog's transfer");
	load_end(guest, stage_access(c, leader->site));
	stage_end(c);
}

void scenario_neighbour_catalog(struct cluster *c)
{
	beside_catalog(c, THIN, 20, THIN * 4 / 5, 0);
}

/* The guest itself takes a fifth of this link. A connection keeps up to 32 KiB in flight so as not to starve
 * (common/schedule/window.c), and that takes 26 ms here. */
void scenario_neighbour_catalog_slow(struct cluster *c)
{
	beside_catalog(c, THIN / 10, 5, THIN / 10 * 3 / 5, 26 * NSEC_MSEC);
}
