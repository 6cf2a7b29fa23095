/* The operator of local durability, with the leader's own verbs. An order is lost with its leader. */
#pragma once

#include "tests/sim/world/cluster.h"

/* `path` begins at the clients' root. lag 0: the default. True once the catalog has that setting. */
bool takeover_set(struct cluster *c, const char *path, nsec_t lag, unsigned after_s);
/* True if an entry was proposed. */
bool takeover_order(struct cluster *c, uint64_t group);
/* The log entry of the group's last takeover, as far as the leader knows; 0: none. */
uint64_t takeover_last(struct cluster *c, uint64_t group);
