/* vote add, vote remove, vote move. */
#include "cli/commands/commands.h"

#include "common/base/clock.h"

#include <stdio.h>
#include <stdlib.h>

#define ASK_EVERY (100 * NSEC_MSEC)
#define SAY_AFTER NSEC_SEC /* shorter waits are not worth a line */

/* What the change waits for. */
struct waiting {
	char text[400];
	nsec_t since, said_at;
	bool said;
};

/* False once it has waited for the same thing for as long as the command may. */
static bool advances(const struct ctl *c, struct waiting *w, const char *text)
{
	const nsec_t now = clock_boottime();

	if (strcmp(w->text, text) != 0) {
		snprintf(w->text, sizeof(w->text), "%s", text);
		w->since = now;
		w->said = false;
	}
	if (!c->json && !w->said && now >= w->said_at + SAY_AFTER) {
		printf("waiting: %s\n", text);
		fflush(stdout);
		w->said = true;
		w->said_at = now;
	}
	return now < w->since + c->timeout;
}

static enum ctl_exit give_up(const struct waiting *w, bool under_way)
{
	if (under_way)
		fail("vote: not finished: %s. The cluster goes on with this change by "
		     "itself; distcloud status shows it. To call it off, remove the new server, or add the "
		     "one that was to go", w->text);
	else
		fail("vote: the leader cannot commit the order; see distcloud status, "
		     "and repeat the command");
	return under_way ? CTL_DEGRADED : CTL_FAILED;
}

enum ctl_exit ctl_change_votes(struct ctl *c, const struct vote_change *wish, unsigned n,
                               struct vote_reply *done)
{
	struct waiting w = {.said_at = clock_boottime()};
	struct vote_request in = {0};

	for (unsigned i = 0; i < n; i++)
		LIST_NEW(ctl_arena(), &in.servers, .id = wish[i].id, .goal = wish[i].goal,
		         .addr = wish[i].addr);
	for (bool changed = false; CALL_LEADER_ABOUT(c, "vote", vote, &in, done); changed = true) {
		FIELD_SET(done, changed, changed);
		if (done->state == VOTE_STATE_DONE)
			return CTL_OK;
		if (!advances(c, &w, done->waits))
			return give_up(&w, done->state == VOTE_STATE_UNDER_WAY);
		in.watch |= done->state == VOTE_STATE_UNDER_WAY;
		ask_pause(c->ask, ASK_EVERY);
	}
	return CTL_FAILED;
}

/* --- the commands --- */

static const struct command_option option_no_vote = {.name = "no-vote"};

static void say_done(const struct vote_reply *done, const struct vote_change *wish, unsigned n)
{
	static const char *const results[] = {
		[HINT_GOAL_VOTE] = "votes",
		[HINT_GOAL_NO_VOTE] = "keeps a copy of the catalog, without a vote",
		[HINT_GOAL_GONE] = "is removed: disable its service, and delete its directory",
	};
	const size_t votes = done->voters.n;
	size_t i;

	if (!done->changed)
		printf("nothing to do, it is so already\n");
	for (i = 0; i < n; i++)
		printf("hint server %" PRIu32 " %s\n", wish[i].id, results[wish[i].goal]);
	printf("votes:");
	for (i = 0; i < votes; i++)
		printf(" %" PRIu64, done->voters.at[i]);
	putchar('\n');
	if (votes % 2 == 0)
		printf("warning: %zu votes survive no more failures than %zu: add or remove one\n", votes,
		       votes - 1);
}

static bool take_wish(const struct ctl *c, const char *text, enum hint_goal goal, struct vote_change *out)
{
	char *end;
	const unsigned long id = strtoul(text, &end, 10);

	if (*end != '\0' || id == 0 || id >= SERVER_LEADER)
		return fail("%s is no server's number; see distcloud server list", text);
	*out = (struct vote_change){.id = (server_id_t)id, .goal = goal};
	for (unsigned i = 0; i < c->config->hints; i++)
		if (c->config->hint[i].id == id && config_is_address(c->config->hint[i].addr))
			out->addr = c->config->hint[i].addr;
	return true;
}

