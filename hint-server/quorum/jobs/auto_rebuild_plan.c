/* Whether the dead disks of a machine may be drained without an order. Whatever an operator would have to
 * confirm, or to weigh, is an obstacle. */
#include "hint-server/quorum/jobs/auto_rebuild.h"

#include "common/base/mem.h"
#include "common/topology/capacity.h"
#include "common/topology/shares.h"
#include "hint-server/catalog/classes.h"
#include "hint-server/quorum/jobs/drill_state.h"
#include "hint-server/quorum/jobs/server_state.h"

#define HEARD_WITHIN (2 * NSEC_SEC)

#define FOR_EACH_CORE(map, s) \
	for (const struct map_server *s = (map)->server; s < (map)->server + (map)->servers; s++)

bool disk_works(const struct hint *h, server_id_t core)
{
	const struct sess *s = sessions_of_server(h, core);

	return s && s->heard_at && hint_now(h) - s->heard_at < HEARD_WITHIN &&
	       s->stats.disk_ms * NSEC_MSEC < DISK_HANGS_AFTER;
}

uint64_t rebuild_after_ms(const struct hint *h)
{
	return catalog_policy(h->catalog).time[POLICY_REBUILD_AFTER].seconds * (uint64_t)1000;
}

static bool is_on_machine(const struct map_server *core, server_id_t id, uint16_t site, const char *machine)
{
	return id == core->id || (site == core->site && machine[0] && strcmp(machine, core->machine) == 0);
}

bool rebuild_includes(const struct hint *h, const struct rebuild_plan *p, const struct map_server *core)
{
	return is_on_machine(p->first, core->id, core->site, core->machine) && !disk_works(h, core->id);
}

/* --- the state of the cluster --- */

static bool site_works(const struct hint *h, uint16_t site)
{
	FOR_EACH_CORE(catalog_map(h->catalog), s)
	if (s->site == site && disk_works(h, s->id))
		return true;
	return false;
}

static bool upgrade_is_open(const struct hint *h)
{
	const unsigned level = catalog_level(h->catalog);
	bool open = h->env->levels.known > level;

	FOR_EACH_VOTER(h, v)
		open |= v->knows > level;
	for (const struct sess *s = h->leader->sessions.table; s; s = s->hh.next)
		open |= s->knows > level && !sess_lapsed(h, s);
	return open;
}

static enum rebuild_obstacle standstill(const struct hint *h, uint16_t site)
{
	if (!site_works(h, site))
		return OBSTACLE_SITE;
	if (upgrade_is_open(h))
		return OBSTACLE_UPGRADE;
	if (catalog_restored(h->catalog).open)
		return OBSTACLE_RESTORE;
	return catalog_policy(h->catalog).verdict ? OBSTACLE_LINK_CUT : OBSTACLE_NONE;
}

bool rebuild_time_stands(const struct hint *h, const struct map_server *core)
{
	return standstill(h, core->site) != OBSTACLE_NONE;
}

static bool drill_runs(struct hint *h)
{
	LOCAL_ARENA(a);

	return drill_state(h, &a).has.running;
}

static bool has_replicas(const struct hint *h, const struct catalog_server *s)
{
	return s->kind == SERVER_CORE && hint_server_state(h, s) != SERVER_DRAINED;
}

/* Files do not move while another of their servers is down. And with two drained ones that are dead, flushes
 * would be confirmed by the third alone (requests/alone.c). */
static server_id_t other_machine(struct hint *h, const struct rebuild_plan *p, bool given_up)
{
	struct catalog_server s = {0};

	while (catalog_server_next(h->catalog, s.id, &s))
		if (has_replicas(h, &s) && !is_on_machine(p->first, s.id, s.site, s.machine) &&
		    (given_up ? s.flags & CATALOG_SERVER_GIVEN_UP
		              : !(s.flags & CATALOG_SERVER_GIVEN_UP) && !disk_works(h, s.id)))
			return s.id;
	return 0;
}

