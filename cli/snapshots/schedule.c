/* snapshot schedule, unschedule and run.
 *
 * What root sets belongs to the cluster, and the one timer of every machine runs it (rounds.c). Other schedules
 * are local: a timer for their path, or cron, calls `snapshot run PATH`. */
#include "cli/snapshots/schedule.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/xattr.h>

#define UNIT_NAME_MAX 255

const struct command_option option_every = {.name = "every", .has_value = true};
const struct command_option option_keep = {.name = "keep", .has_value = true};
static const struct command_option option_each = {.name = "each"};

/* --- the options --- */

static enum schedule_period period_given(const struct ctl *c)
{
	const char *word = ctl_value(c, &option_every);
	enum schedule_period period = 0;
	nsec_t every;

	if (!word || !interval_parse(word, &every))
		return SCHEDULE_PERIODS;
	while (period < SCHEDULE_PERIODS && every != schedule_period_seconds(period) * NSEC_SEC)
		period++;
	return period;
}

static unsigned keep_given(const struct ctl *c)
{
	const char *text = ctl_value(c, &option_keep);
	char *end = NULL;
	const unsigned long n = text && isdigit((unsigned char)*text) ? strtoul(text, &end, 10) : 0;

	return n > 0 && n <= KEEP_MAX && !*end ? (unsigned)n : 0;
}

const char *schedule_check(const struct ctl *c)
{
	if (ctl_has(c, &option_every) && period_given(c) == SCHEDULE_PERIODS)
		return "--every takes hour, day or week";
	if (ctl_has(c, &option_keep) && !keep_given(c))
		return "--keep takes a number from 1 to 250";
	return ctl_has(c, &option_every) == ctl_has(c, &option_keep) ? NULL : "--every and --keep go together";
}

/* --- setting one --- */

/* It is about the same files. */
static bool overlaps(const struct schedule *s, const struct schedule *other)
{
	return other->each == s->each && (!other->file[0] || !s->file[0] || strcmp(other->file, s->file) == 0);
}

/* Two with the same period would delete each other's snapshots. */
static bool fits(const struct place *p, const struct schedule *s, const struct schedules *all)
{
	unsigned keep[SCHEDULE_PERIODS] = {0}, others = 0;

	for (unsigned i = 0; i < all->n; i++) {
		const struct schedule *other = &all->at[i];

		if (!overlaps(s, other))
			continue;
		if (other->period != s->period)
			keep[other->period] = MAX(keep[other->period], other->keep);
		else if (!other->file[0] != !s->file[0])
			return fail("%s has a schedule for every %s already; end it first with distcloud "
			            "snapshot unschedule", shown(p->dir, other->file[0] ? other->file : NULL),
			            schedule_period_word(s->period));
	}
	for (unsigned i = 0; i < SCHEDULE_PERIODS; i++)
		others += keep[i];
	return others + s->keep <= KEEP_MAX ||
	       fail("%s keeps %u snapshots by its other schedules, and they may keep %u in all",
	            shown(p->given, NULL), others, KEEP_MAX);
}

/* The root of a container may lack the right to such attributes. None has this name. */
static bool is_root(const struct place *p)
{
	return geteuid() == 0 && (fremovexattr(p->fd, SCHEDULE_TURN_XATTR) == 0 || errno != EPERM);
}

static bool may_be_for_each(const struct place *p, const struct schedule *s)
{
	if (p->file)
		return fail("%s %s; give --each the directory that has the guests' directories",
		            shown(p->given, NULL), p->is_missing ? "does not exist" : "is no directory");
	return s->of_cluster || fail("only root may set a schedule with --each; give each guest its own");
}

static bool may_be_for_one(const struct place *p)
{
	if (p->file || guest_has_files(p))
		return snapshot_is_possible(p);
	return fail(NO_FILES ", in distcloud snapshot schedule", shown(p->given, NULL));
}

