/* snapshot schedule, unschedule and run. A schedule is an attribute of its directory (catalog/schedules.h).
 *
 * A timer calls `snapshot run` every ten minutes. A snapshot is named after its period, so a turn that finds it
 * there takes none: a failed turn is repeated soon, and several hosts may have the timer. */
#include "cli/snapshots/private.h"

#include "common/base/clock.h"
#include "common/base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <time.h>

#define KEEP_MAX 250 /* below the limit of a file's snapshots, which a turn exceeds by one */
#define FREE_PARTS 10
#define XATTR_NAMES_BYTES 65536
#define UNIT_NAME_MAX 255

const struct command_option option_every = {.name = "every", .has_value = true};
const struct command_option option_keep = {.name = "keep", .has_value = true};

static const char *const name_pattern[SCHEDULE_PERIODS] = {"hourly-0000-00-00-00", "daily-0000-00-00"};

static uint64_t now_s(void)
{
	return clock_wall() / (uint64_t)NSEC_SEC;
}

static bool is_of_period(const char *name, enum schedule_period period)
{
	const char *pattern = name_pattern[period];

	while (*pattern && (*pattern == '0' ? isdigit((unsigned char)*name) : *pattern == *name)) {
		pattern++;
		name++;
	}
	return !*pattern && !*name;
}

bool schedule_owns(const char *name)
{
	return is_of_period(name, SCHEDULE_HOUR) || is_of_period(name, SCHEDULE_DAY);
}

/* --- the options --- */

static enum schedule_period period_given(const struct ctl *c)
{
	const char *word = ctl_value(c, &option_every);
	enum schedule_period period = 0;

	while (period < SCHEDULE_PERIODS && !(word && strcmp(word, schedule_period_word(period)) == 0))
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
		return "--every takes hour or day";
	if (ctl_has(c, &option_keep) && !keep_given(c))
		return "--keep takes a number from 1 to 250";
	return ctl_has(c, &option_every) == ctl_has(c, &option_keep) ? NULL : "--every and --keep go together";
}

/* --- the attributes --- */

struct schedules {
	struct schedule *at;
	unsigned n;
};

/* All of the directory, also those of its single files. */
static bool load(const struct place *p, struct schedules *out)
{
	char *names = mem_new(XATTR_NAMES_BYTES + 1);
	const ssize_t len = flistxattr(p->fd, names, XATTR_NAMES_BYTES);
	int rc = len < 0 ? -errno : 0;

	*out = (struct schedules){0};
	for (const char *name = names; rc == 0 && name < names + len; name += strlen(name) + 1) {
		uint8_t value[SCHEDULE_VALUE_BYTES];
		ssize_t n;

		if (strncmp(name, SCHEDULE_XATTR, strlen(SCHEDULE_XATTR)) != 0)
			continue;
		n = fgetxattr(p->fd, name, value, sizeof(value));
		rc = n < 0 && errno != ENODATA && errno != ERANGE ? -errno : 0;
		out->at = mem_resize(out->at, out->n + 1, sizeof(*out->at));
		out->n += n >= 0 && schedule_parse(p->st.st_ino,
		                                   (struct span){(const uint8_t *)name, (uint32_t)strlen(name)},
		                                   (struct span){value, (uint32_t)n}, &out->at[out->n]);
	}
	mem_free(names);
	return rc == 0 || fail("cannot read the schedules of %s: %s", shown(p->dir, NULL), err_text(rc));
}

static bool is_for(const struct place *p, const struct schedule *s)
{
	return strcmp(s->file, p->file ? p->file : "") == 0;
}

/* A turn must not bring back a schedule that somebody has just ended. */
static bool store(const struct place *p, const struct schedule *s, bool is_new)
{
	char name[NAME_BYTES_MAX + 1], value[SCHEDULE_VALUE_BYTES];

	if (!schedule_name(s, name))
		return fail("the name of %s is too long for a schedule; give one to its directory",
		            shown(p->given, NULL));
	if (fsetxattr(p->fd, name, value, schedule_value(s, value), is_new ? 0 : XATTR_REPLACE) == 0 &&
	    fsync(p->fd) == 0)
		return true;
	return errno == ENODATA ||
	       fail("cannot write the schedule of %s: %s", shown(p->given, NULL), err_text(-errno));
}

