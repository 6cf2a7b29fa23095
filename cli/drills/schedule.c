/* drill schedule, drill unschedule. The cluster has one schedule, which names the machine with the timer. The
 * timer of any other machine ends itself when it fires. */
#include "cli/drills/private.h"

#include <strings.h>
#include <time.h>

#define DAY_S (24 * 3600)
#define LATE_MOST_S 3600
#define AT_USUAL "Sun 03:00"

static const struct command_option option_at = {.name = "at", .has_value = true};

struct when {
	char text[16]; /* as systemd takes it */
	unsigned period_s;
};

static bool parse_at(const char *text, struct when *out)
{
	static const char *const days[] = {"Mon ", "Tue ", "Wed ", "Thu ", "Fri ", "Sat ", "Sun "};
	char hour[3], minute[3];
	const char *day = "";
	int len = 0;

	for (unsigned i = 0; i < ARRAY_LEN(days); i++)
		day = strncasecmp(text, days[i], strlen(days[i])) == 0 ? days[i] : day;
	text += strlen(day);
	if (sscanf(text, "%2[0-9]:%2[0-9]%n", hour, minute, &len) != 2 || text[len] || !minute[1] ||
	    strcmp(minute, "59") > 0 || (hour[1] && strcmp(hour, "23") > 0))
		return false;
	snprintf(out->text, sizeof(out->text), "%s%s%s:%s", day, hour[1] ? "" : "0", hour, minute);
	out->period_s = *day ? 7 * DAY_S : DAY_S;
	return true;
}

/* Each minute of the last hour is compared as text, so time zones and summer time need no arithmetic. */
bool schedule_is_due(const struct drill_schedule *schedule, char why[WHY_BYTES])
{
	const char *at = schedule->at;
	const time_t now = (time_t)(clock_wall() / NSEC_SEC);
	const char *text = "";

	for (time_t t = now - LATE_MOST_S; t <= now; t += 60) {
		text = date_text(DATE_WEEKDAY, (uint64_t)t * 1000);
		if (strcmp(text, at) == 0 || strcmp(text + strlen("Sun "), at) == 0)
			return true;
	}
	return fail_into(why, "it was started on %s, and its time is %s: the clock was set, or the machine was "
	                 "suspended", text, *at ? at : "not set");
}

static const char *at_given(const struct ctl *c)
{
	return ctl_has(c, &option_at) ? ctl_value(c, &option_at) : AT_USUAL;
}

static const char *check_schedule(const struct ctl *c)
{
	struct when when;

	return parse_at(at_given(c), &when) ? settings_check(c)
	                                    : "--at takes a time such as 03:00, or 'Sun 03:00' for once a week";
}

/* --- the timer --- */

static bool timer_install(const struct when *when)
{
	const char *const reload[] = {"systemctl", "daemon-reload", NULL};
	char text[128];
	const int len = snprintf(text, sizeof(text), "# Written by distcloud drill schedule.\n[Timer]\n"
	                                             "OnCalendar=\nOnCalendar=%s\n", when->text);

	/* One that runs would catch up on a time that has passed since it was started. */
	return timer_switch("disable", DRILL_TIMER) && files_make_dir(DRILL_TIMER_DIR, 0755) &&
	       files_write(DRILL_TIMER_TIME, text, (size_t)len, 0644) && services_run(reload) == 0 &&
	       timer_switch("enable", DRILL_TIMER);
}

bool timer_remove(void)
{
	if (!timers_are_possible() || !files_exist(DRILL_TIMER_TIME, NULL))
		return true;
	if (!timer_switch("disable", DRILL_TIMER))
		return false;
	timer_forget_time();
	return true;
}

/* --- the commands --- */

/* Better now than in the night. Without a drill, a machine that is woken does nothing. */
static bool all_take_part(struct ctl *c, const struct drill_settings *settings, struct drill_plan *p)
{
	const bool named = settings->has.site || settings->has.server;

	FOR_EACH_IN(s, named ? &p->targets : &p->status->servers)
		if (drill_is_breakable(s) && !drill_wake(c, s, p->why))
			return false;
	return true;
}

