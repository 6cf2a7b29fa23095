/* The local hop: an access server reaches a core server of its machine by a unix socket, without encryption.
 *
 * It first connects by TCP and TLS as always, and replaces that connection as it does for a new certificate.
 * If anything fails, TCP simply stays. The socket has an abstract name, so it needs no directory, and only its
 * network namespace reaches it. The name has a random part, which the greeting tells.
 *
 *   TLS handshake, with both certificates
 *   local_hop {user}  -->                        in TLS
 *                     <--  local_hop {user}      in TLS
 *   hello, hello_ok, and all else                in the clear
 *
 * Each end compares the user that the other has named with the one that the kernel reports for the socket. So
 * nobody can stand in between and pass the handshake on, who could not read both servers' keys anyway. The
 * link stays, so certificates and revocations apply as before. */
#include "common/net/net_internal.h"

#include "common/base/clock.h"
#include "common/base/hash.h"
#include "common/base/log.h"

#include <sys/un.h>

#define AGAIN_MIN NSEC_SEC
#define AGAIN_MAX (600 * NSEC_SEC)
#define SEND_BUFFER_BYTES (2 << 20) /* the kernel has its own limit; its default is a tenth of this */

static socklen_t name_of(server_id_t id, uint64_t boot, struct sockaddr_un *out)
{
	int len;

	*out = (struct sockaddr_un){.sun_family = AF_UNIX};
	len = snprintf(out->sun_path + 1, sizeof(out->sun_path) - 1, "distcloud-core-%" PRIu32 "-%08" PRIx32,
	               id, (uint32_t)hash64(&boot, sizeof(boot)));
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

static int open_socket(server_id_t id, uint64_t boot, bool dials)
{
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct sockaddr_un name;
	const socklen_t len = name_of(id, boot, &name);
	int rc;

	if (fd < 0)
		return -errno;
	if ((dials ? connect(fd, (struct sockaddr *)&name, len) : bind(fd, (struct sockaddr *)&name, len)) == 0)
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

int hop_bind(const struct net *n)
{
	return open_socket(n->config.server, n->config.boot, false);
}

/* --- dialing --- */

static bool is_loopback(const struct sockaddr_storage *a)
{
	return a->ss_family == AF_INET && ntohl(((const struct sockaddr_in *)a)->sin_addr.s_addr) >> 24 == 127;
}

static bool same_host(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
	if (a->ss_family == AF_INET6)
		return IN6_ARE_ADDR_EQUAL(&((const struct sockaddr_in6 *)a)->sin6_addr,
		                          &((const struct sockaddr_in6 *)b)->sin6_addr);
	return ((const struct sockaddr_in *)a)->sin_addr.s_addr ==
	       ((const struct sockaddr_in *)b)->sin_addr.s_addr;
}

/* Whoever gives servers different loopback addresses, or puts them into different sites, makes one machine
 * stand for several. A firewall between those has to work. */
void hop_consider(struct conn *c, const char *addr)
{
	const struct net *n = c->net;
	struct sockaddr_storage own, other;
	int len = sizeof(own);

	if (!c->dialed || !c->tls.link || n->config.kind != SERVER_ACCESS || net_parse_addr(addr, &other) < 0 ||
	    uv_tcp_getsockname(&c->tcp, (struct sockaddr *)&own, &len) < 0)
		return;
	if (same_host(&own, &other) || (!is_loopback(&other) && n->ops.in_site && n->ops.in_site(n->ctx, addr)))
		c->local.again = AGAIN_MIN;
}

void hop_tick(struct net *n, struct peer *p, nsec_t now)
{
	struct conn_local *tried = &p->active->local;
	struct conn *c;
	int fd;

	if (!tried->again || now < tried->dial_at || p->kind != SERVER_CORE ||
	    n->config.levels->cluster < LEVEL_LOCAL_HOP)
		return;
	fd = open_socket(p->id, p->active->boot, true);
	tried->dial_at = fd == -ECONNREFUSED ? NSEC_NEVER : now + tried->again;
	tried->again = MIN(2 * tried->again, AGAIN_MAX);
	if (fd < 0)
		return;
	c = p->dialing = conn_new_local(n, true);
	c->peer = p->id;
	secure_begin(c);
	conn_open_local(c, fd);
}

/* --- agreeing --- */

void hop_offer(struct conn *c)
{
	const struct msg m = {.type = MSG_TYPE_local_hop, .src = c->net->config.server, .dst = c->peer,
	                      .level = LEVEL_LOCAL_HOP, .local_hop.user = geteuid()};

	conn_queue(c, &m);
}

static bool objection(const struct conn *c, const struct msg *m, int fd, char why[NET_REASON_BYTES])
{
	const struct tls_name *name = keys_of_peer(c);
	struct ucred peer;
	socklen_t len = sizeof(peer);

	if (!name || name->kind != (c->dialed ? SERVER_CORE : SERVER_ACCESS) || m->type != MSG_TYPE_local_hop)
		snprintf(why, NET_REASON_BYTES, "it does not begin with a server's certificate and its user");
	else if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
		snprintf(why, NET_REASON_BYTES, "the kernel does not tell its user");
	else if (peer.uid != m->local_hop.user)
		snprintf(why, NET_REASON_BYTES, "server %" PRIu32 " runs as user %" PRIu32 ", but the other "
		         "end is process %d of user %u; TCP is used instead", name->id, m->local_hop.user,
		         peer.pid, peer.uid);
	else
		return false;
	return true;
}

void hop_agree(struct conn *c, const struct msg *m)
{
	char why[NET_REASON_BYTES];
	int fd = -1;

	(void)uv_fileno((const uv_handle_t *)&c->pipe, &fd);
	if (objection(c, m, fd, why)) {
		c->net->stats.refused++;
		log_warn("net.local_refused", "connection on a unix socket closed: %s", why);
		conn_close(c);
		return;
	}
	if (!c->dialed)
		hop_offer(c);
	if (secure_end(c) < 0) {
		conn_close(c);
		return;
	}
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){SEND_BUFFER_BYTES}, sizeof(int)); /* only an aid */
	if (c->dialed)
		conn_introduce(c);
}
