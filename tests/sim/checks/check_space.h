/* Checker of P8 for full disks: ENOSPC comes from a write, when two replicas cannot hold it, or
 * from a create while the catalog has no room, and from nothing else - not from a flush of what was
 * accepted, nor from what frees space. And nothing stays promised that nobody counts on. */
#pragma once

#include "tests/sim/world/cluster.h"

struct client;

/* An operation is done. */
void check_space(const struct client *cl);

/* At rest: what each core server has promised is what the mounts count on there. */
bool space_agreed(struct cluster *c);
void space_tell(struct cluster *c, char *out, size_t size); /* where it is not */