static bool store(struct ctl *c, const struct when *when, struct drill_plan *p, struct drill_state *out)
{
	struct drill_schedule schedule = {.at = when->text, .period_s = (uint64_t)when->period_s,
	                                  .host = p->host, .settings = settings_given(c, NULL)};

	if (!drill_plan(c, &schedule.settings, p) || !all_take_part(c, &schedule.settings, p))
		return false;
	schedule.access = p->access;
	return drill_step(c, (struct drill_order){DRILL_STEP_SCHEDULE, .schedule = schedule}, out, p->why);
}

#define DRILL_TIMER_FIELDS(X) X(INLINE(drill_schedule), schedule) X(TEXT, timer, NULLABLE)
SCHEMA(drill_timer, DRILL_TIMER_FIELDS);

static enum ctl_exit ctl_drill_schedule(struct ctl *c, const char *unused UNUSED)
{
	struct drill_timer result = {0};
	struct drill_state state;
	struct drill_plan plan;
	struct when when;

	CHECK(parse_at(at_given(c), &when));
	if (!store(c, &when, &plan, &state))
		return fail_with(CTL_FAILED, "nothing is scheduled: %s", plan.why);
	result.schedule = state.schedule;
	if (timers_are_possible() && services_by_systemd(c->config_path) && timer_install(&when))
		result.timer = DRILL_TIMER;
	if (c->json)
		(void)PRINT_JSON(drill_timer, &result);
	else
		drill_print_schedule("drills run ", &state.schedule);
	if (!result.timer)
		ctl_warn("no timer runs them yet, since that needs root, systemd and the usual "
		         "configuration file: let cron call distcloud drill now --scheduled");
	return result.timer ? CTL_OK : CTL_DEGRADED;
}

/* The timer goes first: that works without a leader. */
static enum ctl_exit ctl_drill_unschedule(struct ctl *c, const char *unused UNUSED)
{
	const bool removed = timer_remove();
	char why[WHY_BYTES];
	struct drill_state state;

	if (!drill_step(c, (struct drill_order){.step = DRILL_STEP_UNSCHEDULE}, &state, why))
		return fail_with(CTL_FAILED, "the schedule stays: %s", why);
	if (c->json)
		(void)PRINT_JSON(drill_state, &state);
	else
		printf("no drills are scheduled now, and the reports stay%s\n",
		       state.has.running ? "; distcloud drill stop ends the present one" : "");
	return removed ? CTL_OK : CTL_FAILED;
}

static const char schedule_help[] =
	"usage: distcloud drill schedule [--at WHEN] [--site NAME | --server ID] [--fault pause|kill]\n"
	"                                [--length TIME] [--stall TIME]\n\n"
	"Lets a systemd timer on this machine run distcloud drill now on the real cluster. It replaces any\n"
	"earlier schedule, also that of another machine, and is refused if a drill would be refused now. A\n"
	"drill that fails, is skipped or is overdue is a warning in distcloud status. Exit code 1 if no\n"
	"timer could be started.\n\n"
	"  --at WHEN           03:00 for every day, or 'Sun 03:00', the default; in this machine's time\n"
	SETTINGS_HELP;

const struct command command_drill_schedule = {
	.words = "drill schedule",
	.effect = COMMAND_CHANGES,
	.summary = "do that every week or night, with nobody awake",
	.help = schedule_help,
	.options = OPTIONS(&option_at, SETTINGS_OPTIONS),
	.flags = COMMAND_WHOLE_CLUSTER,
	.check = check_schedule,
	.results = RESULT(drill_timer),
	.run = ctl_drill_schedule,
};

const struct command command_drill_unschedule = {
	.words = "drill unschedule",
	.effect = COMMAND_CHANGES,
	.summary = "end that",
	.help = "usage: distcloud drill unschedule\n\n"
	        "Ends the cluster's schedule of drills, from any machine, and the warnings about them. The\n"
	        "reports stay.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(drill_state),
	.run = ctl_drill_unschedule,
};
