/* What a move means for a file: where it lies afterwards, which servers get blocks, and what may lag meanwhile.
 *
 * With three sites one replica goes to another server or site. Any other file is *fitted* to a later map, and
 * may get more or fewer replicas (hint-server/catalog/placement/op_reshape.c).
 *
 * A fitting move need not wait for the repair of a server that it brings no block. That repair may need the
 * space that only the move frees (trap B18). Such a server is neither listed nor closed, so nothing changes on
 * it, and the release carries its marks over to the new layout. */
#include "access-server/volume/repair/work.h"
#include "common/topology/replica_marks.h"
#include "common/topology/stale_servers.h"

#define LOOKED_AT_MAX (1u << 20) /* stale blocks of a file */
#define CARRIED_MAX (1u << 17)   /* ... whose marks are carried over one by one */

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

/* The servers that the file has now, and keeps. With `filled`, only those that the move brings blocks. */
struct kept {
	bool *server;   /* as in the file's map */
	unsigned slots; /* of their sites */
};

static struct kept kept_find(const struct file *f, const struct move_plan *p, bool filled)
{
	const struct map *map = f->blocks.map;
	struct kept kept = {mem_new_array(map->servers, sizeof(*kept.server)), 0};

	for (unsigned k = 0; k < map->servers; k++) {
		const server_id_t id = map->server[k].id;

		kept.server[k] = map_layout_uses((struct map_layout){p->map, p->site}, id) &&
		                 (!filled || move_fills(f, p, map_find_server(p->map, id)));
		if (kept.server[k])
			kept.slots |= slots_in_site(f->blocks.site, map->server[k].site);
	}
	return kept;
}

/* True if one of these stale replicas is on such a server. */
static bool run_is_kept(const struct file *f, struct kept kept, struct stale_run run, uint64_t *looked)
{
	const struct map *map = f->blocks.map;
	server_id_t server[SLOTS];

	run.mask &= (uint8_t)kept.slots;
	for (uint64_t no = run.first; run.mask; no++) {
		if (++*looked > LOOKED_AT_MAX || map_place(map, f->blocks.site, f->ino, no, server) < 0)
			return true;
		for (unsigned i = 0; i < SLOTS; i++)
			if ((run.mask >> i & 1) && server[i] &&
			    kept.server[map_find_server(map, server[i]) - map->server])
				return true;
		if (no == run.last)
			break;
	}
	return false;
}

static bool lags_where_it_stays(const struct file *f, const struct move_plan *p, bool filled)
{
	const struct kept kept = kept_find(f, p, filled);
	uint64_t looked = 0;
	bool lags = false;

	for (unsigned k = 0; k < f->blocks.map->servers && !lags; k++)
		lags = kept.server[k] && lag_unsynced(f, f->blocks.map->server[k].id);
	for (unsigned k = 0; k < f->blocks.stale.n && !lags; k++)
		lags = run_is_kept(f, kept, f->blocks.stale.runs[k], &looked);
	mem_free(kept.server);
	return lags;
}

/* True if the file or one of its sites is left with fewer replicas, or the file with fewer sites. */
static bool shrinks(const struct file *f, const struct move_plan *p)
{
	for (unsigned k = 0; k < SLOTS && p->site[k]; k++)
		if (slots_count(slots_in_site(p->site, p->site[k])) <
		    slots_count(slots_in_site(f->blocks.site, p->site[k])))
			return true;
	return slots_count(slots_used(p->site)) < slots_count(slots_used(f->blocks.site)) ||
	       sites_count(p->site) < sites_count(f->blocks.site);
}

/* The slots of the new layout in whose sites nothing lags. */
static unsigned slots_without_lag(const struct file *f, const struct move_plan *p)
{
	unsigned slots = slots_used(p->site), lagging = 0;

	FOR_EACH_SLOT_SET(mask, stale_masks(&f->blocks.stale, 0, BLOCK_ATTR))
		lagging |= mask;
	for (const struct map_server *s = f->blocks.map->server;
	     s < f->blocks.map->server + f->blocks.map->servers; s++)
		if (lag_unsynced(f, s->id) || lagging & slots_in_site(f->blocks.site, s->site))
			slots &= ~slots_in_site(p->site, s->site);
	return slots;
}

/* A file that shrinks might give up current replicas and keep stale ones. So its sites without any lag have to
 * be a quorum. */
static bool may_carry(const struct file *f, const struct move_plan *p)
{
	if (!p->fitted || f->v->env->levels.cluster < LEVEL_MOVE_REFUSED)
		return false;
	return !shrinks(f, p) ||
	       slots_contain(slots_without_lag(f, p), quorums_usual((struct map_layout){p->map, p->site}));
}

