/* Changes, and the journal records that carry them: record.c describes the format. */
#pragma once

#include "core-server/store/store.h"

#define RECORD_HEAD_BYTES 64
#define BATCH_OPS_MAX 1024 /* changes in one record */

enum run_kind { RUN_ZERO = 0, RUN_JOURNAL = 1, RUN_EXTENT = 2, RUN_LOST = 3, RUN_MOVED = 4 };

struct run {
	uint16_t first, pages;     /* a 16 MiB block has 4096 pages */
	enum run_kind kind;
	uint64_t loc;              /* EXTENT, MOVED: the place of its first page */
	uint64_t keep;             /* RETAIN, MEND, PRUNE: names the retained table; 0: the live one */
};

struct change {
	enum store_op op;
	file_id_t file;
	uint64_t block;
	uint8_t shift;
	bool repairs;              /* INSTALL of every page: ends `damaged`. If stamped, the block was damaged,
	                              and what it has retained is forgotten */
	bool stamped, clone, step; /* as in the request */
	bool partial;              /* INSTALL: the block is that afterwards */
	struct version version;
	uint64_t closed, seal, map;
	uint64_t all;              /* WRITE; not in the record: what the kv has is older, and true as well */
	unsigned runs_n;
	unsigned data_pages;       /* with a sum: all but those of RUN_ZERO */
	struct run *runs;
	uint64_t *sums;            /* of data pages, in order */
	uint64_t *stamps;          /* of all pages of the runs, in order; NULL in a WRITE, or if not stamped */
	struct store_file record;  /* FILE */
	struct store_pins pins;    /* PINS */
};

/* RETAIN, MEND and PRUNE leave a block's version and what its live pages say alone. */
static inline bool is_of_history(enum store_op op)
{
	return op >= STORE_RETAIN;
}

struct footprint {             /* of the last record, repeated by the next */
	enum store_op op;
	file_id_t file;
	uint64_t block;
	uint64_t seal;
};

struct record {
	uint64_t seq, off, salt;
	uint64_t head_bytes;   /* header and entries, whole pages */
	uint64_t data_pages;
	uint32_t ops_n, last_n;
	uint64_t body_bytes;
};

size_t record_change_bytes(const struct change *c);
uint8_t *record_put_change(uint8_t *p, const struct change *c);
size_t record_footprint_bytes(unsigned n);
uint8_t *record_put_footprint(uint8_t *p, const struct footprint *f);
void record_seal(uint8_t *page, const struct record *r);
bool record_get_head(const uint8_t *page, uint64_t off, uint64_t salt, struct record *r);
bool record_body_good(const uint8_t *page, const struct record *r);
struct cursor;
bool record_take_footprint(struct cursor *c, struct footprint *f);
bool record_take_change(struct cursor *c, struct change *out); /* allocates what change_fini() frees */
void change_fini(struct change *c);
struct store_pins pins_copy(const struct store_pins *pins);
void pins_fini(struct store_pins *out); /* frees the list of a copy */