static json_t *schedule_json(const struct place *p, const struct schedule *s)
{
	char *path = mem_printf("%s%s%s", p->dir, s->file[0] ? "/" : "", s->file);
	json_t *o = json_pack("{s:o, s:s, s:i, s:s, s:o, s:I}", "path", admin_path(path), "every",
	                      schedule_period_word(s->period), "keep", (int)s->keep, "state",
	                      schedule_state_word(schedule_state_at(s, now_s())), "why", admin_text(s->why),
	                      "time_ms", (json_int_t)(s->turn_s * 1000));

	mem_free(path);
	return o;
}

json_t *schedules_json(const struct place *p)
{
	json_t *list = json_array();
	struct schedules all;

	(void)load(p, &all);
	for (unsigned i = 0; i < all.n; i++)
		if (!p->file || !all.at[i].file[0] || is_for(p, &all.at[i]))
			json_array_append_new(list, schedule_json(p, &all.at[i]));
	mem_free(all.at);
	return list;
}

/* That of the options. Two with the same period would delete each other's snapshots. */
static bool set(const struct ctl *c, const struct place *p, struct schedule *s)
{
	struct schedules all = {0};
	bool good = snapshot_is_possible(p) && load(p, &all);

	*s = (struct schedule){.dir = p->st.st_ino, .period = period_given(c), .keep = keep_given(c),
	                       .turn_s = now_s()};
	snprintf(s->file, sizeof(s->file), "%s", p->file ? p->file : "");
	for (const struct schedule *other = all.at; good && other && other < all.at + all.n; other++)
		if (other->period == s->period && !other->file[0] != !s->file[0])
			good = fail("%s has a schedule for every %s already; end it first with distcloud "
			            "snapshot unschedule", shown(p->dir, other->file[0] ? other->file : NULL),
			            schedule_period_word(s->period));
		else if (other->period != s->period && other->keep + s->keep > KEEP_MAX &&
		         (!other->file[0] || !s->file[0] || is_for(p, other)))
			good = fail("%s keeps %u snapshots by another schedule, and both may keep %u in all",
			            shown(p->given, NULL), other->keep, KEEP_MAX);
	mem_free(all.at);
	return good && store(p, s, true);
}

/* --- a turn --- */

static bool has_space(const struct place *p)
{
	struct statvfs fs;

	if (fstatvfs(p->fd, &fs) < 0)
		return true; /* taking the snapshot says more */
	if (fs.f_bavail < fs.f_blocks / FREE_PARTS)
		return fail("less than 10 %% of the space or quota is free (%s of %s)",
		            ctl_size_text(fs.f_bavail * fs.f_frsize), ctl_size_text(fs.f_blocks * fs.f_frsize));
	return fs.f_ffree >= fs.f_files / FREE_PARTS || fail("less than 10 %% of the quota of files is free");
}

/* An export has a shared lock on its snapshot until it has noted that as the base of the next. */
static bool prune_one(const struct place *p, const char *name, json_t *deleted, json_t *orphans)
{
	struct taken t;
	bool good = taken_read(p, name, &t), wanted = t.n == 0;
	const int dir = place_taken(p, name);
	int *fd = mem_new_array(t.n + 1, sizeof(*fd));

	for (unsigned i = 0; i < t.n; i++) {
		fd[i] = openat(dir, t.file[i].name, O_RDONLY | OPEN_FILE);
		wanted |= flock(fd[i], LOCK_EX | LOCK_NB) < 0;
	}
	if (good && !wanted)
		good = snapshot_expire(p, &t, deleted, orphans);
	for (unsigned i = 0; i < t.n; i++)
		shut(fd[i]);
	mem_free(fd);
	shut(dir);
	taken_free(&t);
	return good;
}

static bool exists(const struct place *p, const char *name)
{
	const int dir = place_taken(p, name);
	struct names names = {0};
	const bool found = dir >= 0 && (p->file ? faccessat(dir, p->file, F_OK, 0) == 0
	                                        : names_read(dir, &names) == 0 && names.n > 0);

	names_free(&names);
	shut(dir);
	return found;
}

