/* Prefetching the index, which may be far larger than memory (common/kv/kv_fetch.h).
 *
 * A caller that is about to ask the store something names the records first, if store_is_cold(), and goes on
 * when its fetch has ended. Records that the store has in its cache are left out, so the fetch may be empty.
 * Nothing but time depends on this. The store does the same by itself for checkpoints, the scrub, pruning and
 * its start. store_close() cancels every fetch. */
#pragma once

#include "common/kv/kv_fetch.h"
#include "core-server/store/store.h"

bool store_is_cold(struct store *s);
bool store_fetches_are_full(const struct store *s, enum priority p); /* no more should be added */

/* The record of a file, its pins, and its store_all. */
void store_fetch_file(struct store *s, struct kv_fetch *f, file_id_t file);
/* The records of these files, or of these blocks of a file: a little-endian u64 for each. */
void store_fetch_files(struct store *s, struct kv_fetch *f, struct span files);
void store_fetch_blocks(struct store *s, struct kv_fetch *f, file_id_t file, struct span blocks);
/* What so many calls of store_next_file() find. */
void store_fetch_next_files(struct store *s, struct kv_fetch *f, file_id_t after, unsigned files);
/* The first so many block records that store_walk_blocks() finds, or store_next_block(). Nobody waits for the
 * fetch if `f` is NULL. */
void store_fetch_walk(struct store *s, struct kv_fetch *f, file_id_t file, uint64_t first, uint64_t last,
                      unsigned blocks);

/* What a read or a change of these bytes looks up, from the file's record to the page tables. */
struct store_pages {
	file_id_t file;
	uint64_t block;
	uint32_t off, len;
	uint64_t epoch; /* not 0: the pages that this epoch sees are looked for */
	uint64_t keep;  /* not 0: a change retains pages up to this epoch */
};
void store_fetch_pages(struct store *s, struct kv_fetch *f, const struct store_pages *pages);
/* What store_walk_changed() looks up. */
void store_fetch_changed(struct store *s, struct kv_fetch *f, file_id_t file, uint64_t block, uint64_t epoch,
                         uint64_t since);
/* All records of the block. */
void store_fetch_block(struct store *s, struct kv_fetch *f, file_id_t file, uint64_t block);
