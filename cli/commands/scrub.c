/* scrub, scrub stop and scrub status. */
#include "cli/commands/commands.h"

#include <stdio.h>

struct scrub_order {
	json_t *rows;
	bool failed;
};

static void add_start(struct ctl *c, const struct status_server *server, json_t *answer, void *ctx)
{
	struct scrub_order *s = ctx;

	s->failed = s->failed || !answer;
	json_array_append_new(s->rows, json_pack("{s:I, s:s, s:b}", "server", (json_int_t)server->id, "site",
	                                         server->site, "started", answer != NULL));
	if (!c->json)
		printf("core server %" PRIu32 " (%s): %s\n", server->id, server->site,
		       answer ? "scrub started" : "no answer");
}

static void add_stop(struct ctl *c, const struct status_server *server, json_t *answer, void *ctx)
{
	const bool stopped = json_is_true(json_object_get(answer, "stopped"));
	struct scrub_order *s = ctx;

	s->failed = s->failed || !answer;
	json_array_append_new(s->rows, json_pack("{s:I, s:s, s:b, s:b}", "server", (json_int_t)server->id,
	                                         "site", server->site, "answered", answer != NULL, "stopped",
	                                         stopped));
	if (!c->json)
		printf("core server %" PRIu32 " (%s): %s\n", server->id, server->site,
		       !answer ? "no answer, or it runs an earlier release"
		       : stopped ? "scrub stopped" : "no scrub was running");
}

static enum ctl_exit order(struct ctl *c, const char *verb,
                           void (*add)(struct ctl *, const struct status_server *, json_t *, void *))
{
	struct cluster_status *status = ctl_get_status(c);
	struct scrub_order s = {json_array(), false};
	enum ctl_exit code = status ? CTL_OK : CTL_FAILED;

	if (status)
		ctl_ask_all(c, &status->servers, SERVER_CORE, verb, NULL, add, &s);
	if (status && c->json)
		code = ctl_print_json(s.rows);
	json_decref(s.rows);
	return code == CTL_OK && s.failed ? CTL_DEGRADED : code;
}

static enum ctl_exit ctl_scrub(struct ctl *c, const char *unused UNUSED)
{
	return order(c, "scrub", add_start);
}

static enum ctl_exit ctl_scrub_stop(struct ctl *c, const char *unused UNUSED)
{
	return order(c, "scrub-stop", add_stop);
}

struct scrub_report {
	json_t *rows;
	bool attention;
};

static void add_report(struct ctl *c, const struct status_server *server, json_t *answer, void *ctx)
{
	struct scrub_report *r = ctx;
	json_t *row = answer ? json_deep_copy(answer) : json_object();

	(void)c;
	json_object_set_new(row, "server", json_integer((json_int_t)server->id));
	json_object_set_new(row, "site", json_string(server->site));
	json_object_set_new(row, "answered", json_boolean(answer != NULL));
	json_array_append_new(r->rows, row);
	r->attention = r->attention || !answer || ctl_number(answer, "bad_pages_now") > 0;
}

static const char *cell_state(const json_t *row, const char *key)
{
	if (!json_is_true(json_object_get(row, "answered")))
		return "?";
	if (json_is_true(json_object_get(row, "stalled")))
		return "stalled";
	if (json_is_true(json_object_get(row, "overdue")))
		return "overdue";
	return json_is_true(json_object_get(row, key)) ? "running" : "idle";
}

/* Earlier releases do not tell it. */
static const char *cell_completed(const json_t *row, const char *key)
{
	const uint64_t ms = ctl_number(row, key);

	if (!json_object_get(row, key))
		return "?";
	return ms ? date_text(DATE_MINUTE, ms) : "never";
}

static const char *cell_next(const json_t *row, const char *key)
{
	return json_object_get(row, key) ? cell_printf("in %s", age_text(AGE_DUE, ctl_number(row, key))) : "-";
}

static const struct column columns[] = {
	{"ID", 6, 2, cell_number, "server"},
	{"SITE", -14, 1, ctl_text, "site"},
	{"SCRUB", -8, 1, cell_state, "running"},
	{"BLOCKS", 10, 1, cell_number, "blocks_scrubbed"},
	{"BAD FOUND", 10, 1, cell_number, "bad_pages_found"},
	{"REPAIRED", 10, 1, cell_number, "repaired"},
	{"BAD NOW", 10, 2, cell_number, "bad_pages_now"},
	{"LAST COMPLETE", -16, 2, cell_completed, "completed_ms"},
	{"NEXT", 0, 0, cell_next, "next_in_s"},
	{0},
};

static enum ctl_exit ctl_scrub_status(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	struct scrub_report r = {json_array(), false};
	enum ctl_exit code = status ? CTL_OK : CTL_FAILED;

	if (status)
		ctl_ask_all(c, &status->servers, SERVER_CORE, "scrub-report", NULL, add_report, &r);
	if (status && c->json)
		code = ctl_print_json(r.rows);
	else if (status)
		table_print(columns, r.rows);
	json_decref(r.rows);
	return code == CTL_OK && r.attention ? CTL_DEGRADED : code;
}

static const char scrub_help[] =
	"usage: distcloud scrub\n\n"
	"Makes every core server verify every page it stores, in the background. Bad pages are repaired\n"
	"from the other sites. Scrubs also begin by themselves: see policy set --scrub-every.\n"
	"Exit code 1 if a server did not answer.\n";

const struct command command_scrub = {
	.words = "scrub",
	.summary = "verify every stored page on every core server, in the background",
	.help = scrub_help,
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_scrub,
};

const struct command command_scrub_stop = {
	.words = "scrub stop",
	.summary = "end the scrubs that are running",
	.help = "usage: distcloud scrub stop\n\n"
	        "Ends the scrub on every core server that runs one. Its next one begins a period later,\n"
	        "at the start of the disk. Exit code 1 if a server did not answer.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_scrub_stop,
};

const struct command command_scrub_status = {
	.words = "scrub status",
	.summary = "how far that is, what it found and what waits for repair",
	.help = "usage: distcloud scrub status\n\n"
	        "Shows for each core server how far its present or last scrub got, how many bad pages were\n"
	        "found and repaired since that began, and how many wait. Also when the last complete scrub\n"
	        "ended, and when the next one begins. Exit code 1 if pages wait or a server did not answer.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_scrub_status,
};