/* That of the options. A local one is handed over if `to_cluster`; one of the cluster stays that. */
static bool set(const struct ctl *c, const struct place *p, bool to_cluster, struct schedule *s)
{
	struct schedules all = {0};
	const struct schedule *local;
	uint64_t now_s = 0;
	const int rc = cluster_time_s(p->fd, &now_s);
	bool good;

	*s = (struct schedule){.dir = p->st.st_ino, .period = period_given(c), .keep = keep_given(c),
	                       .each = ctl_has(c, &option_each)};
	snprintf(s->file, sizeof(s->file), "%s", p->file ? p->file : "");
	if (rc < 0 && (!is_too_early(rc) || s->each || s->period == SCHEDULE_WEEK))
		return fail("no such schedule for %s: %s", shown(p->given, NULL),
		            call_why(is_too_early(rc) ? REFUSAL(REFUSED_LEVEL) : rc));
	good = schedules_load(p, &all);
	s->of_cluster = rc == 0 && (schedules_same(&all, s, true) || (to_cluster && is_root(p)));
	s->turn_s = s->of_cluster ? now_s : machine_time_s();
	good = good && (s->each ? may_be_for_each(p, s) : may_be_for_one(p)) && fits(p, s, &all) &&
	       schedule_store(p, s);
	if (good && s->of_cluster && (local = schedules_same(&all, s, false)))
		good = schedule_remove(p, local);
	if (good && s->each)
		(void)covers_all(p, true, &all);
	else if (good && !p->file)
		guest_notice_elsewhere(p->fd, p->dir,
		                       "It needs a schedule of its own, whose snapshots are of other instants");
	mem_free(all.at);
	return good;
}

/* --- running them --- */

/* Appends what it has done to `turns`. False: that could not be noted. */
static bool run_one(const struct place *p, struct schedule *s, struct turn_result_list *turns)
{
	const uint64_t now = machine_time_s(), period = schedule_period_seconds(s->period);
	const bool noted = s->state == SCHEDULE_OK && s->turn_s / period == now / period;

	if (s->of_cluster) {
		round_run(p, s, turns);
		return true;
	}
	turn_take(p, s, now, turns);
	return (noted && s->state == SCHEDULE_OK) || schedule_note_turn(p, s);
}

/* `p` may be NULL. */
static enum ctl_exit report(const struct ctl *c, const struct place *p, const struct turn_report *done,
                            enum ctl_exit code)
{
	FOR_EACH_IN(one, &done->turns)
		if (one->schedule.state != SCHEDULE_OK && code != CTL_FAILED)
			code = one->schedule.state == SCHEDULE_FAILED ? CTL_FAILED : CTL_DEGRADED;
	if (c->json)
		return PRINT_JSON(turn_report, done) == CTL_OK ? code : CTL_FAILED;
	FOR_EACH_IN(one, &done->turns) {
		const char *path = shown(one->schedule.path, NULL);

		if (one->has.taken)
			printf("the snapshot %s of %s is taken\n", one->taken, path);
		FOR_EACH_IN(name, &one->deleted)
			printf("the snapshot %s of %s is deleted\n", name, path);
		if (p && one->has.taken && !one->schedule.each)
			export_print_orphans(p, &one->orphans);
	}
	return code;
}

enum ctl_exit schedule_turn_now(struct ctl *c, const struct place *p)
{
	struct schedule s;
	struct turn_report done = {0};

	if (!set(c, p, false, &s))
		return CTL_FAILED;
	return report(c, p, &done, run_one(p, &s, &done.turns) ? CTL_OK : CTL_FAILED);
}

/* --- the timers --- */

/* As systemd-escape --path does it. False: that is too long for a unit's name. */
static bool timer_name(const struct place *p, char out[UNIT_NAME_MAX + 1])
{
	char *path = mem_printf("%s%s%s", p->dir + 1, p->file ? "/" : "", p->file ? p->file : "");
	char escaped[UNIT_NAME_MAX + 8] = "";
	size_t len = 0;

	for (const char *at = path; *at && len < UNIT_NAME_MAX; at++) {
		const unsigned char byte = (unsigned char)*at;

		if (byte == '/' || isalnum(byte) || byte == ':' || byte == '_' || (byte == '.' && at > path))
			escaped[len++] = (char)(byte == '/' ? '-' : byte);
		else
			len += (size_t)snprintf(escaped + len, 5, "\\x%02x", byte);
	}
	mem_free(path);
	return snprintf(out, UNIT_NAME_MAX + 1, "distcloud-snapshot@%.*s.timer", (int)len, escaped) <=
	       UNIT_NAME_MAX - 2; /* that of its service is longer */
}

static bool can_have_timer(const struct place *p, char unit[UNIT_NAME_MAX + 1])
{
	return timers_are_possible() && timer_name(p, unit);
}

