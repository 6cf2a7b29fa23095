/* The service address of the NFS server: on this machine's network while failover.h says so. */
#include "access-server/nfs/front/private.h"

#include <arpa/inet.h>

#include "access-server/nfs/failover/failover.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"

/* Renewed every second. If this process dies the kernel gives the address up before the next server has it. */
#define LIFE_SEC 4
#define TELL_TIMES 6  /* at first; packets may be lost */
#define TELL_EVERY 30 /* later: switches forget */

struct service_address {
	struct nfs_front *front;
	struct floating_ip *service;
	uint32_t ip;
	unsigned bits;
	char text[INET_ADDRSTRLEN];
	int refused;             /* the last error, told once */
	uint8_t clients[FLOATING_IP_CLIENTS_MAX * FLOATING_IP_CLIENT_BYTES];
};

static void tell_clients(const struct service_address *s, struct span clients)
{
	for (uint32_t at = 0; at + FLOATING_IP_CLIENT_BYTES <= clients.len; at += FLOATING_IP_CLIENT_BYTES) {
		uint32_t ip;
		uint16_t port;

		memcpy(&ip, clients.p + at, 4);
		memcpy(&port, clients.p + at + 4, 2);
		address_tickle(s->ip, htons(NFS3_PORT), ip, port);
	}
}

static int on_here(void *ctx, unsigned times, struct span clients)
{
	struct service_address *s = ctx;
	int device = address_renew(s->ip, s->bits, LIFE_SEC);

	if (device < 0) {
		if (s->refused != device)
			log_error("nfs.address", "%s cannot be an address of this machine: %s%s", s->text,
			          err_text(device),
			          device == -ENODEV ? "; it needs another one in the same network" : "");
		s->refused = device;
		return device;
	}
	s->refused = 0;
	if (times == 0) {
		log_info("nfs.address", "%s is served here now", s->text);
		if (s->front->listen)
			nfs_listen_took_over(s->front->listen);
	}
	if (times < TELL_TIMES || times % TELL_EVERY == 0)
		address_announce(s->ip, device);
	if (times < TELL_TIMES)
		tell_clients(s, clients);
	return 0;
}

static void on_gone(void *ctx)
{
	struct service_address *s = ctx;

	address_remove(s->ip, s->bits);
	log_info("nfs.address", "%s is not served here any more", s->text);
}

static struct span on_clients(void *ctx)
{
	struct service_address *s = ctx;
	unsigned n = 0;

	if (s->front->listen)
		n = nfs_listen_clients(s->front->listen, s->ip, s->clients, FLOATING_IP_CLIENTS_MAX);
	return (struct span){s->clients, n * FLOATING_IP_CLIENT_BYTES};
}

int service_address_start(struct nfs_front *f)
{
	static const struct floating_ip_ops ops = {.here = on_here, .gone = on_gone, .clients = on_clients};
	struct server *server = f->env->server;
	const struct prefix *given = &server->config.nfs_address;
	struct service_address *s;
	int rc;

	if (!given->family)
		return 0;
	s = mem_new(sizeof(*s));
	s->front = f;
	s->bits = given->bits;
	memcpy(&s->ip, given->addr, 4);
	(void)inet_ntop(AF_INET, &s->ip, s->text, sizeof(s->text));
	f->address = s;
	s->service = floating_ip_new(&server->env, f->env->volume, server->session, s->ip, &ops, s);
	rc = nfs_listen_at(f->listen, s->text, NFS3_PORT);
	if (rc == 0)
		rc = nfs_listen_portmap(f->listen, s->text);
	return rc;
}

nsec_t service_address_tick(struct nfs_front *f, nsec_t now)
{
	return f->address ? floating_ip_tick(f->address->service, now) : NSEC_NEVER;
}

void service_address_leave(struct nfs_front *f)
{
	struct service_address *s = f->address;

	if (!s)
		return;
	if (f->env->restarted && clock_boottime() < f->env->previous_died + LIFE_SEC * NSEC_SEC)
		address_remove(s->ip, s->bits); /* the predecessor's, if this one has not claimed it yet */
	floating_ip_leave(s->service);
}

void service_address_free(struct nfs_front *f)
{
	if (!f->address)
		return;
	floating_ip_free(f->address->service);
	mem_free(f->address);
	f->address = NULL;
}
