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

/* All zero if the kernel does not tell. */
static struct tcp_info info_of(const struct conn *c)
{
	struct tcp_info info = {0};
	socklen_t len = sizeof(info);
	int fd;

	if (uv_fileno((const uv_handle_t *)&c->tcp, &fd) < 0 ||
	    getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0)
		return (struct tcp_info){0};
	return info;
}

bool stuck_is(const struct conn *c)
{
	return info_of(c).tcpi_retransmits > 0;
}

uint64_t stuck_resent(const struct conn *c)
{
	const struct tcp_info info = info_of(c);

	return (uint64_t)info.tcpi_total_retrans * info.tcpi_snd_mss;
}
