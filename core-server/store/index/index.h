/* The index: records of files and blocks, and page tables. They lie in the kv, and here is their cache, which
 * is the durable state that reads see. */
#pragma once

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#include <uthash.h>
#include <utlist.h>
#pragma GCC diagnostic pop

#include "core-server/store/format/record.h"
#include "core-server/store/write/throttle.h"

#define LEAF_SHIFT 6
#define LEAF_PAGES (1u << LEAF_SHIFT)
#define BLOCK_LEAVES_MAX (BLOCK_PAGES_MAX / LEAF_PAGES)
#define SEAL_UNKNOWN UINT64_MAX  /* the record is lost: nothing may be accepted */
#define LEAF_COST (sizeof(struct leaf) + 16)
#define REMOVE_LEAST 8u /* records of one deleted file at once, which suffices for many small ones */
#define STAMPS_COST (LEAF_PAGES * sizeof(uint64_t))

struct jbuf;

/* Pages of a leaf that live in memory (and in the journal). */
struct overlay {
	uint64_t mask;
	uint8_t *page[LEAF_PAGES];
	struct jbuf *buf[LEAF_PAGES];
};

/* Page table of 64 pages of a block: the unit kept in the kv. */
struct leaf {
	uint64_t present;          /* absent pages are holes */
	uint64_t loc[LEAF_PAGES];  /* LOC_NONE: only in the overlay yet; LOC_LOST */
	uint64_t sum[LEAF_PAGES];
	struct overlay *overlay;
	uint64_t *stamp;           /* of each page, holes included; NULL: all have 0 */
};

/* Names a page table of a block. */
struct table_id {
	unsigned leaf;
	uint64_t keep;             /* 0: the live one */
};

/* A table of pages that were replaced, and that the epochs in (stamp, id.keep] see. No two tables have the
 * same place. It is in the cache only while the kv lacks some of it. */
struct retained {
	struct table_id id;
	bool dirty;                /* since the last cut */
	uint32_t checksum;         /* of the table in the kv that it replaces; 0: none */
	struct leaf leaf;          /* its stamps are those below */
	uint64_t stamp[LEAF_PAGES];
};

struct block_key {
	file_id_t file;
	uint64_t block;
};

/* How far the blocks of an older store have got the checksums of their tables. */
struct sums_cursor {
	struct block_key next;
	uint64_t pages;            /* of the blocks before it */
	bool done;
};

struct blk {
	struct block_key key;
	struct file *file;
	uint8_t shift;             /* 0: unknown, no record and no write yet */
	bool exists, damaged;
	bool in_kv;                /* the kv has a record that counts */
	bool whole;                /* ... and all page tables, at the first look for one that it has not */
	bool dirty, cut;           /* on index.dirty_blks / index.cut_blks */
	unsigned refs;             /* requests that hold it */
	unsigned leaves_n;
	struct version version;
	uint64_t closed;
	uint32_t pages;            /* present ones */
	uint64_t dirty_leaves, cut_leaves;
	struct leaf **leaves;      /* NULL: not loaded */
	uint32_t *table_sum;       /* with has_sums: the checksum of each live table in the kv; 0: none */
	uint64_t retained_sum;     /* ... and the sum of those of its retained tables */
	bool has_sums;
	bool stamped, clone, partial; /* see struct store_block */
	bool retained_dead;        /* the retained tables in the kv do not count, and are still to be removed */
	uint64_t stamped_leaves;   /* these have a record in the kv, even if they have only holes */
	uint32_t retained;         /* present pages of retained tables */
	uint32_t retained_saved;   /* ... by its record in the kv */
	struct retained **tables;  /* in the order of leaf and keep */
	unsigned tables_n, tables_max;
	struct blk *fprev, *fnext; /* of the file */
	struct blk *dprev, *dnext; /* dirty or cut list */
	struct blk *cprev, *cnext;
	struct blk *prev, *next;   /* least recently used first */
	UT_hash_handle hh;
	/* Of write/: */
	bool preparing;            /* one request at a time reads and merges */
	uint64_t fail_below;       /* requests submitted before this number fail with the chain */
	struct op *inflight;       /* in a journal batch, not durable; in order */
	unsigned zeroing;          /* ... of these, those after which a page has no place */
};

