/* Whether the replicas of core servers that are to be drained fit on those that stay. */
#pragma once

#include "hint-server/quorum/hint_private.h"

/* For one core server, or with server 0 for all of a site. Returns a sentence with the figures, to be given
 * to mem_free(), if they cannot fit. NULL: they may fit, or the drain is refused for another reason. */
char *drain_does_not_fit(struct hint *h, server_id_t server, uint16_t site);
