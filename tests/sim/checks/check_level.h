/* Checker of upgrades: no frame has a new level before the operator has raised it, and the leader accepts
 * that order only when no server that counts runs an earlier release. What voters store at the old level
 * is checked by catalog_check(). */
#pragma once

#include "common/wire/msg.h"

struct cluster;
struct node;

struct check_level {
	unsigned ordered;    /* the highest level whose order a leader has accepted; 0: none */
	unsigned rightly;    /* ... when it should */
	bool finishing;      /* the operator upgrades what is left, and nothing goes back */
	server_id_t ignored; /* an old server that it passed over otherwise */
	nsec_t went_back;    /* when a hint server last went back to an earlier release; 0: never */
};

void check_level_sent(struct cluster *c, const struct node *from, const struct msg *m);
void check_level_ordered(struct cluster *c, unsigned level); /* the leader has just answered OK */
