/* How long a disk takes to make a small write durable. */
#pragma once

#include "common/base/base.h"

struct sync_time {
	nsec_t median;
	bool in_memory; /* the file system has no disk */
};

/* Overwrites and syncs a file of 128 KiB without a name in `dir`, for half a second at most unless one call
 * takes longer. A negative errno. */
MUST_CHECK int sync_time_measure(const char *dir, struct sync_time *out);
nsec_t sync_time_median(nsec_t *times, unsigned n); /* sorts them; n > 0 */
