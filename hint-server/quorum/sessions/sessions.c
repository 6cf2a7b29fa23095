/* Liveness on the leader: one timer per session, fed by heartbeats that any hint server may relay. A
 * heartbeat is answered after a round in which a majority confirmed the term, so that a leader that was
 * replaced keeps nobody alive (trap A10).
 *
 *   live --(T without an answered heartbeat)--> lapsed --(somebody needs what it has,--> ending
 *     ^                                           |       or a recall is overdue)
 *     +-------- a heartbeat revives it -----------+     ending: never answered again */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/base/trace.h"
#include "hint-server/quorum/sessions/clock_skew.h"
#include "hint-server/quorum/hint_private.h"
#include "hint-server/quorum/sessions/disk_positions.h"

#define BEATS_MAX 4096

struct sess *sess_find(struct hint *h, session_id_t id)
{
	struct sess *s;

	HASH_FIND(hh, h->sessions, &id, sizeof(id), s);
	return s;
}

struct sess *sess_add(struct hint *h, session_id_t id, server_id_t server, uint8_t kind)
{
	struct sess *s = sess_find(h, id);

	if (!s) {
		s = mem_new(sizeof(*s));
		s->id = id;
		s->server = server;
		s->kind = kind;
		HASH_ADD(hh, h->sessions, id, sizeof(s->id), s);
	}
	s->since = s->heard_at = hint_now(h);
	s->deadline = s->since + h->config.session_timeout;
	if (kind == SERVER_CORE)
		repairs_look_again(h);
	return s;
}

void sess_gone(struct hint *h, session_id_t id)
{
	struct sess *s = sess_find(h, id);

	if (!s)
		return;
	absent_add(h, id);
	HASH_DEL(h->sessions, s);
	leftovers_of_session(h, s);
	h->dirty = true;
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
	TRACE("session.end id server", s->id, s->server, 0, 0);
	op.op_session_end.slot = 0xffff;
	op.op_session_end.ended = s->id;
	requests_internal(h, &op);
}

static bool refuses_some(struct hint *h, server_id_t server)
{
	struct catalog_refused r = {0};

	while (catalog_refused_next(h->catalog, &r))
		if (r.server == server)
			return true;
	return false;
}

/* Processes that were refused, since they came with the id of a live server, may try again. */
static void pardon(struct hint *h, server_id_t server)
{
	struct msg op = {.type = MSG_TYPE_op_identity};

	rivals_forget(h, server);
	op.op_identity.slot = 0xffff;
	op.op_identity.server = server;
	op.op_identity.what = IDENTITY_PARDON;
	order_propose(h, &op);
}

/* If the session has lapsed it is ended first: that entry comes before this one. */
enum status hint_forget(struct hint *h, server_id_t server, bool *pardoned)
{
	struct msg op = {.type = MSG_TYPE_op_forget};
	struct catalog_server known;
	const struct sess *s;
	enum status status;

	if (!h->leader || !h->ready)
		return STATUS_NOT_LEADER;
	*pardoned = refuses_some(h, server);
	if (*pardoned)
		pardon(h, server);
	status = catalog_can_forget(h->catalog, server);
	if (status != STATUS_OK && status != STATUS_BUSY)
		return status;
	if (catalog_server(h->catalog, server, &known) && known.kind == SERVER_CORE && !moves_done(h))
		return STATUS_NOT_EMPTY;
	s = sessions_of_server(h, server);
	if (s && !sess_lapsed(h, s))
		return STATUS_BUSY;
	if (s)
		sess_end(h, sess_find(h, s->id));
	if (!*pardoned)
		pardon(h, server);
	op.op_forget.slot = 0xffff;
	op.op_forget.server = server;
	order_propose(h, &op);
	return STATUS_OK;
}

void sessions_load(struct hint *h)
{
	struct catalog_session s = {0};

	while (catalog_session_next(h->catalog, s.id, &s))
		sess_add(h, s.id, s.server, s.kind)->heard_at = 0;
}

void sessions_clear(struct hint *h)
{
	struct beat *b, *next;

	leftovers_of_leadership(h);
	DL_FOREACH_SAFE(h->beats, b, next) {
		DL_DELETE(h->beats, b);
		mem_free(b);
	}
	h->n_beats = 0;
	shown_clear(h);
	absent_reset(h);
}

/* This server slept, so others are not to blame for deadlines that passed meanwhile (trap B4). */
void sessions_shift(struct hint *h, nsec_t late)
{
	struct sess *s, *tmp;

	HASH_ITER(hh, h->sessions, s, tmp) {
		s->deadline += late;
		if (s->shared_until)
			s->shared_until += late;
	}
	if (h->grace_until)
		h->grace_until += late;
	rivals_shift(h, late);
}

/* --- heartbeats --- */

