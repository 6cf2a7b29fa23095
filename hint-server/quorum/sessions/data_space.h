/* Free space for new data, for df, and when status should warn. */
#pragma once

#include "hint-server/quorum/hint_private.h"

/* Fills in total and free. False: ask again later, no core server has reported its space yet. */
bool space_told(struct hint *h, struct msg_r_statfs *r);
/* The session of a core server that runs and has reported its space; else NULL. */
const struct sess *space_heard(const struct hint *h, server_id_t core);
/* Sites, as bits (id - 1), in which some or all core servers of the map have no space for moves. */
struct full_sites {
	uint64_t some, all;
};
struct full_sites space_full_sites(const struct hint *h);
/* One sentence if less than one of `part` parts of its space is left, else NULL; mem_free() it. */
char *space_low(const struct sess *core, unsigned part);
