/* Reports what the cluster was formatted with: a new hint server has to be formatted with the same. */
#include "hint-server/admin/private.h"

#include "common/server/admin.h"

static json_t *site_json(const struct map_site *site)
{
	json_t *o = json_object(), *prefixes = json_array();

	for (unsigned i = 0; i < site->prefixes; i++) {
		char text[PREFIX_TEXT_MAX];

		prefix_format(&site->prefix[i], text);
		(void)json_array_append_new(prefixes, json_string(text));
	}
	admin_put(o, "id", site->id);
	admin_put_text(o, "name", site->name);
	(void)json_object_set_new(o, "prefixes", prefixes);
	return o;
}

json_t *hint_sites_json(const struct map *map)
{
	json_t *sites = json_array();

	for (unsigned i = 0; i < map->sites; i++)
		(void)json_array_append_new(sites, site_json(&map->site[i]));
	return sites;
}

/* Only a hash of the first catalog is stored. Sites that were added come last in the map, so the hash fits
 * the first so many. */
json_t *hint_formatted_json(void *hint, const json_t *args, enum status *status)
{
	struct hint *h = hint;
	const struct map *map;
	struct catalog_seed seed;
	json_t *o, *sites;

	(void)args;
	if (!h->leader->elected || !h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	map = catalog_map(h->catalog);
	catalog_get_times(h->catalog, &seed);
	seed.site = map->site;
	seed.sites = map->sites;
	while (seed.sites > 0 && hint_seed_hash(&seed) != h->seed)
		seed.sites--;
	o = json_object();
	sites = json_array();
	admin_put_bool(o, "recorded", seed.sites > 0);
	for (unsigned i = 0; i < (seed.sites > 0 ? seed.sites : map->sites); i++)
		(void)json_array_append_new(sites, site_json(&map->site[i]));
	(void)json_object_set_new(o, "sites", sites);
	admin_put(o, "session_ms", seed.session_ms);
	admin_put(o, "shared_ms", seed.shared_ms);
	return o;
}
