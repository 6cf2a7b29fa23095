/* The TCP ports of the NFS server, on libuv: NFS and MOUNT on one, PORTMAP and rpcbind on another.
 *
 * The room owns the sockets, the connections and their buffers. It sits above the server: it calls wire/ and
 * the four functions "for the listener" in nfs.h, and is called back only through nfs_call.done.
 *
 * Calls go to nfs_call() as they arrive, and replies leave as they are ready. The resources of clients are
 * bounded: over a limit a connection is not read until a reply has left, so TCP pushes back on the client. */
#pragma once

#include "access-server/nfs/nfs.h"
#include "common/topology/map.h"

struct nfs_listen_config {
	/* vol_exported_to(), for addresses that are not among `clients`; may be NULL. */
	project_t (*exported_to)(const struct volume *v, uint8_t family, const uint8_t addr[16]);
	const struct volume *volume;
	const struct prefix *clients;  /* who may connect; copied. Connections of others are closed */
	unsigned clients_n;
	uint16_t port;                 /* the port of NFS and MOUNT that PORTMAP tells; 0: NFS3_PORT */
	unsigned version;              /* the only one of NFS that is served; 0: all */
	unsigned conns_max;            /* default 1024; with more, the longest idle one is closed */
	nsec_t stuck_max;              /* within a call that does not go on; default 60 s */
	unsigned calls_max;            /* calls under way on one connection; default 128 */
	uint64_t bytes_max;            /* memory for these and their answers; default 64 MiB */
	uint64_t all_bytes_max;        /* ... of all connections; default 256 MiB. Each may have one call */
	nsec_t resume_max;             /* so long clients come that another server left; default 5 min */
};

struct nfs_listen_stats {
	uint64_t conns, calls, bytes;  /* now */
	uint64_t accepted, refused, crowded_out, bad_streams, calls_total;
};

struct nfs_listen;
struct uv_loop_s;

struct nfs_listen *nfs_listen_new(struct uv_loop_s *loop, struct nfs *n, const struct nfs_listen_config *c);
/* Listens at an address, which may come to the machine later, or at all (NULL). May be called for several
 * ports, which all answer the same. -EADDRINUSE, -EACCES ... */
MUST_CHECK int nfs_listen_at(struct nfs_listen *l, const char *host, uint16_t port);
/* Tells clients at PORTMAP's port where NFS is, or has the machine's rpcbind do it, if that is there. */
MUST_CHECK int nfs_listen_portmap(struct nfs_listen *l, const char *host);
/* An address came here from another server, and brings its clients. So does the start. */
void nfs_listen_took_over(struct nfs_listen *l);
/* Closes everything, then calls `done`. Calls may still be under way; their answers are dropped. */
void nfs_listen_stop(struct nfs_listen *l, void (*done)(void *ctx), void *ctx);
/* Clients with IPv4 that are connected to that address of this server: address and port of each, six bytes
 * as on the wire. How many, at most `max`. */
unsigned nfs_listen_clients(const struct nfs_listen *l, uint32_t own, uint8_t *out, unsigned max);
void nfs_listen_get_stats(const struct nfs_listen *l, struct nfs_listen_stats *out);
/* True if a client with these 16 address bytes is connected, and its machine answers. */
bool nfs_listen_has_client(const struct nfs_listen *l, const uint8_t *ip);
