/* How urgent a piece of work is. Heartbeats and votes have no priority: they never queue. */
#pragma once

enum priority {
	PRIORITY_WAITED,     /* somebody waits for it: a flush, a read, a lease handover, a recovery */
	PRIORITY_BEHIND,     /* write-behind */
	PRIORITY_BACKGROUND, /* repair, moves and scrub */
	PRIORITIES,
};
