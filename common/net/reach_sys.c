#include "common/net/reach_sys.h"

#include <linux/tcp.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define HOST_BYTES 256
#define BACKLOG 1024
#define TIMESTAMPS_BYTES 12

static int look_up(const char *host, const char *port, int family, int flags, struct reach_addresses *out)
{
	const struct addrinfo want = {
		.ai_flags = AI_NUMERICSERV | flags, .ai_family = family, .ai_socktype = SOCK_STREAM};
	struct addrinfo *found;

	*out = (struct reach_addresses){0};
	if (getaddrinfo(host, port, &want, &found) != 0)
		return REACH_NO_NAME;
	for (const struct addrinfo *a = found; a && out->n < REACH_ADDRESSES_MAX; a = a->ai_next)
		memcpy(&out->at[out->n++], a->ai_addr, MIN((size_t)a->ai_addrlen, sizeof(out->at[0])));
	freeaddrinfo(found);
	return 0;
}

int reach_lookup(const char *addr, int family, struct reach_addresses *out)
{
	const char *colon = strrchr(addr, ':');
	const int len = colon ? (int)(colon - addr) : 0;
	const bool brackets = len > 2 && addr[0] == '[' && colon[-1] == ']';
	char host[HOST_BYTES];

	if (len == 0 || len >= HOST_BYTES)
		return -EINVAL;
	snprintf(host, sizeof(host), "%.*s", len - 2 * brackets, addr + brackets);
	return look_up(host, colon + 1, family, brackets ? AI_NUMERICHOST : 0, out);
}

static int new_socket(int family)
{
	const int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	return fd < 0 ? -errno : fd;
}

/* --- connecting --- */

void reach_format_ticket(uint64_t ticket, char out[REACH_TICKET_BYTES + 1])
{
	snprintf(out, REACH_TICKET_BYTES + 1, "distcloud check %016" PRIx64 "\n", ticket);
}

static int connect_socket(int fd, const struct sockaddr_storage *to, const struct reach_addresses *from)
{
	struct pollfd writable = {.fd = fd, .events = POLLOUT};
	socklen_t len = sizeof(int);
	int error = 0;

	if (from->n && bind(fd, (const struct sockaddr *)&from->at[0], sizeof(from->at[0])) < 0)
		return -errno;
	if (connect(fd, (const struct sockaddr *)to, sizeof(*to)) < 0 && errno != EINPROGRESS)
		return -errno;
	if (poll(&writable, 1, (int)(REACH_WITHIN / NSEC_MSEC)) != 1)
		return -ETIMEDOUT;
	return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0 ? -errno : -error;
}

static int connect_one(const struct sockaddr_storage *to, const struct reach_addresses *from, uint64_t ticket)
{
	char line[REACH_TICKET_BYTES + 1];
	const int fd = new_socket(to->ss_family);
	int rc;

	if (fd < 0)
		return fd;
	rc = connect_socket(fd, to, from);
	reach_format_ticket(ticket, line);
	if (rc == 0 && ticket && send(fd, line, REACH_TICKET_BYTES, MSG_NOSIGNAL) < 0)
		rc = -errno;
	close(fd);
	return rc;
}

int reach_connect(const char *addr, const char *from, uint64_t ticket)
{
	struct reach_addresses own = {0}, to;
	int rc;

	if (from[0] && look_up(from, "0", AF_UNSPEC, AI_NUMERICHOST, &own) < 0)
		return -EINVAL;
	rc = reach_lookup(addr, own.n ? own.at[0].ss_family : AF_UNSPEC, &to);
	if (rc < 0)
		return rc;
	for (unsigned i = 0; i < to.n; i++)
		if ((rc = connect_one(&to.at[i], &own, ticket)) == 0)
			break;
	return rc;
}

int reach_listen(const char *addr)
{
	struct reach_addresses own;
	const int on = 1;
	int fd, rc = reach_lookup(addr, AF_UNSPEC, &own);

	fd = rc < 0 ? rc : new_socket(own.at[0].ss_family);
	if (fd < 0)
		return fd;
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
	    bind(fd, (const struct sockaddr *)&own.at[0], sizeof(own.at[0])) == 0 && listen(fd, BACKLOG) == 0)
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

/* --- the path --- */

void reach_get_path(int fd, struct reach_path *out)
{
	struct tcp_info info = {0};
	socklen_t len = sizeof(info), family_len = sizeof(int);
	int family = 0;

	*out = (struct reach_path){0};
	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 ||
	    getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &family_len) < 0)
		return;
	out->packets = info.tcpi_data_segs_out;
	/* What the other end has got twice was late, not lost. */
	out->lost = info.tcpi_total_retrans - MIN(info.tcpi_total_retrans, info.tcpi_dsack_dups);
	out->least_rtt = tcp_least_rtt(fd);
	out->header_bytes = family == AF_INET6 ? 60 : 40;
	out->packet_bytes = info.tcpi_snd_mss + out->header_bytes +
	                    (info.tcpi_options & TCPI_OPT_TIMESTAMPS ? TIMESTAMPS_BYTES : 0);
	out->route_mtu = info.tcpi_pmtu;
	tcp_get_congestion(fd, out->congestion);
}
