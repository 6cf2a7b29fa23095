/* Evidence that a server works, beyond a session that has not expired. */
#include "hint-server/quorum/state.h"

#include <sys/stat.h>

#define HEARD_WITHIN (1500 * NSEC_MSEC)
#define FIRST_HEARD_WITHIN (500 * NSEC_MSEC) /* by a new leader: two heartbeats */

bool evidence_alive(const struct hint *h, const struct sess *s)
{
	return s->heard_at && hint_now(h) - s->heard_at < HEARD_WITHIN &&
	       !relay_broke_since(h, s->server, s->since, s->heard_at);
}

bool evidence_complete(const struct hint *h)
{
	const struct sess *s, *next;

	HASH_ITER(hh, h->leader->sessions.table, s, next)
		if (!s->heard_at && hint_now(h) - s->since < FIRST_HEARD_WITHIN)
			return false;
	return true;
}

bool hint_knows_sessions(struct hint *h)
{
	return h->leader->elected && h->leader->ready && evidence_complete(h);
}

bool evidence_silent(const struct hint *h, const struct map_server *core, nsec_t lasting)
{
	const struct sess *s = sessions_of_server(h, core->id);

	if (!s || s->stats.disk_ms * NSEC_MSEC >= MAX(DISK_HANGS_AFTER, lasting))
		return true;
	/* A new leader need not wait for a site that it did not hear as a follower either. */
	if (!s->heard_at && links_deaf(h, core->site) && !links_in_doubt(h, core->site))
		return true;
	return hint_now(h) - MAX(s->heard_at, s->since) >= lasting;
}

bool evidence_site_silent(const struct hint *h, uint16_t site, nsec_t lasting)
{
	const struct map *map = catalog_map(h->catalog);

	for (unsigned i = 0; i < map->servers; i++)
		if (map->server[i].site == site && !evidence_silent(h, &map->server[i], lasting))
			return false;
	return true;
}

struct silence {
	const struct hint *h;
	const struct map *map;
};

static bool is_silent(const void *ctx, server_id_t id)
{
	const struct silence *s = ctx;

	return evidence_silent(s->h, map_find_server(s->map, id), HEARD_WITHIN);
}

bool evidence_can_release(struct hint *h, const struct catalog_inode *i)
{
	const struct sess *s = sess_find(h, i->holder);
	struct catalog_layout file;

	if (!s || s->ending || sess_lapsed(h, s) || hint_now(h) - MAX(s->heard_at, s->since) >= HEARD_WITHIN ||
	    evidence_outvoted(h, s->server))
		return false;
	if (!S_ISREG(i->fields.mode) || !catalog_layout(h->catalog, i, &file))
		return true;
	return slot_sets_contain(slots_left((struct map_layout){file.map, file.site}, is_silent,
	                                    &(struct silence){h, file.map}), file.quorums);
}

bool evidence_outvoted(struct hint *h, server_id_t server)
{
	const uint16_t verdict = catalog_policy(h->catalog).verdict;
	struct catalog_server s;

	return verdict && catalog_server(h->catalog, server, &s) && s.site != verdict &&
	       map_site_servers(catalog_map(h->catalog), s.site) > 0;
}
