/* Follows the servers' trace events during a run: it notes the rare paths that the run reaches, and hands the
 * events that check_committed.h needs to that checker. */
#pragma once

#include "tests/sim/world/cluster.h"

#define RARE_PATH_LIST(X) \
	X(PARTIAL_RECOVERY, "a partial recovery") \
	X(STAND_IN, "a flush by a server that a partial recovery missed") \
	X(WAITS_WHOLE, "a file that waits as a whole") \
	X(REFUSED_BLOCK, "a block that a recovery refuses") \
	X(REFUSED_MOVE, "a refused move") \
	X(LOST_PAGE, "a lost page") \
	X(LOST_ATTRIBUTES, "a lost attribute record") \
	X(BAD_LOG, "an unusable intent log") \
	X(MEND_BEGUN, "a bad page of a snapshot") \
	X(MEND_ACCEPTED, "the repair of such a page") \
	X(COMPARED, "a comparison of replicas") \
	X(AHEAD, "a replica that is ahead") \
	X(DOUBTED_FILE, "a file that a rolled-back disk doubts") \
	X(LOSS_ACCEPTED, "an accepted loss") \
	X(RECOVERY_ACCEPTS, "a recovery from what is left") \
	X(QUORUMS_DROPPED, "the removal of a lost site's quorums") \
	X(RELAYED_WRITE, "a write through a relay") \
	X(RELAY_GIVEN_UP, "a relayed write that is sent directly after all") \
	X(RELAYED_COPY, "a copy from one core server to another")

enum rare_path {
#define X(name, text) RARE_##name,
	RARE_PATH_LIST(X)
#undef X
		RARE_PATHS
};

/* Until probes_stop(), c->reached gets a bit for each rare path. With TRACING_ALL every event is printed. */
void probes_start(struct cluster *c);
void probes_stop(void);
/* Prints how many runs have reached each path. Returns how many paths no run has reached. */
unsigned probes_print(const uint64_t runs[RARE_PATHS]);
