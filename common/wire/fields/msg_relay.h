/* The part of msg.h with the messages that one core server, the relay, forwards to another, the target.
 * docs/internals/data-path.md explains why.
 *
 * An access server sends a request with `forward` to the relay. msg_forwarded() makes the request for the
 * target of it, which keeps the access server as its source. The target answers that server directly. The
 * `voucher` proves to the target who has made the request (common/net/net_vouch_uv.c). MSG_WRITE has both
 * fields, too. */
#pragma once

#define MSG_RELAYS(M) \
	M(route, 57, MSG_ROUTE, 30) \
	M(route_reply, 58, MSG_ROUTE_REPLY, 30) \
	M(copy, 59, MSG_COPY, 30) /* -> read_reply without pages, and the target's install_reply */

/* Asks whether a forwarded request arrives. The relay begins to dial the target. `relay` is set in the
 * forwarded form. */
#define MSG_ROUTE(X) X(u32, forward) X(u32, relay) X(span, voucher)
/* OK, from the target: it does. From the relay, also unasked: it has dropped a request, since it has no
 * connection (AGAIN) or no memory (BUSY), or since the target is not in its map (NOT_FOUND). */
#define MSG_ROUTE_REPLY(X) X(u16, status) X(u32, relay) X(u32, target)

/* An install without its payload. The relay reads the pages in `set` from its own replica, as pinned at
 * version.epoch if `step` is set, and forwards the install with them, `forward_map` and the id `forward_id`.
 * MOVED: a page has not the checksum in `sums`. AGAIN: the install could not be forwarded. */
#define MSG_COPY(X) MSG_INSTALL(X) X(u32, forward) X(u64, forward_map) X(u64, forward_id)

/* How the sites are linked, which decides how large writes travel. The numbers are stored. */
enum site_links_policy {
	LINKS_UPLINK, /* each site has one uplink: all of a writer's blocks go through one other site */
	LINKS_PAIRS, /* each pair of sites has a link: the blocks go through both other sites in turn */
	LINKS_DIRECT, /* nothing is relayed */
	LINKS_POLICIES,
};
#define MSG_OP_LINKS(X) OP_FIELDS(X) X(u8, links)
