#include "cli/base/times.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define DAY (86400 * NSEC_SEC)
#define TIME_MAX (36500 * DAY)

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

char *time_format(nsec_t time, char out[TIME_TEXT_BYTES])
{
	unsigned i = 0;

	while (units[i].time < DAY && time % units[i + 1].time == 0)
		i++;
	snprintf(out, TIME_TEXT_BYTES, "%" PRId64 "%s", time / units[i].time, units[i].names[0]);
	return out;
}
