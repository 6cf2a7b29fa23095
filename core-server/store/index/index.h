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
#define SEAL_UNKNOWN UINT64_MAX  /* the record is lost: nothing may be accepted */
#define LEAF_COST (sizeof(struct leaf) + 16)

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
	uint32_t loc[LEAF_PAGES];  /* LOC_NONE: only in the overlay yet; LOC_LOST */
	uint64_t sum[LEAF_PAGES];
	struct overlay *overlay;
};

struct block_key {
	file_id_t file;
	uint64_t block;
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
	bool kv_dead;              /* what the kv has of it is deleted, not removed yet */
	bool note_deleted;         /* with kv_dead: the kv has yet to get its bit (store_has_deleted) */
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
	uint64_t damaged;          /* see store_damaged() */
};

static inline unsigned blk_pages(const struct blk *b)
{
	return b->key.block == BLOCK_ATTR ? 1 : 1u << (b->shift - PAGE_SHIFT);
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
void index_free(struct store *s);
void index_drop_leaf(struct store *s, struct blk *b, unsigned i);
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

/* --- apply.c --- */

/* Makes `c` the durable state. `pages`: the change's RUN_JOURNAL pages in order, inside `buf`. */
void apply_change(struct store *s, const struct change *c, struct jbuf *buf, uint8_t *pages);
void apply_damage(struct store *s, const struct footprint *f);

/* --- cut.c, save.c: in the order in which a checkpoint calls them --- */

/* A page of an overlay on its way to its place in the data file. */
struct home_page {
	struct blk *blk;
	uint32_t page;
	uint32_t loc;
	uint8_t *mem;
	struct jbuf *buf;
};

/* How far a checkpoint has written the index. */
struct index_cursor {
	struct blk *blk;           /* next to write */
	struct file *file;
	nsec_t began;              /* of the transaction */
	unsigned removing;         /* transactions that were full of records of deleted files */
	bool left;                 /* some of it is for the next checkpoint */
};

void index_cut(struct store *s, struct index_cursor *cursor);
void index_place_page(struct blk *b, uint32_t page, uint32_t loc);
/* Within a transaction. *done: this was the rest. */
MUST_CHECK int index_save_some(struct store *s, struct index_cursor *m, bool *done);
void index_page_written(const struct home_page *it); /* it leaves the overlay, unless it was changed since */
void index_cut_done(struct store *s);
