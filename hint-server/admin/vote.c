/* distcloud vote: judges an order to change the votes. jobs/votes.c carries it out. */
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

#include <stdio.h>

static PRINTF(2, 3) bool refuse(char why[VOTE_WHY_BYTES], const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(why, VOTE_WHY_BYTES, fmt, ap);
	va_end(ap);
	return false;
}

/* --- how far it is --- */

/* VOTE_AGAIN: the catalog has other goals. */
static enum vote_answer progress(struct hint *h, const struct vote_wish *wish, unsigned n)
{
	enum vote_answer answer = VOTE_DONE;

	for (const struct vote_wish *w = wish; w < wish + n; w++) {
		const struct hint_entry *e = hint_list_find(&h->node.members.applied, w->id);

		if (!e && w->goal == HINT_GOAL_GONE && catalog_hint_removed(h->catalog, w->id))
			continue;
		if (!e || e->goal != w->goal)
			return VOTE_AGAIN;
		if (!hint_entry_arrived(e))
			answer = VOTE_UNDER_WAY;
	}
	return answer;
}

/* --- what is against it --- */

static bool replace_unfinished(struct hint_list *next, const struct vote_wish *wish, unsigned n,
                               char why[VOTE_WHY_BYTES])
{
	const struct hint_entry *unfinished = NULL;
	bool named = false;

	for (struct hint_entry *e = next->entry; e < next->entry + next->n; e++) {
		if (hint_entry_arrived(e))
			continue;
		unfinished = unfinished && !unfinished->vote ? unfinished : e;
		for (unsigned i = 0; i < n; i++)
			named |= wish[i].id == e->id;
		e->goal = e->vote ? HINT_GOAL_VOTE : HINT_GOAL_NO_VOTE;
	}
	return !unfinished || named ||
	       refuse(why, "another change of the votes is not finished: wait until distcloud status shows "
	              "none, or call it off with distcloud vote %s %u",
	              unfinished->vote ? "add" : "remove", unfinished->id);
}

static bool enter(struct hint *h, struct hint_list *next, const struct vote_wish *w, char why[VOTE_WHY_BYTES])
{
	struct catalog_server s;

	if (catalog_hint_removed(h->catalog, w->id))
		return refuse(why, "hint server %u was removed, and an id is never used again: format the "
		              "server with a new one", w->id);
	if (w->goal == HINT_GOAL_GONE)
		return refuse(why, "the cluster has no hint server %u; see distcloud server list", w->id);
	if (catalog_server(h->catalog, w->id, &s))
		return refuse(why, "a core or access server has the id %u: give the hint server an id of "
		              "its own", w->id);
	if (!w->addr || !w->addr[0] || strlen(w->addr) >= ADDR_TEXT_MAX)
		return refuse(why, "the cluster does not know where hint server %u listens: give the command a "
		              "configuration that has its section [hint %u]", w->id, w->id);
	FOR_EACH_VOTER(h, v)
		if (strcmp(v->addr, w->addr) == 0 && hint_is_there(h, v))
			return refuse(why, "hint server %u listens at %s already", v->id, v->addr);
	if (next->n == HINT_LIST_MAX)
		return refuse(why, "a cluster has %d hint servers at most: remove one first", HINT_LIST_MAX);
	hint_list_add(next, w->id, false, w->addr);
	return true;
}

static bool set_goals(struct hint *h, struct hint_list *next, const struct vote_wish *wish, unsigned n,
                      char why[VOTE_WHY_BYTES])
{
	for (const struct vote_wish *w = wish; w < wish + n; w++) {
		for (const struct vote_wish *other = wish; other < w; other++)
			if (other->id == w->id)
				return refuse(why, "hint server %u is named twice", w->id);
		if (w->goal == HINT_GOAL_GONE && catalog_hint_removed(h->catalog, w->id))
			continue;
		if (!hint_list_find(next, w->id) && !enter(h, next, w, why))
			return false;
		next->entry[hint_list_find(next, w->id) - next->entry].goal = w->goal;
	}
	return true;
}

