/* Large writes and repairs that cross a link once (traps Y1 to Y4). The writer is in site 1, and all sites are
 * equally far apart, so the relay is in site 2 and its target in site 3. */
#include "tests/sim/scenarios/scenarios.h"

#include "access-server/volume/volume.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/load.h"
#include "tests/sim/world/simlink.h"

#define MIB (1u << 20)
#define RATE (100000000u / 8)
#define FILE_MIB 24u
#define WARM_UP (3 * NSEC_SEC / 2)
#define FAULT_LASTS (3 * NSEC_SEC)
#define REPAIRED_WITHIN (60 * NSEC_SEC)

static const struct load_kind copy_kind = {MIB, 1, false, 0, FILE_MIB *MIB};
static const struct load_kind flushing_kind = {MIB, 1, false, 12, FILE_MIB *MIB};

void shape_relays(struct shape *s)
{
	shape_neighbours(s);
	s->cores_per_site = 1;
	s->upgrade = s->previous = false;
}

void shape_relay_rooms(struct shape *s)
{
	shape_four(s);
	s->full_size = true;
	s->disk_bytes = (uint64_t)1024 * MIB;
	s->upgrade = s->previous = s->rests = s->go_on = false;
}

static void begin(struct cluster *c)
{
	stage_start(c);
	stage_distances(c, 5 * NSEC_MSEC);
	c->shape.block_shift = BLOCK_SHIFT_DEFAULT;
	for (unsigned site = 1; site <= c->shape.sites; site++)
		stage_reboot(c, cluster_access_id(site), false);
	stage_wait(c, 3 * NSEC_SEC);
	simlink_start(c, RATE);
	stage_stop_if_failed(c);
}

static void set_links(struct cluster *c, enum site_links_policy links)
{
	struct node *leader = stage_need_leader(c);

	stage_expect(c, hint_set_links(leader->hint, links) == STATUS_OK, "the policy changes");
	node_after(leader);
}

static void expect_between(struct cluster *c, const char *what, uint64_t value, uint64_t least, uint64_t most)
{
	world_trace(&c->w, "relays: %s: %" PRIu64, what, value);
	if (value < least || value > most)
		world_fail(&c->w, "relays: %s: %" PRIu64 ", and not %" PRIu64 " to %" PRIu64, what, value,
		           least, most);
}

/* --- copies --- */

static uint64_t out_of_site_1(const struct cluster *c)
{
	return simlink_carried(c->net.links, 1, 2) + simlink_carried(c->net.links, 1, 3);
}

static uint64_t buffered(struct cluster *c)
{
	struct vol_stats stats;

	vol_get_stats(stage_access(c, 1)->volume, &stats);
	return stats.buffered_bytes;
}

struct shares { /* in percent */
	uint64_t of_link; /* what has reached all replicas */
	uint64_t sent;    /* of that: what has left site 1 */
};

static struct shares measure(struct cluster *c, struct load *copy)
{
	const uint64_t seconds = 2;
	uint64_t sent, settled;

	stage_wait(c, WARM_UP);
	sent = out_of_site_1(c);
	settled = buffered(c);
	load_lap(copy);
	stage_wait(c, (nsec_t)seconds * NSEC_SEC);
	settled += load_lap(copy).rate * seconds;
	settled -= MIN(settled, buffered(c));
	return (struct shares){100 * settled / (seconds * RATE),
	                       100 * (out_of_site_1(c) - sent) / MAX(settled, 1u)};
}

static void expect_copy(struct cluster *c, struct load *copy, unsigned of_link, unsigned crossings)
{
	const struct shares got = measure(c, copy);

	expect_between(c, "percent of a link", got.of_link, of_link, 210);
	expect_between(c, "percent that leave the site", got.sent, crossings * 90, crossings * 125);
}

static void end(struct cluster *c, struct load *copy)
{
	load_end(copy, stage_access(c, 3));
	stage_end(c);
}

