#include "bench/nfs_client.h"

#include "common/base/clock.h"
#include "tests/support/nfs_codec.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

static NORETURN void fail(const char *what, const char *why)
{
	fprintf(stderr, "nfs: %s: %s\n", what, why);
	exit(1);
}

void nfs_client_dial(struct nfs_client *c, const char *host, uint16_t port)
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
	int one = 1;

	if (inet_pton(AF_INET, host, &to.sin_addr) != 1)
		fail(host, "not an IPv4 address");
	c->fd = socket(AF_INET, SOCK_STREAM, 0);
	if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof(to)) < 0)
		fail(host, strerror(errno));
	(void)setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	record_rx_init(&c->rx, (struct record_limits){1u << 20, 1u << 20}, nfs3_look_reply, NULL);
	c->rest = (struct span){0};
	c->calls = (uint32_t)(clock_boottime() / NSEC_MSEC) * 1000;
}

void nfs_client_close(struct nfs_client *c)
{
	close(c->fd);
	record_rx_fini(&c->rx);
}

/* --- calls --- */

static void write_all(struct nfs_client *c, struct iovec *v, int n)
{
	while (n > 0) {
		ssize_t done = writev(c->fd, v, n);

		if (done < 0)
			fail("sending", strerror(errno));
		for (; n > 0 && (size_t)done >= v->iov_len; v++, n--)
			done -= (ssize_t)v->iov_len;
		if (n > 0) {
			v->iov_base = (uint8_t *)v->iov_base + done;
			v->iov_len -= (size_t)done;
		}
	}
}

static void send_out(struct nfs_client *c, struct xdr_out *x)
{
	struct iovec v[2 * XDR_PIECES_MAX + 1];
	size_t from = 0;
	int n = 0;

	CHECK(rpc_end(x));
	for (unsigned i = 0; i < x->pieces_n; i++) {
		const struct xdr_piece *p = &x->pieces[i];

		v[n++] = (struct iovec){x->p + from, p->at - from};
		v[n++] = (struct iovec){(void *)(uintptr_t)p->data.p, p->data.len};
		from = p->at;
	}
	v[n++] = (struct iovec){x->p + from, x->len - from};
	write_all(c, v, n);
}

static void put_call(struct xdr_out *x, uint32_t xid, uint32_t prog, uint32_t proc)
{
	const struct rpc_call call = {
		.xid = xid, .prog = prog, .vers = 3, .proc = proc,
		.cred = {.flavor = RPC_AUTH_SYS, .machine = {(const uint8_t *)"bench", 5}},
	};

	rpc_begin(x);
	rpc_put_call(x, &call);
}

void nfs_client_send(struct nfs_client *c, unsigned slot, enum nfs3_proc proc, const union nfs3_args *a)
{
	uint8_t head[4096];
	struct xdr_out x = xdr_out(head, sizeof(head));

	CHECK(slot < NFS_CLIENT_SLOTS);
	put_call(&x, nfs3_xid(c->calls++ * NFS_CLIENT_SLOTS + slot, proc), NFS3_PROGRAM, proc);
	nfs3_put_args(&x, proc, a);
	send_out(c, &x);
}

/* --- replies --- */

static void read_more(struct nfs_client *c)
{
	uint8_t *p = c->buf;
	size_t len = sizeof(c->buf);
	bool direct = record_space(&c->rx, &p, &len);
	ssize_t n = read(c->fd, p, len);

	if (n <= 0)
		fail("the server", n < 0 ? strerror(errno) : "closed the connection");
	if (direct)
		record_filled(&c->rx, (size_t)n);
	else
		c->rest = (struct span){p, (uint32_t)n};
}

/* The next reply up to its results. */
static struct xdr_in take(struct nfs_client *c, struct rpc_reply *r, struct record *record)
{
	struct xdr_in x;
	int rc;

	while ((rc = record_take(&c->rx, &c->rest, record)) == 0)
		read_more(c);
	if (rc < 0)
		fail("the server's answer", err_text(rc));
	x = record_in(record);
	if (!rpc_get_reply(&x, r) || r->status != RPC_SUCCESS)
		fail("the server", "refused a call");
	return x;
}

unsigned nfs_client_take(struct nfs_client *c, enum nfs3_proc *proc, struct nfs3_res *r, struct record *record)
{
	struct rpc_reply reply;
	struct xdr_in x = take(c, &reply, record);

	*proc = reply.xid & 31;
	if (!nfs3_get_res(&x, *proc, r))
		fail(nfs3_proc_name(*proc), "malformed results");
	return (reply.xid >> 5) % NFS_CLIENT_SLOTS;
}

void nfs_client_ask(struct nfs_client *c, enum nfs3_proc proc, const union nfs3_args *a, struct nfs3_res *r)
{
	struct record record;

	nfs_client_send(c, 0, proc, a);
	(void)nfs_client_take(c, &proc, r, &record);
	record_free(&record);
}

struct nfs3_fh nfs_client_mount(struct nfs_client *c, const char *path)
{
	const struct mount3_args a = {{(const uint8_t *)path, (uint32_t)strlen(path)}};
	uint8_t head[4096];
	struct xdr_out x = xdr_out(head, sizeof(head));
	struct mount3_res r;
	struct rpc_reply reply;
	struct record record;
	struct xdr_in in;

	put_call(&x, 0, MOUNT3_PROGRAM, MOUNT3_PROC_mnt);
	mount3_put_args(&x, MOUNT3_PROC_mnt, &a);
	send_out(c, &x);
	in = take(c, &reply, &record);
	if (!mount3_get_res(&in, MOUNT3_PROC_mnt, &r) || r.status != MOUNT3_OK)
		fail(path, "cannot be mounted");
	record_free(&record);
	return r.fh;
}
