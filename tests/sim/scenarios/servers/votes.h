/* What the scenarios in which votes change have in common. */
#pragma once

#include "tests/sim/scenarios/scenarios.h"

/* Of the wishes so far (voting_wish()): until the answer is this one, or final. */
enum vote_answer votes_until(struct cluster *c, enum vote_answer wanted, nsec_t limit);
void votes_change(struct cluster *c, const char *what); /* ... until they are done */
struct hint_status votes_status(struct cluster *c, server_id_t id);
/* The first server that leads, other than this one; NULL: none within some seconds. */
struct node *votes_next_leader(struct cluster *c, const struct node *old);
server_id_t votes_follower(struct cluster *c, const struct node *leader, unsigned i); /* of the first ones */
