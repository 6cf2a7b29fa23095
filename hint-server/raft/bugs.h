/* Planted bugs of the voter and its log. Each breaks one rule, and the simulator must find it. */
#pragma once

#include "common/base/planted.h"

enum raft_bug {
	RAFT_BUGS = PLANTED_RAFT,
	RAFT_BUG_SYNC_RETRIED,  /* A13: a failed log sync is retried */
	RAFT_BUG_NEW_LOG_EMPTY, /* A8: a new log gets no entries while the leader stays */
};
