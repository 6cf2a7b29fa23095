/* The NFS server of an access server: its ports, and what answers their calls with the volume's files. It
 * listens where the access server does, at NFS' own port, and tells clients of it at PORTMAP's. */
#include "access-server/nfs/front/private.h"

#include <stdio.h>

#include "access-server/nfs/wire/portmap.h"
#include "common/admin/verbs/stats.h"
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

static bool enabled(const struct config *c)
{
	return c->nfs;
}

static int start(const struct front_env *env, void **self, char *why, size_t why_size)
{
	const struct config *c = &env->server->config;
	const struct nfs_listen_config listen = {.clients = c->nfs_client, .clients_n = c->nfs_clients,
	                                         .version = c->nfs_version, .exported_to = vol_exported_to,
	                                         .volume = env->volume};
	struct nfs_config config = {.cluster = c->cluster, .squash = c->nfs_squash};
	struct nfs_front *f = mem_new(sizeof(*f));
	char host[ADDR_TEXT_MAX];
	uint16_t port;
	int rc = config_split_address(c->listen, host, sizeof(host), &port);

	CHECK(rc == 0);
	*self = f;
	f->env = env;
	f->clients = list_clients(c);
	config.clients = f->clients;
	f->nfs = nfs_new(&env->server->env, env->volume, env->server->session, &config);
	f->listen = nfs_listen_new(&env->server->loop, f->nfs, &listen);
	rc = nfs_listen_at(f->listen, host, NFS3_PORT);
	if (rc < 0) {
		snprintf(why, why_size, "cannot serve NFS at %s, port %d: %s%s", host, NFS3_PORT, err_text(rc),
		         rc == -EADDRINUSE ? "; stop the other NFS server of this machine" : "");
		return rc;
	}
	rc = nfs_listen_portmap(f->listen, host);
	if (rc < 0)
		log_warn("nfs.portmap",
		         "port %d at %s: %s; clients have to be told the ports: mount -o port=%d,"
		         "mountport=%d,mountproto=tcp",
		         PORTMAP_PORT, host, err_text(rc), NFS3_PORT, NFS3_PORT);
	rc = service_address_start(f);
	if (rc < 0)
		log_warn("nfs.address", "the service address cannot be listened on: %s", err_text(rc));
	log_info("nfs.up", "serving NFS at %s to %s", host, c->nfs_clients ? f->clients : "projects");
	return 0;
}

static nsec_t tick(void *self, nsec_t now)
{
	struct nfs_front *f = self;
	const nsec_t due = nfs_tick(f->nfs, now);

	return MIN(due, service_address_tick(f, now));
}

static void fail_waiting(void *self)
{
	struct nfs_front *f = self;

	nfs_fail_waiting(f->nfs);
}

/* --- reports --- */

static struct nfs_listen_stats listen_stats(const struct nfs_front *f)
{
	struct nfs_listen_stats stats = {0};

	if (f->listen)
		nfs_listen_get_stats(f->listen, &stats);
	return stats;
}

static uint64_t connections(void *self)
{
	return listen_stats(self).conns;
}

static void report(void *self, struct server_stats *out)
{
	struct nfs_front *f = self;
	struct nfs_stats nfs;

	nfs_get_stats(f->nfs, &nfs);
	out->has.nfs = true;
	out->nfs = (struct stats_nfs){
		.connections = connections(self), .refused = listen_stats(f).refused, .calls = nfs.calls,
		.in_flight = nfs.under_way, .repeated = nfs.repeated, .reply_cache_bytes = nfs.reply_bytes,
		.stale = nfs.stale, .files_written = nfs.open_files,
	};
}

static bool has_client(void *self, const uint8_t address[16])
{
	struct nfs_front *f = self;

	return f->listen && nfs_listen_has_client(f->listen, address);
}

/* --- shutdown --- */

static void on_gone(void *ctx)
{
	struct nfs_front *f = ctx;

	f->listen = NULL;
	f->stopped(f->stopped_ctx);
}

static void stop(void *self, front_done *done, void *ctx)
{
	struct nfs_front *f = self;

	f->stopped = done;
	f->stopped_ctx = ctx;
	nfs_listen_stop(f->listen, on_gone, f);
	service_address_leave(f); /* clients have been told by then that the connection ends */
}

static void free_server(void *self)
{
	struct nfs_front *f = self;

	service_address_free(f);
	nfs_free(f->nfs);
	mem_free(f->clients);
	mem_free(f);
}

const struct front_end nfs_front_end = {
	.name = "nfs",
	.enabled = enabled,
	.start = start,
	.free = free_server,
	.tick = tick,
	.fail_waiting = fail_waiting,
	.report = report,
	.connections = connections,
	.has_client = has_client,
	.stop = stop,
};
