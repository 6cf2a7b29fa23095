/* Plain sockets beside the connections of net.h: names, whether a port is open, what TCP knows of a path.
 * Addresses are "HOST:PORT". A host is a name or an IP address, with brackets around IPv6. */
#pragma once

#include "common/net/tcp_sys.h"

#include <sys/socket.h>

#define REACH_ADDRESSES_MAX 8
#define REACH_WITHIN (3500 * NSEC_MSEC) /* TCP repeats a lost first packet after 1 s and 3 s */
#define REACH_NO_NAME (-ENXIO)
#define REACH_TICKET_BYTES 33

struct reach_addresses {
	unsigned n;
	struct sockaddr_storage at[REACH_ADDRESSES_MAX];
};

/* Blocks for as long as the resolver takes. family: AF_UNSPEC for any. -EINVAL, REACH_NO_NAME. */
MUST_CHECK int reach_lookup(const char *addr, int family, struct reach_addresses *out);

/* Connects from the IP address `from` ("": any), sends the ticket unless it is 0, and closes. Blocks for
 * REACH_WITHIN at each address of the host. As reach_lookup(), or -ETIMEDOUT, -ECONNREFUSED ... */
MUST_CHECK int reach_connect(const char *addr, const char *from, uint64_t ticket);
void reach_format_ticket(uint64_t ticket, char out[REACH_TICKET_BYTES + 1]); /* as it is sent */
/* A listening socket that does not block, or -EADDRINUSE, -EADDRNOTAVAIL ... */
MUST_CHECK int reach_listen(const char *addr);

struct reach_path { /* of what this end sends */
	uint64_t packets, lost;
	nsec_t least_rtt;
	unsigned packet_bytes; /* its largest, with all headers */
	unsigned route_mtu;
	unsigned header_bytes; /* of IP and TCP, without options */
	char congestion[TCP_NAME_BYTES];
};
void reach_get_path(int fd, struct reach_path *out); /* all zero if the kernel does not tell */
