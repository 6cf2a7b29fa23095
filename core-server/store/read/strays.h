/* strays.c, for the scrubber. */
#pragma once

#include "core-server/store/index/index.h"

struct scrub_step {
	uint32_t pages;
	uint32_t runs;             /* of adjacent pages: each is a request, and a seek */
};

struct stray {
	struct block_key key;
	uint64_t keep;             /* of its table */
	uint64_t sum;
	uint64_t loc;
	uint16_t page;
	bool suspect, skipped;
};

struct strays {
	struct stray *v;
	size_t n, max;
	size_t read, judged;       /* so many of them */
	struct stray_run *runs;
	unsigned reading;          /* of these */
	struct iobuf *buffer;
	void (*done)(struct strays *t);
};

bool strays_full(const struct strays *t);
/* The pages of a table, which may be NULL. Not once reading has begun. */
void strays_note(struct strays *t, const struct blk *b, struct table_id id, const struct leaf *l);
/* Reads the next ones, of which there must be some, and calls done(). False: it does neither, since they have
 * no place. */
bool strays_read(struct store *s, struct strays *t, struct scrub_step step);
/* The next page that was read and failed. False: there is none. After the last, all are forgotten. */
bool strays_suspect(struct strays *t, struct stray *out);
void strays_skip(struct strays *t, const struct block_key *key, bool retained_too); /* no further suspects */
void strays_free(struct strays *t);
