/* durability set: says what local durability puts at stake and asks, or takes it back and waits for that. */
#include "cli/commands/durability.h"

#include "common/admin/limits.h"
#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdio.h>

#define TAKEOVER_MAX (24 * 3600 * NSEC_SEC)
#define GROWTH_WATCHED (500 * NSEC_MSEC)
#define ASK_EVERY (200 * NSEC_MSEC)
#define QUIET_ASKS 10 /* it usually ends sooner, and then there is nothing to say */

static const struct command_option option_lag = {.name = "lag", .has_value = true};
static const struct command_option option_takeover = {.name = "takeover", .has_value = true};

/* --- the command line --- */

static bool is_local(const struct ctl *c)
{
	return strcmp(c->arguments[1], "local") == 0;
}

/* 0: it is no duration, or longer than `most`. */
static nsec_t duration(const char *text, nsec_t most)
{
	nsec_t time;

	return time_parse(text, &time) && time <= most ? time : 0;
}

static const char *check(const struct ctl *c)
{
	const char *lag = ctl_value(c, &option_lag), *takeover = ctl_value(c, &option_takeover);

	if (strcmp(c->arguments[1], "default") == 0 && (lag || takeover))
		return "--lag and --takeover go only with local";
	if (lag && !duration(lag, GROUP_LAG_MS_MAX * NSEC_MSEC))
		return "--lag takes a time from 1ms to 60s, in whole numbers such as 500ms or 2s";
	if (takeover && strcmp(takeover, "manual") != 0 &&
	    (!duration(takeover, TAKEOVER_MAX) || duration(takeover, TAKEOVER_MAX) % NSEC_SEC))
		return "--takeover takes manual, or whole seconds from 1s to 24h, such as 60s";
	return NULL;
}

static json_t *arguments(const struct ctl *c)
{
	const char *lag = ctl_value(c, &option_lag), *takeover = ctl_value(c, &option_takeover);
	json_t *args = json_pack("{s:b}", "local", is_local(c));

	if (lag)
		admin_put(args, "lag_ms", (uint64_t)(duration(lag, NSEC_NEVER) / NSEC_MSEC));
	if (takeover)
		admin_put(args, "takeover_s", (uint64_t)(duration(takeover, NSEC_NEVER) / NSEC_SEC));
	return args;
}

/* --- what is at stake --- */

static void say_sites(FILE *out, const char *before, const json_t *sites, const char *behind)
{
	const size_t n = json_array_size(sites);

	for (size_t i = 0; i < n; i++)
		fprintf(out, "%s%s%s", i == 0 ? before : i + 1 < n ? ", " : " and ",
		        json_string_value(json_array_get(sites, i)), i + 1 < n ? "" : behind);
}

static void say_stakes(FILE *out, const char *given, const json_t *plan)
{
	const uint64_t takeover_s = ctl_number(plan, "takeover_s");

	fprintf(out, "With local durability, fsync %s %s returns when the writer's own site has the data.\n",
	        json_is_true(json_object_get(plan, "directory")) ? "below" : "of", ctl_shown(given));
	fprintf(out, "- If that site is lost, a takeover gives up its last commits, %s of them at most, and "
	        "leaves the files as a power cut could have.\n", lag_text(ctl_number(plan, "lag_ms")));
	fprintf(out,
	        "- A commit is at first on %s: losing that together with the writer costs as much as "
	        "losing the site.\n",
	        ctl_number(plan, "data_sites") == REPLICAS
	                ? "one disk"
	                : "one disk, or on two if the file has two replicas there");
	say_sites(out, "- In ", json_object_get(plan, "one_machine"),
	          " one machine has all the site's data, so losing that machine is losing the site.\n");
	if (json_is_true(json_object_get(plan, "goes_on")))
		fputs("- What a site writes while it goes on alone has no such bound: see distcloud policy "
		      "show.\n",
		      out);
	if (takeover_s)
		fprintf(out,
		        "- The takeover happens by itself once the site has been silent for %" PRIu64
		        " s and a program opens a file for writing. A mere outage of that length, such as a "
		        "power cut or a broken link, then loses those commits too.\n",
		        takeover_s);
	else
		fputs("- While the site is down, these guests cannot start elsewhere by themselves: they wait "
		      "for it, or for distcloud durability takeover. --takeover 60s changes that.\n",
		      out);
}

