#include "access-server/nfs/listen/rpcbind_sys.h"

#include "access-server/nfs/wire/nlm4.h"
#include "access-server/nfs/wire/record.h"

#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define WAIT_SEC 1
/* It believes only who may have such a port. */
#define RESERVED_FIRST 600
#define RESERVED_LAST 1023

static int dial(void)
{
	const struct timeval wait = {.tv_sec = WAIT_SEC};
	struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}, to = own;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), rc = -1;

	if (fd < 0)
		return -errno;
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof(wait));
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof(wait));
	errno = EADDRINUSE;
	for (uint16_t port = RESERVED_LAST; rc < 0 && errno == EADDRINUSE && port >= RESERVED_FIRST; port--) {
		own.sin_port = htons(port);
		rc = bind(fd, (struct sockaddr *)&own, sizeof(own));
	}
	to.sin_port = htons(PORTMAP_PORT);
	if (rc == 0)
		rc = connect(fd, (struct sockaddr *)&to, sizeof(to));
	if (rc == 0)
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

static int take_reply(int fd, struct record *out)
{
	uint8_t buf[1024];
	struct record_rx rx;
	struct span got;
	ssize_t n;
	int rc = 0;

	record_rx_init(&rx, (struct record_limits){.head_bytes = sizeof(buf)}, NULL, NULL);
	while (rc == 0) {
		n = read(fd, buf, sizeof(buf));
		if (n <= 0) {
			rc = n < 0 ? -errno : -ECONNRESET;
			break;
		}
		got = (struct span){buf, (uint32_t)n};
		rc = record_take(&rx, &got, out);
	}
	record_rx_fini(&rx);
	return rc;
}

/* Sends the call that was begun in `x`. Each answer here is one word. */
static int call(int fd, struct xdr_out *x, uint32_t *answer)
{
	struct rpc_reply r;
	struct record reply;
	struct xdr_in in;
	bool done;
	int rc;

	CHECK(rpc_end(x));
	if (send(fd, x->p, x->len, MSG_NOSIGNAL) != (ssize_t)x->len)
		return -EPIPE;
	rc = take_reply(fd, &reply);
	if (rc < 0)
		return rc;
	in = record_in(&reply);
	done = rpc_get_reply(&in, &r) && r.status == RPC_SUCCESS;
	*answer = xdr_get_u32(&in);
	record_free(&reply);
	return done ? 0 : -EACCES;
}

static void begin(struct xdr_out *x, uint32_t vers, uint32_t proc, const struct portmap_service *s)
{
	const struct rpc_call head = {.xid = s->prog, .prog = PORTMAP_PROGRAM, .vers = vers, .proc = proc};

	rpc_begin(x);
	rpc_put_call(x, &head);
	xdr_put_u32(x, s->prog);
	xdr_put_u32(x, s->vers);
}

/* The kernel's lockd serves this machine's own mounts of version 3. */
static bool is_others(int fd, const struct portmap_service *s)
{
	uint8_t buf[256];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	uint32_t port = 0;

	if (s->prog != NLM4_PROGRAM)
		return false;
	begin(&x, 2, PORTMAP_PROC_getport, s);
	xdr_put_u32(&x, s->protocol);
	xdr_put_u32(&x, 0);
	return call(fd, &x, &port) < 0 || (port != 0 && port != s->port);
}

/* SET or UNSET of one service: whether it did so. Version 2 would remove that for UDP as well. */
static int change(int fd, enum rpcbind_proc proc, const struct portmap_service *s, bool ipv6)
{
	uint8_t buf[256];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	char address[32];
	uint32_t done = 0;
	int rc;

	(void)snprintf(address, sizeof(address), "%s.%d.%d", ipv6 ? "::" : "0.0.0.0", s->port >> 8,
	               s->port & 0xff);
	begin(&x, 3, proc, s);
	xdr_put_text(&x, ipv6 ? "tcp6" : "tcp");
	xdr_put_text(&x, address);
	xdr_put_text(&x, ""); /* the owner, which rpcbind finds out itself */
	rc = call(fd, &x, &done);
	return rc == 0 && !done ? -EACCES : rc;
}

static int replace(int fd, const struct portmap_service *s, bool ipv6)
{
	(void)change(fd, RPCBIND_PROC_unset, s, ipv6); /* fails, too, if there was nothing */
	return change(fd, RPCBIND_PROC_set, s, ipv6);
}

int rpcbind_tell(const struct portmap_service *services, unsigned n, bool ipv6)
{
	int fd = dial(), rc = 0;

	if (fd < 0)
		return fd;
	for (unsigned i = 0; i < n && rc == 0; i++) {
		if (is_others(fd, &services[i]))
			continue;
		rc = replace(fd, &services[i], false);
		if (rc == 0 && ipv6)
			rc = replace(fd, &services[i], true);
	}
	close(fd);
	return rc;
}

void rpcbind_forget(const struct portmap_service *services, unsigned n, bool ipv6)
{
	int fd = dial();

	if (fd < 0)
		return;
	for (unsigned i = 0; i < n; i++) {
		if (is_others(fd, &services[i]))
			continue;
		(void)change(fd, RPCBIND_PROC_unset, &services[i], false);
		if (ipv6)
			(void)change(fd, RPCBIND_PROC_unset, &services[i], true);
	}
	close(fd);
}
