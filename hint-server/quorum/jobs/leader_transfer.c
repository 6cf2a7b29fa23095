/* Which voter can take over the leadership, and when this server must hand over because of its disk.
 *
 * A leader applies only what its own log has stored. If its disk hangs, the others still store and
 * acknowledge, raft commits, and everybody hears a leader that is alive. But nobody gets an answer, and
 * all sessions lapse. So it hands over once the others have had something for a while that its own disk
 * has not. */
#include "common/base/trace.h"
#include "hint-server/quorum/state.h"

#define BEHIND_MAX (900 * NSEC_MSEC) /* as long as changes wait for a new leader: grace.c */
#define LED_MIN (2 * NSEC_SEC)  /* keeps leaders from changing all the time when all disks are slow */
#define LAG_MAX 2048            /* a voter with no more entries missing counts as up to date */

static bool can_lead(const struct hint *h, const struct hint_voter *v)
{
	return v->vote && !v->self && hint_hears(h, v) && !hint_is_new(h, v) &&
	       voter_match(h->voter, v->id) + LAG_MAX >= voter_last(h->voter) &&
	       (!h->jobs.retire.until || hint_is_there(h, v));
}

bool leader_transfer_possible(const struct hint *h)
{
	FOR_EACH_VOTER(h, v)
		if (can_lead(h, v) && v->reserve <= RESERVE_LOW)
			return true;
	return false;
}

static bool is_better(const struct hint *h, const struct hint_voter *v, const struct hint_voter *than)
{
	if (v->goal != than->goal && (v->goal == HINT_GOAL_VOTE || than->goal == HINT_GOAL_VOTE))
		return v->goal == HINT_GOAL_VOTE;
	if (v->reserve != than->reserve)
		return v->reserve < than->reserve;
	return voter_match(h->voter, v->id) > voter_match(h->voter, than->id);
}

void leader_transfer(struct hint *h, uint16_t site, enum reserve worst)
{
	const struct hint_voter *best = NULL;

	FOR_EACH_VOTER(h, v)
		if (can_lead(h, v) && v->reserve <= worst && (!site || hint_voter_site(h, v) == site) &&
		    (!best || is_better(h, v, best)))
			best = v;
	if (!best)
		return;
	TRACE("hint.hands_over to", best->id, 0, 0, 0);
	lease_drain_say(h);
	voter_hand_over(h->voter, best->id);
}

/* At once, since this server applies nothing and answers no heartbeats. */
void leader_transfer_if_full(struct hint *h)
{
	if (reserve_of(h) == RESERVE_NONE && !reserve_busy(h))
		leader_transfer(h, 0, RESERVE_LOW);
}

nsec_t stalled_log_tick(struct hint *h, nsec_t now)
{
	struct stalled_log *b = &h->leader->jobs.stalled;
	uint64_t stored = voter_applicable(h->voter);
	nsec_t due;

	if (stored >= b->index)
		*b = (struct stalled_log){voter_commit(h->voter), now};
	if (stored >= b->index)
		return NSEC_NEVER;
	due = MAX(b->since + BEHIND_MAX, h->leader->since + LED_MIN);
	if (now < due)
		return due;
	b->since = now;
	leader_transfer(h, 0, RESERVE_LOW);
	return now + BEHIND_MAX;
}
