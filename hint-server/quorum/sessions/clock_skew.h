/* Clocks of servers, compared with this one's. */
#pragma once

#include "hint-server/quorum/hint.h"

/* How far `wall` is ahead of the clock here. */
nsec_t clock_ahead(const struct hint *h, uint64_t wall);
/* On the leader: a sentence that names servers with wrong clocks, or NULL. mem_free() it. */
char *clocks_warning(const struct hint *h);
