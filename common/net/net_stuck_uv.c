/* A way that carries small packets and loses large ones, without a word: a tunnel between two sites takes less
 * than the networks behind it, and a firewall swallows the ICMP message that would say so. Servers greet each
 * other there, and the first block hangs for ever, with all that waits behind it, until one of them finds the
 * other one silent.
 *
 * So whoever dialed a connection that got stuck dials again with segments that fit every tunnel; both ends keep
 * to them. If these get stuck, too, the way was simply cut, and the next connection has full ones. */
#include "common/net/net_internal.h"

#include "common/net/reach_sys.h"

#include <netinet/tcp.h>

/* With all headers less than 1280 bytes, which every network has to carry (RFC 8200). They cost 1 % of a line
 * with packets of 1500 bytes. */
#define SMALL_SEGMENT 1200

int stuck_dial_small(struct conn *c, int family)
{
	int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), rc;
	const int bytes = c->net->segment_bytes ? (int)c->net->segment_bytes : SMALL_SEGMENT;

	if (fd < 0)
		return -errno;
	rc = setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &bytes, sizeof(bytes)) < 0 ? -errno : 0;
	if (rc == 0)
		rc = uv_tcp_open(&c->tcp, fd);
	if (rc < 0)
		close(fd);
	return rc;
}

void net_limit_segments(struct net *n, unsigned bytes)
{
	n->segment_bytes = bytes;
}

void net_get_path(const struct net *n, server_id_t peer, struct reach_path *out)
{
	const struct peer *p = peer_find(n, peer);
	int fd;

	*out = (struct reach_path){0};
	if (p && p->active && uv_fileno((const uv_handle_t *)&p->active->tcp, &fd) == 0)
		reach_get_path(fd, out);
}
