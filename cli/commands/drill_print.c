#include "cli/commands/drill.h"

#include <stdio.h>

static const char *date_of(const json_t *o, const char *key)
{
	const uint64_t ms = ctl_number(o, key);

	return ms >= 1000 ? date_text(DATE_ZONE, ms) : "now";
}

static double seconds_of(const json_t *o, const char *key)
{
	return (double)ctl_number(o, key) / 1000;
}

static void write_data(FILE *f, const json_t *report)
{
	fprintf(f, "    data:          %s; %" PRIu64 " confirmed writes", ctl_text(report, "data"),
	        ctl_number(report, "writes"));
	if (ctl_is(report, "data", "intact"))
		fprintf(f, " were read back");
	if (ctl_number(report, "whole_replicas"))
		fprintf(f, ", and %" PRIu64 " sites have them all", ctl_number(report, "whole_replicas"));
	fputc('\n', f);
}

void drill_write_report(FILE *f, const json_t *report)
{
	fprintf(f, "%s %s: %s, from %s\n", date_of(report, "time_ms"), ctl_text(report, "result"),
	        ctl_text(report, "what"), ctl_text(report, "host"));
	if (*ctl_text(report, "why"))
		fprintf(f, "    why:           %s\n", ctl_text(report, "why"));
	if (!json_object_get(report, "fault_ms"))
		return;
	fprintf(f, "    fault:         %.1f s\n", seconds_of(report, "fault_ms"));
	fprintf(f, "    longest stall: %.3f s\n", seconds_of(report, "stall_ms"));
	if (json_object_get(report, "recovery_ms"))
		fprintf(f, "    recovery:      %.1f s\n", seconds_of(report, "recovery_ms"));
	write_data(f, report);
	if (*ctl_text(report, "kept"))
		fprintf(f, "    its file:      kept as %s until you delete it\n", ctl_text(report, "kept"));
}

void drill_print_report(const json_t *report)
{
	drill_write_report(stdout, report);
}

void drill_print_schedule(const char *before, const json_t *schedule)
{
	const json_t *settings = json_object_get(schedule, "settings");
	const char *at = ctl_text(schedule, "at");

	printf("%severy %s%s from %s: %s of ", before, strchr(at, ' ') ? "" : "day at ", at,
	       ctl_text(schedule, "host"), ctl_text(settings, "fault"));
	if (json_object_get(settings, "site"))
		printf("the core and hint servers in %s", ctl_text(settings, "site"));
	else if (json_object_get(settings, "server"))
		printf("server %" PRIu64, ctl_number(settings, "server"));
	else
		printf("each core and hint server in turn");
	printf(", for %g s\n", seconds_of(settings, "length_ms"));
}

void drill_print_status(const struct cluster_status *status)
{
	const json_t *drill = status_section(status, "drill"), *running = json_object_get(drill, "running");
	const json_t *schedule = json_object_get(drill, "schedule"), *passed = json_object_get(drill, "passed");

	if (running)
		printf("drill:    running since %s: %s%s\n", date_of(running, "began_ms"),
		       ctl_text(running, "what"),
		       drill_phase_of(running) == DRILL_PHASE_RECOVERY ? "; its fault is over" : "");
	if (passed)
		printf("drill:    last passed %s: longest stall %.3f s, recovery %.1f s\n",
		       date_of(passed, "time_ms"), seconds_of(passed, "stall_ms"),
		       seconds_of(passed, "recovery_ms"));
	if (schedule)
		drill_print_schedule(passed ? "drill:    " : "drill:    none has passed yet; ", schedule);
}