struct file {
	file_id_t id;
	struct store_file rec;     /* owns rec.exception */
	bool exists;
	bool in_kv;
	struct store_all all;
	bool all_loaded;           /* ... and not older than what the kv has */
	struct store_pins pins;    /* owns the list */
	bool pins_loaded;
	bool pins_new;             /* the kv has others */
	bool kv_dead;              /* what the kv has of it is deleted, not removed yet */
	bool note_deleted;         /* with kv_dead: the kv has yet to get its bit (store_has_deleted) */
	bool was_deleted;          /* without `exists`: store_had_file() */
	bool dirty, cut, cut_removed;
	unsigned refs;
	struct blk *blks;          /* in memory */
	uint64_t *fresh;           /* blocks without a record in the kv, ascending */
	size_t fresh_n, fresh_max;
	struct file *dprev, *dnext, *cprev, *cnext, *prev, *next;
	UT_hash_handle hh;
	/* Of write/: */
	bool deleting;             /* a DELETE is on its way */
	bool waits_growth;         /* a request waits for the data file to grow */
	unsigned preparing;        /* requests between start and journal */
	unsigned relogging;        /* ... of these, those that read pages to retain them */
	struct op *waiting;        /* in order */
	struct op *writing;        /* in order: large data of the first one is being written */
	struct file_room room;
};

struct index {
	struct blk *blks;
	struct blk *blk_lru;
	struct file *files;
	struct file *file_lru;
	struct blk *dirty_blks, *cut_blks;
	struct file *dirty_files, *cut_files;
	file_id_t *fresh_files;
	size_t fresh_n, fresh_max;
	uint64_t bytes;            /* in memory */
	uint64_t dirty_bytes;      /* of it, dirty or cut leaves */
	nsec_t dirty_since;
	size_t kv_dead;            /* files of which that is true */
	struct uncounted_files {   /* deleted_size.c */
		struct kv_fetch fetch;
		file_id_t *files;
		size_t n, max;
	} uncounted;
	bool summed;               /* see struct superblock */
	struct sums_cursor sums;
	uint64_t damaged;          /* see store_damaged() */
	int64_t retained_saved;    /* pages, as the kv counts them */
	int64_t retained_unsaved;  /* ... and what the cache adds to that */
};

static inline unsigned blk_pages(const struct blk *b)
{
	return b->key.block == BLOCK_ATTR ? 1 : 1u << (b->shift - PAGE_SHIFT);
}

static inline uint64_t leaf_stamp(const struct leaf *l, unsigned i)
{
	return l && l->stamp ? l->stamp[i] : 0;
}

/* The page's bytes, if they are in memory. */
static inline uint8_t *leaf_memory(const struct leaf *l, unsigned i)
{
	return l->overlay && l->overlay->buf[i] ? l->overlay->page[i] : NULL;
}

static inline struct store_block blk_told(const struct blk *b)
{
	return (struct store_block){
		.version = b->version,
		.closed = b->closed,
		.exists = b->exists,
		.holes = b->exists && !b->damaged && !b->partial && !b->pages,
		.pages = b->pages,
		.shift = b->shift,
		.damaged = b->damaged || b->partial,
		.partial = b->partial,
		.stamped = b->stamped,
		.clone = b->clone,
		.retained = b->retained,
	};
}

/* --- index.c: everything returned lives in the cache --- */

struct file *index_file(struct store *s, file_id_t id);
struct blk *index_blk(struct store *s, file_id_t file, uint64_t block);
struct leaf *index_leaf(struct store *s, struct blk *b, unsigned i, bool make);
struct leaf *index_leaf_new(struct store *s, struct blk *b, unsigned i);
void index_set_shift(struct store *s, struct blk *b, uint8_t shift);
void index_dirty(struct store *s, struct blk *b, unsigned leaf);
void index_dirty_head(struct store *s, struct blk *b);
void index_dirty_file(struct store *s, struct file *f);
void index_trim(struct store *s);
uint64_t index_start_counter(const struct store *s); /* of this process, also before that is durable */
void index_free(struct store *s);
void index_drop_leaf(struct store *s, struct blk *b, unsigned i);
void index_free_overlay(struct store *s, struct leaf *l);
void index_supersede(struct store *s, const struct leaf *l); /* all its places */
void index_stamp_leaf(struct store *s, struct blk *b, unsigned i); /* it has stamps from now on */
void index_unstamp(struct store *s, struct blk *b);
void index_set_pins(struct store *s, struct file *f, const struct store_pins *pins);
void index_forget_blocks(struct store *s, struct file *f);
void index_fresh_add(uint64_t **v, size_t *n, size_t *max, uint64_t x);
void index_fresh_del(uint64_t *v, size_t *n, uint64_t x);
void index_damage(struct store *s, struct blk *b);
void index_damage_file(struct store *s, struct file *f, uint64_t seal);
/* The file and its block, unless that is NULL, stay in the cache until they are released. */
void index_hold(struct file *f, struct blk *b);
void index_release(struct file *f, struct blk *b);
/* After replay: marks the pages that page tables in memory refer to, and reserves for those without a place. */
void index_mark_space(struct store *s);