/* Names that a wrong clock has put into the future neither count nor go. */
static bool prune(const struct place *p, const struct schedule *s, const char *newest, json_t *deleted,
                  json_t *orphans)
{
	const int dir = place_snapshots(p);
	struct names names = {0};
	const int rc = dir < 0 ? dir : names_read(dir, &names);
	bool good = rc == 0 || fail("%s: %s", shown(p->dir, SNAPSHOTS_DIR), err_text(rc));

	for (unsigned i = names.n, seen = 0; i-- > 0;) {
		const char *name = names.entry[i]->d_name;

		if (!is_of_period(name, s->period) || strcmp(name, newest) > 0)
			continue;
		if (exists(p, name))
			good &= ++seen <= s->keep || prune_one(p, name, deleted, orphans);
		else if (seen > 0)
			(void)unlinkat(dir, name, AT_REMOVEDIR); /* if a failed turn has left it empty */
	}
	names_free(&names);
	shut(dir);
	return good;
}

/* After --keep was lowered, there may be a surplus that is in the way of the limit of snapshots. */
static bool take(const struct place *p, const struct schedule *s, const char *name, json_t *deleted)
{
	const int rc = snapshot_take(p, name);

	if (rc != REFUSAL(REFUSED_LIMIT))
		return rc == 0;
	return prune(p, s, name, deleted, NULL) && json_array_size(deleted) > 0 && snapshot_take(p, name) == 0;
}

static void name_now(enum schedule_period period, uint64_t now, char out[32])
{
	const time_t seconds = (time_t)now;
	struct tm tm = {0};

	(void)gmtime_r(&seconds, &tm);
	if (period == SCHEDULE_HOUR)
		(void)strftime(out, 32, "hourly-%F-%H", &tm);
	else
		(void)strftime(out, 32, "daily-%F", &tm);
}

/* Appends what it has done to `turns`. */
static enum ctl_exit turn(const struct place *p, struct schedule *s, json_t *turns)
{
	const uint64_t now = now_s(), period = schedule_period_seconds(s->period);
	const bool noted = s->state == SCHEDULE_OK && s->turn_s / period == now / period;
	json_t *deleted = json_array(), *orphans = json_array(), *o;
	bool due, stored = true;
	char name[32];

	name_now(s->period, now, name);
	due = !exists(p, name);
	s->state = SCHEDULE_OK;
	if (due && !has_space(p))
		s->state = SCHEDULE_SKIPPED;
	else if ((due && !take(p, s, name, deleted)) || !prune(p, s, name, deleted, orphans))
		s->state = SCHEDULE_FAILED;
	s->turn_s = now;
	text_escape(s->why, sizeof(s->why), s->state == SCHEDULE_OK ? "" : last_failure());
	if (!noted || s->state != SCHEDULE_OK)
		stored = store(p, s, false);
	o = schedule_json(p, s);
	json_object_set_new(o, "taken", due && exists(p, name) ? json_string(name) : json_null());
	json_object_set_new(o, "deleted", deleted);
	json_object_set_new(o, "orphans", orphans);
	json_array_append_new(turns, o);
	if (!stored || s->state == SCHEDULE_FAILED)
		return CTL_FAILED;
	return s->state == SCHEDULE_OK ? CTL_OK : CTL_DEGRADED;
}

/* Takes over `turns`. */
static enum ctl_exit report(const struct ctl *c, const struct place *p, json_t *turns, enum ctl_exit code)
{
	json_t *one, *name;
	size_t i, k;

	if (c->json && ctl_print_json(turns) != CTL_OK)
		code = CTL_FAILED;
	json_array_foreach(c->json ? NULL : turns, i, one) {
		const char *path = shown(ctl_text(one, "path"), NULL);

		if (*ctl_text(one, "taken"))
			printf("the snapshot %s of %s is taken\n", ctl_text(one, "taken"), path);
		json_array_foreach(json_object_get(one, "deleted"), k, name)
			printf("the snapshot %s of %s is deleted\n", json_string_value(name), path);
		if (*ctl_text(one, "taken"))
			export_print_orphans(p, json_object_get(one, "orphans"));
	}
	json_decref(turns);
	return code;
}

enum ctl_exit schedule_turn_now(struct ctl *c, const struct place *p)
{
	struct schedule s;
	json_t *turns;

	if (!set(c, p, &s))
		return CTL_FAILED;
	turns = json_array();
	return report(c, p, turns, turn(p, &s, turns));
}

/* --- the timer --- */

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

/* --- the commands --- */

static enum ctl_exit schedule(struct ctl *c, const struct place *p)
{
	char unit[UNIT_NAME_MAX + 1];
	struct schedule s;
	bool timed;
	json_t *o;

