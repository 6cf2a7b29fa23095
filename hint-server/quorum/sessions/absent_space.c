/* What a core server that is away will have to hold, judged by those that are heard.
 *
 * Writes go on without it, and no promise of space limits them to what it can take. Its own site tells best how
 * much data there is. If none of the site's disks of its class is heard, the other sites do. Where the estimate
 * has a choice it takes the lower figure, since df and a warning rest on it. */
#include "common/base/mem.h"
#include "common/topology/capacity.h"
#include "common/topology/classes.h"
#include "common/topology/shares.h"
#include "hint-server/quorum/state.h"

/* The disks of one class in one site. */
struct site_usage {
	double used, share;             /* of those that are heard */
	double weight;                  /* of all */
	const struct map_server *heard; /* one of them; NULL: none is */
};

/* Bytes on the disks like `there` that belong to projects which do not use `absent`. */
static double of_other_projects(struct hint *h, const struct map_server *absent, const struct map_server *there)
{
	const struct map *map = catalog_map(h->catalog);
	struct project_usage u;
	double bytes = 0;

	for (const struct map_rule *r = map->rule; r < map->rule + map->rules; r++) {
		if (map_server_serves(map, r, absent) || !map_server_serves(map, r, there))
			continue;
		catalog_usage(h->catalog, r->project, &u);
		bytes += (double)u.pages * PAGE_BYTES * map_site_replicas(map, r, there->site);
	}
	return bytes;
}

/* The bytes of its class in the site of `absent`. Of more than three sites each has files by its weight. */
static double site_bytes(struct hint *h, const struct site_usage *of, const struct map_server *absent)
{
	const struct map *map = catalog_map(h->catalog);
	const struct site_usage *own = &of[absent->site];
	double least = -1;

	if (own->heard)
		return own->used / own->share;
	for (uint16_t site = 1; site <= SITES_MAX; site++) {
		if (!of[site].heard)
			continue;
		double bytes = of[site].used / of[site].share - of_other_projects(h, absent, of[site].heard);

		bytes = MAX(bytes, 0.0) / map_replica_range(map, site).most;
		if (sites_with_cores(map) > SITES_WANTED)
			bytes *= MIN(own->weight / of[site].weight, 1.0);
		least = least < 0 ? bytes : MIN(least, bytes);
	}
	return MAX(least, 0.0) * map_replica_range(map, absent->site).least;
}

static void estimate_class(struct hint *h, const struct disk_class *class, uint64_t *left)
{
	const struct map *map = catalog_map(h->catalog);
	struct server_share *shares = map_shares(map, class);
	struct site_usage of[SITES_MAX + 1] = {0};
	double bytes[SITES_MAX + 1] = {0};
	struct catalog_server known;

	for (const struct map_server *s = map->server; s < map->server + map->servers; s++) {
		const struct sess *core = space_heard(h, s->id);

		of[s->site].weight += class_same(&s->class, class) ? s->weight : 0;
		if (!core || shares[s - map->server].most <= 0)
			continue;
		of[s->site].used += (double)disk_used(core);
		of[s->site].share += shares[s - map->server].most;
		of[s->site].heard = s;
	}
	for (const struct map_server *s = map->server; s < map->server + map->servers; s++) {
		if (!class_same(&s->class, class) || space_heard(h, s->id) ||
		    !catalog_server(h->catalog, s->id, &known))
			continue;
		if (bytes[s->site] <= 0)
			bytes[s->site] = site_bytes(h, of, s);
		const double due = bytes[s->site] * shares[s - map->server].least;
		const uint64_t empty = known.total - capacity_reserve(known.total);

		left[s - map->server] = due < (double)empty ? empty - (uint64_t)due : 0;
	}
	mem_free(shares);
}

uint64_t *space_left_on_return(struct hint *h)
{
	const struct map *map = catalog_map(h->catalog);
	struct disk_class class = CLASS_DEFAULT;
	uint64_t *left;
	unsigned heard = 0;

	while (heard < map->servers && space_heard(h, map->server[heard].id))
		heard++;
	if (heard == map->servers)
		return NULL;
	left = mem_new_array(map->servers, sizeof(*left));
	memset(left, 0xff, map->servers * sizeof(*left));
	do
		estimate_class(h, &class, left);
	while (map_class_next(map, &class));
	return left;
}