static enum ctl_exit vote(struct ctl *c, enum hint_goal first_goal, enum hint_goal other_goals)
{
	struct vote_change wish[CONFIG_HINTS_MAX];
	struct vote_reply done;
	enum ctl_exit code;
	unsigned n = 0;

	for (; c->arguments[n]; n++) {
		if (n == ARRAY_LEN(wish))
			return fail_with(CTL_USAGE, "a cluster has %d hint servers at most", CONFIG_HINTS_MAX);
		if (!take_wish(c, c->arguments[n], n ? other_goals : first_goal, &wish[n]))
			return CTL_USAGE;
	}
	code = ctl_change_votes(c, wish, n, &done);
	if (code == CTL_OK && c->json)
		code = PRINT_JSON(vote_reply, &done);
	else if (code == CTL_OK)
		say_done(&done, wish, n);
	return code;
}

static enum ctl_exit ctl_vote_add(struct ctl *c, const char *first UNUSED)
{
	const enum hint_goal goal = ctl_has(c, &option_no_vote) ? HINT_GOAL_NO_VOTE : HINT_GOAL_VOTE;

	return vote(c, goal, goal);
}

static enum ctl_exit ctl_vote_remove(struct ctl *c, const char *first UNUSED)
{
	return vote(c, HINT_GOAL_GONE, HINT_GOAL_GONE);
}

static enum ctl_exit ctl_vote_move(struct ctl *c, const char *first UNUSED)
{
	return vote(c, HINT_GOAL_GONE, HINT_GOAL_VOTE);
}

static const char vote_add_help[] =
	"usage: distcloud vote add [--no-vote] ID...\n\n"
	"Gives hint servers a vote while everything runs. A new one has to be formatted and started first,\n"
	"and the configuration of this command needs its section [hint ID]. No other file needs it. It\n"
	"gets a copy of the catalog, and then its vote. To go from one vote to three, name both servers at\n"
	"once. With --no-vote a server keeps a copy only; one that has a vote loses it.\n"
	"Exit code 1 if the change has not advanced within --timeout: the cluster goes on with it.\n";

const struct command command_vote_add = {
	.words = "vote add",
	.effect = COMMAND_CHANGES,
	.operands = "ID...",
	.summary = "give hint servers a vote; --no-vote keeps them without one",
	.help = vote_add_help,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.takes_list = true,
	.options = OPTIONS(&option_no_vote),
	.results = RESULT(vote_reply),
	.run = ctl_vote_add,
};

static const char vote_remove_help[] =
	"usage: distcloud vote remove ID...\n\n"
	"Takes hint servers out of the cluster, whether they run or not. Their ids are never used again.\n"
	"Refused if no working majority would be left. Removing a server that still waits for its vote calls\n"
	"that change off. Exit code 1 as with vote add.\n";

const struct command command_vote_remove = {
	.words = "vote remove",
	.effect = COMMAND_CHANGES,
	.operands = "ID...",
	.summary = "take hint servers out of the cluster, for good",
	.help = vote_remove_help,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.takes_list = true,
	.results = RESULT(vote_reply),
	.run = ctl_vote_remove,
};

const struct command command_vote_move = {
	.words = "vote move",
	.effect = COMMAND_CHANGES,
	.operands = "OLD NEW",
	.summary = "replace a hint server, running or lost, by another one",
	.help = "usage: distcloud vote move OLD_ID NEW_ID\n\n"
	        "Adds the new hint server as vote add does, and removes the old one once the new one votes.\n"
	        "The old one may be lost, as long as the other votes are a majority.\n"
	        "Exit code 1 as with vote add.\n",
	.arguments_min = 2,
	.arguments_max = 2,
	.results = RESULT(vote_reply),
	.run = ctl_vote_move,
};
