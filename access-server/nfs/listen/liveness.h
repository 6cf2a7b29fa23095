/* Which clients are cut off. Their kernels answer keepalives, so one that was merely idle was heard of a moment
 * ago. Pure. */
#pragma once

#include "common/base/base.h"

#define SILENT_ALIVE_SEC 5 /* between keepalives on a connection that is idle */
#define SILENT_AFTER (20 * NSEC_SEC)

struct silent {
	uint8_t ip[16];
	nsec_t ago; /* when something came over this connection last */
};

/* True: the client of connection `i` is cut off. If there are others, and none answers, this server is. */
bool silent_is_cut_off(const struct silent *conn, unsigned n, unsigned i);