/* --- when it gains nothing --- */

static uint64_t size_now(struct ctl *c, const struct cluster_status *status, const json_t *file)
{
	const struct status_server *writer = status_find(status, ctl_number(file, "writer"));
	json_t *args = json_pack("{s:O}", "ino", json_object_get(file, "ino"));
	json_t *answer = server_runs(writer) ? ctl_ask_server(c, writer, "file", args) : NULL;
	const uint64_t size = json_object_get(answer, "size") ? ctl_number(answer, "size") : INT64_MAX;

	json_decref(answer);
	json_decref(args);
	return size;
}

/* Only its writer knows the size of a file that is held. */
static void say_written(struct ctl *c, FILE *out, const json_t *written)
{
	struct cluster_status *status = json_array_size(written) > 0 ? ctl_get_status(c) : NULL;
	json_t *file;
	size_t i;

	if (!status)
		return;
	json_array_foreach(written, i, file)
		admin_put(file, "size", size_now(c, status, file));
	ask_pause(c->ask, GROWTH_WATCHED);
	json_array_foreach(written, i, file) {
		const uint64_t before = ctl_number(file, "size");
		const uint64_t size = before == INT64_MAX ? before : size_now(c, status, file);

		if (!json_is_true(json_object_get(file, "has_replica")))
			fprintf(out, "- %s gains nothing now: it has no replica in %s, where it is written.\n",
			        ctl_text(file, "path"), ctl_text(file, "site"));
		else if (size > before && size != INT64_MAX)
			fprintf(out, "- %s gains nothing now: it is growing.\n", ctl_text(file, "path"));
	}
}

static void say_gain(struct ctl *c, FILE *out, const json_t *plan)
{
	fputs("- A file that grows with each commit gains nothing. Raw images and preallocated logs gain "
	      "most.\n",
	      out);
	say_sites(out, "- Writers in ", json_object_get(plan, "no_replica"),
	          " gain nothing, since no replica can be there.\n");
	if (json_is_true(json_object_get(plan, "directory")))
		fputs("- Files of one group that sync at once take turns, so give each guest its own group.\n",
		      out);
	say_written(c, out, json_object_get(plan, "written"));
}

static enum ctl_exit consent(struct ctl *c, const char *given, json_t *args)
{
	json_t *plan = durability_ask(c, "durability-set", given, args);
	FILE *out = c->json ? stderr : stdout;
	enum ctl_exit code = plan ? CTL_OK : CTL_FAILED;

	if (json_is_true(json_object_get(plan, "changed"))) {
		say_stakes(out, given, plan);
		say_gain(c, out, plan);
		code = ctl_confirm(c) ? CTL_OK : CTL_DEGRADED;
	}
	json_decref(plan);
	return code;
}

/* --- back to the default --- */

static char *waits_for(const json_t *group)
{
	const json_t *log = json_array_get(json_object_get(group, "files"), 0);
	char *detail, *text;

	if (intent_state_of(log) == INTENT_IN_USE)
		return mem_printf(
			"waiting until the last commits of %s are in another site, and access server %" PRIu64
			" gives its intent log up; distcloud status says more",
			ctl_text(log, "path"), ctl_number(log, "writer"));
	if (intent_state_of(log) != INTENT_WAITS)
		return mem_printf("waiting for the recovery of %s, whose writer is gone: read it to start that",
		                  ctl_text(log, "path"));
	detail = durability_choices(group, log);
	text = mem_printf("waiting for %s, whose last commits only %s may have: %s", ctl_text(log, "path"),
	                  ctl_text(log, "home"), detail);
	mem_free(detail);
	return text;
}

