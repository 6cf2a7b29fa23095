/* What health/ remembers for one term of leadership. */
#pragma once

#include <stdint.h>

struct health_term {
	uint64_t uncrowded_to;          /* brief judgements found no crowded file up to this inode, */
	unsigned uncrowded;             /* ... among so many */
};
