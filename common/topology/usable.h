/* How much file data fits on core servers of unequal sizes, with all its copies. Pure. */
#pragma once

#include "common/topology/map.h"

/* bytes[i] is what m->server[i] has. Only sites count that the project of `file` may use.
 *
 * The copies of a block are in different sites, and within one on different machines or disks, as far as there
 * are enough. A site's disks fill in proportion to their weights, so the fullest one limits it. With two
 * sites the result holds for writers in either; with more than three it needs files spread over all. */
uint64_t map_usable(const struct map *m, file_id_t file, const uint64_t *bytes);
