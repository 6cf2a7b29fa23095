/* A follower that lost its log while the leader stayed.
 *
 * A leader of libraft (0.22.1) takes what a follower acknowledged for stored until its term ends, and
 * refusals that contradict this for late ones: a follower with a new directory would not get an entry again
 * until another leader is elected or the log is trimmed. So here entries are sent that begin where its log
 * ends, in place of libraft's own, until it has all that it once acknowledged. A refusal that was only late
 * begins this, too, for one answer.
 *
 * Meanwhile libraft counts it as one that stores those entries. No harm: all that it acknowledged counted
 * already, and it helps to elect nobody before it has what the leader has (rejoin.h). */
#include "hint-server/raft/voter_private.h"

#define ENTRIES_AT_ONCE 1024

bool voter_refills(const struct voter *v, uint64_t id)
{
	const struct peer_state *p = voter_peer(v, id);

	return voter_leads(v) && p->lost_in == v->raft.current_term;
}

static void send_from(struct voter *v, uint64_t id, uint64_t index, uint64_t entries)
{
	struct raft_message m = {.type = RAFT_APPEND_ENTRIES, .server_id = id};

	m.append_entries.term = v->raft.current_term;
	m.append_entries.prev_log_index = index;
	m.append_entries.leader_commit = v->raft.commit_index;
	m.append_entries.n_entries = (unsigned)entries;
	voter_post_append(v, &m);
}

void voter_refill(struct voter *v, uint64_t id, bool now)
{
	struct peer_state *p = voter_peer(v, id);
	nsec_t time = v->env->now(v->env);
	uint64_t base = rlog_base(v->log);

	if (!now && time - p->refilled < v->config.election_ms * NSEC_MSEC) {
		send_from(v, id, MAX(p->has, base), 0);
		return;
	}
	p->refilled = time;
	if (p->has < base)
		v->ops->wants_snapshot(v->ctx, (server_id_t)id, v->raft.trail.snapshot.index);
	else
		send_from(v, id, p->has, MIN(rlog_last(v->log) - p->has, ENTRIES_AT_ONCE));
}

void voter_answered(struct voter *v, const struct raft_message *m)
{
	const struct raft_append_entries_result *r = &m->append_entries_result;
	struct peer_state *p = voter_peer(v, m->server_id);
	bool refills = voter_refills(v, m->server_id);
	uint64_t had = p->has;
	raft_index match;

	if (!voter_leads(v) || r->term != v->raft.current_term ||
	    raft_match_index(&v->raft, m->server_id, &match) || r->rejected > match ||
	    (!refills && r->rejected == 0))
		return;
	p->has = r->rejected ? r->last_log_index : MAX(had, r->last_log_index);
	p->lost_in = p->has < match ? r->term : 0;
	if (p->lost_in && (!refills || p->has > had))
		voter_refill(v, m->server_id, true);
}