/* --- safety --- */

/* With those that are drained already. */
static unsigned dead_with_replicas(struct hint *h, const struct rebuild_plan *p)
{
	struct catalog_server s = {0};
	unsigned n = 0;

	while (catalog_server_next(h->catalog, s.id, &s))
		n += has_replicas(h, &s) && is_on_machine(p->first, s.id, s.site, s.machine) &&
		     !disk_works(h, s.id);
	return n;
}

/* For files that may lie in these sites. `then` is the map without the dead disks. */
static bool stays_safe(struct hint *h, const struct rebuild_plan *p, const struct map *then, uint64_t sites)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_safety now = map_safety_in(map, sites), left = map_safety_in(then, sites);
	const struct map_server *machines[SITES_WANTED];

	if (!(sites >> (p->first->site - 1) & 1))
		return true;
	if (left.sites < now.sites || left.machines < now.machines || left.copies < now.copies)
		return false;
	if (now.sites == SITES_WANTED)
		return true;
	/* The site has several replicas of a block, and has to keep them. */
	if (map_site_servers(then, p->first->site) < SITES_WANTED + 1 - now.sites)
		return false;
	/* The site's other copy of each block keeps flushes in both sites. */
	if (now.copies == SLOTS && moves_have_four_copies(h) &&
	    (map_site_machines(map, p->first->site, machines) > 1 || dead_with_replicas(h, p) == 1))
		return true;
	/* Flushes that wait for a dead disk go on without it once it is drained. */
	if (now.sites == 2)
		return catalog_policy(h->catalog).go_on && sites_with_cores(map) == 2;
	return now.machines == SITES_WANTED || (now.machines == 1 && dead_with_replicas(h, p) == 1);
}

/* Files that still have an earlier shape would flush without a dead disk once it is drained. */
static bool has_growing_files(struct hint *h, const struct rebuild_plan *p)
{
	const struct map *map = catalog_map(h->catalog);

	for (const struct map_server *s = map->server; s < map->server + map->servers; s++)
		if (rebuild_includes(h, p, s) && moves_may_need(h, s->id))
			return true;
	return false;
}

static bool lowers_safety(struct hint *h, struct rebuild_plan *p, const struct map *then)
{
	const struct map *map = catalog_map(h->catalog);
	bool lowers = !stays_safe(h, p, then, SITES_ALL) || has_growing_files(h, p);

	for (const struct map_rule *r = map->rule; !lowers && r < map->rule + map->rules; r++) {
		lowers = catalog_project_lives(h->catalog, r->project) && !stays_safe(h, p, then, r->sites);
		p->project = lowers ? r->project : 0;
	}
	return lowers;
}

static bool has_needed_log(struct hint *h, const struct rebuild_plan *p)
{
	struct catalog_log log = {0};

	while (catalog_any_log_next(h->catalog, log.ino, &log)) {
		const struct log_finding found = takeovers_find(h, &log);

		for (unsigned k = 0; k < SLOTS && found.state >= LOG_HOME_SILENT; k++) {
			const struct map_server *s = map_find_server(catalog_map(h->catalog), found.server[k]);

			if (s && rebuild_includes(h, p, s))
				return true;
		}
	}
	return false;
}

/* --- space --- */

struct load {
	double used, weight;
	unsigned disks;
};

static void load_add(struct load *l, uint64_t used, uint32_t weight)
{
	l->used += (double)used;
	l->weight += weight;
	l->disks++;
}

/* `class` NULL: any. */
static bool has_class(struct hint *h, server_id_t core, const struct disk_class *class)
{
	const struct disk_class its = catalog_class(h->catalog, core);

	return !class || class_same(&its, class);
}

