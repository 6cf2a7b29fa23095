/* The NBD server: turns the bytes of connections into requests to a volume, and back. Pure: front_uv.c or the
 * simulator has the sockets, and knows the processes. README.md has the rules. */
#pragma once

#include "access-server/volume/front.h"
#include "access-server/volume/rights.h"
#include "common/base/env.h"
#include "common/ledger/ledger.h"
#include "common/wire/level.h"

#define NBD_CONNECTIONS_MAX 1024
#define NBD_CLIENTS_MAX 1024
#define NBD_PER_PROCESS_MAX 256 /* connections, and clients */
#define NBD_PER_IMAGE_MAX 64    /* connections of an image's socket, and clients of one export */
#define NBD_SOCKET_PATH_BYTES 108

/* No two of one machine are equal. */
struct nbd_process {
	uint64_t pid, started;
};

struct nbd_peer {
	struct nbd_process process;
	struct who who;
	uint64_t confined; /* tells the image's own socket through which it has come; 0: the common one */
};

/* `socket` is what nbd_accept() was given. Only changed() may call back, and only about its connection. */
struct nbd_ops {
	/* It may have output, or room for input. */
	void (*changed)(void *ctx, void *socket);
	/* The last word about it. */
	void (*closed)(void *ctx, void *socket);
	/* True if the peer sends no more than what the socket has already. */
	bool (*hung_up)(void *ctx, void *socket);
	bool (*socket_opens)(void *ctx, void *socket, const char *export); /* for a confined peer */
	int (*make_socket)(void *ctx, const char *export, char path[NBD_SOCKET_PATH_BYTES]);

	bool (*lives)(void *ctx, struct nbd_process p);
	/* Notes of writers, which last as long as the machine runs (trap N3). */
	int (*note)(void *ctx, struct nbd_process p, const char *export);
	void (*unnote)(void *ctx, struct nbd_process p, const char *export);
	bool (*is_noted)(void *ctx, struct nbd_process p, const char *export);

	bool (*is_this_host)(void *ctx, const char *name);
	void (*log)(void *ctx, const char *key, const char *text);
};

struct nbd_config {
	server_id_t server;
	struct ledger *ledger; /* the volume's */
};

struct nbd;
struct nbd_conn;

struct nbd *nbd_new(struct env *env, struct volume *v, const struct nbd_config *c, const struct nbd_ops *ops,
                    void *ctx);
/* After vol_inherit(): takes over the predecessor's clients, or with `end` closes their images. */
void nbd_inherit(struct nbd *n, bool end);
/* After vol_tick(). Calls changed() and closed(), and returns when it has to be called again. */
nsec_t nbd_tick(struct nbd *n, nsec_t now);
void nbd_fail_waiting(struct nbd *n); /* what waits in the volume ends with an error */
void nbd_stop(struct nbd *n);         /* closes all connections at once */
void nbd_free(struct nbd *n);         /* after vol_free(). It calls no ops */

/* --- connections --- */

/* NULL: there are too many. The peer is copied. */
struct nbd_conn *nbd_accept(struct nbd *n, const struct nbd_peer *peer, void *socket);

struct nbd_room {
	uint8_t *p;
	size_t len;
};
/* Where the next bytes belong: the rest of a write's buffer, then that for requests. Returns how many places
 * there are; 0: do not read now. nbd_conn_received() has to follow before any other call. */
unsigned nbd_conn_room(struct nbd_conn *c, struct nbd_room room[2]);
void nbd_conn_received(struct nbd_conn *c, size_t bytes); /* 0: the stream has ended */
/* Stores up to `max` spans, at least 3, of what is to be sent, and returns their number. */
unsigned nbd_conn_output(const struct nbd_conn *c, struct span *out, unsigned max);
void nbd_conn_sent(struct nbd_conn *c, size_t bytes);
void nbd_conn_mute(struct nbd_conn *c); /* nothing can be sent any more; what has arrived still counts */

/* --- reports --- */

struct nbd_stats {
	uint64_t clients, writers, connections, in_flight;
	uint64_t requests, refused, malformed, reconnects;
	uint64_t lost_writers; /* trap N3; the rest is of the last one */
	nsec_t lost_at;
	const char *lost_path;
};
struct nbd_stats nbd_get_stats(const struct nbd *n);
const char *nbd_path_of(const struct nbd *n, uint64_t ino); /* NULL: no client has it open */
void nbd_each_export(const struct nbd *n, void (*f)(void *ctx, const char *export), void *ctx);
/* True while a client reads small pieces in a row: its next request, or the data, is about to come. */
bool nbd_expects(const struct nbd *n, nsec_t now);