void scenario_relay_once(struct cluster *c)
{
	static const struct load_kind cp_kind = {128u << 10, 1, false, 0, FILE_MIB * MIB};
	struct load *copy;

	begin(c);
	copy = load_start(stage_access(c, 1), c->shape.seed % 2 ? &cp_kind : &copy_kind);
	expect_copy(c, copy, 85, 1);
	set_links(c, LINKS_PAIRS);
	expect_copy(c, copy, 160, 1);
	set_links(c, LINKS_DIRECT);
	expect_copy(c, copy, 85, 2);
	end(c, copy);
}

void scenario_relay_firewall(struct cluster *c)
{
	struct load *copy;

	begin(c);
	stage_cut(c, cluster_core_id(2, 0), cluster_core_id(3, 0), true);
	copy = load_start(stage_access(c, 1), &copy_kind);
	expect_copy(c, copy, 85, 2);
	stage_cut(c, cluster_core_id(2, 0), cluster_core_id(3, 0), false);
	stage_wait(c, 3 * NSEC_SEC); /* the route's pause */
	expect_copy(c, copy, 85, 1);
	end(c, copy);
}

void scenario_relay_quorum(struct cluster *c)
{
	struct load *copy;

	begin(c);
	copy = load_start(stage_access(c, 1), &copy_kind);
	stage_wait(c, WARM_UP);
	stage_expect(c, c->net.forwarded > 0, "writes are relayed");
	stage_crash(c, cluster_core_id(1, 0), false);
	stage_wait(c, 2 * NSEC_SEC); /* until the writer knows, and has nothing on its way */
	c->net.forwarded = 0;
	expect_between(c, "percent of a link", measure(c, copy).of_link, 60, 210);
	expect_between(c, "Y2: writes that are relayed", c->net.forwarded, 0, 0);
	stage_restart(c, cluster_core_id(1, 0));
	end(c, copy);
}

/* --- faults --- */

/* The seed decides whether the blocks take turns, and when in the time between two flushes the fault comes. */
static struct load *begin_flushing(struct cluster *c)
{
	struct load *copy;

	begin(c);
	if (c->shape.seed / 8 % 2)
		set_links(c, LINKS_PAIRS);
	copy = load_start(stage_access(c, 1), &flushing_kind);
	stage_wait(c, WARM_UP + world_between(&c->w, STREAM_OPERATOR, 0, NSEC_SEC));
	stage_expect(c, c->net.forwarded > 0, "writes are relayed");
	load_lap(copy);
	return copy;
}

static void expect_no_stall(struct cluster *c, struct load *copy)
{
	struct load_lap lap;

	stage_wait(c, FAULT_LASTS);
	lap = load_lap(copy);
	expect_between(c, "P6: the longest write or flush in ms", (uint64_t)(lap.longest_call / NSEC_MSEC), 1,
	               999);
	expect_between(c, "P6: percent of a link", 100 * lap.rate / RATE, 40, 210);
}

void scenario_relay_fails(struct cluster *c)
{
	struct load *copy = begin_flushing(c);
	struct node *victim = stage_core(c, 2 + (unsigned)(c->shape.seed / 4 % 2), 0);
	const unsigned how = c->shape.seed % 4;

	if (how == 0)
		sim_disk_set_faults(victim->disk, &(struct sim_disk_faults){.sync_ns = FAULT_LASTS});
	else if (how == 1)
		stage_crash(c, victim->id, true);
	else
		node_pause(victim, c->w.now + (how == 2 ? FAULT_LASTS : 9 * NSEC_SEC / 10));
	expect_no_stall(c, copy);
	sim_disk_set_faults(victim->disk, &(struct sim_disk_faults){0});
	if (!victim->alive)
		stage_restart(c, victim->id);
	end(c, copy);
}

void scenario_relay_slow(struct cluster *c)
{
	struct load *copy = begin_flushing(c);
	const unsigned how = c->shape.seed % 4, from = how == 0 ? 1 : 2, to = from + 1;

	if (how == 3)
		stage_cut(c, cluster_core_id(2, 0), cluster_core_id(3, 0), true);
	else
		simlink_set_rate(c->net.links, from, to, how == 1 ? RATE / 2 : RATE / 10);
	expect_no_stall(c, copy);
	simlink_set_rate(c->net.links, from, to, 0);
	end(c, copy);
}

