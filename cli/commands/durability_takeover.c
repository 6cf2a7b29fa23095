/* durability takeover: gives up the last commits of groups whose home is lost. */
#include "cli/commands/durability.h"

#include "cli/mount/guest_disks.h"
#include "common/base/clock.h"

#include <stdio.h>

#define ASK_EVERY (100 * NSEC_MSEC)

#define TAKEN_GROUP_FIELDS(X) X(PATH, path) X(NUMBER, ino) X(NUMBER, bound_ms) X(NUMBER, files)
SCHEMA(taken_group, TAKEN_GROUP_FIELDS);
#define TAKEOVER_RESULT_FIELDS(X) X(LIST(taken_group), taken_over)
SCHEMA(takeover_result, TAKEOVER_RESULT_FIELDS);

static const struct logged_file *first_in_state(const struct durability_group_list *groups,
                                                enum intent_state state)
{
	FOR_EACH_IN(group, groups)
		FOR_EACH_IN(file, &group->files)
			if (file->state == state)
				return file;
	return NULL;
}

#define NOT_TAKEN "%s: nothing is taken over, since "

static void say_why_not(const char *given, const struct durability_group_list *groups)
{
	const struct logged_file *in_use = first_in_state(groups, INTENT_IN_USE);
	const struct logged_file *left = first_in_state(groups, INTENT_RECOVERABLE);

	if (in_use)
		fail(NOT_TAKEN "access server %" PRIu32 ", which writes %s, still has its session. If it has "
		     "just died, repeat the command in some seconds",
		     ctl_shown(given), in_use->writer.id, in_use->path);
	else if (left)
		fail(NOT_TAKEN "the home of %s answers: opening it recovers it without a loss",
		     ctl_shown(given), left->path);
	else
		fail(NOT_TAKEN "%s cannot be used, see distcloud why PATH", ctl_shown(given),
		     groups->n > 0 ? "no file of it waits for its home. If one"
		                   : "it has no local durability. If a file");
}

static void say_cost(FILE *out, const struct durability_group *group)
{
	size_t named = 0;

	fprintf(out, "A takeover of %s gives up its last commits, %s of them at most:\n", group->setting.path,
	        lag_text(group->setting.bound_ms));
	FOR_EACH_IN(file, &group->files) {
		if (file->state == INTENT_WAITS)
			fprintf(out, "- %s: %s\n", file->path, durability_log_state(file));
		named += file->state == INTENT_WAITS;
	}
	if (group->waiting > named)
		fprintf(out, "- and %" PRIu64 " more\n", group->waiting - named);
}

static bool consent(const struct ctl *c, const struct durability_group_list *waiting)
{
	FILE *out = c->json ? stderr : stdout;
	struct text_list paths = {0};
	bool may_return = false;

	FOR_EACH_IN(group, waiting) {
		say_cost(out, group);
		LIST_APPEND(ctl_arena(), &paths, group->setting.path);
		may_return |= group->files.n > 0 && group->files.at[0]->cause == INTENT_CAUSE_SILENT;
	}
	fprintf(out, "The files are then as a power cut could have left them.%s\n",
	        may_return ? " Those commits stay lost if the home comes back; waiting for it loses nothing."
	                   : "");
	guests_notice_elsewhere(&paths, "It is not in that group, so it can be of another instant, and may "
	                                "need a takeover of its own");
	return ctl_confirm(c);
}

/* The leader first has to end the session of the old writer. Returns the number of files; 0: see stderr. */
static uint64_t take_over(struct ctl *c, const struct group_setting *group)
{
	const struct takeover_request request = {.ino = group->ino, .after = group->last_takeover.index};
	const nsec_t end = clock_boottime() + c->timeout;
	struct admin_refusal refusal;
	struct takeover_reply reply;
	int rc;

	while ((rc = TRY_LEADER(c, durability_takeover, &request, &reply, &refusal)) == 0 && reply.again &&
	       clock_boottime() < end)
		ask_pause(c->ask, ASK_EVERY);
	if (reply.files == 0 && (rc == 0 || rc == -EREMOTEIO))
		fail("%s is not taken over: %s", group->path,
		     rc ? refusal.error : "its writer's session has not ended yet; repeat the command");
	return reply.files;
}

static enum ctl_exit take_all(struct ctl *c, const struct durability_group_list *waiting)
{
	struct takeover_result result = {0};

	FOR_EACH_IN(group, waiting) {
		const uint64_t files = take_over(c, &group->setting);

		if (files == 0)
			continue;
		LIST_NEW(ctl_arena(), &result.taken_over, .path = group->setting.path,
		         .ino = group->setting.ino, .bound_ms = group->setting.bound_ms, .files = files);
		if (!c->json)
			printf("%s is taken over: its guest can start in another site\n", group->setting.path);
	}
	if (c->json)
		PRINT_JSON(takeover_result, &result);
	return result.taken_over.n == waiting->n ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	struct durability_group_list groups, waiting = {0};

	if (!durability_groups(c, given, &groups))
		return CTL_FAILED;
	FOR_EACH_IN(group, &groups)
		if (group->waiting > 0)
			LIST_APPEND(ctl_arena(), &waiting, group);
	if (waiting.n > 0)
		return consent(c, &waiting) ? take_all(c, &waiting) : CTL_DEGRADED;
	say_why_not(given, &groups);
	return CTL_FAILED;
}

static const char help[] =
	"usage: distcloud durability takeover [--yes] PATH\n\n"
	"If files with local durability lose their writer and its site, they wait for that site. This lets\n"
	"them go on without it, as a power cut could have left them, and gives up the commits of the last\n"
	"--lag at most. It accepts no other loss. It takes the whole group that PATH is in, or all groups\n"
	"below PATH that wait. It says what that costs, and asks; --yes answers for a script. Exit code 1 if\n"
	"the answer is no, and 2 if the writer still lives or nothing waits.\n";

const struct command command_durability_takeover = {
	.words = "durability takeover",
	.effect = COMMAND_CHANGES,
	.operands = "PATH",
	.summary = "go on without a lost site, and give up its last commits",
	.help = help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes),
	.results = RESULT(takeover_result),
	.run = run,
};