/* This machine's for that path, unless a local schedule still needs it. */
static bool end_local_timer(const struct place *p)
{
	char unit[UNIT_NAME_MAX + 1];
	struct schedules all;
	bool good = schedules_load(p, &all), needed = false;

	for (unsigned i = 0; i < all.n; i++)
		needed |= !all.at[i].of_cluster && schedule_is_for(p, &all.at[i]);
	mem_free(all.at);
	return good && (needed || !can_have_timer(p, unit) || timer_switch("disable", unit));
}

/* The package has enabled that of the cluster's schedules, but after `make install` nothing has started it. */
static bool start_timer(const struct place *p, const struct schedule *s, char unit[UNIT_NAME_MAX + 1])
{
	const char *const start[] = {"systemctl", "--quiet", "start", SCHEDULES_TIMER, NULL};

	if (!s->of_cluster)
		return can_have_timer(p, unit) && timer_switch("enable", unit);
	if (can_have_timer(p, unit) && files_exist(SYSTEM_UNITS_DIR "/timers.target.wants", unit))
		(void)end_local_timer(p);
	snprintf(unit, UNIT_NAME_MAX + 1, "%s", SCHEDULES_TIMER);
	return timers_are_possible() && services_run(start) == 0;
}

/* --- the commands --- */

#define NEW_SCHEDULE_FIELDS(X) X(INLINE(schedule_info), schedule) X(TEXT, timer, NULLABLE)
SCHEMA(new_schedule, NEW_SCHEDULE_FIELDS);

static enum ctl_exit schedule(struct ctl *c, const struct place *p)
{
	char unit[UNIT_NAME_MAX + 1];
	struct schedule s;
	bool timed;
	struct new_schedule result = {0};

	if (!set(c, p, true, &s))
		return CTL_FAILED;
	timed = start_timer(p, &s, unit);
	result.schedule = *schedule_describe(p->dir, &s, s.turn_s);
	result.timer = timed ? unit : NULL;
	if (c->json)
		(void)PRINT_JSON(new_schedule, &result);
	else
		printf("%s%s gets a snapshot every %s, and keeps %u of them%s%s%s\n",
		       s.each ? "each guest in " : "", shown(p->given, NULL), schedule_period_word(s.period),
		       s.keep, timed ? "; the timer is " : "", timed ? unit : "",
		       timed && s.of_cluster ? ", on every machine with a mount" : "");
	if (!timed && s.of_cluster)
		fail("this machine cannot start " SCHEDULES_TIMER ": unless another one with a mount has it, "
		     "let cron call distcloud snapshot run every ten minutes");
	else if (!timed)
		ctl_warn("no timer runs this schedule yet, since that needs root, systemd and a path of some "
		         "200 bytes at most: let cron call distcloud snapshot run for it every ten minutes");
	return timed ? CTL_OK : CTL_DEGRADED;
}

/* Who has ended or missed a guest's own schedule must not think that it has none. */
static void name_inherited(const struct place *p)
{
	const struct schedule_info_list list = schedules_covering(p);

	FOR_EACH_IN(one, &list)
		if (one->each && strcmp(one->path, p->dir) != 0)
			fprintf(stderr, "notice: the schedule for each guest in %s covers it every %s; give "
			        "that path to run or end it\n", shown(one->path, NULL),
			        schedule_period_word(one->every));
}

static enum ctl_exit unschedule(struct ctl *c, const struct place *p)
{
	const enum schedule_period only = period_given(c);
	uint64_t now_s = machine_time_s();
	struct schedule_listing ended = {0};
	struct schedules all;
	bool good = schedules_load(p, &all);

