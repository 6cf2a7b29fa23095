/* Which new disks still lack data. Until they have it, no other disk can be spared. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/quorum/admin/health.h"
#include "hint-server/quorum/admin/private.h"

/* With three sites the stale map names only the site, so a replica that merely lags there counts too. */
static bool lacks(struct hint *h, const struct catalog_inode *i, const struct stale_map *stale,
                  const struct catalog_server *s)
{
	const uint16_t site[REPLICAS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	unsigned behind = i->refill;

	if (file_order(i->fields.ino) > s->complete_from)
		return false;
	if (catalog_is_blank(h->catalog, i->fields.ino, stale, s->id))
		return true;
	for (unsigned n = 0; n < stale->n; n++)
		behind |= stale->runs[n].mask;
	return stale->servers_n == 0 && behind & slots_in_site(site, s->site) &&
	       (sites_distinct(site) || i->refill);
}

void rebuilds_add(struct hint *h, json_t *status)
{
	struct catalog_server *fresh = NULL, s = {0};
	json_t *ids = json_array();
	struct catalog_inode i;
	struct stale_map stale;
	unsigned n = 0, looked = 0;
	uint64_t ino = 0;

	while (catalog_server_next(h->catalog, s.id, &s)) {
		if (!(s.flags & CATALOG_SERVER_BLANK))
			continue;
		fresh = mem_resize(fresh, n + 1, sizeof(*fresh));
		fresh[n++] = s;
	}
	while (n > 0 && catalog_repair_next(h->catalog, ino, &ino)) {
		const bool too_many = ++looked > FILES_COUNTED_MAX; /* any may lack one of the rest */

		if (!catalog_inode(h->catalog, ino, &i))
			continue;
		stale_init(&stale);
		(void)catalog_stale(h->catalog, ino, &stale);
		for (unsigned k = n; k-- > 0;) {
			if (!too_many && !lacks(h, &i, &stale, &fresh[k]))
				continue;
			(void)json_array_append_new(ids, json_integer(fresh[k].id));
			fresh[k] = fresh[--n];
		}
		stale_fini(&stale);
	}
	(void)json_object_set_new(status, "rebuilding", ids);
	mem_free(fresh);
}
