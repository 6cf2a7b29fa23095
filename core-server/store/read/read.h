/* Reads of the durable state. */
#pragma once

#include "common/schedule/fair.h"
#include "core-server/store/store.h"

struct reads {
	struct fair_queue queue;
	uint64_t bytes[PRIORITIES]; /* being read, of those that were in the queue */
	nsec_t waited_at;          /* of the last read that somebody waited for; 0: none yet */
	struct reading *readings;  /* begun, and not answered */
	struct scrub *scrub;
};

/* --- read.c --- */

void read_start(struct store *s, struct store_read *r);
void read_free(struct store *s);

/* --- read_queue.c --- */

void read_queue_done(struct store *s, struct store_read *r);
void read_queue_free(struct store *s);
