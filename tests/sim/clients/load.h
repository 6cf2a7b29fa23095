/* Programs that write as fast as they can, for scenarios about speed. Their files are too large for the
 * history: each load keeps a model of its file instead, and load_end() compares the two. */
#pragma once

#include "tests/sim/world/cluster.h"

struct load_kind {
	uint32_t bytes;        /* of a write */
	unsigned depth;        /* writes under way */
	bool random;
	unsigned sync_every;   /* fdatasync after so many writes, if the depth is 1; 0: never */
	uint32_t file_bytes;   /* it begins again at the start */
};

/* What happened since the last lap. */
struct load_lap {
	uint64_t rate;         /* bytes a second */
	unsigned commits;      /* each from its first write to the end of its fdatasync */
	nsec_t median, p99, longest;
	nsec_t longest_call;   /* a single write or fdatasync, also if it is still under way */
};

struct load;

/* Makes a file on that access server and begins. */
struct load *load_start(struct node *n, const struct load_kind *kind);
struct load *load_start_in(struct node *n, uint64_t dir, const struct load_kind *kind);
struct load_lap load_lap(struct load *l);
uint64_t load_ino(const struct load *l);
uint64_t load_size(const struct load *l); /* of its file */
/* Each runs the world until it is done, and returns how long it took. The load goes on meanwhile. */
nsec_t load_sync(struct load *l);
nsec_t load_take_over(struct load *l, struct node *other); /* writes there once, and syncs */
nsec_t load_commit(struct load *l, uint64_t off);          /* a page; only after load_stop() */
/* Makes the catalog larger by so many MiB, until load_end(). */
void load_fill_catalog(struct load *l, unsigned mib);
/* Ends the writes under way and syncs. Returns how long that took. */
nsec_t load_stop(struct load *l);
/* Reads the whole file at `reader`, compares it, removes it, and frees the load. `l` may be NULL. */
void load_end(struct load *l, struct node *reader);
