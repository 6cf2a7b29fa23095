/* Connections between servers on libuv: framing, back-pressure, reconnection, keep-alive.
 *
 * One struct net per loop and process. Peers are known by server id; a frame for a peer goes over
 * the connection to it, whoever opened that. TLS fits underneath later: net_internal.h says which
 * files touch the stream. Frames that fail their checks end the connection, counted and logged; nothing a peer
 * sends can crash the process (P9). */
#pragma once

#include <uv.h>

#include "common/base/env.h"
#include "common/wire/msg.h"

struct net;

struct net_config {
	server_id_t server;
	enum server_kind kind;
	uint64_t cluster;
	uint64_t boot;
	struct levels *levels;     /* the owner's; a dialed hint server's greeting raises it. May be NULL */
	uint64_t identity;         /* of its directory, sent to peers; 0: none */
	const char *addr;          /* where it listens, sent to peers; may be NULL */
	const char *bind_addr;     /* local address of outgoing connections: decides our site; NULL: any */
	uint64_t queue_bytes_max;  /* per connection, unsent; default 64 MiB: past it send says -EAGAIN */
	nsec_t idle_ping;          /* default 200 ms; a peer silent for `dead_after` is disconnected */
	nsec_t dead_after;         /* default 1 s */
	bool quiet;                /* a command's net: connections are not logged */
	const char *config_path;   /* named when a peer refuses this server; may be NULL */
};

struct net_ops { /* all may be NULL */
	/* Called on the loop. The message and its spans live until it returns. m->via is the
	 * neighbour it came from. */
	void (*recv)(void *ctx, const struct msg *m);
	void (*peer_up)(void *ctx, server_id_t peer);      /* connected and greeted; also: drained */
	void (*peer_down)(void *ctx, server_id_t peer);
	/* NULL, or a sentence why this greeting is refused although its form is right; *reason is
	 * HELLO_NO_OTHER before. */
	const char *(*object)(void *ctx, const struct msg_hello *h, enum hello_no_reason *reason);
	/* True if the id belongs to the directory with that identity: its process then replaces one with
	 * another directory, even a live one. */
	bool (*owns)(void *ctx, server_id_t id, uint64_t identity);
	/* `peer` refuses this server; `why` is a sentence. Called each time. */
	void (*refused)(void *ctx, server_id_t peer, const char *why);
	/* A process was refused because another one with its id is connected and alive. */
	void (*rival)(void *ctx, const struct msg_hello *h);
	/* A process was refused because its release does not know the cluster's level. */
	void (*too_old)(void *ctx, server_id_t id);
	/* This server is refused because another process has its id. The net must not be
	 * stopped from here. */
	void (*in_use)(void *ctx, const char *why);
	/* The address that net_listen() waited for is there now, but cannot be used: -EADDRINUSE ... */
	void (*deaf)(void *ctx, int rc);
};

/* Ignores SIGPIPE. */
MUST_CHECK int net_new(struct net **out, uv_loop_t *loop, const struct net_config *c,
                       const struct net_ops *ops, void *ctx);
/* Closes everything; done when the last handle is closed, memory freed after it returns. */
void net_stop(struct net *n, void (*done)(void *ctx));

/* "127.1.0.1:7000"; -EADDRINUSE ... If this machine does not have the address yet that is no error: it is
 * tried again for as long as it takes, and logged now and then. */
MUST_CHECK int net_listen(struct net *n, const char *addr);
bool net_listens(const struct net *n); /* at every address that was asked for */
/* Keeps a connection to `peer` open, reconnecting with back-off (50 ms to 1 s). Idempotent; a new address
 * closes the old connection. Text that is not an address is logged and ignored. */
void net_connect(struct net *n, server_id_t peer, const char *addr);
void net_disconnect(struct net *n, server_id_t peer); /* without peer_down */
bool net_is_up(const struct net *n, server_id_t peer);
/* The connected servers of that kind; returns how many, at most `max`. */
unsigned net_peers_up(const struct net *n, enum server_kind kind, server_id_t *out, unsigned max);
const char *net_addr(const struct net *n, server_id_t peer); /* of the other end; "?" */

/* As env->send: m->via or m->dst names the neighbour. m->src is filled in when 0, and the level. Messages may
 * overtake file data, and that of one file may overtake that of another (outbox.h). */
MUST_CHECK int net_send(struct net *n, const struct msg *m);
nsec_t net_rtt(const struct net *n, server_id_t peer); /* smoothed, quicker answers count more; 0: unknown */
/* Somebody waits for the queued requests that change this file, at whatever peer. */
void net_expedite(struct net *n, file_id_t file);
/* net_position() right after net_send() names that message. net_on_its_way() is true until TCP has acknowledged
 * it or it was lost with its connection: however long that takes, it need not be sent again. `file`: which one
 * it changes, if any. */
uint64_t net_position(const struct net *n, server_id_t peer);
bool net_on_its_way(const struct net *n, server_id_t peer, file_id_t file, uint64_t position);

struct net_stats {
	uint64_t frames_in, frames_out, bytes_in, bytes_out, bad_frames, refused, reconnects;
	uint64_t crowded_out; /* connections closed because there were too many */
};
void net_get_stats(const struct net *n, struct net_stats *out);
struct report_link;
/* Round trip, bytes sent and broken connections of each peer that is a server; returns how many. */
unsigned net_get_links(struct net *n, struct report_link *out, unsigned max);
