/* What a server has seen of the catalog, and catalogs that it must not work with (trap A16).
 *
 * From LEVEL_TIMELINES on the leader decides, by the state that openings and heartbeats show
 * (quorum/sessions/timeline.c). An answer of a lower level is judged here, by what never goes back in one
 * catalog: the level, the term, and the number of a server's session.
 *
 * A refused server is fenced and sends no calls. It keeps its session and what it has seen, so it goes on when
 * the right catalog is back. */
#include "common/session/session_internal.h"

#include "common/base/trace.h"

static bool leader_judges(const struct msg *m)
{
	return !m->level || m->level >= LEVEL_TIMELINES;
}

/* Returns true. A leader that cannot know of the refusal would take the server for one that serves: it is shown
 * the state if there is one, and otherwise hears nothing until a hint server restarts. */
static bool refuse_here(struct session *s)
{
	s->refusal = STATUS_OLDER_CATALOG;
	if (s->seen.applied && s->env->levels.cluster < LEVEL_TIMELINES)
		levels_learn(&s->env->levels, LEVEL_TIMELINES);
	else
		s->silent = true;
	return true;
}

static bool refused_there(struct session *s, uint16_t status)
{
	if (status != STATUS_OTHER_CATALOG && status != STATUS_OLDER_CATALOG)
		return false;
	TRACE("session.refused status timeline applied", status, s->seen.timeline, s->seen.applied, 0);
	s->refusal = (enum status)status;
	s->unanswered = 0;
	return true;
}

bool seen_refuses_opening(struct session *s, const struct msg *m)
{
	const struct msg_r_session *r = &m->r_session;

	if (r->status != STATUS_OK || !r->given)
		return refused_there(s, r->status);
	if (!leader_judges(m) && (s->seen.applied || r->given <= s->seen.session))
		return refuse_here(s);
	/* Another catalog has ended this session. Its slots and leases are given up here, but not there. */
	if (r->given == s->before && s->config.kind != SERVER_CORE)
		return refuse_here(s);
	return false;
}

bool seen_refuses_beat(struct session *s, const struct msg *m, const struct session_nonce *n)
{
	const struct msg_heartbeat_reply *r = &m->heartbeat_reply;

	if (r->status != STATUS_OK && r->status != STATUS_NO_SESSION)
		return refused_there(s, r->status);
	return !leader_judges(m) && (n->showed_state || r->term < n->term) && refuse_here(s);
}

/* Within a session answers may overtake each other. A new session begins with whatever its catalog says. */
void seen_accept(struct session *s, const struct msg_heartbeat_reply *r)
{
	if (s->seen.session != s->id || r->applied > s->seen.applied) {
		s->seen.timeline = r->timeline;
		s->seen.applied = r->applied;
	}
	s->seen.session = s->id;
	s->seen.term = r->term;
	s->refusal = STATUS_OK;
	s->silent = false;
}

struct catalog_seen session_seen(const struct session *s)
{
	return s->seen;
}

enum status session_refusal(const struct session *s)
{
	return s->refusal;
}
