/* The floating IP: an address that clients mount instead of a server's own, and that one access server of the
 * site has at a time. The room owns struct floating_ip, and calls only the volume and the ops that it is given.
 * floating_ip_uv.c connects its two halves. IPv4 only; addresses and ports are in network byte order. */
#pragma once

#include "access-server/volume/volume.h"
#include "common/session/session.h"

/* --- floating_ip.c: the election. Pure. ---
 *
 * The holder has a lock in the catalog, on a byte of the root directory that stands for the address. The other
 * servers wait for that lock. It ends with the holder's session, so the successor has it as soon as the catalog
 * knows that the holder is gone, and a partitioned holder gives the address up before that. */

#define FLOATING_IP_CLIENTS_MAX 1024
#define FLOATING_IP_CLIENT_BYTES 6 /* address and port */

struct floating_ip_ops {
	/* Called every second while this server holds the address; `times` counts the earlier calls. `clients`
	 * were connected to the last holder and need a tickle at first. An error: another server may have
	 * it. */
	int (*here)(void *ctx, unsigned times, struct span clients);
	void (*gone)(void *ctx);
	/* The clients that are connected to the address now; at most FLOATING_IP_CLIENTS_MAX. */
	struct span (*clients)(void *ctx);
};

struct floating_ip;

struct floating_ip *floating_ip_new(struct env *env, struct volume *v, const struct session *session,
                                    uint32_t ip, const struct floating_ip_ops *ops, void *ctx);
/* Before the loop sleeps; returns when it wants to be called again. */
nsec_t floating_ip_tick(struct floating_ip *s, nsec_t now);
void floating_ip_leave(struct floating_ip *s); /* for good: the successor may have it at once */
void floating_ip_free(struct floating_ip *s);  /* after vol_free() */

/* --- address_sys.c: the address on this machine's network --- */

/* Adds the address for `seconds` to the device that is in the same network, and returns the device's index.
 * -ENODEV: there is none; -EPERM ... If the program dies, the kernel removes the address by itself. */
MUST_CHECK int address_renew(uint32_t ip, unsigned bits, unsigned seconds);
void address_remove(uint32_t ip, unsigned bits);
/* Gratuitous ARP: the network sends packets for `ip` to the device from now on. */
void address_announce(uint32_t ip, int device);
/* A tickle ACK: a client that was connected to the last holder notices now, and reconnects. Otherwise it would
 * wait for a reply that nobody sends. */
void address_tickle(uint32_t ip, uint16_t port, uint32_t client, uint16_t client_port);
