/* scrub and scrub status. */
#include "cli/commands/commands.h"

#include <stdio.h>

struct scrub_start {
	json_t *rows;
	bool failed;
};

static void add_start(struct ctl *c, const json_t *server, json_t *answer, void *ctx)
{
	struct scrub_start *s = ctx;

	s->failed = s->failed || !answer;
	json_array_append_new(s->rows, json_pack("{s:I, s:s, s:b}", "server",
	                                         (json_int_t)ctl_number(server, "id"), "site",
	                                         ctl_text(server, "site"), "started", answer != NULL));
	if (!c->json)
		printf("core server %" PRIu64 " (%s): %s\n", ctl_number(server, "id"),
		       ctl_text(server, "site"), answer ? "scrub started" : "no answer");
}

enum ctl_exit ctl_scrub(struct ctl *c)
{
	json_t *status = ctl_get_status(c);
	struct scrub_start s = {json_array(), false};
	enum ctl_exit code = status ? CTL_OK : CTL_FAILED;

	if (status)
		ctl_ask_all(c, json_object_get(status, "servers"), "core", "scrub", NULL, add_start, &s);
	if (status && c->json)
		code = ctl_print_json(s.rows);
	json_decref(s.rows);
	json_decref(status);
	return code == CTL_OK && s.failed ? CTL_DEGRADED : code;
}

struct scrub_report {
	json_t *rows;
	bool attention;
};

static void add_report(struct ctl *c, const json_t *server, json_t *answer, void *ctx)
{
	struct scrub_report *r = ctx;
	json_t *row = answer ? json_deep_copy(answer) : json_object();

	(void)c;
	json_object_set_new(row, "server", json_integer((json_int_t)ctl_number(server, "id")));
	json_object_set_new(row, "site", json_string(ctl_text(server, "site")));
	json_object_set_new(row, "answered", json_boolean(answer != NULL));
	json_array_append_new(r->rows, row);
	r->attention = r->attention || !answer || ctl_number(answer, "bad_pages_now") > 0;
}

static void print_reports(const json_t *rows)
{
	json_t *row;
	size_t i;

	printf("%6s  %-14s %-8s %10s %10s %10s %10s\n", "ID", "SITE", "SCRUB", "BLOCKS", "BAD FOUND",
	       "REPAIRED", "BAD NOW");
	json_array_foreach(rows, i, row)
		printf("%6" PRIu64 "  %-*s %-8s %10" PRIu64 " %10" PRIu64 " %10" PRIu64 " %10" PRIu64 "\n",
		       ctl_number(row, "server"), ctl_width(ctl_text(row, "site"), 14), ctl_text(row, "site"),
		       !json_is_true(json_object_get(row, "answered")) ? "?" :
		       json_is_true(json_object_get(row, "running")) ? "running" : "idle",
		       ctl_number(row, "blocks_scrubbed"), ctl_number(row, "bad_pages_found"),
		       ctl_number(row, "repaired"), ctl_number(row, "bad_pages_now"));
}

enum ctl_exit ctl_scrub_status(struct ctl *c)
{
	json_t *status = ctl_get_status(c);
	struct scrub_report r = {json_array(), false};
	enum ctl_exit code = status ? CTL_OK : CTL_FAILED;

	if (status)
		ctl_ask_all(c, json_object_get(status, "servers"), "core", "scrub-report", NULL, add_report,
		            &r);
	if (status && c->json)
		code = ctl_print_json(r.rows);
	else if (status)
		print_reports(r.rows);
	json_decref(r.rows);
	json_decref(status);
	return code == CTL_OK && r.attention ? CTL_DEGRADED : code;
}
