/* drill reports, drill stop, drill hold. */
#include "cli/drills/private.h"

#include "common/admin/limits.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#define DRILL_LISTING_FIELDS(X) X(LIST(drill_report), reports, BARE)
SCHEMA(drill_listing, DRILL_LISTING_FIELDS);

static enum ctl_exit ctl_drill_reports(struct ctl *c, const char *unused UNUSED)
{
	struct drill_history history;

	if (!CALL_LEADER_ABOUT(c, "drill reports", drill_reports, NULL, &history))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(drill_listing, &(struct drill_listing){.reports = history.reports});
	if (history.reports.n == 0)
		puts("there has been no drill; distcloud drill schedule lets them run");
	FOR_EACH_IN(report, &history.reports)
		drill_write_report(stdout, report);
	return CTL_OK;
}

static enum ctl_exit ctl_drill_stop(struct ctl *c, const char *unused UNUSED)
{
	char why[WHY_BYTES];
	struct drill_state state;
	bool good = drill_step(c, (struct drill_order){0}, &state, why) ||
	            fail("%s; without a leader a fault ends by itself", why);
	const bool running = state.has.running;

	if (state.running.by_hand)
		good = fail("that drill is made by hand: end it on %s", state.running.outline.host);
	else if (running && !drill_note(c, (struct drill_order){.id = state.running.id,
	                                                        .why = "an administrator has stopped it"}))
		good = fail("the drill is not stopped, or has just ended; see distcloud status");
	else if (good && c->json)
		printf("{\"changed\": %s}\n", running ? "true" : "false");
	else if (good)
		puts(running ? "the drill is stopped: its servers come back now" : "no drill is running");
	return good ? CTL_OK : CTL_FAILED;
}

static bool input_has_ended(void)
{
	struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
	char ignored[256];

	return poll(&in, 1, 0) > 0 && read(STDIN_FILENO, ignored, sizeof(ignored)) <= 0;
}

static bool is_taken(const char *why)
{
	return strstr(why, "another drill") != NULL;
}

/* It changes nothing while the place is still ours. */
static bool begin_by_hand(struct ctl *c, uint64_t id, char why[WHY_BYTES])
{
	char host[256] = "";
	const struct running_drill drill = {.by_hand = true, .outline = {.what = "by hand", .host = host}};
	struct drill_state state;
	CTL_ARENA_SCOPE;

	(void)gethostname(host, sizeof(host) - 1);
	return drill_step(c, (struct drill_order){DRILL_STEP_BEGIN, id, .drill = drill}, &state, why);
}

/* The place is lost when its lease runs out, and then taken again. False if another drill has had it. */
static bool keep_place(struct ctl *c, uint64_t id)
{
	nsec_t renew_at = 0, renewed_at = clock_boottime();
	bool lost = false, alone = true;

	for (; !drill_is_interrupted() && !input_has_ended(); ask_pause(c->ask, LOOK_EVERY)) {
		const nsec_t asked = clock_boottime();
		char why[WHY_BYTES] = "";
		const bool due = asked >= renew_at, renewed = due && drill_renew(c, id, &renew_at);
		const bool taken = due && !renewed && !begin_by_hand(c, id, why) && is_taken(why);

		if (!lost && (taken || clock_boottime() - renewed_at > DRILL_LEASE_MS * NSEC_MSEC))
			lost = !fail("the leader has not heard this command for %u s, so other drills "
			             "may begin", DRILL_LEASE_MS / 1000);
		if (taken && alone)
			alone = fail("%s; break nothing until that has ended", why);
		if (renewed && lost)
			lost = fail("this command has its place again");
		renewed_at = renewed ? asked : renewed_at;
	}
	return alone;
}

static enum ctl_exit ctl_drill_hold(struct ctl *c, const char *unused UNUSED)
{
	const nsec_t end = clock_boottime() + c->timeout;
	const uint64_t id = drill_new_id();
	char why[WHY_BYTES];
	bool alone;

	for (; !begin_by_hand(c, id, why); ask_pause(c->ask, LOOK_EVERY))
		if ((!is_taken(why) || clock_boottime() >= end) && !fail("%s", why))
			return is_taken(why) ? CTL_DEGRADED : CTL_FAILED;
	drill_catch_signals();
	(void)signal(SIGPIPE, SIG_IGN);
	puts(c->json ? "{\"held\": true}" : "no other drill begins until this command ends");
	fflush(stdout);
	c->timeout = LEADER_WITHIN;
	alone = keep_place(c, id);
	(void)drill_step(c, (struct drill_order){DRILL_STEP_END, .id = id}, &(struct drill_state){0}, why);
	return alone ? CTL_OK : CTL_DEGRADED;
}

const struct command command_drill_reports = {
	.words = "drill reports",
	.effect = COMMAND_READS,
	.summary = "each drill's longest stall, recovery and check of the data",
	.help = "usage: distcloud drill reports\n\n"
	        "Lists the reports of the last 520 drills of distcloud drill now, the oldest first. The\n"
	        "catalog keeps them.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(drill_listing),
	.run = ctl_drill_reports,
};

const struct command command_drill_stop = {
	.words = "drill stop",
	.effect = COMMAND_CHANGES,
	.summary = "undo the fault of the drill that is running",
	.help = "usage: distcloud drill stop\n\n"
	        "Aborts the drill that is running, from any machine. The schedule stays.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(change_reply),
	.run = ctl_drill_stop,
};

const struct command command_drill_hold = {
	.words = "drill hold",
	.effect = COMMAND_CHANGES,
	.summary = "keep other drills away while you make one by hand",
	.help = "usage: distcloud drill hold\n\n"
	        "Counts as a drill until Ctrl-C or the end of its input, so that no other one begins. Drills\n"
	        "over ssh use it. After 30 s out of reach it loses its place, says so, and takes it again\n"
	        "when it can. Exit code 1 if another drill does not end within the timeout, or is found in\n"
	        "its place.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_drill_hold,
};
