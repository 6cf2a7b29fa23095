/* What the leader has seen of how well servers work, beyond that they are alive. health.c judges by it. */
#pragma once

#include "hint-server/quorum/hint.h"

struct sess;

/* A server says that it has no connection to another one. */
struct unreached {
	server_id_t server; /* 0: it has all */
	nsec_t since;
};

struct evidence {
	nsec_t own_disk;                /* age of this server's oldest disk operation */
	struct {
		uint64_t awaited;       /* what was committed ... */
		nsec_t awaited_since;   /* ... at this time; then the next is waited for */
		nsec_t in_time_at;      /* when its log last got that far in time */
		struct unreached unreached;
	} voter[HINT_VOTERS_MAX];
};

void evidence_reset(struct hint *h);            /* leadership began */
void evidence_tick(struct hint *h, nsec_t now); /* needs no timer: raft's heartbeats are frequent enough */
void evidence_unreached(const struct hint *h, struct unreached *u, server_id_t server);
server_id_t evidence_own_unreached(const struct hint *h); /* the first such hint server; 0: none */

/* For how long voter i has failed to store in time what is committed; 0: not long enough to matter. */
nsec_t evidence_log_stuck(const struct hint *h, unsigned i);
/* The server that cannot be reached for long enough to matter; 0: none. */
server_id_t evidence_lasting(const struct hint *h, const struct unreached *u);
/* False unless the very process that has the session is known to live. A session stays valid for seconds after
 * its server has died, and a successor with an empty disk may be connected by then. */
bool evidence_alive(const struct hint *h, const struct sess *s);
/* False while a new leader has not had the time to hear every session. */
bool evidence_complete(const struct hint *h);
