/* The machine's own rpcbind, where it has port 111: it is told of the services here. */
#pragma once

#include "access-server/nfs/wire/portmap.h"

/* For TCP, and with `ipv6` for both kinds of it. What it knew of these services there is replaced, except for
 * another program's lock manager. Waits for its answers, a second at most. -EACCES: it refuses;
 * -ECONNREFUSED: there is none. */
MUST_CHECK int rpcbind_tell(const struct portmap_service *services, unsigned n, bool ipv6);
void rpcbind_forget(const struct portmap_service *services, unsigned n, bool ipv6);
