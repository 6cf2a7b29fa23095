/* Times on the command line, and dates and ages in the output. All commands read and write them here. */
#pragma once

#include "common/base/base.h"

/* What a message about a wrong time may offer. */
#define TIME_EXAMPLES "such as 90s, 30min, 12h, 7d or 4w"

/* A whole number and a unit: ms, s, m or min, h, d, w, or the unit's word, as in "2 hours". A month has
 * 30 days. False: it is none, or longer than 100 years. */
MUST_CHECK bool time_parse(const char *text, nsec_t *out);
/* For options that say how often: also a unit alone, such as "day", and "hourly" to "monthly". */
MUST_CHECK bool interval_parse(const char *text, nsec_t *out);

#define TIME_TEXT_BYTES 24
/* In the largest unit that divides it, as time_parse() reads it: "90s", "36h", "30d". Returns `out`. */
char *time_format(nsec_t time, char out[TIME_TEXT_BYTES]);

enum date_format {
	DATE_DAY,     /* 2001-02-03 */
	DATE_MINUTE,  /* 2001-02-03 04:05 */
	DATE_SECOND,  /* 2001-02-03 04:05:06 */
	DATE_ZONE,    /* 2001-02-03 04:05:06 JST */
	DATE_OFFSET,  /* 2001-02-03 04:05:06 +0900 */
	DATE_CLOCK,   /* 04:05:06 */
	DATE_WEEKDAY, /* Sat 04:05 */
	/* The rest are in UTC, since they name files that machines share. */
	DATE_UTC_DAY,    /* 2001-02-03 */
	DATE_UTC_HOUR,   /* 2001-02-03-04 */
	DATE_UTC_SECOND, /* 2001-02-03T040506Z */
};

/* An age has the largest unit of which there are at least two. */
enum age_format {
	AGE_ELAPSED,  /* "5 min" or "3 days", rounded down */
	AGE_COMPACT,  /* "5min" or "3d", rounded down */
	AGE_DUE,      /* "5 min" or "3 days", rounded up */
	AGE_ESTIMATE, /* "5 min" or "72 h", rounded to the nearest */
};

/* A thread's last eight results of these functions are valid. */
const char *date_text(enum date_format format, uint64_t wall_ms);
const char *date_end_text(uint64_t began_ms, uint64_t ended_ms); /* leaves out the day if it is the same */
const char *age_text(enum age_format format, uint64_t seconds);
const char *lag_text(uint64_t ms); /* "250 ms" or "1.5 s" */
