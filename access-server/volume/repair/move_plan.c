/* What a move means for a file: where it lies afterwards, which servers get blocks, and what may lag meanwhile.
 *
 * With three sites one replica goes to another server or site. Any other file is *fitted* to a later map, and
 * may get more or fewer replicas (hint-server/catalog/placement/op_reshape.c). */
#include "access-server/volume/repair/work.h"

#define LOOKED_AT_MAX (1u << 20) /* stale blocks of a file */

bool move_plan(const struct file *f, struct move_plan *out)
{
	const uint16_t from = f->repair.to_move.from, to = f->repair.to_move.to;

	*out = (struct move_plan){.fitted = from == SITE_FITTED};
	out->map = maps_get(f->v, f->repair.to_move.map ? f->repair.to_move.map : f->inode.catalog.map);
	if (!out->map)
		return false;
	if (out->fitted) {
		map_fit_sites(out->map, f->ino, f->blocks.site, out->site);
		out->shared = true;
		out->k = out->map->version > f->blocks.map->version && out->site[0] ? 0 : SITES_WANTED;
		out->k = map_allows(f->v->rpc.newest, f->ino, out->site) ? out->k : SITES_WANTED;
		return true;
	}
	memcpy(out->site, f->blocks.site, sizeof(out->site));
	while (out->k < SITES_WANTED && f->blocks.site[out->k] != from)
		out->k++;
	if (out->k < SITES_WANTED)
		out->site[out->k] = to;
	out->shared = !sites_distinct(out->site) || !sites_distinct(f->blocks.site);
	if ((out->shared && from != to) || map_site_servers(out->map, to) == 0)
		out->k = SITES_WANTED; /* two replicas of a block cannot be on one server */
	if (!map_allows_site(out->map, f->ino, to) || !map_allows_site(f->v->rpc.newest, f->ino, to))
		out->k = SITES_WANTED;
	return true;
}

bool move_fills(const struct file *f, const struct move_plan *p, const struct map_server *s)
{
	if (!p->fitted)
		return s->site == f->repair.to_move.to;
	return map_layout_brings(f->ino, file_layout(f), (struct map_layout){p->map, p->site}, s);
}

/* --- what lags --- */

static bool site_stays(const struct file *f, struct map_layout then, uint16_t site)
{
	for (const struct map_server *s = f->blocks.map->server;
	     s < f->blocks.map->server + f->blocks.map->servers; s++)
		if (s->site == site && map_layout_uses(then, s->id))
			return true;
	return false;
}

/* True if one of these stale replicas is on a server that the file keeps. */
static bool run_stays(const struct file *f, struct map_layout then, struct stale_run run, uint64_t *looked)
{
	server_id_t server[SLOTS];

	for (unsigned i = 0; i < SLOTS; i++)
		if (!site_stays(f, then, f->blocks.site[i]))
			run.mask &= (uint8_t)~(1u << i);
	for (uint64_t no = run.first; run.mask; no++) {
		if (++*looked > LOOKED_AT_MAX ||
		    map_place(f->blocks.map, f->blocks.site, f->ino, no, server) < 0)
			return true;
		for (unsigned i = 0; i < SLOTS; i++)
			if ((run.mask >> i & 1) && map_layout_uses(then, server[i]))
				return true;
		if (no == run.last)
			break;
	}
	return false;
}

static bool lags_where_it_stays(const struct file *f, const struct move_plan *p)
{
	const struct map_layout then = {p->map, p->site};
	uint64_t looked = 0;

	for (unsigned k = 0; k < p->map->servers; k++)
		if (lag_unsynced(f, p->map->server[k].id) && map_layout_uses(then, p->map->server[k].id))
			return true;
	for (unsigned k = 0; k < f->blocks.stale.n; k++)
		if (run_stays(f, then, f->blocks.stale.runs[k], &looked))
			return true;
	return false;
}

bool move_others_lag(const struct file *f)
{
	const uint16_t from = f->repair.to_move.from, to = f->repair.to_move.to;
	struct move_plan p;

	if (stale_empty(&f->blocks.stale) && !f->blocks.unsynced_n)
		return false;
	if (!move_plan(f, &p))
		return true;
	if (p.fitted)
		return lags_where_it_stays(f, &p);
	if (p.shared)
		return true;
	for (unsigned k = 0; k < f->blocks.unsynced_n; k++) {
		const struct map_server *s = map_find_server(f->blocks.map, f->blocks.unsynced[k]);

		if (!s || s->site != from || (from == to && map_find_server(p.map, s->id)))
			return true;
	}
	return stale_masks(&f->blocks.stale, 0, BLOCK_ATTR) &
	       ~(slot_set(0) | slot_set(slots_in_site(f->blocks.site, from)));
}
