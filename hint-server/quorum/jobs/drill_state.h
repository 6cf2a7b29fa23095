/* The state of drills, which common/admin/verbs/drills.h declares. */
#pragma once

#include "common/admin/verbs/drills.h"
#include "hint-server/quorum/state.h"

uint64_t drill_now_ms(struct hint *h);
struct drill_state drill_stored_state(struct hint *h, struct arena *a); /* as the catalog has it */
/* A drill whose runner has gone silent is in it as the last one, which has failed. */
struct drill_state drill_state(struct hint *h, struct arena *a);
/* Makes the report the last one. A failure stays beside it until a drill passes. */
void drill_file_report(struct drill_state *state, const struct drill_report *report);
/* True if the drill that runs was abandoned: it is taken out then. Sets *filed if it gets a report. */
bool drill_bury(struct hint *h, struct arena *a, struct drill_state *state, bool *filed);
