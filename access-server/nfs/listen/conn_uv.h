/* Shared by listen_uv.c (ports, who may connect) and conn_uv.c (one connection). */
#pragma once

#include <uv.h>

#include "access-server/nfs/listen/address_watch_uv.h"
#include "access-server/nfs/listen/listen.h"
#include "access-server/nfs/listen/liveness.h"
#include "access-server/nfs/wire/nlm4.h"
#include "access-server/nfs/wire/portmap.h"

#define READ_BYTES (256u << 10)
#define SERVICES 7
#define SERVICES_PORTMAP 3
#define STRANGERS_MAX 16

struct port {
	uv_tcp_t tcp;
	struct nfs_listen *l;
	struct port *next;
};

/* A call under way, and its answer until that was sent. */
struct serving {
	struct nfs_call call;
	struct nfs_conn *conn;
	bool read;                      /* its arguments were decoded */
	uint64_t bytes;                 /* how much it counts for the limits */
	uint8_t *head;                  /* the answer, except for data that is not copied */
	uv_buf_t bufs[2 * XDR_PIECES_MAX + 1];
	unsigned bufs_n;
	size_t left;                    /* how much is still to be sent */
	struct serving *prev, *next;
};

struct nfs_conn {
	uv_tcp_t tcp;
	struct nfs_listen *l;           /* NULL after the listener has stopped */
	struct nfs_conn *prev, *next;       /* in l->conns, least recently used first */
	struct nfs_conn *dirty_prev, *dirty_next;
	struct nfs_client_addr from, own; /* own: the address at which it reached this server */
	char peer[ADDR_TEXT_MAX], host[PORTMAP_HOST_BYTES_MAX]; /* the client; where it reached this server */

	struct record_rx rx;
	struct span rest;               /* bytes that wait because the connection is over a limit */
	uint8_t *rest_memory;
	bool reading, starved, dirty, closing, closed;

	nsec_t since, read_at;
	bool missed;                    /* nfs_cut_off() was told of its client */
	bool heard, resumes;            /* its first call has come; and was one on files */
	unsigned calls;
	uint64_t bytes;
	struct serving *asked;          /* not answered yet */
	struct serving *answers;        /* oldest first */
	uv_write_t write;
	bool writing;
	size_t write_bytes;
};

struct nfs_listen {
	uv_loop_t *loop;
	struct nfs *nfs;
	struct nfs_listen_config config;
	struct prefix *clients;
	struct stranger {
		uint8_t ip[16];
		nsec_t told;            /* when the log named it; 0: never */
	} strangers[STRANGERS_MAX];
	struct portmap_service services[SERVICES]; /* those of PORTMAP itself first */
	unsigned services_n;
	bool told_rpcbind, told_ipv6;
	uint8_t *buf;                   /* READ_BYTES long, for the connection that is being read */

	nsec_t took_over;               /* when it started, or got an address from another server */
	struct addresses *addresses;    /* NULL: not watched */
	struct port *ports;
	struct nfs_conn *conns, *dirty;
	uv_prepare_t prepare;           /* sends all answers of one turn of the loop together */
	uv_idle_t idle;                 /* active while there are answers, so that the loop does not sleep */
	uv_timer_t timer;               /* active while a connection waits for memory */
	uv_timer_t watch;               /* for connections that are stuck */
	bool idle_on;
	unsigned handles;
	struct nfs_listen_stats stats;

	void (*stopped)(void *ctx);
	void *ctx;
};

void ports_handle_closed(struct nfs_listen *l);
void ports_retry(struct nfs_listen *l); /* tries again soon what waits for memory */

/* False: it is a version of NFS that the configuration leaves out. */
static inline bool nfs_listen_serves(const struct nfs_listen *l, uint32_t prog, uint32_t vers)
{
	return prog != NFS3_PROGRAM || !l->config.version || vers == l->config.version;
}

/* False: the client is not in nfs_clients. The log says so, but not each time. */
#define NO_PROJECT UINT16_MAX /* no file belongs to it */
project_t nfs_listen_project(const struct nfs_listen *l, const struct nfs_client_addr *from);
bool nfs_listen_permits(struct nfs_listen *l, const struct nfs_conn *c);

/* Accepts the connection that waits at the port. On an error it is closed. */
MUST_CHECK int nfs_conn_accept(struct nfs_listen *l, uv_stream_t *port, struct nfs_conn **out);
void nfs_conn_start(struct nfs_conn *c);
void nfs_conn_close(struct nfs_conn *c);
/* The client goes on at another server. */
void nfs_conn_leave(struct nfs_conn *c);
/* Sends what is ready, and reads again if there is room. */
void nfs_conn_flush(struct nfs_conn *c);
nsec_t nfs_conn_heard(const struct nfs_conn *c); /* so long ago the client's kernel said something */
void nfs_conn_mark(struct nfs_conn *c); /* has conn_flush() called in this turn of the loop */
