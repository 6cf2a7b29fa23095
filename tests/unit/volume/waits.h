/* For tests of named waits, in this world and in that of names. */
#pragma once

#include "access-server/volume/wait.h"

#include <criterion/criterion.h>
#include <stdio.h>

/* The key of the reason and the culprits, as in "flush 21:pending 31:disconnected"; "none" after the reply. */
static inline const char *wait_of(struct volume *v, const struct vol_req *req)
{
	static char text[256];
	const struct vol_req *found = vol_wait_next(v, NULL);
	struct wait_culprits c;
	int len;

	while (found && found != req)
		found = vol_wait_next(v, found);
	if (!found)
		return "none";
	len = snprintf(text, sizeof(text), "%s", vol_wait_name(vol_wait_reason(v, req, &c))->key);
	for (unsigned i = 0; i < c.n; i++)
		len += snprintf(text + len, sizeof(text) - (size_t)len, " %u%s%s", c.server[i].id,
		                *c.server[i].state ? ":" : "", c.server[i].state);
	return text;
}

#define waits_for(req, wanted) \
	do { \
		const struct vol_req *req_ = (req); \
		const char *is_ = wait_of(w.volume, req_); \
		cr_assert_str_eq(is_, wanted, "waits for \"%s\", not \"%s\"", is_, wanted); \
	} while (0)