static const json_t *with_logs(const json_t *groups, uint64_t ino)
{
	const json_t *group;
	size_t i;

	json_array_foreach(groups, i, group)
		if (ctl_number(group, "ino") == ino && ctl_number(group, "logs") > 0)
			return group;
	return NULL;
}

/* For as long as it takes. The setting stays if the command is interrupted. */
static enum ctl_exit wait_for_logs(struct ctl *c, const char *given, uint64_t ino)
{
	enum ctl_exit code = CTL_FAILED;
	char *said = NULL;
	json_t *groups;

	for (unsigned asks = 0; (groups = durability_groups(c, given)); asks++) {
		const json_t *group = with_logs(groups, ino);
		char *text;

		code = group ? CTL_FAILED : CTL_OK;
		if (ctl_is(group, "durability", "local"))
			fail("%s: somebody has set it to local again", ctl_shown(given));
		if (!ctl_is(group, "durability", "default"))
			break;
		text = asks >= QUIET_ASKS ? waits_for(group) : NULL;
		if (text && (!said || strcmp(text, said) != 0))
			fprintf(stderr, "%s\n", text);
		mem_free(said);
		said = text;
		json_decref(groups);
		ask_pause(c->ask, ASK_EVERY);
	}
	json_decref(groups);
	mem_free(said);
	return code;
}

/* --- the command --- */

static void print_result(const char *given, const json_t *done)
{
	char *setting = durability_setting(done);

	printf("the durability of %s is %s %s%s\n", ctl_shown(given),
	       json_is_true(json_object_get(done, "changed")) ? "now" : "already", setting,
	       ctl_is(done, "durability", "local") ? "" : ": no commit of it is left in an intent log");
	mem_free(setting);
}

static enum ctl_exit set(struct ctl *c, const char *given)
{
	json_t *args = arguments(c), *done = NULL;
	enum ctl_exit code = is_local(c) ? consent(c, given, args) : CTL_OK;

	admin_put_bool(args, "confirm", true);
	if (code == CTL_OK && !(done = durability_ask(c, "durability-set", given, args)))
		code = CTL_FAILED;
	if (code == CTL_OK && !is_local(c))
		code = wait_for_logs(c, given, ctl_number(done, "ino"));
	if (code == CTL_OK && c->json)
		code = ctl_print_json(done);
	else if (code == CTL_OK)
		print_result(given, done);
	json_decref(done);
	json_decref(args);
	return code;
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	if (is_local(c) || strcmp(c->arguments[1], "default") == 0)
		return set(c, given);
	return fail_with(CTL_USAGE, "the durability is local or default, and follows the path; "
	                 "see distcloud durability set --help");
}

static const char help[] =
	"usage: distcloud durability set [--lag TIME] [--takeover manual|TIME] [--yes] PATH local\n"
	"       distcloud durability set PATH default\n\n"
	"With local, fsync of this file, or of all files below this directory, returns when the writer's own\n"
	"site has the data. If that site is lost, a takeover gives up the commits of the last --lag at most,\n"
	"which is 1s at first. It takes distcloud durability takeover, unless --takeover gives a time after\n"
	"which an open for writing causes one. An option that is left out keeps its value. It says what is at\n"
	"stake, and asks; --yes answers for a script. Exit code 1 if the answer is no.\n\n"
	"default takes the setting back, and waits until every commit is as safe as those of other files.\n"
	"Both work while the files are in use. PATH as in file show.\n";

const struct command command_durability_set = {
	.words = "durability set",
	.operands = "PATH HOW",
	.summary = "local: fsync waits only for the writer's site; default: as before",
	.help = help,
	.arguments_min = 2,
	.arguments_max = 2,
	.options = OPTIONS(&option_lag, &option_takeover, &option_yes),
	.check = check,
	.run = run,
};
