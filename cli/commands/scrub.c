/* scrub and scrub status. */
#include "cli/commands/commands.h"

#include <stdio.h>

struct scrub_start {
	json_t *rows;
	bool failed;
};

static void add_start(struct ctl *c, const struct status_server *server, json_t *answer, void *ctx)
{
	struct scrub_start *s = ctx;

	s->failed = s->failed || !answer;
	json_array_append_new(s->rows, json_pack("{s:I, s:s, s:b}", "server", (json_int_t)server->id, "site",
	                                         server->site, "started", answer != NULL));
	if (!c->json)
		printf("core server %" PRIu32 " (%s): %s\n", server->id, server->site,
		       answer ? "scrub started" : "no answer");
}

static enum ctl_exit ctl_scrub(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	struct scrub_start s = {json_array(), false};
	enum ctl_exit code = status ? CTL_OK : CTL_FAILED;

	if (status)
		ctl_ask_all(c, &status->servers, SERVER_CORE, "scrub", NULL, add_start, &s);
	if (status && c->json)
		code = ctl_print_json(s.rows);
	json_decref(s.rows);
	status_free(status);
	return code == CTL_OK && s.failed ? CTL_DEGRADED : code;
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
	return json_is_true(json_object_get(row, key)) ? "running" : "idle";
}

static const struct column columns[] = {
	{"ID", 6, 2, cell_number, "server"},
	{"SITE", -14, 1, ctl_text, "site"},
	{"SCRUB", -8, 1, cell_state, "running"},
	{"BLOCKS", 10, 1, cell_number, "blocks_scrubbed"},
	{"BAD FOUND", 10, 1, cell_number, "bad_pages_found"},
	{"REPAIRED", 10, 1, cell_number, "repaired"},
	{"BAD NOW", 10, 0, cell_number, "bad_pages_now"},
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
	status_free(status);
	return code == CTL_OK && r.attention ? CTL_DEGRADED : code;
}

static const char scrub_help[] =
	"usage: distcloud scrub\n\n"
	"Makes every core server verify every page it stores, in the background. Bad pages are repaired\n"
	"from the other sites. Exit code 1 if a server did not answer.\n";

const struct command command_scrub = {
	.words = "scrub",
	.summary = "verify every stored page on every core server, in the background",
	.help = scrub_help,
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_scrub,
};

const struct command command_scrub_status = {
	.words = "scrub status",
	.summary = "how far that is, what it found and what waits for repair",
	.help = "usage: distcloud scrub status\n\n"
	        "Shows how far the scrub is on each core server, how many bad pages it found, how many were\n"
	        "repaired and how many wait. Exit code 1 if pages wait or a server did not answer.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_scrub_status,
};
