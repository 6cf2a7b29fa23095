/* `distcloud incidents`. */
#include "cli/commands/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "cli/rpc/call.h"
#include "common/admin/verbs/incidents.h"
#include "common/base/clock.h"

static bool parse_day(const char *text, time_t now, int64_t *since_ms)
{
	const bool yesterday = strcmp(text, "yesterday") == 0;
	struct tm t;

	if ((!yesterday && strcmp(text, "today") != 0) || !localtime_r(&now, &t))
		return false;
	t = (struct tm){.tm_year = t.tm_year, .tm_mon = t.tm_mon, .tm_mday = t.tm_mday - yesterday,
	                .tm_isdst = -1};
	*since_ms = (int64_t)mktime(&t) * 1000;
	return true;
}

/* ISO 8601 with Z or an offset. */
static bool parse_zoned(const char *text, int64_t *since_ms)
{
	static const char *const forms[] = {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M",
	                                    "%Y-%m-%d %H:%M"};

	for (unsigned i = 0; i < ARRAY_LEN(forms); i++) {
		struct tm given = {0}, t;
		const char *end = strptime(text, forms[i], &given);

		if (end && *end == '.')
			end += 1 + strspn(end + 1, "0123456789");
		if (!end || !(end = strptime(end, "%z", &given)) || *end)
			continue;
		t = given;
		*since_ms = ((int64_t)timegm(&t) - given.tm_gmtoff) * 1000;
		return t.tm_mday == given.tm_mday;
	}
	return false;
}

bool ctl_parse_since(const char *text, int64_t now_ms, int64_t *since_ms)
{
	static const char *const forms[] = {"%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M",
	                                    "%Y-%m-%dT%H:%M", "%Y-%m-%d", "%H:%M:%S", "%H:%M"};
	const time_t now = now_ms / 1000;
	nsec_t age;

	if (time_parse(text, &age)) {
		*since_ms = now_ms - age / NSEC_MSEC;
		return true;
	}
	if (parse_day(text, now, since_ms) || parse_zoned(text, since_ms))
		return true;
	for (unsigned i = 0; i < ARRAY_LEN(forms); i++) {
		struct tm given, t;
		const char *end;

		localtime_r(&now, &given);
		given.tm_hour = given.tm_min = given.tm_sec = 0;
		given.tm_isdst = -1;
		if (!(end = strptime(text, forms[i], &given)) || *end)
			continue;
		t = given;
		if (mktime(&t) > now && forms[i][1] == 'H') /* the last time that it was so late */
			given.tm_mday--;
		else if (t.tm_mday != given.tm_mday)
			return false;
		*since_ms = (int64_t)mktime(&given) * 1000;
		return true;
	}
	return false;
}

#define INCIDENTS_FIELDS(X) X(LIST(incident_row), incidents, BARE, DOC("the oldest first"))
SCHEMA(incidents_result, INCIDENTS_FIELDS);

static void print_incident(const struct incident_row *incident)
{
	const uint64_t began = (uint64_t)incident->began_ms, ended = (uint64_t)incident->ended_ms;

	printf("%s to %s: %s\n", date_text(DATE_SECOND, began),
	       ended >= 1000 ? date_end_text(began, ended) : "now", incident->text);
	FOR_EACH_IN(file, &incident->files)
		printf("    %s\n", file);
}

/* The oldest first; false: no answer. A hint server sends a part of a long list at a time. */
static bool fetch(struct ctl *c, int64_t since_ms, struct incident_row_list *out)
{
	struct incidents_request in = {.since_ms = since_ms};
	struct incident_row_list newest_first = {0};
	struct incidents_reply part;

	do {
		if (!CALL_MONITOR(c, incidents, &in, &part))
			return false;
		FOR_EACH_IN(one, &part.incidents) {
			LIST_APPEND(ctl_arena(), &newest_first, one);
			FIELD_SET(&in, before_ms, one->began_ms);
		}
	} while (part.more && part.incidents.n > 0);
	for (size_t i = newest_first.n; i > 0; i--)
		list_append(ctl_arena(), out, newest_first.at[i - 1]);
	return true;
}

static const struct command_option option_since = {.name = "since", .has_value = true};

static enum ctl_exit ctl_incidents(struct ctl *c, const char *unused UNUSED)
{
	const char *since = ctl_value(c, &option_since);
	struct incidents_result all = {0};
	int64_t since_ms = 0;

	if (since && !ctl_parse_since(since, (int64_t)(clock_wall() / NSEC_MSEC), &since_ms))
		return fail_with(CTL_USAGE,
		                 "--since %s: use an age such as 30m, 12h, 7d or 1w, today, yesterday, or a "
		                 "time such as 22:00, 2030-01-31, \"2030-01-31 22:00\" or 2030-01-31T13:00Z",
		                 ctl_shown(since));
	if (!fetch(c, since_ms, &all.incidents))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(incidents_result, &all);
	if (all.incidents.n == 0)
		printf("no incidents\n");
	FOR_EACH_IN(one, &all.incidents)
		print_incident(one);
	return CTL_OK;
}

static const char incidents_help[] =
	"usage: distcloud incidents [--since TIME]\n\n"
	"Lists stalls and outages, the oldest first, each with its local times, its cause, the files that\n"
	"waited longest, and whether anything was lost. TIME is an age such as 30m, 12h, 7d or 1w, today,\n"
	"yesterday, a local time such as 22:00, 2030-01-31 or \"2030-01-31 22:00\", or one with Z or an\n"
	"offset, such as 2030-01-31T22:00+09:00. It needs no leader.\n";

const struct command command_incidents = {
	.words = "incidents",
	.effect = COMMAND_READS,
	.summary = "stalls and outages, with their causes; --since TIME for the recent ones",
	.help = incidents_help,
	.options = OPTIONS(&option_since),
	.results = RESULT(incidents_result),
	.run = ctl_incidents,
};