/* --- retained.c --- */

void index_load(struct store *s, bool summed); /* when the store opens */
const struct store_pins *index_pins(struct store *s, struct file *f);
/* Moves *out to the block's first retained table at or after it; false at the end. */
bool retained_seek(struct store *s, const struct blk *b, struct table_id *out);
/* From the cache, or read into `room`. NULL: there is none, or the block is damaged now. */
const struct leaf *retained_get(struct store *s, struct blk *b, struct table_id id, struct retained *room);
/* In the cache, to be changed. NULL: the block is damaged now. */
struct leaf *retained_change(struct store *s, struct blk *b, struct table_id id);
struct leaf *index_table(const struct blk *b, struct table_id id); /* live or retained; NULL: not cached */
void retained_count(struct store *s, struct blk *b, int pages);    /* so many more are present */
void retained_forget(struct store *s, struct blk *b);              /* all of them; their places go */
void retained_uncache(struct store *s, struct blk *b, bool dirty_too);
/* The first table at or after *out that has pages to prune, with a bit for each in the result; 0: none. */
uint64_t retained_unseen(struct store *s, struct blk *b, struct table_id *out);
/* The block is damaged if its tables have fewer pages than it counts. */
void retained_verify(struct store *s, struct blk *b);
void retained_check_sum(struct store *s, struct blk *b); /* ... or if they differ from its sum */

/* --- table_sums.c --- */

/* Reads a table for which its block has that checksum. -ENOENT: the block has none. ERR_CORRUPT: it is bad. */
MUST_CHECK int table_get_checked(struct store *s, const struct block_key *k, struct table_id id,
                                 uint32_t expected, struct leaf *out);
bool table_sum_matches(struct store *s, const struct block_key *k, uint64_t retained_sum);
/* Gives a record the checksums of its tables in the kv, unless these lack pages that it counts. */
void table_sums_take(struct store *s, struct blk *rec);
void table_sums_begin(struct store *s); /* with the transaction that gives the store its range sums */
/* Within a transaction: converts up to so many block records of an older store. */
MUST_CHECK int table_sums_convert(struct store *s, unsigned blocks);
void table_sums_scrub(struct store *s, struct blk *b); /* reads its records from the kv, whatever is cached */

/* --- apply.c --- */

/* Makes `c` the durable state. `pages`: the change's RUN_JOURNAL pages in order, inside `buf`. */
void apply_change(struct store *s, const struct change *c, struct jbuf *buf, uint8_t *pages);
void apply_damage(struct store *s, const struct footprint *f);

/* --- deleted_size.c --- */

void index_count_deleted(struct store *s, file_id_t file); /* just before the cache forgets it */

/* --- fetch.c, which also has the functions of store_fetch.h --- */

void index_fetch_for_change(struct store *s, struct kv_fetch *f, const struct change *c); /* before a replay */
void index_fetch_retained(struct store *s, struct kv_fetch *f, file_id_t file, uint64_t block);

/* --- cut.c, save_fetch.c, save.c: in the order in which a checkpoint calls them --- */

/* A page of an overlay on its way to its place in the data file. */
struct home_page {
	struct blk *blk;
	uint64_t keep;             /* of its table */
	uint32_t page;
	uint64_t loc;
	uint8_t *mem;
	struct jbuf *buf;
};

/* How far a checkpoint has written the index. */
struct index_cursor {
	struct blk *blk;           /* next to write */
	struct file *file;
	nsec_t began;              /* of the transaction */
	unsigned removing;         /* transactions that were full of records of deleted files */
	nsec_t removing_since;
	bool left;                 /* some of it is for the next checkpoint */
	struct index_allowance {   /* what is prefetched for the next transaction, which stops there */
		unsigned removals, blks, files;
	} allowed;
};

void index_cut(struct store *s, struct index_cursor *cursor);
void index_place_page(const struct home_page *it);
/* Before each transaction, which begins when `f` has ended. hurry: somebody waits for the checkpoint's end. */
void index_fetch_for_save(struct store *s, struct index_cursor *m, bool hurry, struct kv_fetch *f);
/* True if the next checkpoint removes the rest of that deleted file. */
bool index_leaves_removal(const struct store *s, const struct index_cursor *m, const struct file *f);
/* Within a transaction. *done: this was the rest. */
MUST_CHECK int index_save_some(struct store *s, struct index_cursor *m, bool *done);
void index_page_written(const struct home_page *it); /* it leaves the overlay, unless it was changed since */
void index_cut_done(struct store *s);
