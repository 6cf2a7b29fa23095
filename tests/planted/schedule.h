/* Planted bugs of the scheduler. Each breaks one rule, and a scenario neighbour-* must find it. */
#pragma once

#include "tests/planted/planted.h"

enum schedule_bug {
	SCHEDULE_BUGS = PLANTED_SCHEDULE,
	SCHEDULE_BUG_NO_PRIORITY, /* foreground work has no priority on a connection */
	SCHEDULE_BUG_ONE_QUEUE,   /* a connection sends the data of all files in the order of arrival */
	SCHEDULE_BUG_NO_PARTS,    /* large payloads are sent whole */
	SCHEDULE_BUG_NO_WINDOW,   /* a connection fills the router's queue */
	SCHEDULE_BUG_NO_BACKLOG,  /* one file may fill the write buffer */
	SCHEDULE_BUG_BUFFER_FIFO, /* a write waits for buffer space behind those of other files */
	SCHEDULE_BUG_NO_SHARES,   /* a project gets as many shares as it has files */
	SCHEDULE_BUG_STOPS_PACED, /* the first drain stops a sender that keeps a pace */
};
