/* Where services listen: PORTMAP version 2 (RFC 1833, section 3) and rpcbind versions 3 and 4 (section 2), as
 * far as clients and rpcinfo ask a server that knows its services from the start. Pure. */
#pragma once

#include "access-server/nfs/wire/rpc.h"

#define PORTMAP_PROGRAM 100000
#define PORTMAP_PORT 111
#define PORTMAP_VERSION_MIN 2
#define PORTMAP_VERSION_MAX 4
#define PORTMAP_HOST_BYTES_MAX 46
#define PORTMAP_REPLY_BYTES_MAX 4096

enum portmap_proc { PORTMAP_PROC_null, PORTMAP_PROC_set, PORTMAP_PROC_unset, PORTMAP_PROC_getport,
                    PORTMAP_PROC_dump };
enum rpcbind_proc { RPCBIND_PROC_null, RPCBIND_PROC_set, RPCBIND_PROC_unset, RPCBIND_PROC_getaddr,
                    RPCBIND_PROC_dump, RPCBIND_PROC_getversaddr = 9 };

enum portmap_protocol { PORTMAP_TCP = 6, PORTMAP_UDP = 17 };

struct portmap_service {
	uint32_t prog, vers;
	enum portmap_protocol protocol;
	uint16_t port;
};

struct portmap {
	const struct portmap_service *services;
	unsigned services_n;   /* as many as fit into PORTMAP_REPLY_BYTES_MAX, which is at least 32 */
	const char *host;      /* the address at which the client reached this server, without a port */
};

/* Encodes the whole answer to a call whose arguments come next in `x`. */
void portmap_answer(const struct portmap *m, const struct rpc_call *c, struct xdr_in *x, struct xdr_out *out);