static void answer(struct hint *h, const struct beat *b, enum status status, struct sess *s)
{
	uint8_t recalls[HEARTBEAT_RECALLS_MAX * RECALL_RECORD_BYTES];
	struct msg m = {.type = MSG_TYPE_heartbeat_reply};
	struct msg_heartbeat_reply *r = &m.heartbeat_reply;
	struct msg to = {.src = b->from, .via = b->via, .id = b->id};

	r->status = (uint16_t)status;
	r->session = b->hb.session;
	r->nonce = b->hb.nonce;
	r->term = h->leader_term;
	r->map = catalog_map(h->catalog)->version;
	if (s) {
		unsigned n = lease_recalls(h, s, recalls, HEARTBEAT_RECALLS_MAX);
		nsec_t promise = parting_promise(h, b->arrived);

		r->timeline = catalog_timeline(h->catalog).id;
		r->applied = catalog_applied(h->catalog);
		r->session_ms = (uint32_t)(h->config.session_timeout / NSEC_MSEC);
		r->shared_ms = (uint32_t)(promise / NSEC_MSEC);
		r->recalls = (struct span){recalls, n * RECALL_RECORD_BYTES};
		s->deadline = MAX(s->deadline, b->arrived + h->config.session_timeout);
		s->shared_until = MAX(s->shared_until,
		                      b->arrived + h->config.shared_timeout + h->shared_margin);
	}
	relay_reply(h, &m, &to);
}

/* True if a recall is overdue: heartbeats get no answer then, and the session lapses (trap B3). A request that
 * waits for the lease ends it. If there is none any more, the server would stay fenced with all its files for
 * as long as it cannot give back this one. */
static bool ignores_recall(struct hint *h, struct sess *s)
{
	if (!lease_overdue(h, s))
		return false;
	if (sess_lapsed(h, s))
		sess_end(h, s);
	return true;
}

/* The heartbeat's round is confirmed: answers it. False: the answer has to wait. */
static bool judge(struct hint *h, const struct beat *b)
{
	struct catalog_session c;
	struct sess *s = sess_find(h, b->hb.session);
	const enum status refusal = timeline_judge_beat(h, b->from, &b->hb);

	if (refusal != STATUS_OK) {
		timeline_note_refused(h, b->from, b->hb.kind, refusal);
		answer(h, b, refusal, NULL);
		return true;
	}
	if (!catalog_session(h->catalog, b->hb.session, &c) || c.server != b->from || !s) {
		answer(h, b, STATUS_NO_SESSION, NULL);
		return true;
	}
	h->dirty |= !s->stats.session; /* requests may wait for this in space_told() */
	s->stats = b->hb;
	s->knows = b->knows;
	s->heard_at = MAX(s->heard_at, b->arrived);
	evidence_unreached(h, &s->unreached, b->hb.unreached);
	s->clock_ahead = b->clock_ahead;
	if (s->ending || ignores_recall(h, s))
		return true;
	if (s->kind == SERVER_CORE && !shown_note(h, &c, b))
		return false;
	if (sess_lapsed(h, s)) { /* revived */
		h->dirty = true;
		repairs_look_again(h);
	}
	if (parting_lapses(h))
		return false; /* the next leader does */
	answer(h, b, STATUS_OK, s);
	rivals_heard(h, s, b->hb.nonce, b->arrived);
	return true;
}

static void beat_free(struct hint *h, struct beat *b)
{
	CHECK(h->n_beats > 0);
	DL_DELETE(h->beats, b);
	h->n_beats--;
	mem_free(b);
}

void beats_arrive(struct hint *h, const struct msg *m)
{
	struct beat *b, *old, *tmp;

	/* of each server only the newest heartbeat needs an answer */
	DL_FOREACH_SAFE(h->beats, old, tmp)
		if (old->from == m->src && old->hb.nonce == m->heartbeat.nonce)
			return;
	if (h->n_beats == BEATS_MAX)
		beat_free(h, h->beats);
	b = mem_new(sizeof(*b));
	b->from = m->src;
	b->via = m->via;
	b->id = m->id;
	b->arrived = hint_now(h);
	b->hb = m->heartbeat;
	b->knows = m->knows;
	b->clock_ahead = clock_ahead(h, m->heartbeat.wall);
	b->round = read_index_join(&h->reads);
	b->commit = voter_commit(h->voter);
	DL_APPEND(h->beats, b);
	h->n_beats++;
}

void beats_run(struct hint *h)
{
	struct beat *b, *tmp;
	bool blind = PLANTED(HINT_BUG_OLD_LEADER_ACKS);

	if (!h->ready || timeline_pending(h))
		return;
	DL_FOREACH_SAFE(h->beats, b, tmp) {
		if (!blind && (b->round > h->reads.confirmed ||
		               catalog_applied(h->catalog) < b->commit))
			break;
		if (judge(h, b))
			beat_free(h, b);
	}
	shown_log(h);
}

void beats_refuse(struct hint *h)
{
	const struct beat *b;

	DL_FOREACH(h->beats, b)
		answer(h, b, STATUS_NOT_LEADER, NULL);
}

/* --- what heartbeats tell --- */

const struct sess *sessions_of_server(const struct hint *h, server_id_t server)
{
	struct sess *s, *tmp;

	HASH_ITER(hh, h->sessions, s, tmp)
		if (s->server == server && !s->ending)
			return s;
	return NULL;
}
