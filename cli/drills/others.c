/* drill reports, drill stop, drill hold. */
#include "cli/drills/private.h"

#include "common/server/admin.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

static enum ctl_exit ctl_drill_reports(struct ctl *c, const char *unused UNUSED)
{
	json_t *reply = NULL, *report;
	const int rc = ctl_ask_leader(c, "drill-reports", NULL, &reply);
	const json_t *reports = json_object_get(reply, "reports");
	enum ctl_exit code = rc == 0 ? CTL_OK : CTL_FAILED;
	size_t i;

	if (rc == -EREMOTEIO)
		(void)setup_fail("drill reports: %s", ctl_text(reply, "error"));
	else if (rc == 0 && c->json)
		code = ctl_print_json(reports);
	else if (rc == 0 && json_array_size(reports) == 0)
		puts("there has been no drill; distcloud drill schedule lets them run");
	json_array_foreach(c->json ? NULL : reports, i, report)
		drill_print_report(report);
	json_decref(reply);
	return code;
}

static enum ctl_exit ctl_drill_stop(struct ctl *c, const char *unused UNUSED)
{
	char why[WHY_BYTES];
	json_t *state = drill_step(c, NULL, 0, NULL, why);
	const json_t *running = json_object_get(state, "running");
	const bool by_hand = json_is_true(json_object_get(running, "by_hand"));
	bool good = state || setup_fail("%s; without a leader a fault ends by itself", why);

	if (by_hand)
		good = setup_fail("that drill is made by hand: end it on %s", ctl_text(running, "host"));
	else if (running && !drill_note(c, ctl_number(running, "id"),
	                                json_pack("{s:s}", "why", "an administrator has stopped it")))
		good = setup_fail("the drill is not stopped, or has just ended; see distcloud status");
	else if (good && c->json)
		printf("{\"changed\": %s}\n", running ? "true" : "false");
	else if (good)
		puts(running ? "the drill is stopped: its servers come back now" : "no drill is running");
	json_decref(state);
	return good ? CTL_OK : CTL_FAILED;
}

static bool input_has_ended(void)
{
	struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
	char ignored[256];

	return poll(&in, 1, 0) > 0 && read(STDIN_FILENO, ignored, sizeof(ignored)) <= 0;
}

static json_t *begin_by_hand(struct ctl *c, uint64_t id, char why[WHY_BYTES])
{
	const nsec_t end = clock_boottime() + c->timeout;
	char host[256] = "";
	json_t *args, *state;

	(void)gethostname(host, sizeof(host) - 1);
	args = json_pack("{s:{s:b, s:s, s:o}}", "drill", "by_hand", true, "what", "by hand", "host",
	                 admin_text(host));
	while (!(state = drill_step(c, "begin", id, json_incref(args), why)) && strstr(why, "another drill") &&
	       clock_boottime() < end)
		ask_pause(c->ask, LOOK_EVERY);
	json_decref(args);
	return state;
}

static enum ctl_exit ctl_drill_hold(struct ctl *c, const char *unused UNUSED)
{
	const uint64_t id = drill_new_id();
	char why[WHY_BYTES];
	json_t *state = begin_by_hand(c, id, why);
	nsec_t renew_at = 0;

	if (!state && !setup_fail("%s", why))
		return strstr(why, "another drill") ? CTL_DEGRADED : CTL_FAILED;
	json_decref(state);
	drill_catch_signals();
	(void)signal(SIGPIPE, SIG_IGN);
	puts(c->json ? "{\"held\": true}" : "no other drill begins until this command ends");
	fflush(stdout);
	c->timeout = LEADER_WITHIN;
	for (; !drill_is_interrupted() && !input_has_ended(); ask_pause(c->ask, LOOK_EVERY))
		drill_renew(c, id, &renew_at);
	json_decref(drill_step(c, "end", id, NULL, why));
	return CTL_OK;
}

const struct command command_drill_reports = {
	.words = "drill reports",
	.summary = "each drill's longest stall, recovery and check of the data",
	.help = "usage: distcloud drill reports\n\n"
	        "Lists the reports of the last 520 drills of distcloud drill now, the oldest first. The\n"
	        "catalog keeps them.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_drill_reports,
};

const struct command command_drill_stop = {
	.words = "drill stop",
	.summary = "undo the fault of the drill that is running",
	.help = "usage: distcloud drill stop\n\n"
	        "Aborts the drill that is running, from any machine. The schedule stays.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_drill_stop,
};

const struct command command_drill_hold = {
	.words = "drill hold",
	.summary = "keep other drills away while you make one by hand",
	.help = "usage: distcloud drill hold\n\n"
	        "Counts as a drill until Ctrl-C or the end of its input, so that no other one begins. Drills\n"
	        "over ssh use it. Exit code 1 if another drill does not end within the timeout.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_drill_hold,
};
