#include "access-server/nfs/listen/conn_uv.h"
#include "access-server/nfs/listen/rpcbind_sys.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#include <utlist.h>

#define BACKLOG 256
#define RETRY_MSEC 20

/* --- who connects --- */

/* Closes the idle connection that was not used for longest. Its client connects again when it needs to. */
static void make_room(struct nfs_listen *l, struct nfs_conn *new)
{
	struct nfs_conn *c, *idle = NULL;

	if (l->stats.conns <= l->config.conns_max)
		return;
	DL_FOREACH(l->conns, c) {
		if (c != new && !c->closing && c->calls == 0 && !record_begun(&c->rx)) {
			idle = c;
			break;
		}
	}
	if (!idle)
		idle = new;
	l->stats.crowded_out++;
	log_warn("nfs.crowded", "%u NFS connections are open: the one from %s closed", l->config.conns_max,
	         idle->peer);
	nfs_conn_close(idle);
}

static void on_connection(uv_stream_t *stream, int status)
{
	struct port *p = container_of(stream, struct port, tcp);
	struct nfs_listen *l = p->l;
	struct nfs_conn *c;
	int rc = status;

	clock_awake();
	if (rc == 0)
		rc = nfs_conn_accept(l, stream, &c);
	if (rc < 0) {
		log_warn("nfs.accept", "cannot accept an NFS connection: %s", uv_strerror(rc));
		return;
	}
	if (!nfs_listen_permits(l, c)) {
		nfs_conn_close(c);
		return;
	}
	l->stats.accepted++;
	make_room(l, c);
	if (!c->closing)
		nfs_conn_start(c);
}

/* The client goes on at the server to which the address has moved. What it had asked here must not happen after
 * what it does there, and its next connection here must not meet this one. */
static void on_address_gone(void *ctx, const uint8_t ip[16])
{
	struct nfs_listen *l = ctx;
	struct nfs_conn *c, *next;

	DL_FOREACH_SAFE(l->conns, c, next)
		if (!c->closing && memcmp(c->own.ip, ip, 16) == 0) {
			log_info("nfs.moved", "%s is no address here any more: the connection from %s closed",
			         c->host, c->peer);
			nfs_conn_leave(c);
		}
}

/* --- rounds of the loop --- */

