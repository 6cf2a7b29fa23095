/* Why a repair or a move did not get on. An access server tells its latest setback in its heartbeats, with the
 * number of block copies that it has ended. The leader decides when that is a stall
 * (hint-server/quorum/jobs/stalls.c). */
#pragma once

#include "common/base/types.h"
#include "common/wire/level.h"

enum setback_cause {
	SETBACK_NONE,
	SETBACK_LOST_PAGE, /* a page is bad on every replica that could be asked */
	SETBACK_NO_SPACE,  /* on that core server */
	SETBACK_UNREACHED, /* that core server is down, or not connected */
	SETBACK_REFUSED,   /* it is connected, but copies to it fail, get no answer or fall behind */
	SETBACK_BEHIND,    /* another replica has to be repaired first, and cannot be */
	/* Only the leader finds these: */
	SETBACK_NO_PLACE,  /* no core server could take the replica, or none has space */
	SETBACK_DAMAGED,   /* a restore found gaps in the file */
	SETBACK_NAMELESS,  /* it is deleted, but open */
	SETBACK_UNCLEAN,   /* it waits for its recovery */
	SETBACK_UNTAKEN,   /* no access server works on it */
	/* From LEVEL_RECOVERY_SETBACK on: a recovery has to copy a block to that core server, which is full. */
	SETBACK_RECOVERY_SPACE,
};

struct setback {
	enum setback_cause cause;
	bool moves; /* otherwise it is a repair or a recovery */
	uint64_t ino;
	server_id_t server; /* 0: the cause has none */
};
