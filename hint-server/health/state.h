/* What health/ remembers for one term of leadership. */
#pragma once

#include <stdint.h>

#include "hint-server/health/coverage.h"

struct health_term {
	struct coverage_term coverage;
	uint64_t uncrowded_to;          /* brief judgements found no crowded file up to this inode, */
	unsigned uncrowded;             /* ... among so many */
};
