#include "access-server/nfs/wire/portmap.h"

#include <stdio.h>

#define NAME_BYTES_MAX 255
/* a host, and the port as two more numbers */
#define UADDR_BYTES_MAX (PORTMAP_HOST_BYTES_MAX + 8)

static bool is_v6(const struct portmap *m)
{
	return strchr(m->host, ':') != NULL;
}

static const char *netid(const struct portmap *m, enum portmap_protocol protocol)
{
	if (protocol == PORTMAP_UDP)
		return is_v6(m) ? "udp6" : "udp";
	return is_v6(m) ? "tcp6" : "tcp";
}

/* Returns another version if this one does not exist. The answer then tells which versions there are. */
static const struct portmap_service *find(const struct portmap *m, uint32_t prog, uint32_t vers, bool exact,
                                          uint32_t protocol)
{
	const struct portmap_service *other = NULL;

	for (unsigned i = 0; i < m->services_n; i++) {
		const struct portmap_service *s = &m->services[i];

		if (s->prog != prog || s->protocol != protocol)
			continue;
		if (s->vers == vers)
			return s;
		other = s;
	}
	return exact ? NULL : other;
}

/* --- version 2 --- */

static void put_port(const struct portmap *m, struct xdr_in *x, struct xdr_out *out)
{
	uint32_t prog = xdr_get_u32(x), vers = xdr_get_u32(x), protocol = xdr_get_u32(x);
	const struct portmap_service *s;

	(void)xdr_get_u32(x); /* the port, which has no meaning here */
	s = find(m, prog, vers, false, protocol);
	xdr_put_u32(out, s ? s->port : 0);
}

static void put_ports(const struct portmap *m, struct xdr_out *out)
{
	for (unsigned i = 0; i < m->services_n; i++) {
		xdr_put_bool(out, true);
		xdr_put_u32(out, m->services[i].prog);
		xdr_put_u32(out, m->services[i].vers);
		xdr_put_u32(out, m->services[i].protocol);
		xdr_put_u32(out, m->services[i].port);
	}
	xdr_put_bool(out, false);
}

static enum rpc_status answer_portmap(const struct portmap *m, uint32_t proc, struct xdr_in *x,
                                      struct xdr_out *out)
{
	switch (proc) {
	case PORTMAP_PROC_null:
		return RPC_SUCCESS;
	case PORTMAP_PROC_set: /* clients cannot register anything here */
	case PORTMAP_PROC_unset:
		xdr_put_bool(out, false);
		return RPC_SUCCESS;
	case PORTMAP_PROC_getport:
		put_port(m, x, out);
		return x->bad ? RPC_GARBAGE_ARGS : RPC_SUCCESS;
	case PORTMAP_PROC_dump:
		put_ports(m, out);
		return RPC_SUCCESS;
	default: /* not CALLIT, because it could be misused to send large answers to others */
		return RPC_PROC_UNAVAIL;
	}
}

/* --- versions 3 and 4 --- */

static void put_uaddr(const struct portmap *m, const struct portmap_service *s, struct xdr_out *out)
{
	char uaddr[UADDR_BYTES_MAX] = "";

	if (s)
		snprintf(uaddr, sizeof(uaddr), "%s.%u.%u", m->host, s->port >> 8, s->port & 255u);
	xdr_put_text(out, uaddr);
}

static bool span_is(struct span s, const char *text)
{
	return s.len == strlen(text) && memcmp(s.p, text, s.len) == 0;
}

/* A client with IPv4 may only ask for "tcp", one with IPv6 also for "tcp6". */
static uint32_t protocol_of(struct span name)
{
	if (span_is(name, "tcp") || span_is(name, "tcp6"))
		return PORTMAP_TCP;
	return span_is(name, "udp") || span_is(name, "udp6") ? PORTMAP_UDP : 0;
}

static void put_addr(const struct portmap *m, bool exact, struct xdr_in *x, struct xdr_out *out)
{
	uint32_t prog = xdr_get_u32(x), vers = xdr_get_u32(x);
	struct span name = xdr_get_span(x, NAME_BYTES_MAX);

	(void)xdr_get_span(x, NAME_BYTES_MAX); /* the client's address, and owner */
	(void)xdr_get_span(x, NAME_BYTES_MAX);
	put_uaddr(m, x->bad ? NULL : find(m, prog, vers, exact, protocol_of(name)), out);
}

static void put_addrs(const struct portmap *m, struct xdr_out *out)
{
	for (unsigned i = 0; i < m->services_n; i++) {
		const struct portmap_service *s = &m->services[i];

		xdr_put_bool(out, true);
		xdr_put_u32(out, s->prog);
		xdr_put_u32(out, s->vers);
		xdr_put_text(out, netid(m, s->protocol));
		put_uaddr(m, s, out);
		xdr_put_text(out, "superuser");
	}
	xdr_put_bool(out, false);
}

static enum rpc_status answer_rpcbind(const struct portmap *m, const struct rpc_call *c, struct xdr_in *x,
                                      struct xdr_out *out)
{
	switch (c->proc) {
	case RPCBIND_PROC_null:
		return RPC_SUCCESS;
	case RPCBIND_PROC_set:
	case RPCBIND_PROC_unset:
		xdr_put_bool(out, false);
		return RPC_SUCCESS;
	case RPCBIND_PROC_getversaddr:
		if (c->vers < 4)
			return RPC_PROC_UNAVAIL;
		/* fall through */
	case RPCBIND_PROC_getaddr:
		put_addr(m, c->proc == RPCBIND_PROC_getversaddr, x, out);
		return x->bad ? RPC_GARBAGE_ARGS : RPC_SUCCESS;
	case RPCBIND_PROC_dump:
		put_addrs(m, out);
		return RPC_SUCCESS;
	default:
		return RPC_PROC_UNAVAIL;
	}
}

void portmap_answer(const struct portmap *m, const struct rpc_call *c, struct xdr_in *x, struct xdr_out *out)
{
	struct rpc_reply r = {.xid = c->xid, .low = PORTMAP_VERSION_MIN, .high = PORTMAP_VERSION_MAX};
	struct xdr_out before = *out;

	rpc_put_reply(out, &r);
	if (c->vers < PORTMAP_VERSION_MIN || c->vers > PORTMAP_VERSION_MAX)
		r.status = RPC_PROG_MISMATCH;
	else if (c->vers == PORTMAP_VERSION_MIN)
		r.status = answer_portmap(m, c->proc, x, out);
	else
		r.status = answer_rpcbind(m, c, x, out);
	if (r.status == RPC_SUCCESS)
		return;
	*out = before;
	rpc_put_reply(out, &r);
}
