/* The bitmaps in memory, for bitmap.c and runs.c. They count the pages of all data files in a row
 * (data_page_of()), and lie in segments, so that nothing is copied when the store grows. */
#pragma once

#include "core-server/store/format/format.h"

#define SEGMENT_CHUNKS 32u
#define SEGMENT_PAGES (SEGMENT_CHUNKS * SPACE_CHUNK_PAGES) /* 1 GiB */

struct space_segment {
	uint64_t used[SEGMENT_PAGES / 64];      /* bit per page: not to be given out */
	uint64_t committed[SEGMENT_PAGES / 64]; /* bit per page: the kv refers to it */
	uint16_t longest[SEGMENT_CHUNKS];       /* the bounds of runs.c */
	bool dirty[SEGMENT_CHUNKS];             /* the chunk is in space.dirty */
};

/* The word with that page's bit. The rest of its chunk follows. */
static inline uint64_t *used_word(const struct space *sp, uint64_t page)
{
	return &sp->segments[page / SEGMENT_PAGES]->used[page % SEGMENT_PAGES / 64];
}

static inline uint64_t *committed_word(const struct space *sp, uint64_t page)
{
	return &sp->segments[page / SEGMENT_PAGES]->committed[page % SEGMENT_PAGES / 64];
}

/* --- runs.c --- */

/* The first page in [from, end) that is used, or free; else `end`. */
uint64_t runs_first_page(const struct space *sp, uint64_t from, uint64_t end, bool used);
/* The first run of `want` free pages, or else the first of the longest. Returns its pages, no more than a block
 * can have; 0: nothing is free. */
uint32_t runs_find(struct store *s, uint32_t want, uint64_t *page);
/* The last run of `least` free pages or more, or its last `most`. Returns its pages; 0: there is none. */
uint64_t runs_find_last(struct store *s, uint32_t least, uint64_t most, uint64_t *page);
void runs_freed(struct store *s, uint64_t page, uint64_t pages); /* `used` says so already */
void runs_grown(struct store *s, uint64_t from); /* the pages from there on are new */
void runs_measure(struct store *s); /* all of `used` has changed */
