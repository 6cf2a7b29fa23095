/* Planted bugs of writes that wait for room. Each breaks one rule of trap A13, and a test must find it. */
#pragma once

#include "tests/planted/planted.h"

enum disk_bug {
	DISK_BUGS = PLANTED_DISK,
	DISK_BUG_ONLY_SYNCED, /* a durable write that was refused is not written again, only synced */
	DISK_BUG_SYNC_WAITS,  /* a sync that failed for lack of space is tried again, too */
};