/* Bytes on the drained servers of the site that still have to find a place. Negative: that is not known. */
static double still_leaving(struct hint *h, uint16_t site, const struct disk_class *class)
{
	struct catalog_server s = {0};
	double bytes = 0;

	while (catalog_server_next(h->catalog, s.id, &s)) {
		if (s.site != site || !(s.flags & CATALOG_SERVER_DRAINED) || !has_replicas(h, &s) ||
		    !has_class(h, s.id, class))
			continue;
		if (!catalog_disk(h->catalog, s.id).known)
			return -1;
		bytes += (double)catalog_disk(h->catalog, s.id).used;
	}
	return bytes;
}

/* Where a site has several replicas of a block, they keep apart, whatever the weights. So the other disks of
 * the same machine may get everything, and a small disk as much as a large one. */
static double share_of(const struct hint *h, const struct rebuild_plan *p, const struct map_server *s,
                       struct load site, struct load machine)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_server *machines[SITES_WANTED];
	struct load among = site;

	if (map_safety(map).sites == SITES_WANTED)
		return s->weight / site.weight;
	if (map_site_machines(map, s->site, machines) <= SITES_WANTED &&
	    is_on_machine(p->first, s->id, s->site, s->machine))
		among = machine;
	return MAX(s->weight / among.weight, 1.0 / among.disks);
}

/* Files do not spread to a new disk while one of their site is dead, but the rebuild spreads them too. So a
 * disk that lacks the space for its share of the dead one's data also sheds blocks. True if it keeps its
 * reserve once the site's `bytes` lie as the map `then` has them. */
static bool fits_once_spread(struct hint *h, const struct map *then, const struct disk_class *class,
                             const struct sess *core, double bytes)
{
	const uint64_t total = core->stats.total, empty = total - capacity_reserve(total);
	const uint64_t spare = total / 100 * REBUILD_SPARE_PERCENT;
	const uint64_t holds = MIN(empty - spare, capacity_for_moves(total, empty));
	struct server_share *shares;
	bool fits;

	if (!catalog_has_old_maps(h->catalog))
		return false;
	shares = map_shares(then, class);
	fits = bytes * shares[map_find_server(then, core->server) - then->server].most <= (double)holds;
	mem_free(shares);
	return fits;
}

/* A dead disk has had what it last reported. Its blocks may have grown since, as those of the others have. */
static enum rebuild_obstacle judge_class(struct hint *h, struct rebuild_plan *p, const struct map *then,
                                         const struct disk_class *class)
{
	const struct map *map = catalog_map(h->catalog);
	struct load dead = {0}, site = {0}, machine = {0};
	double moves = still_leaving(h, p->first->site, class);
	double fullest = 0, all; /* bytes for each unit of weight; bytes of the site */

	FOR_EACH_CORE(map, s)
	{
		const struct catalog_disk last = catalog_disk(h->catalog, s->id);
		const struct sess *heard = space_heard(h, s->id);
		const bool goes = rebuild_includes(h, p, s);

		if (s->site != p->first->site || !has_class(h, s->id, class))
			continue;
		if (moves < 0 || (goes ? !last.known : !heard))
			return OBSTACLE_UNKNOWN_USAGE;
		load_add(goes ? &dead : &site, goes ? last.used : disk_used(heard), s->weight);
		if (!goes && is_on_machine(p->first, s->id, s->site, s->machine))
			load_add(&machine, 0, s->weight);
		if (!goes)
			fullest = MAX(fullest, (double)disk_used(heard) / s->weight);
	}
	all = site.used + moves + MAX(dead.used, fullest * dead.weight); /* a new disk says nothing of growth */
	moves += MAX(dead.used, site.used * dead.weight / site.weight);
	FOR_EACH_CORE(map, s)
	{
		const struct sess *heard = space_heard(h, s->id);

		if (s->site != p->first->site || rebuild_includes(h, p, s) || !has_class(h, s->id, class))
			continue;
		if (!heard) /* its session has lapsed since the first loop */
			return OBSTACLE_UNKNOWN_USAGE;
		const uint64_t spare = heard->stats.total / 100 * REBUILD_SPARE_PERCENT;
		const uint64_t takes = MIN(heard->stats.free - MIN(heard->stats.free, spare),
		                           capacity_for_moves(heard->stats.total, heard->stats.free));

		if (moves * share_of(h, p, s, site, machine) > (double)takes &&
		    !fits_once_spread(h, then, class, heard, all)) {
			p->peer = s->id;
			return OBSTACLE_NO_ROOM;
		}
	}
	return OBSTACLE_NONE;
}

