/* Free space for new data, for df, and when status should warn. */
#include "hint-server/quorum/state.h"

#include "common/base/mem.h"
#include "common/topology/capacity.h"
#include "common/topology/classes.h"
#include "common/topology/usable.h"

/* Of the core servers in the map that have reported to this leader. */
struct space_sum {
	uint64_t total, free;
	nsec_t awaited; /* until when to wait for one that has not; 0: for none */
};

/* `class` NULL: of all. */
static struct space_sum sum_up(struct hint *h, const struct map *map, const struct disk_class *class)
{
	struct space_sum sum = {0};

	for (unsigned i = 0; i < map->servers; i++) {
		const struct sess *sess = sessions_of_server(h, map->server[i].id);

		if (class && !class_same(class, &map->server[i].class))
			continue;
		if (sess && sess->stats.total) {
			sum.total += sess->stats.total;
			sum.free += sess->stats.free;
		} else if (sess && !sess_lapsed(h, sess)) {
			sum.awaited = MAX(sum.awaited, sess->deadline);
		}
	}
	return sum;
}

/* A server that is away, or has not reported to this leader yet, counts with the same share of free space as
 * the others, so that df does not change because of it. It counts with less if it will have to take more. */
bool space_told(struct hint *h, const struct map_rule *rule, struct msg_r_statfs *r)
{
	const struct map *map = catalog_map(h->catalog);
	const struct space_sum own = sum_up(h, map, &rule->class);
	const struct space_sum sum = own.total || own.awaited ? own : sum_up(h, map, NULL);
	uint64_t *total, *left, *on_return;

	if (!sum.total && sum.awaited) {
		hint_wake(h, sum.awaited);
		return false;
	}
	total = mem_new_array(2 * map->servers + 1, sizeof(*total));
	left = total + map->servers;
	on_return = space_left_on_return(h);
	for (unsigned i = 0; i < map->servers; i++) {
		const struct sess *sess = sessions_of_server(h, map->server[i].id);
		struct catalog_server s;

		if (sess && sess->stats.total) {
			total[i] = sess->stats.total;
			left[i] = MIN(sess->stats.free, total[i]);
		} else if (catalog_server(h->catalog, map->server[i].id, &s)) {
			total[i] = s.total;
			left[i] = (uint64_t)((unsigned __int128)s.total * MIN(sum.free, sum.total) /
			                     MAX(sum.total, (uint64_t)1));
		}
		if (on_return)
			left[i] = MIN(left[i], on_return[i]);
	}
	mem_free(on_return);
	r->total = map_usable(map, rule, total);
	r->free = map_usable(map, rule, left);
	mem_free(total);
	return true;
}

/* Without a quota a project is as large as what it has and what is free, so df tells nothing of others. */
void space_of_project(struct hint *h, project_t number, struct msg_r_statfs *r)
{
	struct catalog_project p;
	struct project_usage u;

	if (!catalog_project(h->catalog, number, &p))
		p = (struct catalog_project){0};
	catalog_usage(h->catalog, number, &u);
	if (p.quota_pages) {
		const uint64_t rest = (p.quota_pages - MIN(p.quota_pages, u.pages)) * PAGE_BYTES;

		r->free = MIN(r->free, rest);
		r->no_room = rest - r->free;
	}
	r->total = p.quota_pages ? p.quota_pages * PAGE_BYTES : u.pages * PAGE_BYTES + r->free;
	r->files = u.files;
	r->files_max = p.files_max;
}

static bool heard(const struct hint *h, const struct sess *s)
{
	return s->stats.total && !s->ending && !sess_lapsed(h, s) && !relay_lost(h, s->server);
}

const struct sess *space_heard(const struct hint *h, server_id_t core)
{
	const struct sess *s = sessions_of_server(h, core);

	return s && heard(h, s) ? s : NULL;
}

uint64_t disk_used(const struct sess *core)
{
	const uint64_t total = core->stats.total, rest = total - MIN(core->stats.free, total);

	return rest - MIN(rest, capacity_reserve(total));
}

bool space_stops_moves(const struct sess *core)
{
	return core && core->stats.total && capacity_for_moves(core->stats.total, core->stats.free) == 0;
}

struct full_sites space_full_sites(const struct hint *h, const struct map_rule *rule)
{
	const struct map *map = catalog_map(h->catalog);
	uint64_t full = 0, not_full = 0, lacking = 0;

	for (const struct map_site *s = map->site; rule && s < map->site + map->sites; s++)
		lacking |= (uint64_t)(map_outside_class(map, rule, s->id) > 0) << (s->id - 1);
	for (const struct sess *s = h->leader->sessions.table; s; s = s->hh.next) {
		const struct map_server *core = s->kind == SERVER_CORE ? map_find_server(map, s->server) : NULL;

		if (!core)
			continue;
		if (rule && !class_same(&core->class, &rule->class) && !(lacking >> (core->site - 1) & 1))
			continue;
		if (heard(h, s) && space_stops_moves(s))
			full |= (uint64_t)1 << (core->site - 1);
		else
			not_full |= (uint64_t)1 << (core->site - 1);
	}
	return (struct full_sites){.some = full, .all = full & ~not_full};
}

bool space_is_full(const struct hint *h, server_id_t core)
{
	const struct sess *sess = sessions_of_server(h, core);

	return sess && sess->stats.total > 0 && sess->stats.free < FULL_BYTES;
}
