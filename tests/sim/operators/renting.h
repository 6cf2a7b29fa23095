/* Projects in a random run. The clients' files are in one, whose limits make their requests wait; in half of
 * the runs all mounts are its members. Two more have tenants who write at their quotas, while an operator
 * changes their sites, or removes one. In other runs these functions do nothing. */
#pragma once

#include "tests/sim/run.h"

void renting_draw(struct shape *s, const struct run_options *o);
bool renting_move_in(struct cluster *c); /* before the files are made; true: mounts have started again */
void renting_start(struct cluster *c, unsigned fault_classes);
void renting_run(struct cluster *c, nsec_t time); /* the world, with the checker; only with projects */
void renting_act(struct cluster *c, unsigned thirds); /* the operator of that, after so many of its time */
void renting_lose_catalog(struct cluster *c); /* once all access servers are stopped for a restore */
/* After healing; false after a violation. */
bool renting_finish(struct cluster *c);
bool renting_check(struct cluster *c);
