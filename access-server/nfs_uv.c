/* The NFS server of an access server: its ports, and what answers their calls with the volume's files. It
 * listens where the access server does, at NFS' own port, and tells clients of it at PORTMAP's. */
#include "access-server/access.h"

#include <stdio.h>

#include "access-server/nfs/wire/portmap.h"
#include "common/base/log.h"
#include "common/base/mem.h"

/* As showmount(8) has it. */
static char *list_clients(const struct config *c)
{
	char *text = mem_new(c->nfs_clients * (size_t)PREFIX_TEXT_MAX + 1);
	size_t len = 0;

	for (unsigned i = 0; i < c->nfs_clients; i++) {
		if (i)
			text[len++] = ' ';
		prefix_format(&c->nfs_client[i], text + len);
		len += strlen(text + len);
	}
	return text;
}

int access_start_nfs(struct access *a, char *why, size_t why_size)
{
	const struct config *c = &a->server.config;
	const struct nfs_listen_config listen = {.clients = c->nfs_client, .clients_n = c->nfs_clients,
	                                         .version = c->nfs_version, .exported_to = vol_exported_to,
	                                         .volume = a->volume};
	struct nfs_config config = {.cluster = c->cluster, .squash = c->nfs_squash};
	char host[ADDR_TEXT_MAX];
	uint16_t port;
	int rc = config_split_address(c->listen, host, sizeof(host), &port);

	CHECK(rc == 0);
	a->nfs_clients = list_clients(c);
	config.clients = a->nfs_clients;
	a->nfs = nfs_new(&a->server.env, a->volume, a->server.session, &config);
	a->nfs_listen = nfs_listen_new(&a->server.loop, a->nfs, &listen);
	rc = nfs_listen_at(a->nfs_listen, host, NFS3_PORT);
	if (rc < 0) {
		snprintf(why, why_size, "cannot serve NFS at %s, port %d: %s%s", host, NFS3_PORT, err_text(rc),
		         rc == -EADDRINUSE ? "; stop the other NFS server of this machine" : "");
		return rc;
	}
	rc = nfs_listen_portmap(a->nfs_listen, host);
	if (rc < 0)
		log_warn("nfs.portmap",
		         "port %d at %s: %s; clients have to be told the ports: mount -o port=%d,"
		         "mountport=%d,mountproto=tcp",
		         PORTMAP_PORT, host, err_text(rc), NFS3_PORT, NFS3_PORT);
	rc = access_start_service(a);
	if (rc < 0)
		log_warn("nfs.address", "the service address cannot be listened on: %s", err_text(rc));
	log_info("nfs.up", "serving NFS at %s to %s", host, c->nfs_clients ? a->nfs_clients : "projects");
	return 0;
}

static void on_gone(void *ctx)
{
	struct access *a = ctx;

	a->nfs_listen = NULL;
	access_end(a);
}

void access_stop_nfs(struct access *a)
{
	if (a->nfs_listen)
		nfs_listen_stop(a->nfs_listen, on_gone, a);
	access_leave_service(a); /* clients have been told by then that the connection ends */
}

void access_free_nfs(struct access *a)
{
	access_free_service(a);
	if (a->nfs)
		nfs_free(a->nfs);
	mem_free(a->nfs_clients);
}