/* A dead disk's data goes to the others of its class. If none is left, it had only what no project prefers
 * there, and that goes to any disk. */
static enum rebuild_obstacle judge_space(struct hint *h, struct rebuild_plan *p, const struct map *then)
{
	const struct map *map = catalog_map(h->catalog);
	enum rebuild_obstacle found = OBSTACLE_NONE;
	struct disk_class class = CLASS_DEFAULT;

	do {
		const unsigned left = map_class_servers(then, &class, p->first->site);

		if (left < map_class_servers(map, &class, p->first->site))
			found = judge_class(h, p, then, left ? &class : NULL);
	} while (!found && map_class_next(map, &class));
	return found;
}

static bool crosses_classes(struct hint *h, struct rebuild_plan *p, const struct map *then)
{
	const struct class_crossing x = catalog_crossing(h->catalog, catalog_map(h->catalog), then);

	p->class = x.class;
	return x.site != 0;
}

/* --- the sum --- */

static struct map *without_dead(struct hint *h, const struct rebuild_plan *p)
{
	const struct map *map = catalog_map(h->catalog);
	struct map *then = map_copy(map, 0);

	then->servers = 0;
	FOR_EACH_CORE(map, s)
	if (!rebuild_includes(h, p, s))
		then->server[then->servers++] = *s;
	return then;
}

/* Those that need the operator come before those that pass. */
static enum rebuild_obstacle find_obstacle(struct hint *h, struct rebuild_plan *p, const struct map *then)
{
	enum rebuild_obstacle found = standstill(h, p->first->site);

	if (found)
		return found;
	if ((p->peer = other_machine(h, p, false)) != 0)
		return OBSTACLE_OTHER_DOWN;
	if (lowers_safety(h, p, then))
		return OBSTACLE_SAFETY;
	if (catalog_files_alone(h->catalog, p->first->site) > 0)
		return OBSTACLE_LONE_WRITES;
	if (has_needed_log(h, p))
		return OBSTACLE_INTENT_LOG;
	if (crosses_classes(h, p, then))
		return OBSTACLE_CLASS;
	if ((p->peer = other_machine(h, p, true)) != 0)
		return OBSTACLE_OTHER_RUNS;
	if ((found = judge_space(h, p, then)) != OBSTACLE_NONE)
		return found;
	if (catalog_can_drain(h->catalog, p->first->id, DRAIN_SAFE) != STATUS_OK)
		return OBSTACLE_SAFETY;
	if (drill_runs(h))
		return OBSTACLE_DRILL;
	return catalog_rebuild_pause_ms(h->catalog) ? OBSTACLE_PAUSE : OBSTACLE_NONE;
}

bool rebuild_plan(struct hint *h, const struct map_server *core, struct rebuild_plan *out)
{
	const uint64_t after = rebuild_after_ms(h);
	struct map *then;

	*out = (struct rebuild_plan){.first = core};
	if (disk_works(h, core->id))
		return false;
	FOR_EACH_CORE(catalog_map(h->catalog), s)
	{
		if (!rebuild_includes(h, out, s))
			continue;
		if (s < core)
			return false;
		out->disks++;
		out->wait_ms = MAX(out->wait_ms, after - MIN(after, catalog_disk(h->catalog, s->id).silent_ms));
	}
	then = without_dead(h, out);
	out->obstacle = find_obstacle(h, out, then);
	map_free(then);
	return true;
}
