/* Reports what the cluster was formatted with: a new hint server has to be formatted with the same. */
#include "hint-server/admin/private.h"

#include "common/server/admin.h"

/* Only a hash of the first catalog is stored. Sites that were added come last in the map, so the hash fits
 * the first so many. */
bool sites_run_formatted(struct admin_call *call, const struct no_fields *in UNUSED,
                         struct formatted_reply *out)
{
	struct hint *h = call->ctx;
	const struct map *map;
	struct catalog_seed seed;

	if (!h->leader->elected || !h->leader->ready)
		return reject_not_leader(call);
	map = catalog_map(h->catalog);
	catalog_get_times(h->catalog, &seed);
	seed.site = map->site;
	seed.sites = map->sites;
	while (seed.sites > 0 && hint_seed_hash(&seed) != h->seed)
		seed.sites--;
	out->recorded = seed.sites > 0;
	for (unsigned i = 0; i < (seed.sites > 0 ? seed.sites : map->sites); i++)
		LIST_APPEND(call->arena, &out->sites, site_spec_of(call->arena, &map->site[i]));
	out->session_ms = seed.session_ms;
	out->shared_ms = seed.shared_ms;
	return true;
}
