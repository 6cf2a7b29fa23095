/* Evidence that a server works, beyond a session that has not expired. */
#include "hint-server/quorum/state.h"

#define HEARD_WITHIN (1500 * NSEC_MSEC)
#define FIRST_HEARD_WITHIN (500 * NSEC_MSEC) /* by a new leader: two heartbeats */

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

	HASH_ITER(hh, h->leader->sessions.table, s, next)
		if (!s->heard_at && hint_now(h) - s->since < FIRST_HEARD_WITHIN)
			return false;
	return true;
}
