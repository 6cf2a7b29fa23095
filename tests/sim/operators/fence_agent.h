/* A cluster manager that asks the verb "fenced" all the time, and the checker of its answers (traps H1, H2).
 *
 * It asks every hint server that believes that it leads, also a paused one. An answer is wrong if it calls a
 * session lapsed that was valid from the question to the answer, as check_fence.h follows it on the wire. The
 * checkers of P5 add that a server without a valid session acknowledges no write. What an answer says of locks
 * is compared with the catalog of the newest leader. */
#pragma once

#include "common/wire/senders.h"
#include "tests/sim/run.h"

#define FENCE_AGENT_ID ADMIN_ID_FIRST

void fence_agent_start(struct cluster *c, const struct run_options *o); /* if this run has one */
void fence_agent_recv(const struct node *from, const struct msg *m);
