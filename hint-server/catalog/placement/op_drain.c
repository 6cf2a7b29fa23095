/* Core servers enter the map and leave it: when they register, and at the operator's order.
 *
 * A drained server leaves the map at once, and nothing new is placed on it. Files that are placed by older
 * maps use it until their replicas have moved (rebalance.c), as long as it runs. It has sessions meanwhile
 * and afterwards, and may come back. The leader drains dead ones too (op_rebuild.c), and an operator's order
 * takes such a drain over. */
#include "common/topology/capacity.h"
#include "hint-server/catalog/classes.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"

static bool same_weight(const struct catalog *c, uint32_t now, uint32_t then)
{
	uint32_t gap = now > then ? now - then : then - now;

	if (catalog_level(c) >= LEVEL_LARGE_STORES && then < CAPACITY_MAX >> 30 && now >= CAPACITY_MAX >> 30)
		return false; /* disk grow, however little it adds */
	/* small changes of capacity need no new map */
	return gap <= then / 8;
}

static enum status map_enter(struct catalog *c, const struct server_record *s)
{
	const struct map_server *old = map_find_server(c->map, s->id);
	struct map_server now = {.id = s->id, .site = s->site, .weight = map_weight_of(s->total)};
	struct map *next;

	machine_load(c, s->id, now.machine);
	if (s->flags & CATALOG_SERVER_DRAINED)
		return STATUS_OK;
	if (old && old->site == s->site && strcmp(old->addr, s->addr) == 0 &&
	    same_weight(c, now.weight, old->weight) && strcmp(old->machine, now.machine) == 0)
		return STATUS_OK;
	if (!old && c->map->servers == SERVERS_MAX)
		return STATUS_NO_SPACE;
	memcpy(now.addr, s->addr, sizeof(s->addr));
	now.class = catalog_class(c, s->id);
	next = map_copy(c->map, c->map->servers + !old);
	map_put_server(next, &now);
	map_change(c, next);
	return STATUS_OK;
}

/* Counts sites with core servers, leaving out one server or one site; 0: none. */
static unsigned sites_with_servers(const struct map *m, server_id_t without, uint16_t site)
{
	unsigned n = 0;

	for (unsigned i = 0; i < m->sites; i++) {
		bool any = false;

		for (unsigned k = 0; k < m->servers; k++)
			any |= m->server[k].site == m->site[i].id && m->server[k].id != without;
		any &= m->site[i].id != site;
		n += any;
	}
	return n;
}

/* Below LEVEL_QUORUMS: true if the remaining servers can keep three replicas in as many sites as before. If
 * there are two sites, one of them has two replicas of a file. With a single server left there, these could not
 * move, now or by any later map. */
static bool keeps_three(const struct map *m, server_id_t id, uint16_t site)
{
	const struct map_server *leaving = map_find_server(m, id);
	unsigned before = sites_with_servers(m, 0, 0), left = 0, beside = 0;

	for (unsigned k = 0; k < m->servers; k++) {
		bool stays = m->server[k].id != id && m->server[k].site != site;

		left += stays;
		beside += stays && leaving && m->server[k].site == leaving->site;
	}
	if (before == SITES_WANTED - 1 && leaving && beside < SITES_WANTED - 1)
		return false;
	return left >= SITES_WANTED && sites_with_servers(m, id, site) >= MIN(before, (unsigned)SITES_WANTED);
}

struct map_safety catalog_safety_without(const struct catalog *c, server_id_t server, uint16_t site)
{
	struct map *m = map_without(c->map, server, site);
	const struct map_safety left = map_safety(m);

	map_free(m);
	return left;
}

static bool can_leave(const struct catalog *c, server_id_t server, uint16_t site, enum drain_word word)
{
	struct map_safety now, then;

	if (catalog_level(c) < LEVEL_QUORUMS)
		return keeps_three(c->map, server, site);
	now = map_safety(c->map);
	then = catalog_safety_without(c, server, site);
	if (word == DRAIN_CONFIRMED)
		return then.copies > 0;
	return then.sites == now.sites && then.machines == now.machines && then.copies == now.copies;
}

static void leave_map(struct catalog *c, const struct map_server *s)
{
	map_change(c, map_without(c->map, s->id, 0));
}

bool catalog_is_third_site(const struct catalog *c, uint16_t site)
{
	return map_has_four_copies(c->map) && map_site_servers(c->map, site) == 0;
}

/* A disk that is merely started in the witness's site must not draw a copy of every file to it. */
enum status map_register(struct catalog *c, struct server_record *s)
{
	const struct map_server *old = map_find_server(c->map, s->id);

	if (!catalog_is_third_site(c, s->site))
		return map_enter(c, s);
	s->flags |= CATALOG_SERVER_DRAINED;
	if (old) /* it has come back with a new disk, in another site */
		leave_map(c, old);
	return STATUS_OK;
}

bool catalog_drain_changes(uint8_t flags, enum drain_word word)
{
	if (word == DRAIN_UNDO)
		return flags & CATALOG_SERVER_DRAINED;
	return !(flags & CATALOG_SERVER_DRAINED) || flags & CATALOG_SERVER_GIVEN_UP;
}

enum status catalog_can_drain(struct catalog *c, server_id_t server, enum drain_word word)
{
	const bool drain = word != DRAIN_UNDO;
	struct server_record s;

	if (!server_load(c, server, &s) || s.kind != SERVER_CORE)
		return STATUS_NOT_FOUND;
	if (!catalog_drain_changes(s.flags, word))
		return STATUS_EXISTS;
	if (drain && map_find_server(c->map, server) &&
	    (!can_leave(c, server, 0, word) || catalog_project_needs(c, server, 0)))
		return STATUS_NO_SPACE;
	return STATUS_OK;
}

enum status catalog_can_drain_site(struct catalog *c, uint16_t site, enum drain_word word)
{
	const bool drain = word != DRAIN_UNDO;
	struct catalog_server s = {0};
	unsigned known = 0, others = 0;

	while (catalog_server_next(c, s.id, &s)) {
		if (s.kind != SERVER_CORE || s.site != site)
			continue;
		known++;
		others += catalog_drain_changes(s.flags, word);
	}
	if (known == 0)
		return STATUS_NOT_FOUND;
	if (others == 0)
		return STATUS_EXISTS;
	if (drain && (!can_leave(c, 0, site, word) || catalog_project_needs(c, 0, site)))
		return STATUS_NO_SPACE;
	return STATUS_OK;
}

enum status drain_server(struct catalog *c, server_id_t id, enum drain_word word, uint8_t mark)
{
	const struct map_server *at = map_find_server(c->map, id);
	const enum status status = catalog_can_drain(c, id, word);
	const bool drain = word != DRAIN_UNDO;
	struct server_record s;

	if (status != STATUS_OK || !server_load(c, id, &s))
		return status;
	s.flags &= (uint8_t)~(CATALOG_SERVER_DRAINED | SERVER_BY_LEADER);
	s.flags |= drain ? CATALOG_SERVER_DRAINED | mark : 0;
	if (drain && at)
		leave_map(c, at);
	else if (!drain && map_enter(c, &s) != STATUS_OK)
		return STATUS_NO_SPACE;
	if (!drain)
		policy_drain_undone(c);
	server_store(c, &s);
	rebuild_reset(c, id);
	return STATUS_OK;
}

enum status op_drain(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_drain *op = &m->op_drain;
	const enum drain_word word = !op->drain ? DRAIN_UNDO : op->confirmed ? DRAIN_CONFIRMED : DRAIN_SAFE;

	return drain_server(c, op->server, word, 0);
}
