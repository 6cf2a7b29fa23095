#include "hint-server/quorum/hint_private.h"

#define HEARD_WITHIN (1500 * NSEC_MSEC)
#define FIRST_HEARD_WITHIN (500 * NSEC_MSEC) /* by a new leader: two heartbeats */
#define UNREACHED_FOR (2 * NSEC_SEC) /* a connection is tried again within a second */

void evidence_reset(struct hint *h)
{
	h->evidence = (struct evidence){0};
	for (unsigned i = 0; i < h->config.voters; i++)
		h->evidence.voter[i].awaited_since = h->evidence.voter[i].in_time_at = hint_now(h);
}

void evidence_tick(struct hint *h, nsec_t now)
{
	h->evidence.own_disk = disk_oldest(h->disk, now);
	for (unsigned i = 0; h->leader && i < h->config.voters; i++) {
		const server_id_t id = h->config.voter[i].id;

		if (id == h->config.server) {
			evidence_unreached(h, &h->evidence.voter[i].unreached, evidence_own_unreached(h));
			continue;
		}
		if (voter_match(h->voter, id) < h->evidence.voter[i].awaited)
			continue;
		if (now - h->evidence.voter[i].awaited_since < DISK_HANGS_AFTER)
			h->evidence.voter[i].in_time_at = now;
		h->evidence.voter[i].awaited = voter_commit(h->voter);
		h->evidence.voter[i].awaited_since = now;
	}
}

void evidence_unreached(const struct hint *h, struct unreached *u, server_id_t server)
{
	if (u->server != server)
		*u = (struct unreached){server, hint_now(h)};
}

server_id_t evidence_own_unreached(const struct hint *h)
{
	for (unsigned i = 0; i < h->config.voters; i++)
		if (h->config.voter[i].id != h->config.server && !relay_direct(h, h->config.voter[i].id))
			return h->config.voter[i].id;
	return 0;
}

nsec_t evidence_log_stuck(const struct hint *h, unsigned i)
{
	const bool own = h->config.voter[i].id == h->config.server;
	const nsec_t stuck = own ? h->evidence.own_disk
	                   : h->leader ? hint_now(h) - h->evidence.voter[i].in_time_at : 0;

	return stuck >= DISK_HANGS_AFTER && !PLANTED(HINT_BUG_HEALTH_LOGS) ? stuck : 0;
}

server_id_t evidence_lasting(const struct hint *h, const struct unreached *u)
{
	return hint_now(h) - u->since >= UNREACHED_FOR ? u->server : 0;
}

bool evidence_alive(const struct hint *h, const struct sess *s)
{
	if (PLANTED(HINT_BUG_HEALTH_CONNECTED))
		return true;
	return s->heard_at && hint_now(h) - s->heard_at < HEARD_WITHIN &&
	       !relay_broke_since(h, s->server, s->since, s->heard_at);
}

bool evidence_complete(const struct hint *h)
{
	const struct sess *s, *next;

	HASH_ITER(hh, h->sessions, s, next)
		if (!s->heard_at && hint_now(h) - s->since < FIRST_HEARD_WITHIN)
			return false;
	return true;
}
