/* Listening, and what comes in.
 *
 * A machine may start its servers before its network: a switch that is slow after a power cut, an address
 * that DHCP or a cable brings later, an IPv6 address that is still being checked. */
#include "common/net/net_internal.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#include <stdio.h>
#include <utlist.h>

#define BACKLOG 256
#define TRY_EVERY (500 * NSEC_MSEC)
#define SAY_EVERY (600 * NSEC_SEC)

/* Too many strangers: closes the one that has been silent longest. Real servers greet at once. */
static void make_room(struct net *n, struct conn *new)
{
	unsigned strangers = 0;
	struct conn *c, *oldest = NULL;

	DL_FOREACH(n->conns, c) {
		if (!conn_is_stranger(c))
			continue;
		strangers++;
		oldest = oldest ? oldest : c;
	}
	if (strangers > NET_STRANGERS_MAX) {
		n->stats.crowded_out++;
		log_warn("net.crowded", "%u connections without a greeting: closed the one from %s",
		         strangers, oldest->addr);
		conn_close(oldest);
	} else if (n->accepted_n > n->conns_max) {
		n->stats.crowded_out++;
		log_warn("net.crowded", "%u connections are open: closed the one from %s", n->accepted_n,
		         new->addr);
		conn_close(new);
	}
}

static void on_connection(uv_stream_t *stream, int status)
{
	struct listener *l = container_of(stream, struct listener, tcp);
	struct conn *c;
	int rc;

	clock_awake();
	if (status < 0) {
		log_warn("net.accept", "cannot accept a connection: %s", uv_strerror(status));
		return;
	}
	c = stream->type == UV_NAMED_PIPE ? conn_new_local(l->net, false) : conn_new(l->net, false);
	rc = conn_accept(c, stream);
	if (rc < 0) {
		log_warn("net.accept", "cannot accept a connection: %s", uv_strerror(rc));
		conn_close(c);
		return;
	}
	make_room(l->net, c);
}

static void on_listener_closed(uv_handle_t *h)
{
	struct listener *l = container_of(h, struct listener, tcp);
	struct net *n = l->net;

	mem_free(l);
	net_handle_closed(n);
}

/* 0 also if the machine does not have the address yet. */
static int try_address(struct listener *l, nsec_t now)
{
	const char *file = l->net->config_path[0] ? l->net->config_path : "the configuration";
	int rc = uv_tcp_bind(&l->tcp, (const struct sockaddr *)&l->at, 0);

	l->next_try = now + TRY_EVERY;
	if (rc == UV_EADDRNOTAVAIL) {
		if (!l->waits || now >= l->next_word) {
			l->next_word = now + SAY_EVERY;
			log_warn(
				"net.no_address",
				"%s is not an address of this machine; trying again: bring "
				"its network up, or correct the address in %s; on a clone, run distcloud leave",
				l->addr, file);
		}
		l->waits = true;
		return 0;
	}
	if (rc == 0)
		rc = uv_listen((uv_stream_t *)&l->tcp, BACKLOG, on_connection);
	if (rc == 0 && l->waits)
		log_info("net.listening", "%s is an address of this machine now: listening", l->addr);
	if (rc == 0)
		l->waits = false;
	return rc;
}

int net_listen(struct net *n, const char *addr)
{
	struct sockaddr_storage at;
	struct listener *l;
	int rc = net_parse_addr(addr, &at);

	if (rc < 0)
		return rc;
	l = mem_new(sizeof(*l));
	l->net = n;
	l->at = at;
	snprintf(l->addr, sizeof(l->addr), "%s", addr);
	rc = uv_tcp_init(n->loop, &l->tcp);
	if (rc < 0) {
		mem_free(l);
		return rc;
	}
	n->handles++;
	rc = try_address(l, clock_boottime());
	if (rc < 0) {
		uv_close((uv_handle_t *)&l->tcp, on_listener_closed);
		return rc;
	}
	LL_PREPEND(n->listeners, l);
	return 0;
}

int net_listen_locally(struct net *n)
{
	const int fd = hop_bind(n);
	struct listener *l;
	int rc;

	if (fd < 0)
		return fd;
	l = mem_new(sizeof(*l));
	l->net = n;
	CHECK(uv_pipe_init(n->loop, &l->pipe, 0) == 0);
	CHECK(uv_pipe_open(&l->pipe, fd) == 0);
	n->handles++;
	rc = uv_listen((uv_stream_t *)&l->pipe, BACKLOG, on_connection);
	if (rc < 0)
		uv_close((uv_handle_t *)&l->pipe, on_listener_closed);
	else
		LL_PREPEND(n->listeners, l);
	return rc;
}

bool net_listens(const struct net *n)
{
	const struct listener *l;

	LL_FOREACH(n->listeners, l)
		if (l->waits)
			return false;
	return true;
}

void listen_tick(struct net *n, nsec_t now)
{
	struct listener *l;

	LL_FOREACH(n->listeners, l) {
		int rc = l->waits && now >= l->next_try ? try_address(l, now) : 0;

		if (rc == 0)
			continue;
		l->next_try = NSEC_NEVER;
		if (n->ops.deaf)
			n->ops.deaf(n->ctx, rc);
		return;
	}
}

void listen_stop(struct net *n)
{
	struct listener *l, *next;

	LL_FOREACH_SAFE(n->listeners, l, next)
		uv_close((uv_handle_t *)&l->tcp, on_listener_closed);
	n->listeners = NULL;
}
