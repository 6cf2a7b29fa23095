/* `distcloud incidents`. */
#include "cli/commands/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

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

static void print_incident(const json_t *incident)
{
	const uint64_t began = ctl_number(incident, "began_ms"), ended = ctl_number(incident, "ended_ms");
	json_t *file;
	size_t i;

	printf("%s to %s: %s\n", date_text(DATE_SECOND, began),
	       ended >= 1000 ? date_end_text(began, ended) : "now", ctl_text(incident, "text"));
	json_array_foreach(json_object_get(incident, "files"), i, file)
		printf("    %s\n", json_string_value(file));
}

/* The oldest first; NULL: no answer. A hint server sends a part of a long list at a time. */
static json_t *fetch(struct ctl *c, int64_t since_ms)
{
	json_t *all = json_array(), *args = json_pack("{sI}", "since_ms", (json_int_t)since_ms), *one;
	bool more = true;
	size_t i;

	while (more) {
		json_t *answer = ctl_ask_monitor(c, "incidents", args),
		       *part = json_object_get(answer, "incidents");

		if (!answer) {
			json_decref(all);
			all = NULL;
			break;
		}
		json_array_foreach(part, i, one) {
			json_array_insert(all, 0, one);
			json_object_set(args, "before_ms", json_object_get(one, "began_ms"));
		}
		more = json_is_true(json_object_get(answer, "more")) && json_array_size(part) > 0;
		json_decref(answer);
	}
	json_decref(args);
	return all;
}

static const struct command_option option_since = {.name = "since", .has_value = true};

static enum ctl_exit ctl_incidents(struct ctl *c, const char *unused UNUSED)
{
	const char *since = ctl_value(c, &option_since);
	enum ctl_exit code = CTL_OK;
	int64_t since_ms = 0;
	json_t *all, *one;
	size_t i;

	if (since && !ctl_parse_since(since, (int64_t)(clock_wall() / NSEC_MSEC), &since_ms))
		return fail_with(CTL_USAGE,
		                 "--since %s: use an age such as 30m, 12h, 7d or 1w, today, yesterday, or a "
		                 "time such as 22:00, 2030-01-31, \"2030-01-31 22:00\" or 2030-01-31T13:00Z",
		                 ctl_shown(since));
	if (!(all = fetch(c, since_ms)))
		return CTL_FAILED;
	if (c->json)
		code = ctl_print_json(all);
	else if (json_array_size(all) == 0)
		printf("no incidents\n");
	else
		json_array_foreach(all, i, one)
			print_incident(one);
	json_decref(all);
	return code;
}

static const char incidents_help[] =
	"usage: distcloud incidents [--since TIME]\n\n"
	"Lists stalls and outages, the oldest first, each with its local times, its cause, the files that\n"
	"waited longest, and whether anything was lost. TIME is an age such as 30m, 12h, 7d or 1w, today,\n"
	"yesterday, a local time such as 22:00, 2030-01-31 or \"2030-01-31 22:00\", or one with Z or an\n"
	"offset, such as 2030-01-31T22:00+09:00. It needs no leader.\n";

const struct command command_incidents = {
	.words = "incidents",
	.summary = "stalls and outages, with their causes; --since TIME for the recent ones",
	.help = incidents_help,
	.options = OPTIONS(&option_since),
	.run = ctl_incidents,
};
