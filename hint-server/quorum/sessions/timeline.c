/* A catalog that was formatted anew, or put back from a copy, gives out file numbers for which core servers
 * still have blocks, and calls files deleted that were made later (trap A16).
 *
 * Each answer to a heartbeat names the committed state, (timeline, index), and servers show the newest one that
 * they have seen. A confirmed leader has applied everything that was ever committed, so it refuses a server
 * whose state it has not gone through. At any level it also refuses a disk that has been registered, but not
 * here, and a session that it has not given.
 *
 * A copy can only take over when all hint servers start. So a timeline begins when a process leads that has not
 * seen the log grow yet, and with the level that introduces timelines. Other changes of leader cost nothing. */
#include "hint-server/quorum/state.h"

#define REFUSED_SHOWN_FOR (3 * NSEC_SEC) /* a refused server asks several times a second */

/* The leader of the present term is running, and has begun a timeline before this command if it had to.
 * While it hands over, it names no leader, not even itself. */
void timeline_applied(struct hint *h, uint64_t term)
{
	h->sessions.timeline.continued |=
	    term == voter_term(h->voter) && (voter_leads(h->voter) || voter_leader(h->voter));
}

bool timeline_pending(const struct hint *h)
{
	return !h->sessions.timeline.continued && catalog_level(h->catalog) >= LEVEL_TIMELINES &&
	       !catalog_is_unused(h->catalog);
}

void timeline_lead(struct hint *h)
{
	struct msg op = {.type = MSG_TYPE_op_timeline};

	if (!timeline_pending(h))
		return;
	op.op_timeline = (struct msg_op_timeline){.slot = 0xffff, .timeline = timeline_new_id(h)};
	propose_own(h, &op);
}

/* --- who is refused --- */

static enum status judge_state(struct hint *h, uint64_t timeline, uint64_t applied)
{
	return !applied || catalog_went_through(h->catalog, timeline, applied) ? STATUS_OK
	                                                                       : STATUS_OLDER_CATALOG;
}

/* Trap A19. Its first message may be of a level that tells no state, so only the new state lets it in. */
static bool missed_restore(struct hint *h, const struct msg_op_session *op)
{
	struct catalog_server s;

	return !op->applied && catalog_server(h->catalog, op->server, &s) && s.flags & CATALOG_SERVER_ABSENT &&
	       (s.disk == op->disk || op->start > 1);
}

/* A core server counts its starts once it has been registered, and opens again only after it had a session. */
enum status timeline_judge_opening(struct hint *h, const struct msg_op_session *op)
{
	const bool core = op->kind == SERVER_CORE;

	if (core && (op->applied || op->start > 1 || op->seq > 1) &&
	    !catalog_knows_disk(h->catalog, op->server, op->disk))
		return STATUS_OTHER_CATALOG;
	if (op->applied && !catalog_last_session(h->catalog, op->server))
		return STATUS_OTHER_CATALOG;
	return missed_restore(h, op) ? STATUS_OLDER_CATALOG : judge_state(h, op->timeline, op->applied);
}

enum status timeline_judge_beat(struct hint *h, server_id_t server, const struct msg_heartbeat *hb)
{
	const session_id_t last = catalog_last_session(h->catalog, server);

	if (hb->session > last)
		return last ? STATUS_OLDER_CATALOG : STATUS_OTHER_CATALOG;
	return judge_state(h, hb->timeline, hb->applied);
}

/* Once a core server is refused, others that cannot hear this leader must not serve its files either. They stop
 * when their sessions lapse. */
static bool unjudged_core_serves(struct hint *h)
{
	const struct sess *s, *next;

	if (hint_now(h) >= h->sessions.timeline.core_refused_until)
		return false;
	HASH_ITER(hh, h->leader->sessions.table, s, next) {
		if (s->kind != SERVER_CORE || s->stats.session || sess_lapsed(h, s))
			continue;
		hint_wake(h, s->deadline);
		return true;
	}
	return false;
}

/* A session that is older than the timeline may have gone on in another one. */
bool timeline_holds_back(struct hint *h, session_id_t session)
{
	const struct sess *s = sess_find(h, session);
	struct catalog_session c;

	if (!s)
		return false;
	if (unjudged_core_serves(h))
		return true;
	if (s->stats.session)
		return false;
	return timeline_pending(h) ||
	       (catalog_session(h->catalog, session, &c) && c.index < catalog_timeline(h->catalog).first);
}

/* --- the status --- */

void timeline_note_refused(struct hint *h, server_id_t server, uint8_t kind, enum status why)
{
	struct timeline *t = &h->sessions.timeline;
	unsigned at = 0;

	for (unsigned i = 0; i < TIMELINE_REFUSED_MAX && t->refused[at].server != server; i++)
		if (t->refused[i].server == server || t->refused[i].at < t->refused[at].at)
			at = i;
	t->refused[at].server = server;
	t->refused[at].kind = kind;
	t->refused[at].why = why;
	t->refused[at].at = hint_now(h);
	if (kind == SERVER_CORE)
		t->core_refused_until = hint_now(h) + REFUSED_SHOWN_FOR;
}

static bool is_refused(const struct hint *h, unsigned i)
{
	const struct sess *s = sessions_of_server(h, h->sessions.timeline.refused[i].server);
	const nsec_t at = h->sessions.timeline.refused[i].at;

	return h->sessions.timeline.refused[i].server && hint_now(h) < at + REFUSED_SHOWN_FOR &&
	       !(s && s->stats.session && s->since > at);
}

bool timeline_refuses(const struct hint *h, server_id_t server)
{
	for (unsigned i = 0; i < TIMELINE_REFUSED_MAX; i++)
		if (h->sessions.timeline.refused[i].server == server)
			return is_refused(h, i);
	return false;
}
