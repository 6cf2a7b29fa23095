/* A service address: clients use it instead of a server's own, and it is always at one access server.
 *
 * Who has it holds a lock in the catalog, on a byte of the root directory that stands for the address. The
 * others wait for that lock. It ends with its holder's session, so the next one has it as soon as the catalog
 * knows that the holder is gone, and a holder that is cut off gives the address up before that. Pure. */
#pragma once

#include "access-server/volume/volume.h"
#include "common/session/session.h"

#define SERVICE_CLIENTS_MAX 1024
#define SERVICE_CLIENT_BYTES 6 /* IPv4 address and port, as on the wire */

struct service_ops {
	/* Every second while the address is to be here, `times` before. `clients`: were connected to the last
	 * holder and have to be told at first. An error: another server may have it. */
	int (*here)(void *ctx, unsigned times, struct span clients);
	void (*gone)(void *ctx);
	/* The clients that are connected to the address now; at most SERVICE_CLIENTS_MAX. */
	struct span (*clients)(void *ctx);
};

struct service;

/* ip: IPv4, as on the wire. */
struct service *service_new(struct env *env, struct volume *v, const struct session *session, uint32_t ip,
                            const struct service_ops *ops, void *ctx);
/* Before the loop sleeps; returns when it wants to be called again. */
nsec_t service_tick(struct service *s, nsec_t now);
void service_leave(struct service *s); /* for good: the next one may have it at once */
void service_free(struct service *s);  /* after vol_free() */
