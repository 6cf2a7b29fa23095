/* Connections between servers on libuv: framing, back-pressure, reconnection, keep-alive.
 *
 * One struct net per loop and process. Peers are known by server id; a frame for a peer goes over
 * the connection to it, whoever opened that. With net_set_keys() connections use TLS: a greeting has to
 * agree with the peer's certificate, and each frame with senders.h. Frames that fail their checks end the
 * connection, counted and logged; nothing a peer sends can crash the process (P9). */
#pragma once

#include <uv.h>

#include "common/base/env.h"
#include "common/net/compressor.h"
#include "common/wire/msg.h"

struct net;
struct keyring;
struct reach_path;
struct tls_name;

struct net_config {
	server_id_t server;
	enum server_kind kind;
	uint64_t cluster;
	uint64_t boot;
	struct levels *levels;     /* the owner's; a dialed hint server's greeting raises it. May be NULL */
	const bool *compress;      /* the owner's: file data for other sites is compressed. May be NULL */
	uint16_t site;             /* its own; 0: none */
	uint64_t identity;         /* of its directory, sent to peers; 0: none */
	const char *addr;          /* where it is reached, sent to peers; may be NULL */
	const char *bind_addr;     /* local address of outgoing connections: decides our site; NULL: any */
	uint64_t queue_bytes_max;  /* per connection, unsent; default 64 MiB: past it send says -EAGAIN */
	nsec_t idle_ping;          /* default 200 ms; a peer silent for `dead_after` is disconnected */
	nsec_t dead_after;         /* default 1 s; also how often unused connections may ping */
	unsigned threads;          /* for busy connections, at most; default: by the processors */
	uint64_t busy_rate;        /* bytes a second that a busy connection sends, default 16 MiB, ... */
	uint64_t busy_batch;       /* ... at least so many at a time, default 48 KiB */
	bool quiet;                /* a command's net: connections are not logged */
	const char *config_path;   /* named when a peer refuses this server; may be NULL */
	uint64_t rekey_bytes;      /* a connection changes its key after so many; default 64 GiB */
	/* Of a stranger, else NULL: the fingerprint of the CA. It sends `join` with these bytes to the hint
	 * server that it dials, gets the join_reply in recv(), and dials again. Both stay the caller's. */
	const uint8_t *join_ca;
	struct span join;
};

struct net_ops { /* all may be NULL */
	/* Called on the loop. The message and its spans live until it returns. m->via is the
	 * neighbour it came from, or the source of a forwarded request. */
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
	void (*refused)(void *ctx, server_id_t peer, enum hello_no_reason reason, const char *why);
	/* A process was refused because another one with its id is connected and alive. */
	void (*rival)(void *ctx, const struct msg_hello *h);
	/* A process was refused because its release does not know the cluster's level. */
	void (*too_old)(void *ctx, server_id_t id);
	/* This server is refused because another process has its id. The net must not be
	 * stopped from here. */
	void (*in_use)(void *ctx, const char *why);
	/* The address that net_listen() waited for is there now, but cannot be used: -EADDRINUSE ... */
	void (*deaf)(void *ctx, int rc);
	/* True if that IP address and port are in this server's site. Others get BBR. NULL: none do. */
	bool (*in_site)(void *ctx, const char *addr);
	/* The one message of a peer without a certificate, over TLS and of 4 KiB at most. *reply is zero.
	 * Its bytes are copied right after the call. NULL: strangers are refused. */
	void (*stranger)(void *ctx, const char *addr, const struct msg_join *m, struct msg_join_reply *reply);
};

/* Ignores SIGPIPE. */
MUST_CHECK int net_new(struct net **out, uv_loop_t *loop, const struct net_config *c,
                       const struct net_ops *ops, void *ctx);
/* Closes everything; done when the last handle is closed, memory freed after it returns. */
void net_stop(struct net *n, void (*done)(void *ctx));

/* "127.1.0.1:7000"; -EADDRINUSE ... If this machine does not have the address yet that is no error: it is
 * tried again for as long as it takes, and logged now and then. */
MUST_CHECK int net_listen(struct net *n, const char *addr);
/* Access servers of this machine may replace their TLS connections by unencrypted ones on a unix socket. */
MUST_CHECK int net_listen_locally(struct net *n);
bool net_listens(const struct net *n); /* at every address that was asked for */
/* Keeps a connection to `peer` open, reconnecting with back-off (50 ms to 1 s). Idempotent; a new address
 * closes the old connection. It may have a host name. Text that is not an address is logged and ignored. */
void net_connect(struct net *n, server_id_t peer, const char *addr);
/* That server is on this machine: where net_connect() says `advertised`, it is dialed at `listen`. */
void net_add_shortcut(struct net *n, server_id_t id, const char *advertised, const char *listen);
void net_disconnect(struct net *n, server_id_t peer); /* without peer_down */
bool net_is_up(const struct net *n, server_id_t peer);
/* The connected servers of that kind; returns how many, at most `max`. */
unsigned net_peers_up(const struct net *n, enum server_kind kind, server_id_t *out, unsigned max);
enum server_kind net_peer_kind(const struct net *n, server_id_t peer); /* 0: it is not connected */

/* Copies the trust and the certificate; any time. Connections that these forbid are closed within 25 ms, and
 * those that could be better are replaced without peer_down(). -EIO: OpenSSL does not take the certificate. */
MUST_CHECK int net_set_keys(struct net *n, const struct keyring *k);
/* What the peer has proven to this server's present keys; NULL: nothing. Valid until the loop goes on. */
const struct tls_name *net_peer_cert(const struct net *n, server_id_t peer);
struct net_secured { /* connections with servers */
	unsigned clear, encrypted;
	unsigned local;    /* on a unix socket: certified, and not encrypted */
	unsigned outdated; /* of these two kinds: with an earlier certificate of this server */
	uint64_t rekeyed;
};
void net_get_secured(const struct net *n, struct net_secured *out);

/* As env->send: m->via or m->dst names the neighbour. m->src is filled in when 0, and the level. Messages may
 * overtake file data, and that of one file may overtake that of another (outbox.h).
 *
 * A request that is to be forwarded gets its voucher, for which its target has to be connected too. Forwarded
 * ones get -EAGAIN also if they would take too much memory together, and no peer_up() follows that. */
MUST_CHECK int net_send(struct net *n, const struct msg *m);
nsec_t net_rtt(const struct net *n, server_id_t peer); /* smoothed, quicker answers count more; 0: unknown */
void net_get_path(const struct net *n, server_id_t peer, struct reach_path *out); /* zero: not connected */
void net_limit_segments(struct net *n, unsigned bytes); /* TCP's, both ways, on what is dialed from now on */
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
	uint64_t vouchers_refused; /* forwarded requests that were dropped */
	uint64_t bytes_by_threads; /* of bytes_in and bytes_out: not on the loop */
	struct compressor_stats compression;
};
void net_get_stats(const struct net *n, struct net_stats *out);
struct report_link;
/* Round trip, traffic, loss and broken connections of each peer that is a server; returns how many. */
unsigned net_get_links(struct net *n, struct report_link *out, unsigned max);