bool move_carries(const struct file *f, const struct move_plan *p)
{
	return may_carry(f, p) && lags_where_it_stays(f, p, false);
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
		return lags_where_it_stays(f, &p, may_carry(f, &p));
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

/* --- the marks of the replicas that stay --- */

static bool mark_slots(const struct move_plan *p, struct stale_map *out, struct stale_run run)
{
	const unsigned used = slots_used(p->site);
	const slot_sets_t allowed = sites_distinct(p->site) ? slot_set(1) | slot_set(2) | slot_set(4)
	                                                    : slot_subsets(used) & (slot_sets_t)~slot_set(used);

	for (unsigned i = 0; i < SLOTS; i++)
		if ((run.mask >> i & 1) && stale_add(out, run.first, run.last, i, allowed) < 0)
			return false;
	return true;
}

/* A server that stays may get another slot of the block. */
static bool carry_block(const struct file *f, const struct move_plan *p, uint64_t no, unsigned mask,
                        struct stale_map *out)
{
	server_id_t now[SLOTS], then[SLOTS];
	unsigned slots = 0;

	if (map_place(f->blocks.map, f->blocks.site, f->ino, no, now) < 0 ||
	    map_place(p->map, p->site, f->ino, no, then) < 0)
		return false;
	for (unsigned i = 0; i < SLOTS; i++)
		if ((mask >> i & 1) && now[i])
			slots |= 1u << slot_of_server(then, now[i]);
	return mark_slots(p, out, (struct stale_run){no, no, (uint8_t)(slots & SLOTS_ALL)});
}

/* A run that is too long to be placed marks all slots of its sites. */
static bool carry_run(const struct file *f, const struct move_plan *p, struct stale_run run, uint64_t *left,
                      struct stale_map *out)
{
	unsigned slots = 0;

	if (run.last - run.first < *left) {
		*left -= run.last - run.first + 1;
		for (uint64_t k = 0; k <= run.last - run.first; k++)
			if (!carry_block(f, p, run.first + k, run.mask, out))
				return false;
		return true;
	}
	for (unsigned i = 0; i < SLOTS; i++)
		if ((run.mask >> i & 1) && f->blocks.site[i])
			slots |= slots_in_site(p->site, f->blocks.site[i]);
	return mark_slots(p, out, (struct stale_run){run.first, run.last, (uint8_t)slots});
}

bool move_carry_marks(const struct file *f, const struct move_plan *p, struct stale_map *out)
{
	const struct map_layout then = {p->map, p->site};
	uint64_t left = CARRIED_MAX;

	for (unsigned k = 0; k < f->blocks.stale.n; k++)
		if (!carry_run(f, p, f->blocks.stale.runs[k], &left, out))
			return false;
	for (const struct map_server *s = p->map->server; s < p->map->server + p->map->servers; s++) {
		const struct stale_run whole = {0, BLOCK_ATTR, (uint8_t)slots_in_site(p->site, s->site)};

		if (!whole.mask || !lag_unsynced(f, s->id))
			continue;
		if (!sites_distinct(p->site))
			stale_add_server(out, s->id);
		else if (!mark_slots(p, out, whole))
			return false;
	}
	return stale_drop_implied(out, then, f->ino);
}

bool move_weakens(const struct file *f, const struct move_plan *p, const struct stale_map *stale, uint64_t no)
{
	const struct replica_marks before = marks_of_map(f->blocks.site, &f->blocks.stale);
	const struct replica_marks after = marks_of_map(p->site, stale);
	server_id_t now[SLOTS], then[SLOTS];
	unsigned had, has;

	if (map_place(f->blocks.map, f->blocks.site, f->ino, no, now) < 0 ||
	    map_place(p->map, p->site, f->ino, no, then) < 0)
		return true;
	had = SLOTS_ALL & ~marks_behind(&before, no, now);
	has = SLOTS_ALL & ~marks_behind(&after, no, then);
	if (slots_contain(has, quorums_usual((struct map_layout){p->map, p->site})))
		return false;
	for (unsigned i = 0; i < SLOTS; i++)
		if ((had >> i & 1) && !(has >> slot_of_server(then, now[i]) & 1))
			return true;
	return false;
}

bool move_needs_block(const struct file *f, const struct move_plan *p, uint64_t no)
{
	const struct replica_marks marks = marks_of_map(f->blocks.site, &f->blocks.stale);
	server_id_t now[SLOTS], then[SLOTS];
	unsigned stays = 0, current;
	bool leaves = false;

	if (!p->shared || map_place(f->blocks.map, f->blocks.site, f->ino, no, now) < 0 ||
	    map_place(p->map, p->site, f->ino, no, then) < 0)
		return false;
	current = SLOTS_ALL & ~marks_behind(&marks, no, now);
	for (unsigned i = 0; i < SLOTS; i++) {
		if (!(current >> i & 1) || !now[i] || lag_unsynced(f, now[i]))
			continue;
		leaves |= slot_of_server(then, now[i]) == SLOTS;
		stays |= 1u << slot_of_server(then, now[i]);
	}
	return leaves && !slots_contain(stays & SLOTS_ALL, quorums_usual((struct map_layout){p->map, p->site}));
}
