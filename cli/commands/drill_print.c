#include "cli/commands/drill.h"

#include <stdio.h>

static const char *date_of(uint64_t ms)
{
	return ms >= 1000 ? date_text(DATE_ZONE, ms) : "now";
}

static double seconds_of(uint64_t ms)
{
	return (double)ms / 1000;
}

static void write_data(FILE *f, const struct drill_report *report)
{
	fprintf(f, "    data:          %s; %" PRIu64 " confirmed writes",
	        FIELD_TEXT_OF(drill_report, report, data), report->writes);
	if (report->data == DRILL_DATA_INTACT)
		fprintf(f, " were read back");
	if (report->whole_replicas)
		fprintf(f, ", and %" PRIu64 " sites have them all", report->whole_replicas);
	fputc('\n', f);
}

void drill_write_report(FILE *f, const struct drill_report *report)
{
	fprintf(f, "%s %s: %s, from %s\n", date_of(report->time_ms),
	        FIELD_TEXT_OF(drill_report, report, result), report->outline.what, report->outline.host);
	if (*report->why)
		fprintf(f, "    why:           %s\n", report->why);
	if (!report->has.fault_ms)
		return;
	fprintf(f, "    fault:         %.1f s\n", seconds_of(report->fault_ms));
	fprintf(f, "    longest stall: %.3f s\n", seconds_of(report->stall_ms));
	if (report->has.recovery_ms)
		fprintf(f, "    recovery:      %.1f s\n", seconds_of(report->recovery_ms));
	write_data(f, report);
	if (*report->kept)
		fprintf(f, "    its file:      kept as %s until you delete it\n", report->kept);
}

void drill_print_schedule(const char *before, const struct drill_schedule *schedule)
{
	const struct drill_settings *settings = &schedule->settings;
	const char *at = schedule->at;

	printf("%severy %s%s from %s: %s of ", before, strchr(at, ' ') ? "" : "day at ", at,
	       schedule->host, settings->fault);
	if (settings->has.site)
		printf("the core and hint servers in %s", settings->site);
	else if (settings->has.server)
		printf("server %" PRIu64, settings->server);
	else
		printf("each core and hint server in turn");
	printf(", for %g s\n", seconds_of(settings->length_ms));
}

void drill_print_status(const struct cluster_status *status)
{
	const struct running_drill *running = &status->drill.running;
	const struct drill_report *passed = status->drill.has.passed ? &status->drill.passed : NULL;

	if (status->drill.has.running)
		printf("drill:    running since %s: %s%s\n", date_of(running->began_ms),
		       running->outline.what,
		       running->phase == DRILL_PHASE_RECOVERY ? "; its fault is over" : "");
	if (passed)
		printf("drill:    last passed %s: longest stall %.3f s, recovery %.1f s\n",
		       date_of(passed->time_ms), seconds_of(passed->stall_ms),
		       seconds_of(passed->recovery_ms));
	if (status->drill.has.schedule)
		drill_print_schedule(passed ? "drill:    " : "drill:    none has passed yet; ",
		                     &status->drill.schedule);
}
