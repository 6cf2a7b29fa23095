/* Random operations against a model, with power cuts at random disk operations. */
#pragma once

#include "common/base/base.h"

struct crash_options {
	uint64_t seed;
	unsigned bug;         /* enum store_bug; 0: none */
	unsigned rounds;      /* power cuts */
	bool full_disk;       /* a disk so small that writes meet ENOSPC */
	bool sync_fails;
	bool starves;         /* the file system refuses writes at times, and failing syncs lack space */
	uint64_t starve_at;   /* ... first at this write or sync of the first round; 0: at any */
	bool rot;             /* pages rot while the power is off */
};

/* NULL: every promise held. Else what broke; static storage. */
const char *crash_run(const struct crash_options *o);
/* Of the last run. */
struct crash_counts {
	unsigned starved, opened_starved;
};
extern struct crash_counts crash_counts;
