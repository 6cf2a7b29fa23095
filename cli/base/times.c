#include "cli/base/times.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

#define DAY (86400 * NSEC_SEC)
#define TIME_MAX (36500 * DAY)
#define RESULT_BYTES 48

/* Ascending. Those up to days are also written, by their first name. */
static const struct {
	nsec_t time;
	const char *names[5];
} units[] = {
	{NSEC_MSEC, {"ms"}},
	{NSEC_SEC, {"s", "sec", "second", "seconds"}},
	{60 * NSEC_SEC, {"min", "m", "minute", "minutes"}},
	{3600 * NSEC_SEC, {"h", "hour", "hours"}},
	{DAY, {"d", "day", "days"}},
	{7 * DAY, {"w", "week", "weeks"}},
	{30 * DAY, {"month", "months"}},
};

/* 0: it names none. */
static nsec_t unit_called(const char *name)
{
	if (strcmp(name, "M") == 0) /* a month to systemd, and a minute to others */
		return 0;
	for (unsigned i = 0; i < ARRAY_LEN(units); i++)
		for (const char *const *known = units[i].names; *known; known++)
			if (strcasecmp(name, *known) == 0)
				return units[i].time;
	return 0;
}

bool time_parse(const char *text, nsec_t *out)
{
	char *end;
	const unsigned long long number = strtoull(text, &end, 10);
	const nsec_t unit = unit_called(end + strspn(end, " "));

	if (text[0] < '0' || text[0] > '9' || !unit || number > (unsigned long long)(TIME_MAX / unit))
		return false;
	*out = (nsec_t)number * unit;
	return true;
}

bool interval_parse(const char *text, nsec_t *out)
{
	static const char *const words[][2] = {
		{"hour", "hourly"}, {"day", "daily"}, {"week", "weekly"}, {"month", "monthly"}};

	for (unsigned i = 0; i < ARRAY_LEN(words); i++)
		if (strcasecmp(text, words[i][0]) == 0 || strcasecmp(text, words[i][1]) == 0) {
			*out = unit_called(words[i][0]);
			return true;
		}
	return time_parse(text, out);
}

char *time_format(nsec_t time, char out[TIME_TEXT_BYTES])
{
	unsigned i = 0;

	while (units[i].time < DAY && time % units[i + 1].time == 0)
		i++;
	snprintf(out, TIME_TEXT_BYTES, "%" PRId64 "%s", time / units[i].time, units[i].names[0]);
	return out;
}

static char *next_result(void)
{
	static _Thread_local char results[8][RESULT_BYTES];
	static _Thread_local unsigned next;

	return results[next++ % ARRAY_LEN(results)];
}

static struct tm calendar_time(uint64_t wall_ms, bool utc)
{
	const time_t seconds = (time_t)((int64_t)wall_ms / 1000);
	struct tm tm = {0};

	(void)(utc ? gmtime_r(&seconds, &tm) : localtime_r(&seconds, &tm));
	return tm;
}

const char *date_text(enum date_format format, uint64_t wall_ms)
{
	static const char *const patterns[] = {[DATE_DAY] = "%F",          [DATE_MINUTE] = "%F %R",
	                                       [DATE_SECOND] = "%F %T",    [DATE_ZONE] = "%F %T %Z",
	                                       [DATE_OFFSET] = "%F %T %z", [DATE_CLOCK] = "%T",
	                                       [DATE_WEEKDAY] = "%a %R",   [DATE_UTC_DAY] = "%F",
	                                       [DATE_UTC_HOUR] = "%F-%H",  [DATE_UTC_SECOND] = "%FT%H%M%SZ"};
	const struct tm tm = calendar_time(wall_ms, format >= DATE_UTC_DAY);
	char *out = next_result();

	return strftime(out, RESULT_BYTES, patterns[format], &tm) ? out : "?";
}

const char *date_end_text(uint64_t began_ms, uint64_t ended_ms)
{
	const struct tm began = calendar_time(began_ms, false), ended = calendar_time(ended_ms, false);
	const bool same_day = began.tm_year == ended.tm_year && began.tm_yday == ended.tm_yday;

	return date_text(same_day ? DATE_CLOCK : DATE_SECOND, ended_ms);
}

const char *age_text(enum age_format format, uint64_t seconds)
{
	static const struct {
		uint64_t seconds;
		const char *word, *compact;
	} steps[] = {{1, " s", "s"}, {60, " min", "min"}, {3600, " h", "h"}, {86400, " days", "d"}};
	size_t i = ARRAY_LEN(steps) - (format == AGE_ESTIMATE ? 2 : 1);
	char *out = next_result();

	while (i > 0 && seconds < 2 * steps[i].seconds)
		i--;
	if (format == AGE_DUE)
		seconds += steps[i].seconds - 1;
	else if (format == AGE_ESTIMATE)
		seconds += steps[i].seconds / 2;
	snprintf(out, RESULT_BYTES, "%" PRIu64 "%s", seconds / steps[i].seconds,
	         format == AGE_COMPACT ? steps[i].compact : steps[i].word);
	return out;
}

const char *lag_text(uint64_t ms)
{
	char *out = next_result();

	snprintf(out, RESULT_BYTES, ms < 1000 ? "%g ms" : "%g s", (double)ms / (ms < 1000 ? 1 : 1000));
	return out;
}
