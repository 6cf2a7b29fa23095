/* Who stands for election, and when (Raft, section 5.2; Ongaro's dissertation, sections 4.2.3 and 9.6).
 *
 * libraft lets a follower stand after a random time between one election timeout and two, and who fails after
 * another one. When a site dies with the leader in it, all votes that are left may be needed: whoever stands
 * at the same time as another then fails with it, and meanwhile readers lose their leases. So here:
 * - a follower stands soon after the shortest timeout. That many may do so at once does little harm, for
 * - a pre-vote is a promise to wait for who asked; and of two who ask one another the one with the older log,
 *   or else the higher id, counts no pre-votes for itself. Votes that bind are asked for only behind them, so
 *   they rarely meet;
 * - who is refused, waited in vain, or knows more than who asked stands after a short random time.
 * All this moves timers and drops answers, as a network may. It ends after some times without a leader: who
 * cannot win must not keep others from it for ever. */
#include "hint-server/raft/voter_private.h"

#define STANDS_WITHIN 8       /* part of the election timeout, added to it */
#define GONE_WAIT_MS_MIN 10
#define GONE_WAIT_MS 150
#define SOON_MS_MIN 20
#define SOON_MS 100
#define PATIENCE_MS 250       /* getting votes takes two round trips, and a sync on either side */
#define TIMES 16

static unsigned draw(struct voter *v, unsigned min, unsigned spread)
{
	return min + (unsigned)(v->env->random(v->env) % spread);
}

/* Makes its timer run out in `ms`, if that is sooner. */
static void stand_in(struct voter *v, unsigned ms)
{
	unsigned due = (unsigned)(voter_now(v) - v->raft.election_timer_start) + ms;
	bool stands = v->raft.state == RAFT_CANDIDATE;
	unsigned *timeout = stands ? &v->raft.candidate_state.randomized_election_timeout
	                           : &v->raft.follower_state.randomized_election_timeout;

	*timeout = MIN(*timeout, due);
}

void voter_stand_soon(struct voter *v)
{
	unsigned *timeout = &v->raft.follower_state.randomized_election_timeout;
	unsigned shortest = v->config.election_ms;

	if (v->raft.state == RAFT_FOLLOWER && *timeout > shortest + shortest / STANDS_WITHIN)
		*timeout = shortest + (*timeout - shortest) / STANDS_WITHIN;
}

/* Does what libraft does when its timer runs out, only sooner: forgets the leader, so that others can get
 * this vote, and starts an election. */
void voter_leader_gone(struct voter *v)
{
	if (!v->running || v->raft.state != RAFT_FOLLOWER || !v->raft.follower_state.current_leader.id)
		return;
	v->raft.follower_state.current_leader.id = 0;
	v->raft.follower_state.randomized_election_timeout = draw(v, GONE_WAIT_MS_MIN, GONE_WAIT_MS);
	v->raft.election_timer_start = voter_now(v);
	voter_tell(v);
}

/* A leader gives up its term when it hears of a newer one: here of the next, which has no leader yet. */
void voter_resign(struct voter *v)
{
	struct raft_message m = {.type = RAFT_APPEND_ENTRIES_RESULT, .server_address = ""};
	struct raft_event e = {.type = RAFT_RECEIVE, .receive.message = &m};

	FOR_EACH_HINT(&v->members, member)
		if (member->id != v->config.self)
			m.server_id = member->id;
	if (!voter_leads(v) || !m.server_id)
		return;
	m.append_entries_result.term = v->raft.current_term + 1;
	if (voter_step(v, &e)) {
		voter_fail(v, ERR_CORRUPT, "raft could not give up a term");
		return;
	}
	if (v->raft.state == RAFT_FOLLOWER)
		stand_in(v, draw(v, GONE_WAIT_MS_MIN, GONE_WAIT_MS));
	voter_tell(v);
}

void voter_refused(struct voter *v)
{
	if (v->raft.state != RAFT_CANDIDATE || v->refused == TIMES)
		return;
	v->refused++;
	stand_in(v, draw(v, SOON_MS_MIN, SOON_MS));
}

/* Less than 0 if the candidate has the older log. */
static int log_cmp(const struct voter *v, const struct raft_request_vote *asks)
{
	uint64_t last = v->raft.last_stored, term = rlog_term_of(v->log, last);

	if (asks->last_log_term != term)
		return asks->last_log_term < term ? -1 : 1;
	return asks->last_log_index < last ? -1 : asks->last_log_index > last;
}

/* libraft refuses its vote until its own timer has run out. If all remaining votes are needed, the slowest
 * timer would decide. */
static void forget_silent_leader(struct voter *v)
{
	if (v->raft.state == RAFT_FOLLOWER &&
	    voter_now(v) >= v->raft.election_timer_start + v->config.election_ms)
		v->raft.follower_state.current_leader.id = 0;
}

void voter_asked(struct voter *v, const struct raft_request_vote *asks)
{
	bool follows = v->raft.state == RAFT_FOLLOWER;
	int cmp;

	forget_silent_leader(v);
	if (!asks->pre_vote || v->yields == TIMES || v->raft.state == RAFT_LEADER ||
	    (follows ? v->raft.follower_state.current_leader.id != 0 : !v->raft.candidate_state.in_pre_vote))
		return;
	cmp = log_cmp(v, asks);
	if (cmp < 0) {
		if (follows)
			stand_in(v, draw(v, 0, SOON_MS_MIN));
		return;
	}
	if (!follows && cmp == 0 && asks->candidate_id > v->config.self)
		return;
	v->yields++;
	v->yielded = !follows;
	v->patient_until = voter_now(v) + PATIENCE_MS;
	if (!follows)
		stand_in(v, draw(v, PATIENCE_MS, SOON_MS));
}

bool voter_counts(const struct voter *v, const struct raft_request_vote_result *r)
{
	return !(v->yielded && r->pre_vote) || r->term > v->raft.current_term + 1;
}
