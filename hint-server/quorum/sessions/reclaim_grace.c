/* Files whose holder is absent. Anybody who opens such a file gets it at once. If nobody does, its holder
 * should not lose what it has buffered and locked: after a cut it comes back and reclaims its files, and
 * its programs have only waited. So the background recovers these files only after `recover_after`, or
 * soon after their holder is back without having reclaimed them.
 *
 * The catalog knows a server's session and the last ones before it. When a session ended is known from
 * what this leader saw, or is counted from the beginning of its leadership. */
#include "common/base/mem.h"
#include "hint-server/quorum/state.h"

#define ABSENT_MAX 1024
#define RECLAIM_TIMEOUTS 2 /* session lengths within which a server that is back reclaims its files */

struct absent {
	session_id_t id;
	nsec_t since;
	UT_hash_handle hh;
};

void reclaim_grace_drop(struct hint *h)
{
	struct absent *a, *tmp;

	HASH_ITER(hh, h->leader->sessions.absent, a, tmp) {
		HASH_DEL(h->leader->sessions.absent, a);
		mem_free(a);
	}
}

static void note_absent(struct hint *h, session_id_t id, nsec_t since)
{
	struct absent *a;

	HASH_FIND(hh, h->leader->sessions.absent, &id, sizeof(id), a);
	if (a)
		return;
	if (HASH_COUNT(h->leader->sessions.absent) >= ABSENT_MAX) {
		a = h->leader->sessions.absent; /* the oldest */
		HASH_DEL(h->leader->sessions.absent, a);
		mem_free(a);
	}
	a = mem_new(sizeof(*a));
	a->id = id;
	a->since = since;
	HASH_ADD(hh, h->leader->sessions.absent, id, sizeof(a->id), a);
}

void reclaim_grace_begin(struct hint *h, session_id_t id)
{
	note_absent(h, id, hint_now(h));
}

void reclaim_grace_spent(struct hint *h, session_id_t id)
{
	note_absent(h, id, hint_now(h) - h->config.recover_after);
}

static bool find_follower(struct hint *h, session_id_t ended, session_id_t *now)
{
	struct catalog_server s = {0};

	while (catalog_server_next(h->catalog, s.id, &s)) {
		for (unsigned i = 0; i < CATALOG_ENDED_MAX; i++) {
			if (s.ended[i] == ended) {
				*now = s.session;
				return true;
			}
		}
	}
	return false;
}

/* The present session of the server that had this ended one, or 0; false: it has had many others since.
 * Called for thousands of files in a row, mostly of the same dead holder. */
static bool followed_by(struct hint *h, session_id_t ended, session_id_t *now)
{
	struct followed *f = &h->leader->sessions.followed;

	if (f->ended != ended || f->applied != catalog_applied(h->catalog)) {
		f->now = 0;
		f->found = find_follower(h, ended, &f->now);
		f->ended = ended;
		f->applied = catalog_applied(h->catalog);
	}
	*now = f->now;
	return f->found;
}

/* When the session's files may be recovered, whether its server is back or not. */
static nsec_t until(struct hint *h, session_id_t id)
{
	const struct sess *s = sess_find(h, id);
	const struct absent *a;

	HASH_FIND(hh, h->leader->sessions.absent, &id, sizeof(id), a);
	return (s ? s->deadline : a ? a->since : h->leader->since) + h->config.recover_after;
}

nsec_t reclaim_grace_left(struct hint *h, session_id_t id)
{
	return reclaim_grace_over(h, id) ? 0 : MAX(until(h, id) - hint_now(h), 0);
}

bool reclaim_grace_over(struct hint *h, session_id_t id)
{
	const struct sess *s = sess_find(h, id);
	session_id_t next = 0;

	if (s)
		return sess_lapsed(h, s) && hint_now(h) >= until(h, id);
	if (!followed_by(h, id, &next) || hint_now(h) >= until(h, id))
		return true;
	s = next ? sess_find(h, next) : NULL;
	return s && !sess_lapsed(h, s) &&
	       hint_now(h) >= s->since + RECLAIM_TIMEOUTS * h->node.session_timeout;
}
