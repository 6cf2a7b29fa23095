/* Times on the command line. Every option reads them here, and so in the same way. */
#pragma once

#include "common/base/base.h"

/* What a message about a wrong time may offer. */
#define TIME_EXAMPLES "such as 90s, 30min, 12h, 7d or 4w"

/* A whole number and a unit: ms, s, m or min, h, d, w, or the unit's word, as in "2 hours". A month has
 * 30 days. False: it is none, or longer than 100 years. */
MUST_CHECK bool time_parse(const char *text, nsec_t *out);

#define TIME_TEXT_BYTES 24
/* In the largest unit that divides it, as time_parse() reads it: "90s", "36h", "30d". Returns `out`. */
char *time_format(nsec_t time, char out[TIME_TEXT_BYTES]);
