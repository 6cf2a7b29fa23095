/* Brings each hint server to its goal (common/topology/hint_list.h), one log entry at a time.
 *
 * An order is one entry, which sets the goals and adds new servers without a vote. So any later leader goes on
 * with it. The steps, of which the first that applies is next:
 *
 *   remove     a server without a vote that is to go, once other servers have had time to stop using it
 *   promote    once all that are to get a vote are proven and keep up, so that one vote becomes three at once
 *   hand over  if the leader is to lose its vote: libraft could not elect it again if that were interrupted
 *   demote     first those that do not count anyway; not before the CA's key has been passed on
 *
 * No vote changes unless a majority of the new voters counts. The job also records the first members, and the
 * addresses that servers report. */
#include "hint-server/catalog/certs.h"
#include "hint-server/quorum/state.h"

#include <stdio.h>

#define ASK_EVERY (100 * NSEC_MSEC)
#define ASK_AT_REST NSEC_SEC
#define ANSWER_COUNTS_FOR NSEC_SEC
#define NOTICE NSEC_SEC /* a commit and some heartbeats */

enum step { STEP_WAIT, STEP_APPEND, STEP_HAND_OVER };

void votes_order(struct hint *h, const struct hint_list *with_goals)
{
	h->leader->jobs.votes.ordered = *with_goals;
	hint_wake(h, hint_now(h));
}

/* --- whose vote would count --- */

/* Rounds ask only voters, and only while somebody needs one. Round 0 confirms nothing. */
static nsec_t ask(struct hint *h, nsec_t now, bool changing)
{
	struct votes *j = &h->leader->jobs.votes;
	struct msg m = {.type = MSG_TYPE_term_check, .term_check.term = h->leader->term};

	if (now >= j->ask_at || (changing && j->ask_at > now + ASK_EVERY)) {
		j->ask_at = now + (changing ? ASK_EVERY : ASK_AT_REST);
		FOR_EACH_VOTER(h, v) {
			m.dst = v->id;
			if (!v->self && (changing || !v->vote))
				relay_send(h, &m);
		}
	}
	return changing || hint_list_votes(voter_members(h->voter)) < h->node.voters.n ? j->ask_at : NSEC_NEVER;
}

static void raise_due(struct hint *h, nsec_t now)
{
	struct votes *j = &h->leader->jobs.votes;

	if (now < j->due_at)
		return;
	j->due = j->due_at && now < j->due_at + h->config.election_timeout ? j->due_next : voter_last(h->voter);
	j->due_next = voter_last(h->voter);
	j->due_at = now + h->config.election_timeout / 2;
}

/* NULL if its vote would count; otherwise the end of a sentence. */
static const char *flaw(const struct hint *h, const struct hint_voter *v)
{
	if (v->self)
		return NULL;
	if (hint_is_foreign(v))
		return "was formatted as a cluster of its own";
	if (!hint_is_there(h, v))
		return "is not heard";
	if (voter_match(h->voter, v->id) < h->leader->jobs.votes.due)
		return "is catching up";
	if (!v->proven || hint_now(h) - v->proven > ANSWER_COUNTS_FOR)
		return "has not confirmed that it is up to date";
	return NULL;
}

static enum step wait_for(const struct hint *h, const struct hint_voter *v, const char *because,
                          char why[VOTE_WHY_BYTES])
{
	uint64_t done, total;

	if (hint_is_there(h, v) && snapshots_progress(h->snapshots, v->id, &done, &total) && done < total)
		snprintf(why, VOTE_WHY_BYTES, "hint server %u has %" PRIu64 " %% of the catalog", v->id,
		         done * 100 / total);
	else
		snprintf(why, VOTE_WHY_BYTES, "hint server %u %s", v->id, because);
	return STEP_WAIT;
}

/* --- the next step --- */

static enum step turn_vote(const struct hint *h, const struct hint_voter *of, struct hint_list *next,
                           char why[VOTE_WHY_BYTES])
{
	const struct leases_term *leases = &h->leader->leases;
	const struct hint_voter *missing = NULL;
	unsigned count = 0;

	next->entry[hint_list_find(next, of->id) - next->entry].vote = !of->vote;
	FOR_EACH_VOTER(h, v) {
		if (!hint_list_has_vote(next, v->id))
			continue;
		if (flaw(h, v))
			missing = v;
		else
			count++;
	}
	if (missing && count <= hint_list_votes(next) / 2)
		return wait_for(h, missing, flaw(h, missing), why);
	if (!leases->grace_known && hint_now(h) < leases->grace_until) /* leases/grace.c */
		return wait_for(h, voters_self(h), "has only just become the leader", why);
	return STEP_APPEND;
}

