/* scrub, scrub stop and scrub status. */
#include "cli/commands/commands.h"

#include "cli/rpc/call.h"
#include "common/admin/verbs/store.h"

#include <stdio.h>

#define START_ROW_FIELDS(X) X(ID, server) X(TEXT, site) X(FLAG, started)
SCHEMA(scrub_start_row, START_ROW_FIELDS);
#define STOP_ROW_FIELDS(X) X(ID, server) X(TEXT, site) X(FLAG, answered) X(FLAG, stopped)
SCHEMA(scrub_stop_row, STOP_ROW_FIELDS);
#define REPORT_ROW_FIELDS(X) \
	X(ID, server) X(TEXT, site) X(FLAG, answered) X(INLINE(scrub_reply), scrub, OPTIONAL)
SCHEMA(scrub_row, REPORT_ROW_FIELDS);

#define RESULT_FIELDS(X, row) X(LOCAL(bool), degraded) X(LIST(row), rows, BARE, DOC("one for each core server"))
#define STARTS_FIELDS(X) RESULT_FIELDS(X, scrub_start_row)
SCHEMA(scrub_starts, STARTS_FIELDS);
#define STOPS_FIELDS(X) RESULT_FIELDS(X, scrub_stop_row)
SCHEMA(scrub_stops, STOPS_FIELDS);
#define REPORTS_FIELDS(X) RESULT_FIELDS(X, scrub_row)
SCHEMA(scrub_reports, REPORTS_FIELDS);

static void add_start(struct ctl *c, const struct status_server *server, struct scrub_reply *answer, void *ctx)
{
	struct scrub_starts *r = ctx;

	r->degraded |= !answer;
	LIST_NEW(ctl_arena(), &r->rows, .server = server->id, .site = server->site, .started = answer != NULL);
	if (!c->json)
		printf("core server %" PRIu32 " (%s): %s\n", server->id, server->site,
		       answer ? "scrub started" : "no answer");
}

static void add_stop(struct ctl *c, const struct status_server *server, struct scrub_stop_reply *answer,
                     void *ctx)
{
	struct scrub_stops *r = ctx;

	r->degraded |= !answer;
	LIST_NEW(ctl_arena(), &r->rows, .server = server->id, .site = server->site, .answered = answer != NULL,
	         .stopped = answer && answer->stopped);
	if (!c->json)
		printf("core server %" PRIu32 " (%s): %s\n", server->id, server->site,
		       !answer ? "no answer, or it runs an earlier release"
		       : answer->stopped ? "scrub stopped" : "no scrub was running");
}

static enum ctl_exit ctl_scrub(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	struct scrub_starts r = {0};

	if (!status)
		return CTL_FAILED;
	CALL_ALL(c, &status->servers, SERVER_CORE, scrub, NULL, add_start, &r);
	if (c->json)
		PRINT_JSON(scrub_starts, &r);
	return r.degraded ? CTL_DEGRADED : CTL_OK;
}

static enum ctl_exit ctl_scrub_stop(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	struct scrub_stops r = {0};

	if (!status)
		return CTL_FAILED;
	CALL_ALL(c, &status->servers, SERVER_CORE, scrub_stop, NULL, add_stop, &r);
	if (c->json)
		PRINT_JSON(scrub_stops, &r);
	return r.degraded ? CTL_DEGRADED : CTL_OK;
}

static void add_report(struct ctl *c UNUSED, const struct status_server *server, struct scrub_reply *answer,
                       void *ctx)
{
	struct scrub_reports *r = ctx;

	LIST_NEW(ctl_arena(), &r->rows, .server = server->id, .site = server->site, .answered = answer != NULL,
	         .scrub = answer ? *answer : (struct scrub_reply){0});
	r->degraded |= !answer || answer->bad_pages_now > 0;
}

static const char *cell_state(const void *row)
{
	const struct scrub_row *r = row;

	if (!r->answered)
		return "?";
	if (r->scrub.stalled)
		return "stalled";
	return r->scrub.overdue ? "overdue" : r->scrub.running ? "running" : "idle";
}

/* Earlier releases do not tell it. */
static const char *cell_completed(const void *scrub)
{
	const struct scrub_reply *s = scrub;

	return !s->has.completed_ms ? "?" : s->completed_ms ? date_text(DATE_MINUTE, s->completed_ms) : "never";
}

static const char *cell_next(const void *scrub)
{
	const struct scrub_reply *s = scrub;

	return s->has.next_in_s ? cell_printf("in %s", age_text(AGE_DUE, s->next_in_s)) : "-";
}

static const struct table_column columns[] = {
	{"ID", 6, 2, CELL(scrub_row, server)},
	{"SITE", -14, 1, CELL(scrub_row, site)},
	{"SCRUB", -8, 1, .cell = cell_state},
	{"BLOCKS", 10, 1, CELL(scrub_row, scrub.blocks_scrubbed)},
	{"BAD FOUND", 10, 1, CELL(scrub_row, scrub.bad_pages_found)},
	{"REPAIRED", 10, 1, CELL(scrub_row, scrub.repaired)},
	{"BAD NOW", 10, 2, CELL(scrub_row, scrub.bad_pages_now)},
	{"LAST COMPLETE", -16, 2, CELL_BY(cell_completed, scrub_row, scrub)},
	{"NEXT", 0, 0, CELL_BY(cell_next, scrub_row, scrub)},
	{0},
};

static enum ctl_exit ctl_scrub_status(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	struct scrub_reports r = {0};

	if (!status)
		return CTL_FAILED;
	CALL_ALL(c, &status->servers, SERVER_CORE, scrub_report, NULL, add_report, &r);
	if (!c->json)
		table_print_list(columns, &r.rows);
	else
		PRINT_JSON(scrub_reports, &r);
	return r.degraded ? CTL_DEGRADED : CTL_OK;
}

static const char scrub_help[] =
	"usage: distcloud scrub\n\n"
	"Makes every core server verify every page it stores, in the background. Bad pages are repaired\n"
	"from the other sites. Scrubs also begin by themselves: see policy set --scrub-every.\n"
	"Exit code 1 if a server did not answer.\n";

const struct command command_scrub = {
	.words = "scrub",
	.effect = COMMAND_CHANGES,
	.summary = "verify every stored page on every core server, in the background",
	.help = scrub_help,
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(scrub_starts),
	.run = ctl_scrub,
};

const struct command command_scrub_stop = {
	.words = "scrub stop",
	.effect = COMMAND_CHANGES,
	.summary = "end the scrubs that are running",
	.help = "usage: distcloud scrub stop\n\n"
	        "Ends the scrub on every core server that runs one. Its next one begins a period later,\n"
	        "at the start of the disk. Exit code 1 if a server did not answer.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(scrub_stops),
	.run = ctl_scrub_stop,
};

const struct command command_scrub_status = {
	.words = "scrub status",
	.effect = COMMAND_READS,
	.summary = "how far that is, what it found and what waits for repair",
	.help = "usage: distcloud scrub status\n\n"
	        "Shows for each core server how far its present or last scrub got, how many bad pages were\n"
	        "found and repaired since that began, and how many wait. Also when the last complete scrub\n"
	        "ended, and when the next one begins. Exit code 1 if pages wait or a server did not answer.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(scrub_reports),
	.run = ctl_scrub_status,
};
