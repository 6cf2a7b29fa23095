/* How much file data fits on core servers of unequal sizes, with all its copies. Pure. */
#pragma once

#include "common/topology/map.h"

/* bytes[i] is what m->server[i] has. Only servers count that a project with this rule uses.
 *
 * The copies of a block are in different sites, and within one on different machines or disks, as far as there
 * are enough. A site's disks fill in proportion to their weights, so the fullest one limits it. With two
 * sites the result holds for writers in either; with more than three it needs files spread over all. */
uint64_t map_usable(const struct map *m, const struct map_rule *rule, const uint64_t *bytes);
