/* durability takeover: gives up the last commits of groups whose home is lost. */
#include "cli/commands/durability.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

#include <stdio.h>

#define ASK_EVERY (100 * NSEC_MSEC)

static const json_t *first_in_state(const json_t *groups, enum intent_state state)
{
	const json_t *group, *file;
	size_t i, k;

	json_array_foreach(groups, i, group)
		json_array_foreach(json_object_get(group, "files"), k, file)
			if (intent_state_of(file) == state)
				return file;
	return NULL;
}

#define NOT_TAKEN "%s: nothing is taken over, since "

static void say_why_not(const char *given, const json_t *groups)
{
	const json_t *in_use = first_in_state(groups, INTENT_IN_USE);
	const json_t *left = first_in_state(groups, INTENT_RECOVERABLE);

	if (in_use)
		fail(NOT_TAKEN "access server %" PRIu64 ", which writes %s, still has its session. If it has "
		     "just died, repeat the command in some seconds",
		     ctl_shown(given), ctl_number(in_use, "writer"), ctl_text(in_use, "path"));
	else if (left)
		fail(NOT_TAKEN "the home of %s answers: opening it recovers it without a loss",
		     ctl_shown(given), ctl_text(left, "path"));
	else
		fail(NOT_TAKEN "%s cannot be used, see distcloud why PATH", ctl_shown(given),
		     json_array_size(groups) > 0 ? "no file of it waits for its home. If one"
		                                 : "it has no local durability. If a file");
}

static void say_cost(FILE *out, const json_t *group)
{
	const json_t *file;
	size_t i, named = 0;

	fprintf(out, "A takeover of %s gives up its last commits, %s of them at most:\n",
	        ctl_text(group, "path"), lag_text(ctl_number(group, "bound_ms")));
	json_array_foreach(json_object_get(group, "files"), i, file) {
		char *state = durability_log_state(file);

		if (intent_state_of(file) == INTENT_WAITS)
			fprintf(out, "- %s: %s\n", ctl_text(file, "path"), state);
		named += intent_state_of(file) == INTENT_WAITS;
		mem_free(state);
	}
	if (ctl_number(group, "waiting") > named)
		fprintf(out, "- and %" PRIu64 " more\n", ctl_number(group, "waiting") - named);
}

static bool consent(const struct ctl *c, const json_t *waiting)
{
	FILE *out = c->json ? stderr : stdout;
	const json_t *group;
	bool may_return = false;
	size_t i;

	json_array_foreach(waiting, i, group) {
		say_cost(out, group);
		may_return |= intent_cause_of(json_array_get(json_object_get(group, "files"), 0)) ==
		              INTENT_CAUSE_SILENT;
	}
	fprintf(out, "The files are then as a power cut could have left them.%s\n",
	        may_return ? " Those commits stay lost if the home comes back; waiting for it loses nothing."
	                   : "");
	return ctl_confirm(c);
}

/* The leader first has to end the session of the old writer. Returns the number of files; 0: see stderr. */
static uint64_t take_over(struct ctl *c, const json_t *group)
{
	json_t *args = json_pack("{s:O, s:I}", "ino", json_object_get(group, "ino"), "after",
	                         (json_int_t)ctl_number(json_object_get(group, "last_takeover"), "index"));
	const nsec_t end = clock_boottime() + c->timeout;
	json_t *reply = NULL;
	uint64_t files;
	int rc;

	while ((rc = ctl_ask_leader(c, "durability-takeover", args, &reply)) == 0 &&
	       json_object_get(reply, "again") && clock_boottime() < end) {
		json_decref(reply);
		reply = NULL;
		ask_pause(c->ask, ASK_EVERY);
	}
	files = rc == 0 ? ctl_number(reply, "files") : 0;
	if (files == 0 && (rc == 0 || rc == -EREMOTEIO))
		fail("%s is not taken over: %s", ctl_text(group, "path"),
		     rc ? ctl_text(reply, "error")
		        : "its writer's session has not ended yet; repeat the command");
	json_decref(reply);
	json_decref(args);
	return files;
}

static enum ctl_exit take_all(struct ctl *c, const json_t *waiting)
{
	json_t *done = json_array(), *o = json_pack("{s:o}", "taken_over", done), *group;
	enum ctl_exit code = CTL_OK;
	size_t i;

	json_array_foreach(waiting, i, group) {
		const uint64_t files = take_over(c, group);

		if (files == 0) {
			code = CTL_FAILED;
			continue;
		}
		json_array_append_new(
			done, json_pack("{s:O, s:O, s:O, s:I}", "path", json_object_get(group, "path"), "ino",
		                        json_object_get(group, "ino"), "bound_ms",
		                        json_object_get(group, "bound_ms"), "files", (json_int_t)files));
		if (!c->json)
			printf("%s is taken over: its guest can start in another site\n",
			       ctl_text(group, "path"));
	}
	if (c->json && ctl_print_json(o) != CTL_OK)
		code = CTL_FAILED;
	json_decref(o);
	return code;
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	json_t *groups = durability_groups(c, given), *waiting, *group;
	enum ctl_exit code = CTL_FAILED;
	size_t i;

	if (!groups)
		return CTL_FAILED;
	waiting = json_array();
	json_array_foreach(groups, i, group)
		if (ctl_number(group, "waiting") > 0)
			json_array_append(waiting, group);
	if (json_array_size(waiting) == 0)
		say_why_not(given, groups);
	else
		code = consent(c, waiting) ? take_all(c, waiting) : CTL_DEGRADED;
	json_decref(waiting);
	json_decref(groups);
	return code;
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
	.operands = "PATH",
	.summary = "go on without a lost site, and give up its last commits",
	.help = help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes),
	.run = run,
};