/* A server that is to get a vote gets it only when it counts. */
static bool leaves_majority(const struct hint *h, const struct hint_list *next, char why[VOTE_WHY_BYTES])
{
	unsigned votes = 0, count = 0;
	server_id_t missing = 0;

	FOR_EACH_HINT(next, e) {
		const struct hint_voter *v = voters_find(h, e->id);

		if (e->goal != HINT_GOAL_VOTE)
			continue;
		votes++;
		if (!e->vote || (hint_is_there(h, v) && !hint_is_new(h, v) && !hint_log_stuck(h, v)))
			count++;
		else
			missing = e->id;
	}
	if (votes == 0)
		return refuse(why, "no vote would be left: use distcloud vote move to give the last one to "
		              "another server");
	return count > votes / 2 ||
	       refuse(why, "only %u of %u votes would count, and %u are needed: bring hint server %u back "
	              "first, or remove that one", count, votes, votes / 2 + 1, missing);
}

enum vote_answer hint_vote(struct hint *h, const struct vote_wish *wish, unsigned n, bool watch,
                           char why[VOTE_WHY_BYTES])
{
	struct hint_list next = h->node.members.applied;
	enum vote_answer answer;

	snprintf(why, VOTE_WHY_BYTES, "the next step is being committed");
	if (!h->leader->ready || h->leader->leases.drain.said)
		return VOTE_NOT_LEADER;
	if (!next.version)
		return VOTE_AGAIN;
	answer = progress(h, wish, n);
	if (answer == VOTE_UNDER_WAY)
		(void)votes_wait(h, why);
	if (answer != VOTE_AGAIN)
		return answer;
	if (watch) {
		(void)refuse(why, "somebody else has called this change off; see distcloud status");
		return VOTE_REFUSED;
	}
	if (next.version != voter_members(h->voter)->version || h->leader->jobs.votes.ordered.n)
		return VOTE_AGAIN;
	if (!replace_unfinished(&next, wish, n, why) || !set_goals(h, &next, wish, n, why))
		return VOTE_REFUSED;
	if (!leaves_majority(h, &next, why)) /* a new leader may not have heard everybody yet */
		return hint_now(h) < h->leader->since + h->config.election_timeout ? VOTE_AGAIN : VOTE_REFUSED;
	votes_order(h, &next);
	order_set_audit(h, AUDIT_ACCEPTED);
	return VOTE_AGAIN;
}

/* --- the verb --- */

bool vote_run(struct admin_call *call, const struct vote_request *in, struct vote_reply *out)
{
	static const enum vote_state states[] = {[VOTE_DONE] = VOTE_STATE_DONE,
	                                         [VOTE_UNDER_WAY] = VOTE_STATE_UNDER_WAY,
	                                         [VOTE_AGAIN] = VOTE_STATE_AGAIN};
	struct hint *h = call->ctx;
	const struct hint_list *members = &h->node.members.applied;
	const size_t n = in->servers.n;
	struct vote_wish wish[HINT_LIST_MAX];
	char why[VOTE_WHY_BYTES];
	enum vote_answer answer;
	bool valid = n > 0 && n <= ARRAY_LEN(wish);

	for (size_t i = 0; valid && i < n; i++) {
		const struct vote_change *c = in->servers.at[i];

		wish[i] = (struct vote_wish){c->id, c->goal, c->addr};
		valid = c->has.goal && c->id > 0 && c->id < SERVER_LEADER;
	}
	if (!valid)
		return admin_reject(call, STATUS_INVALID,
		                    "say {\"servers\": [{\"id\", \"goal\", \"addr\"}]}");
	answer = hint_vote(h, wish, (unsigned)n, in->watch, why);
	if (answer == VOTE_NOT_LEADER)
		return reject_not_leader(call);
	if (answer == VOTE_REFUSED)
		return admin_reject(call, STATUS_NOT_PERMITTED, "%s", why);
	out->state = states[answer];
	if (answer != VOTE_DONE)
		FIELD_SET(out, waits, arena_text(call->arena, why));
	FOR_EACH_HINT(members, e)
		if (e->vote)
			numbers_append(call->arena, &out->voters, e->id);
	return true;
}
