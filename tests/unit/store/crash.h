/* Random operations against a model, with power cuts at random disk operations. */
#pragma once

#include "common/base/base.h"

struct crash_options {
	uint64_t seed;
	unsigned bug;         /* enum store_bug; 0: none */
	unsigned rounds;      /* power cuts */
	bool full_disk;       /* a disk so small that writes meet ENOSPC */
	bool two_disks;       /* the data is apart, and others fill and empty each of the two disks */
	bool sync_fails;
	bool starves;         /* the file system refuses writes at times, and failing syncs lack space */
	uint64_t starve_at;   /* ... first at this write or sync of the first round; 0: at any */
	bool rot;             /* pages rot while the power is off */
	bool snapshots;       /* they are taken, deleted and pruned, and compared with full copies */
	bool large;           /* the store is made large, with data files so small that it needs several */
	uint64_t crash_at;    /* the power fails at this write or sync of the first round; 0: at any */
};

/* NULL: every promise held. Else what broke; static storage. */
const char *crash_run(const struct crash_options *o);
/* Of the last run. */
struct crash_counts {
	unsigned starved, opened_starved;
	unsigned further;     /* pages that the index had in further data files */
	unsigned index_full, data_full; /* steps in which only that one of two disks was */
	bool cut_at;          /* the first round has come as far as crash_at */
	unsigned compared, refused, pruned, mended; /* blocks of snapshots */
};
extern struct crash_counts crash_counts;
