/* Until when an access server's side is known to serve, for `distcloud quorate` while the server is replaced.
 *
 * The time is the length of a byte-range lock on DIR/lock, in milliseconds of clock_boottime(). The lock
 * belongs to the open file, which the keeper of any release holds. So it outlives the server, ends with the
 * mount, and never waits for a disk. */
#pragma once

#include "common/base/types.h"

void serving_tell(int lock_fd, nsec_t until); /* 0: it does not serve */
nsec_t serving_until(const char *dir);        /* 0 also if that cannot be found out */