	for (unsigned i = 0; good && i < all.n; i++) {
		const struct schedule *s = &all.at[i];

		if (!schedule_is_for(p, s) || (only != SCHEDULE_PERIODS && only != s->period) ||
		    (ctl_has(c, &option_each) && !s->each))
			continue;
		good = schedule_remove(p, s);
		LIST_APPEND(ctl_arena(), &ended.schedules, schedule_describe(p->dir, s, now_s));
	}
	good = good && end_local_timer(p);
	if (good && c->json)
		PRINT_JSON(schedule_listing, &ended);
	else if (good)
		printf("%s %s\n", shown(p->given, NULL), ended.schedules.n == 0 ? "had no such schedule"
		       : "no longer has that schedule; its snapshots stay until you delete them");
	if (good && !c->json && fflush(stdout) == 0)
		name_inherited(p);
	mem_free(all.at);
	return good ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit run_due(struct ctl *c, const struct place *p)
{
	struct turn_report done = {0};
	struct schedules all;
	enum ctl_exit code = schedules_load(p, &all) ? CTL_OK : CTL_FAILED;

	for (unsigned i = 0; i < all.n; i++)
		if (schedule_is_for(p, &all.at[i]) && !run_one(p, &all.at[i], &done.turns))
			code = CTL_FAILED;
	if (code == CTL_OK && done.turns.n == 0) {
		fail("%s has no schedule of its own; distcloud snapshot unschedule ends this machine's timer "
		     "for it", shown(p->given, NULL));
		name_inherited(p);
		code = CTL_DEGRADED;
	}
	mem_free(all.at);
	return report(c, p, &done, code);
}

static enum ctl_exit run_schedule(struct ctl *c, const char *path)
{
	return place_run(c, path, schedule);
}

static enum ctl_exit run_unschedule(struct ctl *c, const char *path)
{
	return place_run(c, path, unschedule);
}

static enum ctl_exit run_run(struct ctl *c, const char *path)
{
	struct turn_report done = {0};

	if (path)
		return place_run(c, path, run_due);
	if (geteuid() == 0) {
		rounds_run_due(&done.turns);
		return report(c, NULL, &done, CTL_OK);
	}
	return fail_with(CTL_USAGE, "only root runs the cluster's schedules; name the path of one of your own");
}

static const char *check_schedule(const struct ctl *c)
{
	return ctl_has(c, &option_every) ? schedule_check(c) : "--every is missing";
}

static const char *check_unschedule(const struct ctl *c)
{
	return ctl_has(c, &option_every) && period_given(c) == SCHEDULE_PERIODS ? schedule_check(c) : NULL;
}

static const char schedule_help[] =
	"usage: distcloud snapshot schedule [--each] --every hour|day|week --keep NUMBER PATH\n\n"
	"Gives a file or a directory a schedule. With --each it is for every guest's directory in PATH,\n"
	"also future ones. A path may have one of each period. After each snapshot the schedule deletes its\n"
	"older ones, so that --keep are left, but never the base of the last export. It takes none while\n"
	"less than 10 % of the space or quota is free. What goes wrong is a warning in distcloud status.\n\n"
	"What root sets belongs to the cluster: every machine with a mount runs it, and it follows the\n"
	"directory through mv. Another user has to let cron call snapshot run PATH. Exit code 1 if this\n"
	"machine has no timer for it.\n";

const struct command command_snapshot_schedule = {
	.words = "snapshot schedule",
	.effect = COMMAND_CHANGES,
	.operands = "PATH",
	.summary = "take one every hour, day or week, and keep the newest",
	.help = schedule_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_every, &option_keep, &option_each),
	.flags = COMMAND_LOCAL,
	.results = RESULT(new_schedule),
	.check = check_schedule,
	.run = run_schedule,
};

const struct command command_snapshot_unschedule = {
	.words = "snapshot unschedule",
	.effect = COMMAND_CHANGES,
	.operands = "PATH",
	.summary = "end that",
	.help = "usage: distcloud snapshot unschedule [--each] [--every hour|day|week] PATH\n\n"
	        "Ends the schedules of the path, or only those that the options name, and this machine's\n"
	        "timer for that path if it has one. The snapshots stay.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_every, &option_each),
	.flags = COMMAND_LOCAL,
	.results = RESULT(schedule_listing),
	.check = check_unschedule,
	.run = run_unschedule,
};

const struct command command_snapshot_run = {
	.words = "snapshot run",
	.effect = COMMAND_ROUTINE,
	.operands = "[PATH]",
	.summary = "take those that are due now, as the timer does",
	.help = "usage: distcloud snapshot run [PATH]\n\n"
	        "Takes the snapshots that the path's schedules lack for this hour, day or week, and deletes\n"
	        "old ones. Without a path it runs those of the cluster that are due, on all mounts. Exit\n"
	        "code 1 if the path has no schedule, or if one ends with a warning.\n",
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.results = RESULT(turn_report),
	.run = run_run,
};