/* The relay answers probes, but falls far behind. Afterwards it is fast again, and still has a backlog. */
void scenario_relay_lags(struct cluster *c)
{
	struct load *copy = begin_flushing(c);
	const nsec_t runs = 30 * NSEC_MSEC, stops = world_between(&c->w, STREAM_OPERATOR, 3 * runs, 15 * runs);
	const nsec_t until = c->w.now + world_between(&c->w, STREAM_OPERATOR, FAULT_LASTS, 2 * FAULT_LASTS);

	if (c->shape.seed % 2)
		simlink_set_rate(c->net.links, 1, 2, RATE / 20);
	while (c->w.now < until) {
		if (c->shape.seed % 2 == 0)
			node_pause(stage_core(c, 2, 0), c->w.now + stops);
		stage_wait(c, stops + runs);
	}
	simlink_set_rate(c->net.links, 1, 2, 0);
	stage_wait(c, FAULT_LASTS);
	expect_no_stall(c, copy);
	end(c, copy);
}

/* --- repairs --- */

static bool is_repaired(struct cluster *c)
{
	return stage_leader(c) && stage_status_says(c, "healthy");
}

/* So much that it runs as many copies at once as it may. */
static bool has_forwarded(struct cluster *c)
{
	return c->net.forwarded >= 6;
}

static uint64_t on_all_links(const struct cluster *c)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < SMALL_SITES * SMALL_SITES; i++)
		bytes += simlink_carried(c->net.links, 1 + i / SMALL_SITES, 1 + i % SMALL_SITES);
	return bytes;
}

/* Any host may repair the file. Returns what crosses a link, in percent of the file. */
static uint64_t refill_room_2(struct cluster *c, unsigned disks)
{
	const uint64_t before = on_all_links(c);

	for (unsigned i = 0; i < disks; i++)
		stage_replace_disk(c, cluster_core_id(2, i));
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, cluster_wait(c, REPAIRED_WITHIN, is_repaired), "the room is repaired");
	return (on_all_links(c) - before) / (FILE_MIB * MIB / 100);
}

void scenario_relay_repair(struct cluster *c)
{
	struct load *copy;

	begin(c);
	copy = load_start(stage_access(c, 1), &copy_kind);
	expect_copy(c, copy, 85, 1);
	load_stop(copy);
	stage_wait(c, NSEC_SEC);
	/* One of its six blocks may be sent twice. */
	expect_between(c, "percent that cross for a room", refill_room_2(c, 2), 100, 125);
	expect_between(c, "percent that cross for a disk", refill_room_2(c, 1), 0, 10);
	end(c, copy);
}

/* The second disk of room 2 is repaired from the first, which then fails. Each flush needs the stale
 * replica. */
void scenario_relay_source_fails(struct cluster *c)
{
	static const struct load_kind kind = {MIB, 1, false, 0, 4 * FILE_MIB * MIB};
	const server_id_t source = cluster_core_id(2, 0), target = cluster_core_id(2, 1);
	struct load *copy;
	nsec_t took;

	begin(c);
	stage_crash(c, target, false);
	copy = load_start(stage_access(c, 1), &kind);
	stage_wait(c, 8 * NSEC_SEC);
	load_stop(copy);
	c->net.forwarded = 0;
	stage_restart(c, target);
	stage_expect(c, cluster_wait(c, REPAIRED_WITHIN, has_forwarded), "the repair is forwarded");
	stage_cut(c, source, target, true); /* so that copies are under way */
	stage_wait(c, 50 * NSEC_MSEC);
	stage_crash(c, source, true);
	stage_wait(c, 3 * NSEC_SEC / 2); /* until the holder knows */
	took = load_commit(copy, load_size(copy) - (uint64_t)8 * MIB);
	expect_between(c, "a flush behind some blocks, in ms", (uint64_t)(took / NSEC_MSEC), 1, 2500);
	stage_restart(c, source);
	end(c, copy);
}
