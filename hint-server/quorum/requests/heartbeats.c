/* Heartbeats, which any hint server may relay. A heartbeat is answered after a round in which a majority
 * confirmed the term, so that a leader that was replaced keeps nobody alive (trap A10). The answer renews the
 * session and its shared leases, and repeats its outstanding recalls. */
#include "common/base/mem.h"
#include "hint-server/quorum/requests/private.h"

#define BEATS_MAX 4096
#define HEARTBEAT_RECALLS_MAX 512

struct queued_beat {                    /* a heartbeat that waits for its round */
	struct queued_beat *next, *prev;
	server_id_t from, via;
	uint64_t id, round, commit;
	struct beat beat;
};

static void answer(struct hint *h, const struct queued_beat *b, enum status status, struct sess *s)
{
	uint8_t recalls[HEARTBEAT_RECALLS_MAX * RECALL_RECORD_BYTES], hints[HINT_LIST_BYTES_MAX];
	struct msg m = {.type = MSG_TYPE_heartbeat_reply};
	struct msg_heartbeat_reply *r = &m.heartbeat_reply;
	struct msg to = {.src = b->from, .via = b->via, .id = b->id};

	r->status = (uint16_t)status;
	r->session = b->beat.hb.session;
	r->nonce = b->beat.hb.nonce;
	r->term = h->leader->term;
	r->map = catalog_map(h->catalog)->version;
	r->policy = status == STATUS_OK || status == STATUS_FENCED ? catalog_policy(h->catalog).number : 0;
	r->compress = catalog_policy(h->catalog).compress;
	r->links = (uint8_t)catalog_policy(h->catalog).links;
	r->scrub_every = catalog_policy(h->catalog).time[POLICY_SCRUB_EVERY].seconds;
	if (s) {
		unsigned n = lease_recalls(h, s, recalls, HEARTBEAT_RECALLS_MAX);
		nsec_t promise = lease_drain_promise(h, b->beat.arrived);

		r->timeline = catalog_timeline(h->catalog).id;
		r->applied = catalog_applied(h->catalog);
		r->session_ms = (uint32_t)(h->node.session_timeout / NSEC_MSEC);
		r->shared_ms = (uint32_t)(promise / NSEC_MSEC);
		r->recalls = (struct span){recalls, n * RECALL_RECORD_BYTES};
		r->hints = members_tell(h, b->beat.hb.hints, hints);
		r->exports = catalog_projects(h->catalog).exports;
		r->settings = catalog_settings(h->catalog);
		sess_renew(h, s, b->beat.arrived);
		leases_renew(h, s, b->beat.arrived);
	}
	relay_reply(h, &m, &to);
}

/* True if a recall is overdue: heartbeats get no answer then, and the session lapses (trap B3). A request that
 * waits for the lease ends it. If there is none any more, the server would stay fenced with all its files for
 * as long as it cannot give back this one. The same goes for a member of a project that was removed. */
static bool is_shut_out(struct hint *h, struct sess *s)
{
	if (!lease_overdue(h, s) && catalog_project_lives(h->catalog, s->project))
		return false;
	if (sess_lapsed(h, s))
		sess_end(h, s);
	return true;
}

/* The heartbeat's round is confirmed: answers it. False: the answer has to wait. */
static bool judge(struct hint *h, const struct queued_beat *b)
{
	struct catalog_session c;
	struct sess *s = sess_find(h, b->beat.hb.session);
	const enum status refusal = timeline_judge_beat(h, b->from, &b->beat.hb);

	if (refusal != STATUS_OK) {
		timeline_note_refused(h, b->from, b->beat.hb.kind, refusal);
		answer(h, b, refusal, NULL);
		return true;
	}
	if (!catalog_session(h->catalog, b->beat.hb.session, &c) || c.server != b->from || !s) {
		answer(h, b, STATUS_NO_SESSION, NULL);
		return true;
	}
	sess_heard(h, s, &b->beat);
	if (s->ending || is_shut_out(h, s))
		return true;
	if (evidence_outvoted(h, s->server)) {
		answer(h, b, STATUS_FENCED, NULL);
		return true;
	}
	if (s->kind == SERVER_CORE && !positions_note(h, &c, &b->beat))
		return false;
	if (sess_lapsed(h, s)) { /* revived */
		hint_retry(h, RETRY_ALL);
		repairs_look_again(h);
	}
	if (lease_drain_lapses(h))
		return false; /* the next leader does */
	answer(h, b, STATUS_OK, s);
	duplicates_heard(h, s, b->beat.hb.nonce, b->beat.arrived);
	return true;
}

static void beat_free(struct hint *h, struct queued_beat *b)
{
	CHECK(h->leader->requests.n_beats > 0);
	DL_DELETE(h->leader->requests.beats, b);
	h->leader->requests.n_beats--;
	mem_free(b);
}

void beats_arrive(struct hint *h, const struct msg *m)
{
	struct queued_beat *b, *old, *tmp;

	/* of each server only the newest heartbeat needs an answer */
	DL_FOREACH_SAFE(h->leader->requests.beats, old, tmp)
		if (old->from == m->src && old->beat.hb.nonce == m->heartbeat.nonce)
			return;
	if (h->leader->requests.n_beats == BEATS_MAX)
		beat_free(h, h->leader->requests.beats);
	b = mem_new(sizeof(*b));
	b->from = m->src;
	b->via = m->via;
	b->id = m->id;
	b->beat.arrived = hint_now(h);
	b->beat.hb = m->heartbeat;
	b->beat.knows = m->knows;
	b->beat.clock_ahead = clock_ahead(h, m->heartbeat.wall);
	b->round = leader_join_round(h);
	b->commit = voter_commit(h->voter);
	DL_APPEND(h->leader->requests.beats, b);
	h->leader->requests.n_beats++;
}

void beats_run(struct hint *h)
{
	struct queued_beat *b, *tmp;

	if (!h->leader->ready || timeline_pending(h))
		return;
	DL_FOREACH_SAFE(h->leader->requests.beats, b, tmp) {
		if (b->round > h->leader->reads.confirmed || catalog_applied(h->catalog) < b->commit)
			break;
		if (judge(h, b))
			beat_free(h, b);
	}
	positions_log(h);
}

void beats_drop(struct hint *h, bool tell)
{
	while (h->leader->requests.beats) {
		if (tell)
			answer(h, h->leader->requests.beats, STATUS_NOT_LEADER, NULL);
		beat_free(h, h->leader->requests.beats);
	}
}