/* Voters fetch the key from each other. The one that goes may be the last that has it. */
static enum step take_vote(const struct hint *h, const struct hint_voter *of, struct hint_list *next,
                           char why[VOTE_WHY_BYTES])
{
	struct catalog_tls tls;

	catalog_tls(h->catalog, &tls);
	if (tls.mode == TLS_OFF || of->ca_key == CA_KEY_LACKS || !hint_is_there(h, of))
		return turn_vote(h, of, next, why);
	FOR_EACH_VOTER(h, v)
		if (v->goal == HINT_GOAL_VOTE && v->ca_key != CA_KEY_HAS && hint_is_there(h, v))
			return wait_for(h, v, "has not stored the CA's key yet", why);
	return turn_vote(h, of, next, why);
}

static enum step hand_over(const struct hint *h, char why[VOTE_WHY_BYTES])
{
	const struct hint_voter *stays = voters_self(h);

	FOR_EACH_VOTER(h, v) {
		if (v->goal != HINT_GOAL_VOTE)
			continue;
		stays = v;
		if (flaw(h, v) || reserve_full(h, v))
			continue;
		(void)wait_for(h, voters_self(h), "hands over its leadership", why);
		return STEP_HAND_OVER;
	}
	return wait_for(h, stays, flaw(h, stays) ? flaw(h, stays) : "has no room for the catalog", why);
}

static bool drop_gone(const struct hint *h, struct hint_list *l)
{
	const bool noticed = hint_now(h) >= h->leader->jobs.votes.version_since + NOTICE;
	const unsigned n = l->n;

	l->n = 0;
	for (const struct hint_entry *e = l->entry; e < l->entry + n; e++)
		if (e->vote || e->goal != HINT_GOAL_GONE || !noticed)
			l->entry[l->n++] = *e;
	return l->n < n;
}

/* *next: the members in force, not all at their goals; with STEP_APPEND, those to come. */
static enum step next_step(const struct hint *h, struct hint_list *next, char why[VOTE_WHY_BYTES])
{
	const struct hint_voter *promote = NULL, *demote = NULL;

	snprintf(why, VOTE_WHY_BYTES, "the next step is being committed");
	if (drop_gone(h, next))
		return STEP_APPEND;
	FOR_EACH_VOTER(h, v) {
		if (v->vote && v->goal != HINT_GOAL_VOTE && (!demote || (flaw(h, v) && !flaw(h, demote))))
			demote = v;
		if (v->vote || v->goal != HINT_GOAL_VOTE)
			continue;
		if (flaw(h, v) || reserve_full(h, v))
			return wait_for(h, v, flaw(h, v) ? flaw(h, v) : "has no room for the catalog", why);
		promote = promote ? promote : v;
	}
	if (promote)
		return turn_vote(h, promote, next, why);
	if (!demote) {
		snprintf(why, VOTE_WHY_BYTES, "the other servers are being told");
		return STEP_WAIT;
	}
	return voters_self(h)->goal == HINT_GOAL_VOTE ? take_vote(h, demote, next, why) : hand_over(h, why);
}

bool votes_wait(const struct hint *h, char why[VOTE_WHY_BYTES])
{
	struct hint_list next = *voter_members(h->voter);

	if (!h->leader->ready || hint_list_arrived(&next))
		return false;
	(void)next_step(h, &next, why);
	return true;
}

/* --- appending --- */

static bool needs_recording(const struct hint *h)
{
	const struct hint_list *members = voter_members(h->voter);

	FOR_EACH_HINT(members, e)
		if (strcmp(e->addr, voters_find(h, e->id)->addr) != 0 || e->site != voters_find(h, e->id)->site)
			return true;
	return members->version == 0;
}

static void record(struct hint *h)
{
	struct hint_list next = *voter_members(h->voter);

	if (!next.origin)
		next.origin = timeline_new_id(h);
	for (struct hint_entry *e = next.entry; e < next.entry + next.n; e++) {
		memcpy(e->addr, voters_find(h, e->id)->addr, sizeof(e->addr));
		e->site = voters_find(h, e->id)->site;
	}
	(void)voter_change(h->voter, &next);
}

static void go_on(struct hint *h)
{
	struct hint_list next = *voter_members(h->voter);
	char why[VOTE_WHY_BYTES];

	switch (next_step(h, &next, why)) {
	case STEP_APPEND:
		(void)voter_change(h->voter, &next);
		break;
	case STEP_HAND_OVER:
		placement_give_up(h);
		break;
	case STEP_WAIT:
		break;
	}
}

nsec_t votes_tick(struct hint *h, nsec_t now)
{
	struct votes *j = &h->leader->jobs.votes;

	if (!h->leader->ready || catalog_level(h->catalog) < LEVEL_VOTES || h->leader->leases.drain.said)
		return NSEC_NEVER;
	raise_due(h, now);
	if (j->version != voter_members(h->voter)->version) {
		j->version = voter_members(h->voter)->version;
		j->version_since = now;
	}
	if (j->ordered.n) {
		if (voter_change(h->voter, &j->ordered))
			j->ordered.n = 0;
	} else if (needs_recording(h)) {
		record(h);
	} else if (!hint_list_arrived(voter_members(h->voter))) {
		go_on(h);
	}
	return ask(h, now, !hint_list_arrived(voter_members(h->voter)));
}