static void on_prepare(uv_prepare_t *prepare)
{
	struct nfs_listen *l = container_of(prepare, struct nfs_listen, prepare);
	const uint64_t calls = l->stats.calls_total;
	struct nfs_conn *c;
	unsigned left;

	/* Only those that are there now, since reading may bring new answers at once. */
	DL_COUNT2(l->dirty, c, left, dirty_next);
	while (left-- > 0 && l->dirty) {
		c = l->dirty;
		DL_DELETE2(l->dirty, c, dirty_prev, dirty_next);
		c->dirty = false;
		nfs_conn_flush(c);
	}
	/* The server had its turn before this (libuv: last started, first run): calls that begin here need
	 * another one. */
	if (!l->dirty && l->stats.calls_total == calls && l->idle_on) {
		uv_idle_stop(&l->idle);
		l->idle_on = false;
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct nfs_listen *l = container_of(timer, struct nfs_listen, timer);
	struct nfs_conn *c;

	clock_awake();
	DL_FOREACH(l->conns, c)
		if (c->starved && !c->closing)
			nfs_conn_mark(c);
}

/* Each client is told of once, until it is heard again. */
static void miss_clients(struct nfs_listen *l)
{
	struct silent *all = mem_new_array(l->stats.conns + 1, sizeof(*all));
	struct nfs_conn *c;
	unsigned n = 0, i = 0;

	DL_FOREACH(l->conns, c) {
		if (c->closing)
			continue;
		memcpy(all[n].ip, c->from.ip, sizeof(all[n].ip));
		all[n++].ago = nfs_conn_heard(c);
	}
	DL_FOREACH(l->conns, c) {
		if (c->closing)
			continue;
		if (!silent_is_cut_off(all, n, i++)) {
			if (c->missed)
				nfs_answers(l->nfs, &c->from);
			c->missed = false;
		} else if (!c->missed) {
			c->missed = nfs_cut_off(l->nfs, &c->from);
			if (c->missed)
				log_info("nfs.cut_off", "%s does not answer any more", c->peer);
		}
	}
	mem_free(all);
}

/* Half a call holds memory for all of it. */
static void on_watch(uv_timer_t *timer)
{
	struct nfs_listen *l = container_of(timer, struct nfs_listen, watch);
	nsec_t before = clock_boottime() - l->config.stuck_max;
	struct nfs_conn *c;

	clock_awake();
	DL_FOREACH(l->conns, c) {
		if (c->closing || !c->reading || !record_begun(&c->rx) || c->read_at > before)
			continue;
		log_info("nfs.stuck", "%s sent a part of a call and no more: its connection is closed",
		         c->peer);
		nfs_conn_close(c);
	}
	miss_clients(l);
}

void ports_retry(struct nfs_listen *l)
{
	if (!uv_is_active((uv_handle_t *)&l->timer))
		CHECK(uv_timer_start(&l->timer, on_timer, RETRY_MSEC, 0) == 0);
}

/* --- life --- */

static const struct portmap_service services[SERVICES] = {
	{PORTMAP_PROGRAM, 2, PORTMAP_TCP, PORTMAP_PORT}, {PORTMAP_PROGRAM, 3, PORTMAP_TCP, PORTMAP_PORT},
	{PORTMAP_PROGRAM, 4, PORTMAP_TCP, PORTMAP_PORT}, {MOUNT3_PROGRAM, MOUNT3_VERSION, PORTMAP_TCP, 0},
	{NFS3_PROGRAM, NFS3_VERSION, PORTMAP_TCP, 0}, {NFS3_PROGRAM, NFS4_VERSION, PORTMAP_TCP, 0},
	{NLM4_PROGRAM, NLM4_VERSION, PORTMAP_TCP, 0},
};

static void set_defaults(struct nfs_listen_config *c)
{
	c->port = c->port ? c->port : NFS3_PORT;
	c->conns_max = c->conns_max ? c->conns_max : 1024;
	c->stuck_max = c->stuck_max ? c->stuck_max : 60 * NSEC_SEC;
	c->resume_max = c->resume_max ? c->resume_max : 300 * NSEC_SEC;
	c->calls_max = c->calls_max ? c->calls_max : 128;
	c->bytes_max = c->bytes_max ? c->bytes_max : (uint64_t)64 << 20;
	c->all_bytes_max = c->all_bytes_max ? c->all_bytes_max : (uint64_t)256 << 20;
}

void nfs_listen_took_over(struct nfs_listen *l)
{
	l->took_over = clock_boottime();
}

struct nfs_listen *nfs_listen_new(uv_loop_t *loop, struct nfs *n, const struct nfs_listen_config *c)
{
	struct nfs_listen *l = mem_new(sizeof(*l));
	uint64_t watch;

	l->loop = loop;
	l->nfs = n;
	l->config = *c;
	set_defaults(&l->config);
	nfs_listen_took_over(l);
	l->clients = mem_new_array(MAX(c->clients_n, 1), sizeof(*l->clients));
	if (c->clients_n > 0)
		memcpy(l->clients, c->clients, c->clients_n * sizeof(*l->clients));
	l->config.clients = l->clients;
	for (unsigned i = 0; i < SERVICES; i++)
		if (nfs_listen_serves(l, services[i].prog, services[i].vers))
			l->services[l->services_n++] = services[i];
	for (unsigned i = 0; i < l->services_n; i++)
		if (l->services[i].port == 0)
			l->services[i].port = l->config.port;
	l->buf = mem_new(READ_BYTES);
	/* These can only fail if they are used wrongly. */
	CHECK(uv_prepare_init(loop, &l->prepare) == 0);
	CHECK(uv_idle_init(loop, &l->idle) == 0);
	CHECK(uv_timer_init(loop, &l->timer) == 0);
	CHECK(uv_timer_init(loop, &l->watch) == 0);
	l->handles = 4;
	watch = (uint64_t)MIN(l->config.stuck_max / NSEC_MSEC / 4, SILENT_ALIVE_SEC * 1000);
	CHECK(uv_timer_start(&l->watch, on_watch, watch, watch) == 0);
	CHECK(uv_prepare_start(&l->prepare, on_prepare) == 0);
	l->addresses = addresses_watch(loop, on_address_gone, l);
	l->handles += l->addresses != NULL;
	return l;
}

static void on_port_closed(uv_handle_t *h)
{
	struct port *p = container_of(h, struct port, tcp);
	struct nfs_listen *l = p->l;

	mem_free(p);
	ports_handle_closed(l);
}

static int bind_to(struct port *p, const char *host, uint16_t port)
{
	struct sockaddr_storage at = {0};
	int fd, yes = 1, rc;

	if (uv_ip4_addr(host, port, (struct sockaddr_in *)&at) != 0 &&
	    uv_ip6_addr(host, port, (struct sockaddr_in6 *)&at) != 0)
		return -EINVAL;
	rc = uv_tcp_init_ex(p->l->loop, &p->tcp, at.ss_family);
	if (rc < 0)
		return rc;
	/* The address may come to this machine later, for example from another server. */
	if (uv_fileno((uv_handle_t *)&p->tcp, &fd) == 0)
		(void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &yes, sizeof(yes));
	rc = uv_tcp_bind(&p->tcp, (const struct sockaddr *)&at, 0);
	return rc < 0 ? rc : uv_listen((uv_stream_t *)&p->tcp, BACKLOG, on_connection);
}

static int listen_at(struct nfs_listen *l, const char *host, uint16_t port)
{
	struct port *p = mem_new(sizeof(*p));
	int rc;

	p->l = l;
	rc = bind_to(p, host, port);
	if (rc < 0 && p->tcp.loop) {
		l->handles++;
		uv_close((uv_handle_t *)&p->tcp, on_port_closed);
	} else if (rc < 0) {
		mem_free(p);
	} else {
		l->handles++;
		LL_PREPEND(l->ports, p);
	}
	return rc;
}

int nfs_listen_at(struct nfs_listen *l, const char *host, uint16_t port)
{
	int rc = listen_at(l, host ? host : "::", port);

	/* The kernel has no IPv6. */
	return !host && rc == -EAFNOSUPPORT ? listen_at(l, "0.0.0.0", port) : rc;
}

int nfs_listen_portmap(struct nfs_listen *l, const char *host)
{
	int rc = nfs_listen_at(l, host, PORTMAP_PORT);

	if (rc != -EADDRINUSE)
		return rc;
	l->told_ipv6 |= !host || strchr(host, ':');
	rc = rpcbind_tell(l->services + SERVICES_PORTMAP, l->services_n - SERVICES_PORTMAP, l->told_ipv6);
	l->told_rpcbind = rc == 0;
	return rc;
}

void ports_handle_closed(struct nfs_listen *l)
{
	struct nfs_conn *c;

	CHECK(l->handles > 0);
	if (--l->handles > 0)
		return;
	DL_FOREACH(l->conns, c) /* some of their calls are still under way */
		c->l = NULL;
	l->stopped(l->ctx);
	mem_free(l->clients);
	mem_free(l->buf);
	mem_free(l);
}

static void on_prepare_closed(uv_handle_t *h)
{
	ports_handle_closed(container_of(h, struct nfs_listen, prepare));
}

static void on_idle_closed(uv_handle_t *h)
{
	ports_handle_closed(container_of(h, struct nfs_listen, idle));
}

static void on_timer_closed(uv_handle_t *h)
{
	ports_handle_closed(container_of(h, struct nfs_listen, timer));
}

static void on_watch_closed(uv_handle_t *h)
{
	ports_handle_closed(container_of(h, struct nfs_listen, watch));
}

static void on_addresses_closed(void *ctx)
{
	ports_handle_closed(ctx);
}

void nfs_listen_stop(struct nfs_listen *l, void (*done)(void *ctx), void *ctx)
{
	struct port *p, *next;
	struct nfs_conn *c, *other;

	CHECK(!l->stopped);
	l->stopped = done;
	l->ctx = ctx;
	if (l->told_rpcbind)
		rpcbind_forget(l->services + SERVICES_PORTMAP, l->services_n - SERVICES_PORTMAP, l->told_ipv6);
	LL_FOREACH_SAFE(l->ports, p, next)
		uv_close((uv_handle_t *)&p->tcp, on_port_closed);
	DL_FOREACH_SAFE(l->conns, c, other)
		if (!c->closing)
			nfs_conn_leave(c);
	uv_close((uv_handle_t *)&l->prepare, on_prepare_closed);
	uv_close((uv_handle_t *)&l->idle, on_idle_closed);
	uv_close((uv_handle_t *)&l->timer, on_timer_closed);
	uv_close((uv_handle_t *)&l->watch, on_watch_closed);
	if (l->addresses)
		addresses_end(l->addresses, on_addresses_closed);
}

unsigned nfs_listen_clients(const struct nfs_listen *l, uint32_t own, uint8_t *out, unsigned max)
{
	const struct nfs_conn *c;
	unsigned n = 0;

	DL_FOREACH(l->conns, c) {
		uint16_t port = htobe16(c->from.port);

		if (c->closing || n == max || memcmp(c->own.ip + 12, &own, 4) != 0 ||
		    !IN6_IS_ADDR_V4MAPPED((const struct in6_addr *)c->own.ip))
			continue;
		memcpy(out + 6 * n, c->from.ip + 12, 4);
		memcpy(out + 6 * n + 4, &port, 2);
		n++;
	}
	return n;
}

void nfs_listen_get_stats(const struct nfs_listen *l, struct nfs_listen_stats *out)
{
	*out = l->stats;
}

bool nfs_listen_has_client(const struct nfs_listen *l, const uint8_t *ip)
{
	for (const struct nfs_conn *c = l->conns; c; c = c->next)
		if (!c->closing && !c->missed && memcmp(c->from.ip, ip, sizeof(c->from.ip)) == 0)
			return true;
	return false;
}
