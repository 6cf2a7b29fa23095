/* The votes, when a machine comes or goes. Other machines may be changing them at the same time. */
#include "cli/setup/setup.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

#include <stdio.h>

#define SETTLED_WITHIN (50 * NSEC_SEC) /* and the command's timeout */
#define HEARD_WITHIN (10 * NSEC_SEC)

/* Of each hint server: its id, whether it votes, and its goal. mem_free() it. */
static char *members(const struct status_vote_list *votes, bool *settled)
{
	char *list = mem_printf("%s", "");

	*settled = true;
	FOR_EACH_IN(v, votes) {
		char *before = list;

		*settled &= v->has.goal && v->goal == (v->vote ? HINT_GOAL_VOTE : HINT_GOAL_NO_VOTE);
		list = mem_printf("%s%" PRIu32 " %d %s,", before, v->id, v->vote,
		                  v->has.goal ? hint_goal_name(v->goal) : "");
		mem_free(before);
	}
	return list;
}

/* The status, once no change is under way. NULL if its votes are still the members in *tried, for which a
 * change has failed already. */
static struct cluster_status *next_try(struct setup *s, char **tried)
{
	const nsec_t end = clock_boottime() + s->ctl.timeout + SETTLED_WITHIN;
	struct cluster_status *status;
	bool settled = false;

	while (!settled && (status = ctl_get_status(&s->ctl))) {
		char *now = members(&status->votes, &settled);
		const bool changed = !*tried || strcmp(now, *tried) != 0;

		mem_free(*tried);
		*tried = now;
		if (settled && changed)
			return status;
		if (!settled && clock_boottime() > end) {
			fail("another change of the votes does not finish; see distcloud status");
			return NULL;
		}
		if (!settled)
			ask_pause(s->ctl.ask, SETUP_ASK_EVERY);
	}
	return NULL;
}

static enum ctl_exit change(struct setup *s, const struct vote_change *wish, unsigned n)
{
	return n ? ctl_change_votes(&s->ctl, wish, n, &(struct vote_reply){0}) : CTL_OK;
}

bool votes_enter(struct setup *s)
{
	struct vote_change wish = {.goal = HINT_GOAL_NO_VOTE};
	struct cluster_status *status;
	char *tried = NULL;
	bool entered;

	for (unsigned i = 0; i < s->config.servers; i++)
		wish.id = s->config.here[i].kind == SERVER_HINT ? s->config.here[i].id : wish.id;
	for (unsigned i = 0; i < s->config.hints; i++)
		wish.addr = s->config.hint[i].id == wish.id ? s->config.hint[i].addr : wish.addr;
	for (entered = !wish.id; !entered && (status = next_try(s, &tried));)
		entered = status_find_vote(status, wish.id) || change(s, &wish, 1) == CTL_OK;
	mem_free(tried);
	return entered;
}

static void say(const struct setup *s, const struct seat *seat, unsigned n, bool planned)
{
	char text[CONFIG_HINTS_MAX * 160] = "";
	unsigned votes = 0;
	size_t len = 0;

	for (const struct seat *at = seat; at < seat + n; at++)
		if (at->chosen)
			len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%" PRIu32 " in %.128s",
			                        votes++ ? ", " : "", at->id, at->site);
	if (planned)
		setup_say(s,
		          votes == 1 ? "  hint server %s will have the only vote: the cluster stops without it"
		                     : "  the votes will be with the hint servers %s",
		          text);
	else if (votes == 1)
		setup_say(s,
		          "hint server %s has the only vote, and the cluster stops without it; three machines "
		          "get a vote each",
		          text);
	else
		setup_say(s, "the votes are with the hint servers %s", text);
}

/* Returns how many seats there are. */
static unsigned plan_seats(const struct setup *s, const struct status_vote_list *votes,
                           bool (*goes)(const struct setup *s, const struct status_vote *vote),
                           struct seat seat[CONFIG_HINTS_MAX])
{
	const unsigned n = (unsigned)MIN(votes->n, (size_t)CONFIG_HINTS_MAX);

