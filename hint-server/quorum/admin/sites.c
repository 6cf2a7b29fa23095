/* Sites as the catalog has them, and as the configuration has them now.
 *
 * A site's prefixes in the catalog never change, but those in the configuration do when the site gets another
 * network. Core and access servers register with the name of their site, so this concerns only hint servers:
 * in which site one is, and what a new one has to be formatted with. */
#include "hint-server/quorum/admin/sites.h"

#include "common/server/admin.h"

static uint16_t by_configuration(const struct hint *h, const struct map *map, const char *addr)
{
	const struct hint_config *c = &h->config;
	const uint16_t id = map_site_of(c->site, c->sites, addr);

	for (unsigned i = 0; id && i < c->sites; i++)
		for (unsigned k = 0; c->site[i].id == id && k < map->sites; k++)
			if (strcmp(c->site[i].name, map->site[k].name) == 0)
				return map->site[k].id;
	return 0;
}

uint16_t hint_voter_site(const struct hint *h, unsigned i)
{
	const struct map *map = catalog_map(h->catalog);
	const uint16_t site = by_configuration(h, map, h->config.voter[i].addr);

	return site ? site : map_site_of(map->site, map->sites, h->config.voter[i].addr);
}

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

/* Only a hash of the first catalog is stored. Sites that were added come last in the map, so the hash fits
 * the first so many. */
json_t *hint_formatted_json(void *hint, const json_t *args, enum status *status)
{
	struct hint *h = hint;
	const struct map *map;
	struct catalog_seed seed;
	json_t *o, *sites;

	(void)args;
	if (!h->leader || !h->ready)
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
