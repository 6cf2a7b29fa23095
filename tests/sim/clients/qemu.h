/* A process that has an image open by NBD, as QEMU does: it has several requests under way, reconnects when it
 * next needs the server, and then repeats what was not answered. A scenario drives it, from outside of events,
 * or client_nbd.c by events.
 *
 * Unless a request brings its own memory, every page is one value, again and again; 0 is a hole. */
#pragma once

#include "common/wire/external/nbd_protocol.h"
#include "tests/sim/world/cluster.h"
#include "tests/sim/world/machine.h"

#define QEMU_DEPTH 16
#define QEMU_PAGES_MAX 64 /* of a read */

struct qemu_op {
	enum nbd_command command;
	uint16_t flags;
	uint32_t page, pages;
	uint64_t value;               /* of a write */
	uint64_t got[QEMU_PAGES_MAX]; /* by a read */
	const uint8_t *from;          /* instead of these two; NULL: none */
	uint8_t *to;
	bool busy;
	int error;                    /* of NBD */
};

struct qemu {
	struct node *n;
	uint64_t pid;
	const char *export;
	const char *only;      /* as in struct socket */
	void (*stir)(void *ctx); /* the same */
	void *ctx;
	struct socket *socket; /* NULL: it has no connection */
	bool greeted, open;    /* of that connection */
	bool refused;          /* its last handshake was */
	struct qemu_op op[QEMU_DEPTH];
};

/* Starts a process and waits for its handshake. False: that has failed, and the process has ended. */
bool qemu_start(struct qemu *q, struct node *n, const char *export, const char *only);
void qemu_quit(struct qemu *q); /* with a goodbye, if it has a connection */
void qemu_kill(struct qemu *q);
void qemu_hang_up(struct qemu *q);

struct qemu_op *qemu_begin(struct qemu *q, struct qemu_op op); /* one of q->op has to be free */
void qemu_step(struct qemu *q);                                /* runs the world for a moment */
int qemu_finish(struct qemu *q, struct qemu_op *op);           /* its error; -ETIMEDOUT: it is still busy */
int qemu_do(struct qemu *q, struct qemu_op op);                /* both */

/* For events: none of these waits. */
void qemu_launch(struct qemu *q, const char *host); /* begins a handshake; with `host`, an announcement */
void qemu_begin_at(struct qemu *q, unsigned i, struct qemu_op op); /* as q->op[i] */
void qemu_converse(struct qemu *q); /* until the server has nothing more to say at this instant */

/* As `distcloud nbd migrate` on that server's machine. False: it has failed. */
bool qemu_announce(struct node *n, const char *export, const char *host);
