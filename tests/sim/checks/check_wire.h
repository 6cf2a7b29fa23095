/* Checker of P2, from what is seen on the wire only: no server acknowledges a write of an epoch that
 * it has sealed off, and no epoch of a file is granted to two servers. Also notes takeovers. */
#pragma once

#include "common/wire/msg.h"

struct cluster;
struct node;
struct wire_seal;
struct wire_grant;

struct check_wire {
	struct wire_seal *seals;
	struct wire_grant *grants;
	uint64_t acks;          /* durable writes seen */
};

/* A message leaves a node. */
void check_wire_sent(struct cluster *c, const struct node *from, const struct msg *m);
/* The server's disk is new: it remembers no seal. */
void check_wire_forget(struct check_wire *w, server_id_t server);
/* The server has deleted a file that has left it, and the seal with it, as P2 allows. If it has `noted` the
 * deletion, it still takes no write before the next seal. */
void check_wire_left(struct cluster *c, uint64_t file, server_id_t server, bool noted);
void check_wire_fini(struct check_wire *w);
