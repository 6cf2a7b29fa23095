/* Drills on the real cluster. The catalog keeps their state and their reports as texts that it does not read:
 * hint-server/admin/drill.c gives them a meaning. A text is valid until the next call to the catalog. */
#pragma once

#include "common/admin/limits.h"
#include "hint-server/catalog/catalog.h"

#define DRILL_STATE_BYTES_MAX 32768
#define DRILL_REPORT_BYTES_MAX 4096
#define DRILL_REPORTS_KEPT 520 /* ten years of weekly drills */

struct catalog_drills {
	uint64_t version; /* rises with each op_drill; 0: there was none */
	uint64_t reports; /* the number of the newest */
	struct span state;
};

struct catalog_drills catalog_drills(struct catalog *c);
bool catalog_drill_report(struct catalog *c, uint64_t number, struct span *out);
