/* The machine of an access server, as its NBD server sees it: sockets, processes, and the notes in the runtime
 * directory. It outlives the server, with or without its keeper. */
#pragma once

#include "common/base/types.h"

struct node;

#define PROCESSES_MAX 4096

struct stream {
	uint8_t *p;
	size_t at, end;
};
void stream_add(struct stream *s, const void *bytes, size_t len);

/* A connection. It belongs to the machine, and goes when both ends have closed it. */
struct socket {
	struct socket *prev, *next;
	struct stream in, out;    /* as the server sees them */
	uint64_t pid;
	const char *only;         /* the export that its listening socket was made for; NULL: any */
	struct nbd_conn *conn;    /* NULL: not accepted yet, or closed */
	bool client_closed, server_closed;
	void (*stir)(void *ctx);  /* tells the client of bytes, and of the end; NULL: it polls */
	void *ctx;
	bool unread;              /* the server does not get round to reading it */
};

uint64_t machine_spawn(struct node *n); /* returns a new pid */
void machine_reap(struct node *n, uint64_t pid);
struct socket *machine_connect(struct node *n, uint64_t pid, const char *only);
uint64_t machine_clients(const struct node *n); /* as its NBD server counts them */

/* For node_access.c and keeper.c. They do nothing without shape.nbd. */
void machine_server_begins(struct node *n);
void machine_server_inherits(struct node *n);
void machine_server_ends(struct node *n); /* after vol_free() */
void machine_before_tick(struct node *n);
nsec_t machine_tick(struct node *n, nsec_t now);
void machine_free(struct node *n);
