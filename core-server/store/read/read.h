/* Reads of the durable state. */
#pragma once

#include "common/schedule/fair.h"
#include "core-server/store/store.h"

struct reads {
	struct fair_queue queue;
	uint64_t bytes[PRIORITIES]; /* being read, of those that were in the queue */
	uint64_t withheld;         /* of the window, because the disk is slow */
	nsec_t ended[2];           /* when the last two of their pieces did, the last one first */
	nsec_t served;             /* ... and the last one that was not for a copy */
	nsec_t waited_at;          /* of the last read that somebody waited for; 0: none yet */
	struct reading *readings;  /* begun, and not answered */
	struct scrub *scrub;
};

struct blk;

/* Where a read finds a page that is no hole. */
struct spot {
	uint32_t page;
	uint64_t loc;
	const uint8_t *mem;        /* not NULL: its bytes, until the store changes */
	struct store_range range;
};

/* --- find.c --- */

/* Fills in what the page tables tell of the read, and a spot for each present page. -ENODATA, ERR_CORRUPT. */
MUST_CHECK int find_pages(struct store *s, struct blk *b, struct store_read *r, struct spot *spots);

/* --- read.c --- */

void read_start(struct store *s, struct store_read *r);
/* The same, but the caller submits its pieces. NULL: it needs no disk, and ends by itself. */
struct reading *read_begin(struct store *s, struct store_read *r);
uint64_t read_submit_next(struct reading *rd, bool *last); /* returns the bytes of that piece */
bool read_is_awaited(const struct reading *rd);            /* by more than its caller */
void read_free(struct store *s);

/* --- read_queue.c --- */

void read_queue_piece_done(struct store *s, struct store_read *r, uint64_t bytes, nsec_t took);
void read_queue_done(struct store *s, struct store_read *r);
void read_queue_free(struct store *s);

/* --- scrub.c --- */

void scrub_free(struct store *s);
