/* Checker of trap B17, from the wire only: a core server judges the writes and seals of a file in the order
 * of their arrival, although some of them wait for its index. It runs only where the index is cold. */
#pragma once

#include "common/wire/msg.h"

struct cluster;
struct node;

struct check_order {
	struct order_request *requests; /* unanswered, in the order of their arrival */
};

void check_order_arrived(struct cluster *c, const struct node *at, const struct msg *m);
void check_order_sent(struct cluster *c, const struct node *from, const struct msg *m);
void check_order_fini(struct check_order *o);
