/* Sites as the catalog has them, and as the configuration has them now.
 *
 * A site's prefixes in the catalog never change, but those in the configuration do when the site gets another
 * network. Core and access servers register with the name of their site, so this concerns only hint servers. */
#include "hint-server/quorum/hint_private.h"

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
