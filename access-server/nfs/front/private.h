/* The NFS server as a front end of the program (front_ends.h): its protocol, ports and floating IP together. */
#pragma once

#include "access-server/front_ends.h"
#include "access-server/nfs/listen/listen.h"
#include "access-server/nfs/nfs.h"

struct nfs_front {
	const struct front_env *env;
	struct nfs *nfs;
	struct nfs_listen *listen; /* NULL once its ports are closed */
	char *clients;             /* as text, for showmount(8) */
	struct service_address *address; /* NULL: no floating IP */
	front_done *stopped;
	void *stopped_ctx;
};

/* floating_ip_uv.c */
MUST_CHECK int service_address_start(struct nfs_front *f); /* after the NFS server's start */
nsec_t service_address_tick(struct nfs_front *f, nsec_t now);
void service_address_leave(struct nfs_front *f);
void service_address_free(struct nfs_front *f);
