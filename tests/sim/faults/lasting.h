/* Faults that last for longer than anybody should wait, with check_health() all the time. */
#pragma once

#include "tests/sim/world/cluster.h"

#define LASTING_FOR (25 * NSEC_SEC) /* a disk that hangs answers after so long */

void lasting_hang_disk(struct node *n);
/* The access server reaches no core server outside its site. */
void lasting_block_data_port(struct node *access);
void lasting_replace_disk(struct node *core); /* and starts it again at once */
/* Runs the world for so long, and asks for the status in steps of `every`. */
void lasting_watch(struct cluster *c, nsec_t length, nsec_t every);
/* Of a run: one or two faults that the seed draws, watched until they have lasted for long enough. */
void lasting_faults(struct cluster *c);
