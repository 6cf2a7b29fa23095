/* Every wait has a name: an access server can say of each unanswered request what it waits for, and blames only
 * servers of the right kind. */
#pragma once

#include "tests/sim/world/node.h"

/* After vol_tick(). `again`: the volume wants another tick at once. */
void check_waits(struct node *access, bool again);
