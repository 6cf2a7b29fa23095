/* Adds a site to a running cluster. Core servers may then come from it, and clients there have a home. A
 * site stays in the list when its servers are gone, because its number is never used again. */
#include "hint-server/catalog/records/db.h"

static bool same_prefix(const struct prefix *a, const struct prefix *b)
{
	return a->family == b->family && a->bits == b->bits && memcmp(a->addr, b->addr, sizeof(a->addr)) == 0;
}

static bool share_prefix(const struct map_site *a, const struct map_site *b)
{
	for (unsigned i = 0; i < a->prefixes; i++)
		for (unsigned k = 0; k < b->prefixes; k++)
			if (same_prefix(&a->prefix[i], &b->prefix[k]))
				return true;
	return false;
}

static bool same_site(const struct map_site *a, const struct map_site *b)
{
	bool same = a->id == b->id && strcmp(a->name, b->name) == 0 && a->prefixes == b->prefixes;

	for (unsigned i = 0; same && i < a->prefixes; i++)
		same = same_prefix(&a->prefix[i], &b->prefix[i]);
	return same;
}

enum status catalog_can_add_site(const struct catalog *c, const struct map_site *site)
{
	const struct map *m = c->map;
	const bool named = catalog_level(c) >= LEVEL_NAMED_SITES;

	if (site->id == 0 || site->id > SITES_MAX || (site->prefixes == 0 && !named) || !site->name[0])
		return STATUS_INVALID;
	for (unsigned i = 0; i < m->sites; i++) {
		const struct map_site *s = &m->site[i];

		if (same_site(s, site))
			return STATUS_EXISTS;
		if (s->id == site->id || strcmp(s->name, site->name) == 0 || (!named && share_prefix(s, site)))
			return STATUS_BUSY;
	}
	return m->sites < SITES_MAX ? STATUS_OK : STATUS_NO_SPACE;
}

enum status op_site(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct span in = m->op_site.map;
	enum status status = STATUS_INVALID;
	struct map *next, *with = NULL;

	(void)reply;
	if (map_decode(in.p, in.len, &with) < 0)
		return STATUS_INVALID;
	if (with->sites == 1 && with->servers == 0)
		status = catalog_can_add_site(c, &with->site[0]);
	if (status == STATUS_OK) {
		next = map_copy(c->map, c->map->servers);
		next->site[next->sites++] = with->site[0];
		next->version++;
		map_publish(c, next);
	}
	map_free(with);
	return status;
}
