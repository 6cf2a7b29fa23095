/* The keeper of an access server: the ledger, and the kill after which a successor goes on from it.
 *
 * To the history such a restart is no event. Clients keep their handles and their requests, and the successor's
 * recovery does not count as a takeover. So every checker demands what it demands of a server that never died:
 * no acknowledged write is missing or applied twice, and no call fails. */
#pragma once

#include "common/ledger/ledger.h"

struct node;

struct keeper {
	void *memory;
	struct ledger *ledger;
	unsigned kill_in;    /* the process dies before so many stores to the ledger are made; 0: it does not */
	unsigned kill_next;  /* the same for its successor */
	void *left; /* the memory at the moment of its death. Its event runs on, and nobody hears of that */
	struct ledger *next;
	nsec_t gap;          /* until the successor runs */
	uint32_t process;    /* counts them */
	unsigned successors; /* in this life of the node */
	uint64_t requests;
};

void keeper_start(struct node *n); /* with an empty ledger */
void keeper_stop(struct node *n);
void keeper_kill(struct node *n);  /* now, between two events */
void keeper_after(struct node *n); /* after an event: starts the successor, if one is due */
