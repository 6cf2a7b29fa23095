/* The votes, when a machine comes or goes. Other machines may be changing them at the same time. */
#include "cli/setup/setup.h"

#include "common/base/clock.h"

#include <stdio.h>

#define SETTLED_WITHIN (50 * NSEC_SEC) /* and the command's timeout */

static bool is_true(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}

/* Of each hint server: its id, whether it votes, and its goal. */
static json_t *members(const json_t *votes, bool *settled)
{
	json_t *list = json_array();
	const json_t *v;
	size_t i;

	*settled = true;
	json_array_foreach(votes, i, v) {
		*settled &= ctl_is(v, "goal", is_true(v, "vote") ? "vote" : "no-vote");
		json_array_append_new(list, json_pack("[I, b, s]", (json_int_t)ctl_number(v, "id"),
		                                      is_true(v, "vote"), ctl_text(v, "goal")));
	}
	return list;
}

/* The status' "votes", once no change is under way. NULL if they are still the members in *tried, for which a
 * change has failed already. */
static json_t *next_try(struct setup *s, json_t **tried)
{
	const nsec_t end = clock_boottime() + s->ctl.timeout + SETTLED_WITHIN;
	bool settled = false;
	json_t *status, *votes = NULL;

	while (!settled && (status = ctl_get_status(&s->ctl))) {
		json_t *now = members(json_object_get(status, "votes"), &settled);

		if (settled && !json_equal(now, *tried))
			votes = json_incref(json_object_get(status, "votes"));
		json_decref(*tried);
		*tried = now;
		json_decref(status);
		if (!settled && clock_boottime() > end) {
			(void)setup_fail("another change of the votes does not finish; see distcloud status");
			return NULL;
		}
		if (!settled)
			ask_pause(s->ctl.ask, SETUP_ASK_EVERY);
	}
	return votes;
}

static enum ctl_exit change(struct setup *s, const struct vote_wish_text *wish, unsigned n)
{
	json_t *done = NULL;
	const enum ctl_exit code = n ? ctl_change_votes(&s->ctl, wish, n, &done) : CTL_OK;

	json_decref(done);
	return code;
}

bool votes_enter(struct setup *s)
{
	struct vote_wish_text wish = {.goal = "no-vote"};
	json_t *tried = NULL, *votes;
	bool entered;

	for (unsigned i = 0; i < s->config.servers; i++)
		wish.id = s->config.here[i].kind == SERVER_HINT ? s->config.here[i].id : wish.id;
	for (unsigned i = 0; i < s->config.hints; i++)
		wish.addr = s->config.hint[i].id == wish.id ? s->config.hint[i].addr : wish.addr;
	for (entered = !wish.id; !entered && (votes = next_try(s, &tried)); json_decref(votes))
		entered = ctl_entry(votes, wish.id) || change(s, &wish, 1) == CTL_OK;
	json_decref(tried);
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
static unsigned plan_seats(const struct setup *s, const json_t *votes,
                           bool (*goes)(const struct setup *s, const json_t *vote),
                           struct seat seat[CONFIG_HINTS_MAX])
{
	const unsigned n = (unsigned)MIN(json_array_size(votes), (size_t)CONFIG_HINTS_MAX);

	for (unsigned i = 0; i < n; i++) {
		const json_t *v = json_array_get(votes, i);

		seat[i] = (struct seat){.id = (server_id_t)ctl_number(v, "id"), .site = ctl_text(v, "site"),
		                        .vote = is_true(v, "vote"), .heard = is_true(v, "heard"),
		                        .goes = goes(s, v)};
	}
	plan_votes(seat, n);
	return n;
}

void votes_say_plan(const struct setup *s, const json_t *votes,
                    bool (*goes)(const struct setup *s, const json_t *vote))
{
	struct seat seat[CONFIG_HINTS_MAX];

	say(s, seat, plan_seats(s, votes, goes, seat), true);
}

void votes_warn_of_one(const struct setup *s, const json_t *votes,
                       bool (*goes)(const struct setup *s, const json_t *vote))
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

static enum ctl_exit place(struct setup *s, const json_t *votes,
                           bool (*goes)(const struct setup *s, const json_t *vote))
{
	struct vote_wish_text wish[CONFIG_HINTS_MAX];
	struct seat seat[CONFIG_HINTS_MAX];
	const unsigned n = plan_seats(s, votes, goes, seat);
	unsigned wishes = 0;
	enum ctl_exit code;

	for (const struct seat *at = seat; at < seat + n; at++)
		if (at->goes || at->chosen != at->vote)
			wish[wishes++] = (struct vote_wish_text){
				at->id, at->goes ? "gone" : at->chosen ? "vote" : "no-vote", NULL};
	code = change(s, wish, wishes);
	if (code == CTL_OK)
		say(s, seat, n, false);
	return code;
}

enum ctl_exit votes_place(struct setup *s, bool (*goes)(const struct setup *s, const json_t *vote))
{
	enum ctl_exit code = CTL_FAILED;
	json_t *tried = NULL, *votes;

	for (; code == CTL_FAILED && (votes = next_try(s, &tried)); json_decref(votes))
		code = place(s, votes, goes);
	json_decref(tried);
	return code;
}
