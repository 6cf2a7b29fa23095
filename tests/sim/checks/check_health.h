/* Checker of `distcloud status`, in both directions, against what the simulator knows to be true:
 *
 * - If it says healthy and no fault began in the last 10 s, any one site can be lost: each block has three
 *   replicas in three sites, on servers that work, and none lacks what two had a while ago; and every vote's
 *   log is current. A replaced disk is never healthy, however new the fault is.
 * - If a client has waited for 10 s, other than for a lock, the status names a server that a fault has hit.
 *   The first check after its access server has got a new session does not count.
 *
 * It holds from level 26 on. */
#pragma once

#include "tests/sim/history/history.h"
#include "tests/sim/world/node.h"

#define HEALTH_BLOCKS ((FILE_BYTES >> FILE_BLOCK_SHIFT) + 1) /* with the attribute record */

struct check_health {
	nsec_t fault_at;             /* when the last fault began */
	nsec_t healed_at;            /* a wait counts from then on: no culprit is left to name */
	bool hit[NODES_MAX];         /* by any fault of this run */
	uint64_t session[NODES_MAX]; /* as the leader had them at the last check */
	nsec_t sampled_at;
	struct health_sample {
		uint64_t commit;     /* of the leader */
		struct version block[FILES_MAX][HEALTH_BLOCKS]; /* what two replicas had */
	} older, newer;
	unsigned healthy, named;     /* how often each direction was put to the test */
};

void check_health_fault(struct cluster *c, const struct node *hit); /* a fault begins, or goes on there */
/* Asks the leader once, and judges the answer. */
void check_health(struct cluster *c);
/* The leader's first problem that has these words, as its text; "": none. Lives until the next call. */
const char *health_problem(struct cluster *c, const char *words);
