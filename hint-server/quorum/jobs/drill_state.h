/* The state of drills is one object, of which any part may be missing:
 *
 *   "schedule"  {"at", "period_s", "host", "access": the access server of the timer's machine, "settings",
 *               "turn_ms": when it was set or last ran}
 *   "running"   {"id", "what", "host", "targets": [id], "fault", "length_ms", "scheduled", "by_hand",
 *               "began_ms", "phase", "ready": [id], "fault_ms", "why": it ends early, "until_ms"}
 *   "last", "passed"  reports: {"id", "time_ms", "result", "why", "what", "host", "targets"}, and the figures.
 *               The last has "dismissed" once it needs no warning
 *
 * Times are those of the leader's wall clock. cli/drills/README.md has the steps of a drill. */
#pragma once

#include "hint-server/quorum/state.h"

static inline uint64_t drill_number(const json_t *o, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(o, key));
}

static inline const char *drill_text(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text ? text : "";
}

static inline bool drill_lists(const json_t *o, const char *key, uint64_t id)
{
	const json_t *one;
	size_t i;

	json_array_foreach(json_object_get(o, key), i, one)
		if ((uint64_t)json_integer_value(one) == id)
			return true;
	return false;
}

uint64_t drill_now_ms(struct hint *h);
/* A new object. A drill whose runner has gone silent is in it as the last one, which has failed. */
json_t *drill_state(struct hint *h);

json_t *drill_parse(struct span text);      /* a new object, which is empty unless the text is one */
json_t *drill_stored_state(struct hint *h); /* a new object, as the catalog has it */
/* Takes over the report, and returns it. A failure stays beside it until a drill passes. */
json_t *drill_file_report(json_t *state, json_t *report);
/* True if the drill that runs was abandoned: it is taken out then. *report is its report, if it gets one. */
bool drill_bury(struct hint *h, json_t *state, json_t **report);
