/* durability set: says what local durability puts at stake and asks, or takes it back and waits for that. */
#include "cli/commands/durability.h"

#include "cli/mount/guest_disks.h"
#include "common/admin/limits.h"
#include "common/admin/verbs/server_files.h"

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

static struct durability_request arguments(const struct ctl *c, const char *given)
{
	const char *lag = ctl_value(c, &option_lag), *takeover = ctl_value(c, &option_takeover);
	struct durability_request args = {.local = is_local(c)};

	FIELD_SET(&args, path, file_path_argument(given));
	if (lag)
		FIELD_SET(&args, lag_ms, (uint64_t)(duration(lag, NSEC_NEVER) / NSEC_MSEC));
	if (takeover)
		FIELD_SET(&args, takeover_s, (uint64_t)(duration(takeover, NSEC_NEVER) / NSEC_SEC));
	return args;
}

/* --- what is at stake --- */

static void say_sites(FILE *out, const char *before, const struct text_list *sites, const char *behind)
{
	const size_t n = sites->n;

	for (size_t i = 0; i < n; i++)
		fprintf(out, "%s%s%s", i == 0 ? before : i + 1 < n ? ", " : " and ",
		        sites->at[i], i + 1 < n ? "" : behind);
}

static void say_stakes(FILE *out, const char *given, const struct durability_reply *plan)
{
	const uint64_t takeover_s = plan->takeover_s;

	fprintf(out, "With local durability, fsync %s %s returns when the writer's own site has the data.\n",
	        plan->directory ? "below" : "of", ctl_shown(given));
	fprintf(out, "- If that site is lost, a takeover gives up its last commits, %s of them at most, and "
	        "leaves the files as a power cut could have.\n", lag_text(plan->lag_ms));
	fprintf(out,
	        "- A commit is at first on %s: losing that together with the writer costs as much as "
	        "losing the site.\n",
	        plan->stakes.data_sites == SITES_WANTED
	                ? "one disk"
	                : "one disk, or on two if the file has two replicas there");
	say_sites(out, "- In ", &plan->stakes.one_machine,
	          " one machine has all the site's data, so losing that machine is losing the site.\n");
	if (plan->stakes.goes_on)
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

static uint64_t size_now(struct ctl *c, const struct cluster_status *status, const struct written_file *file)
{
	const struct status_server *writer = status_find(status, file->writer);
	const struct access_file_request request = {.ino = file->ino};
	struct access_file answer;

	if (server_runs(writer) && CALL_SERVER(c, writer, access_file, &request, &answer) && answer.has.now)
		return answer.now.size;
	return INT64_MAX;
}

/* Only its writer knows the size of a file that is held. */
static void say_written(struct ctl *c, FILE *out, const struct written_file_list *written)
{
	struct cluster_status *status = written->n > 0 ? ctl_get_status(c) : NULL;
	struct number_list sizes = {0};

	if (!status)
		return;
	FOR_EACH_IN(file, written)
		numbers_append(ctl_arena(), &sizes, size_now(c, status, file));
	ask_pause(c->ask, GROWTH_WATCHED);
	for (size_t i = 0; i < sizes.n; i++) {
		const struct written_file *file = written->at[i];
		const uint64_t before = sizes.at[i];
		const uint64_t size = before == INT64_MAX ? before : size_now(c, status, file);

		if (!file->has_replica)
			fprintf(out, "- %s gains nothing now: it has no replica in %s, where it is written.\n",
			        file->path, file->site);
		else if (size > before && size != INT64_MAX)
			fprintf(out, "- %s gains nothing now: it is growing.\n", file->path);
	}
}

static void say_gain(struct ctl *c, FILE *out, const struct durability_reply *plan)
{
	fputs("- A file that grows with each commit gains nothing. Raw images and preallocated logs gain "
	      "most.\n",
	      out);
	say_sites(out, "- Writers in ", &plan->stakes.no_replica,
	          " gain nothing, since no replica can be there.\n");
	if (plan->directory)
		fputs("- Files of one group that sync at once take turns, so give each guest its own group.\n",
		      out);
	say_written(c, out, &plan->stakes.written);
}

static void say_other_disks(const char *given, const char *consequence)
{
	struct text_list paths = {0};

	LIST_APPEND(ctl_arena(), &paths, given);
	guests_notice_elsewhere(&paths, consequence);
}

static enum ctl_exit consent(struct ctl *c, const char *given, const struct durability_request *args)
{
	FILE *out = c->json ? stderr : stdout;
	struct durability_reply plan;

	if (!CALL_LEADER_ABOUT(c, ctl_shown(given), durability_set, args, &plan))
		return CTL_FAILED;
	if (!plan.changed)
		return CTL_OK;
	say_stakes(out, given, &plan);
	say_gain(c, out, &plan);
	say_other_disks(given, "It is not in this group, so after a takeover the guest's disks can be of "
	                       "different instants");
	return ctl_confirm(c) ? CTL_OK : CTL_DEGRADED;
}

/* --- back to the default --- */

static const char *waits_for(const struct group_setting *group, const struct logged_file *log)
{
	struct arena *a = ctl_arena();

	if (log->state == INTENT_IN_USE)
		return arena_printf(a, "waiting until the last commits of %s are in another site, and access "
		                       "server %" PRIu32 " gives its intent log up; distcloud status says more",
		                    log->path, log->writer.id);
	if (log->state != INTENT_WAITS)
		return arena_printf(a, "waiting for the recovery of %s, whose writer is gone: read it to start "
		                       "that", log->path);
	return arena_printf(a, "waiting for %s, whose last commits only %s may have: %s", log->path, log->home,
	                    durability_choices(group, log));
}

/* For as long as it takes. The setting stays if the command is interrupted. */
static bool wait_for_logs(struct ctl *c, const char *given, uint64_t ino)
{
	struct arena *lasting = ctl_arena();
	const char *said = "";

	for (unsigned asks = 0;; asks++) {
		CTL_ARENA_SCOPE;
		const struct durability_group *group;
		struct durability_group_list groups;
		const char *text;

		if (!durability_groups(c, given, &groups))
			return false;
		group = durability_find(&groups, ino);
		if (!group || group->logs == 0)
			return true;
		if (group->setting.durability == DURABILITY_LOCAL)
			fail("%s: somebody has set it to local again", ctl_shown(given));
		if (group->setting.durability != DURABILITY_DEFAULT)
			return false;
		text = group->files.n > 0 ? waits_for(&group->setting, group->files.at[0]) : said;
		if (asks >= QUIET_ASKS && strcmp(text, said) != 0) {
			fprintf(stderr, "%s\n", text);
			said = arena_text(lasting, text);
		}
		ask_pause(c->ask, ASK_EVERY);
	}
}

/* --- the command --- */

static void print_result(const char *given, const struct durability_reply *done)
{
	const struct group_setting setting = {.durability = done->durability, .lag_ms = done->lag_ms,
	                                      .takeover_s = done->takeover_s};

	printf("the durability of %s is %s %s%s\n", ctl_shown(given), done->changed ? "now" : "already",
	       durability_setting(&setting, false),
	       done->durability == DURABILITY_LOCAL ? "" : ": no commit of it is left in an intent log");
}

static enum ctl_exit set(struct ctl *c, const char *given)
{
	struct durability_request args = arguments(c, given);
	const enum ctl_exit code = args.local ? consent(c, given, &args) : CTL_OK;
	struct durability_reply done;

	if (code != CTL_OK)
		return code;
	args.confirm = true;
	if (!CALL_LEADER_ABOUT(c, ctl_shown(given), durability_set, &args, &done) ||
	    (!args.local && !wait_for_logs(c, given, done.ino)))
		return CTL_FAILED;
	if (!args.local && done.changed)
		say_other_disks(given, "It keeps the durability that it has");
	if (c->json)
		return PRINT_JSON(durability_reply, &done);
	print_result(given, &done);
	return CTL_OK;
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
	.effect = COMMAND_CHANGES,
	.operands = "PATH HOW",
	.summary = "local: fsync waits only for the writer's site; default: as before",
	.help = help,
	.arguments_min = 2,
	.arguments_max = 2,
	.options = OPTIONS(&option_lag, &option_takeover, &option_yes),
	.check = check,
	.results = RESULT(durability_reply),
	.run = run,
};
