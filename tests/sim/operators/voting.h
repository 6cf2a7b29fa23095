/* An operator who adds, removes and moves votes, and replaces hint servers that are lost, in runs that have
 * spares. Removed servers go on running until the end. */
#pragma once

#include "hint-server/quorum/hint.h"

struct cluster;
struct node;

struct voting {
	struct vote_wish wish[4];
	unsigned wishes;          /* of the order that is being followed; 0: none */
	bool insists;             /* until it is done: a server is lost */
	struct node *wiped;       /* nothing else is changed until it may vote */
	bool finishing;
	char why[VOTE_WHY_BYTES]; /* of the last answer */
};

void voting_wish(struct cluster *c, server_id_t id, enum hint_goal goal); /* starts it if it is a spare */
/* Tells the wishes to the leader, once. They are forgotten when they are done or refused. */
enum vote_answer voting_order(struct cluster *c);
void voting_lose(struct node *n);      /* for good */
void voting_start(struct cluster *c);
bool voting_finish(struct cluster *c); /* waits for the last change, and stops those who are no members */
/* No new orders: a verdict is lifted only by a leader that lasts. Returns true. */
bool voting_rest(struct cluster *c);