	if (!set(c, p, &s))
		return CTL_FAILED;
	timed = can_have_timer(p, unit) && timer_switch("enable", unit);
	o = schedule_json(p, &s);
	json_object_set_new(o, "timer", timed ? json_string(unit) : json_null());
	if (c->json)
		(void)ctl_print_json(o);
	else
		printf("%s gets a snapshot every %s, and keeps %u of them%s%s\n", shown(p->given, NULL),
		       schedule_period_word(s.period), s.keep, timed ? "; the timer is " : "",
		       timed ? unit : "");
	json_decref(o);
	if (!timed)
		fail("no timer runs this schedule yet, since that needs root, systemd and a path of some 200 "
		     "bytes at most: let cron call distcloud snapshot run for it every ten minutes");
	return timed ? CTL_OK : CTL_DEGRADED;
}

static enum ctl_exit unschedule(struct ctl *c, const struct place *p)
{
	const enum schedule_period only = period_given(c);
	char name[NAME_BYTES_MAX + 1], unit[UNIT_NAME_MAX + 1];
	json_t *ended = json_array();
	struct schedules all;
	bool good = load(p, &all), left = false;

	for (unsigned i = 0; good && i < all.n; i++) {
		if (!is_for(p, &all.at[i]) || !schedule_name(&all.at[i], name))
			continue;
		if (only != SCHEDULE_PERIODS && only != all.at[i].period)
			left = true;
		else if (fremovexattr(p->fd, name) == 0 && fsync(p->fd) == 0)
			json_array_append_new(ended, schedule_json(p, &all.at[i]));
		else
			good = fail("cannot end the schedule of %s: %s", shown(p->given, NULL),
			            err_text(-errno));
	}
	if (good && !left && can_have_timer(p, unit))
		good = timer_switch("disable", unit);
	if (good && c->json)
		good = ctl_print_json(ended) == CTL_OK;
	else if (good)
		printf("%s %s\n", shown(p->given, NULL), json_array_size(ended) == 0 ? "had no such schedule"
		       : "no longer has that schedule; its snapshots stay until you delete them");
	json_decref(ended);
	mem_free(all.at);
	return good ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit run_due(struct ctl *c, const struct place *p)
{
	json_t *turns = json_array();
	struct schedules all;
	enum ctl_exit code = load(p, &all) ? CTL_OK : CTL_FAILED;

	for (unsigned i = 0; i < all.n; i++)
		if (is_for(p, &all.at[i]))
			code = MAX(code, turn(p, &all.at[i], turns));
	if (code == CTL_OK && json_array_size(turns) == 0) {
		fail("%s has no schedule; distcloud snapshot unschedule ends this machine's timer for it",
		     shown(p->given, NULL));
		code = CTL_DEGRADED;
	}
	mem_free(all.at);
	return report(c, p, turns, code);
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
	return place_run(c, path, run_due);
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
	"usage: distcloud snapshot schedule --every hour|day --keep NUMBER PATH\n\n"
	"Gives a file or a directory a schedule, and starts a systemd timer for it on this machine. Repeat\n"
	"it on other machines, so that it goes on without this one. A path may have one schedule of each\n"
	"period. After each snapshot the schedule deletes its older ones, so that --keep are left, but\n"
	"never the base of the last export. It takes none while less than 10 % of the space or quota is\n"
	"free. One that fails, skips or stops is a warning in distcloud status. Exit code 1 if no timer\n"
	"could be started.\n";

const struct command command_snapshot_schedule = {
	.words = "snapshot schedule",
	.operands = "PATH",
	.summary = "take one every hour or day, and keep the newest",
	.help = schedule_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_every, &option_keep),
	.flags = COMMAND_LOCAL,
	.check = check_schedule,
	.run = run_schedule,
};

const struct command command_snapshot_unschedule = {
	.words = "snapshot unschedule",
	.operands = "PATH",
	.summary = "end that",
	.help = "usage: distcloud snapshot unschedule [--every hour|day] PATH\n\n"
	        "Ends one schedule of the path, or both, and then this machine's timer. The snapshots stay.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_every),
	.flags = COMMAND_LOCAL,
	.check = check_unschedule,
	.run = run_unschedule,
};

const struct command command_snapshot_run = {
	.words = "snapshot run",
	.operands = "PATH",
	.summary = "take those that are due now, as the timer does",
	.help = "usage: distcloud snapshot run PATH\n\n"
	        "Takes the snapshots that the path's schedules lack for this hour or day, and deletes old\n"
	        "ones. Exit code 1 if it has no schedule, or skips one for lack of space.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.run = run_run,
};
