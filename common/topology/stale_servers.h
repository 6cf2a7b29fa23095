/* Stale bits beside servers that are out of sync as a whole. Pure.
 *
 * In a site with three or more machines, a server has one slot in some blocks and the other slot in others. Its
 * own stale bits then look as if they could be those of its neighbours, so that a block might have no replica
 * left (trap F8). They say nothing that the server's name does not say. */
#pragma once

#include "common/wire/stale.h"

/* Clears such bits of the servers that `s` names, in a bounded number of blocks. True: every block is now known
 * to have a replica that is in sync. */
bool stale_drop_implied(struct stale_map *s, struct map_layout l, file_id_t file);
