/* Liveness on the leader: one timer per session, fed by heartbeats (requests/heartbeats.c).
 *
 *   live --(T without an answered heartbeat)--> lapsed --(somebody needs what it has,--> ending
 *     ^                                           |       or a recall is overdue)
 *     +-------- a heartbeat revives it -----------+     ending: never answered again */
#include "common/base/mem.h"
#include "common/base/trace.h"
#include "hint-server/quorum/state.h"

struct sess *sess_find(struct hint *h, session_id_t id)
{
	struct sess *s;

	HASH_FIND(hh, h->leader->sessions.table, &id, sizeof(id), s);
	return s;
}

project_t sess_project(struct hint *h, session_id_t id)
{
	const struct sess *s = sess_find(h, id);

	return s ? s->project : 0;
}

struct sess *sess_add(struct hint *h, session_id_t id, server_id_t server, uint8_t kind)
{
	struct sess *s = sess_find(h, id);
	struct catalog_session known;

	if (!s) {
		s = mem_new(sizeof(*s));
		s->id = id;
		s->server = server;
		s->kind = kind;
		s->project = catalog_session(h->catalog, id, &known) ? known.project : 0;
		HASH_ADD(hh, h->leader->sessions.table, id, sizeof(s->id), s);
	}
	s->since = s->heard_at = hint_now(h);
	s->deadline = s->since + h->node.session_timeout;
	return s;
}

void sess_gone(struct hint *h, session_id_t id)
{
	struct sess *s = sess_find(h, id);

	if (!s)
		return;
	reclaim_grace_begin(h, id);
	HASH_DEL(h->leader->sessions.table, s);
	mem_free(s);
	hint_retry(h, RETRY_ALL);
}

bool sess_lapsed(const struct hint *h, const struct sess *s)
{
	return hint_now(h) >= s->deadline;
}

void sess_end(struct hint *h, struct sess *s)
{
	struct msg op = {.type = MSG_TYPE_op_session_end};

	if (s->ending)
		return;
	s->ending = true;
	if (sess_lapsed(h, s)) {
		h->sessions.expired++;
		h->sessions.expired_server = s->server;
	}
	TRACE("session.end id server", s->id, s->server, 0, 0);
	op.op_session_end.slot = 0xffff;
	op.op_session_end.ended = s->id;
	propose_own(h, &op);
}

void sessions_load(struct hint *h)
{
	struct catalog_session s = {0};

	while (catalog_session_next(h->catalog, s.id, &s))
		sess_add(h, s.id, s.server, s.kind)->heard_at = 0;
}

void sessions_drop(struct hint *h)
{
	struct sess *s, *next;

	HASH_ITER(hh, h->leader->sessions.table, s, next) {
		HASH_DEL(h->leader->sessions.table, s);
		mem_free(s);
	}
	positions_drop(h);
	reclaim_grace_drop(h);
}

/* This server slept, so others are not to blame for deadlines that passed meanwhile (trap B4). */
void sessions_shift(struct hint *h, nsec_t late)
{
	struct sess *s, *tmp;

	HASH_ITER(hh, h->leader->sessions.table, s, tmp)
		s->deadline += late;
	duplicates_shift(h, late);
}

/* --- what heartbeats tell --- */

void sess_heard(struct hint *h, struct sess *s, const struct beat *b)
{
	if (!s->stats.session)
		hint_retry(h, RETRY_ALL); /* requests may wait for this in space_told() */
	s->stats = b->hb;
	s->knows = b->knows;
	s->heard_at = MAX(s->heard_at, b->arrived);
	s->unreached = unreached_after(h, s->unreached, b->hb.unreached);
	s->clock_ahead = b->clock_ahead;
}

void sess_renew(struct hint *h, struct sess *s, nsec_t arrived)
{
	s->deadline = MAX(s->deadline, arrived + h->node.session_timeout);
}

const struct sess *sessions_of_server(const struct hint *h, server_id_t server)
{
	struct sess *s, *tmp;

	HASH_ITER(hh, h->leader->sessions.table, s, tmp)
		if (s->server == server && !s->ending)
			return s;
	return NULL;
}