	for (unsigned i = 0; i < n; i++) {
		const struct status_vote *v = votes->at[i];

		seat[i] = (struct seat){
			.id = v->id, .site = v->site, .vote = v->vote, .heard = v->heard, .goes = goes(s, v)};
	}
	plan_votes(seat, n);
	return n;
}

void votes_say_plan(const struct setup *s, const struct status_vote_list *votes,
                    bool (*goes)(const struct setup *s, const struct status_vote *vote))
{
	struct seat seat[CONFIG_HINTS_MAX];

	say(s, seat, plan_seats(s, votes, goes, seat), true);
}

void votes_warn_of_one(const struct setup *s, const struct status_vote_list *votes,
                       bool (*goes)(const struct setup *s, const struct status_vote *vote))
{
	struct seat seat[CONFIG_HINTS_MAX];
	const unsigned n = plan_seats(s, votes, goes, seat);
	unsigned before = 0, after = 0;

	for (const struct seat *at = seat; at < seat + n; at++) {
		before += at->vote;
		after += at->chosen;
	}
	if (before < 3 || after != 1)
		return;
	setup_say(s, "warning: too few hint servers are left for three votes, and two survive no failure:");
	say(s, seat, n, true);
	setup_say(s, "  for three, join a machine with data or a witness, now or later: distcloud invite");
}

static enum ctl_exit place(struct setup *s, const struct status_vote_list *votes,
                           bool (*goes)(const struct setup *s, const struct status_vote *vote))
{
	struct vote_change wish[CONFIG_HINTS_MAX];
	struct seat seat[CONFIG_HINTS_MAX];
	const unsigned n = plan_seats(s, votes, goes, seat);
	unsigned wishes = 0;
	enum ctl_exit code;

	for (const struct seat *at = seat; at < seat + n; at++)
		if (at->goes || at->chosen != at->vote)
			wish[wishes++] = (struct vote_change){.id = at->id,
			                                      .goal = at->goes     ? HINT_GOAL_GONE
			                                              : at->chosen ? HINT_GOAL_VOTE
			                                                           : HINT_GOAL_NO_VOTE};
	code = change(s, wish, wishes);
	if (code == CTL_OK)
		say(s, seat, n, false);
	return code;
}

static unsigned count_chosen(const struct seat *seat, unsigned n)
{
	unsigned chosen = 0;

	for (const struct seat *at = seat; at < seat + n; at++)
		chosen += at->chosen;
	return chosen;
}

/* True if there would be more votes if the leader heard all hint servers. */
static bool misses_a_voter(const struct setup *s, const struct status_vote_list *votes,
                           bool (*goes)(const struct setup *s, const struct status_vote *vote))
{
	struct seat seat[CONFIG_HINTS_MAX];
	const unsigned n = plan_seats(s, votes, goes, seat), chosen = count_chosen(seat, n);

	for (struct seat *at = seat; at < seat + n; at++)
		at->heard = true;
	plan_votes(seat, n);
	return count_chosen(seat, n) > chosen;
}

/* A busy machine is silent for a moment now and then. That should not leave the cluster with one vote. */
enum ctl_exit votes_place(struct setup *s, bool (*goes)(const struct setup *s, const struct status_vote *vote))
{
	const nsec_t end = clock_boottime() + HEARD_WITHIN;
	enum ctl_exit code = CTL_FAILED;
	struct cluster_status *status;
	char *tried = NULL;

	while (code == CTL_FAILED && (status = next_try(s, &tried))) {
		if (clock_boottime() > end || !misses_a_voter(s, &status->votes, goes)) {
			code = place(s, &status->votes, goes);
			continue;
		}
		mem_free(tried);
		tried = NULL;
		ask_pause(s->ctl.ask, SETUP_ASK_EVERY);
	}
	mem_free(tried);
	return code;
}
