/* Moves of files that have, or would get, a core server without space (trap B18).
 *
 * The usual step assumes that every map on the way fits, and that replicas can be repaired first. Here neither
 * holds. So the file is fitted, which lets its holder leave stale replicas as they are, and it goes by the map
 * that suits the full servers:
 *
 * 1. the usual one, if that brings none of them a block;
 * 2. else the latest that brings them none and has a further disk in that site, so they shed blocks first;
 * 3. else the newest, if that has further disks there: it is the only one that the operator can enlarge.
 *
 * A server counts as full until no file has to move any more. Otherwise the space that it gains by deleting the
 * copies for one map would go to the same copies again. */
#include "hint-server/quorum/state.h"

#define FOR_EACH_CORE(map, s) \
	for (const struct map_server *s = (map)->server; s < (map)->server + (map)->servers; s++)

void route_note_full(struct hint *h)
{
	for (struct sess *s = h->leader->sessions.table; s; s = s->hh.next)
		s->was_full |= space_stops_moves(s);
}

void route_forget_full(struct hint *h)
{
	for (struct sess *s = h->leader->sessions.table; s; s = s->hh.next)
		s->was_full = false;
}

static bool was_full(const struct hint *h, server_id_t id)
{
	const struct sess *s = sessions_of_server(h, id);

	return s && s->was_full;
}

static bool uses_full(const struct hint *h, struct map_layout now)
{
	FOR_EACH_CORE(now.map, s)
	if (slots_in_site(now.site, s->site) && was_full(h, s->id))
		return true;
	return false;
}

/* The site of a full server that would get blocks of the file by `to`; 0: there is none. */
static uint16_t fills_full(const struct hint *h, file_id_t ino, struct map_layout now, const struct map *to)
{
	uint16_t site[SLOTS];

	map_fit_sites(to, ino, now.site, site);
	FOR_EACH_CORE(to, s)
	if (was_full(h, s->id) && map_layout_brings(ino, now, (struct map_layout){to, site}, s))
		return s->site;
	return 0;
}

static bool has_further_disk(const struct map *later, const struct map *earlier, uint16_t site)
{
	FOR_EACH_CORE(later, s)
	if (s->site == site && !map_find_server(earlier, s->id))
		return true;
	return false;
}

/* Blocks must go only to servers that are in use and run, and none of those may have changed its site. */
static bool can_fit_to(const struct hint *h, file_id_t ino, struct map_layout now, const struct map *to)
{
	const struct map *newest = catalog_map(h->catalog);
	uint16_t site[SLOTS];

	map_fit_sites(to, ino, now.site, site);
	FOR_EACH_CORE(to, s)
	{
		const struct map_server *was = map_find_server(now.map, s->id);

		if (map_layout_brings(ino, now, (struct map_layout){to, site}, s) &&
		    (!map_find_server(newest, s->id) || !space_heard(h, s->id) ||
		     (was && was->site != s->site && map_layout_uses(now, s->id))))
			return false;
	}
	return site[0] && map_allows(newest, ino, site);
}

/* The version of the map of rule 2; 0: there is none. */
static uint64_t find_relief(struct hint *h, file_id_t ino, struct map_layout now, uint16_t site)
{
	uint64_t found = 0;

	for (uint64_t v = catalog_map(h->catalog)->version; v > now.map->version && !found; v--) {
		struct map *to = NULL;

		if (catalog_map_get(h->catalog, v, &to) < 0)
			break;
		if (has_further_disk(to, now.map, site) && !fills_full(h, ino, now, to) &&
		    can_fit_to(h, ino, now, to))
			found = v;
		map_free(to);
	}
	return found;
}

/* The version of the map to which the file is fitted; 0: it takes the usual step. */
static uint64_t choose(struct hint *h, const struct catalog_move *move, struct map_layout now,
                       const struct map *usual)
{
	const struct map *newest = catalog_map(h->catalog);
	const uint16_t full = fills_full(h, move->ino, now, usual);
	const uint64_t relief = full ? find_relief(h, move->ino, now, full) : 0;
	uint16_t site[SLOTS];

	map_fit_sites(usual, move->ino, now.site, site);
	if (move->from != move->to && !slots_in_site(site, move->to))
		return 0; /* the leader has passed over the map's site, which is full or down */
	if (relief)
		return relief;
	if (full && has_further_disk(newest, usual, full) && can_fit_to(h, move->ino, now, newest))
		return newest->version;
	return uses_full(h, now) && can_fit_to(h, move->ino, now, usual) ? usual->version : 0;
}

void route_around_full(struct hint *h, struct catalog_move *move)
{
	struct map *by = NULL, *usual = NULL;
	struct catalog_inode i;
	uint64_t version = 0;
	bool any = false;

	for (const struct sess *s = h->leader->sessions.table; s; s = s->hh.next)
		any |= s->was_full;
	if (!any || move->from == 0 || catalog_level(h->catalog) < LEVEL_MOVE_REFUSED ||
	    !catalog_inode(h->catalog, move->ino, &i))
		return;
	if (catalog_map_get(h->catalog, i.fields.map, &by) == 0 &&
	    catalog_map_get(h->catalog, move->map, &usual) == 0)
		version = choose(h, move, (struct map_layout){by, INODE_SLOTS(by, &i.fields)}, usual);
	map_free(by);
	map_free(usual);
	if (!version)
		return;
	move->from = move->to = SITE_FITTED;
	move->map = version;
}
