/* Connections to other core servers, for the requests that this one forwards. They are dialed on demand, and
 * only to the servers of the newest map. One that stands is kept, and one that breaks waits for the next
 * demand. */
#pragma once

#include "common/server/server_uv.h"

#define CORE_DIALS_MAX 256

struct core_dials {
	server_id_t blocked; /* one that is wanted and has not answered for long; 0: none */
	nsec_t tick_at;
	struct core_dial {
		server_id_t id;
		nsec_t first, last; /* demand since it is not connected; 0: none */
	} dial[CORE_DIALS_MAX];
	unsigned n;
};

/* As replica_config.dial. `map` is NULL while the newest one is not known. */
bool core_dials_want(struct core_dials *d, struct server *s, const struct map *map, server_id_t id);
void core_dials_tick(struct core_dials *d, struct server *s, const struct map *map, nsec_t now);
