/* Records of the kv: format.c describes them. */
#pragma once

#include "core-server/store/state.h"

struct superblock {
	uint64_t cluster;
	server_id_t server;
	uint64_t salt, start;
	uint64_t journal_bytes;
	uint64_t seq, head;    /* checkpointed: replay begins here */
	uint64_t data_bytes;   /* size of the data file then, at least */
	bool raised;           /* it may have intent logs, stamps and pins */
	bool large;            /* ... and further data files */
	bool summed;           /* it is raised, and has range sums */
};
/* -ENOENT only in an empty kv. With ERR_CORRUPT the kv is marked as damaged. */
MUST_CHECK int format_get_super(struct kv *kv, struct superblock *out);
MUST_CHECK int format_put_super(struct kv *kv, const struct superblock *sb);
MUST_CHECK int format_get_file(struct kv *kv, file_id_t id, struct store_file *out);
MUST_CHECK int format_put_file(struct kv *kv, file_id_t id, const struct store_file *f);
/* What all replicas have of the file; -ENOENT. With another start counter its map is no valid one. */
MUST_CHECK int format_get_all(struct kv *kv, file_id_t id, uint64_t start, struct store_all *out);
MUST_CHECK int format_put_all(struct kv *kv, file_id_t id, uint64_t start, const struct store_all *all);
MUST_CHECK int format_del_all(struct kv *kv, file_id_t id);
/* That the file is deleted: 0, -ENOENT. */
MUST_CHECK int format_get_dead(struct kv *kv, file_id_t id);
MUST_CHECK int format_put_dead(struct kv *kv, file_id_t id);
bool format_get_deleted(struct kv *kv, file_id_t id); /* true also if the record cannot be read */
bool format_surely_deleted(struct kv *kv, file_id_t id); /* false also if it may once have been damaged */
MUST_CHECK int format_put_deleted(struct kv *kv, file_id_t id);
/* Of out->key. `table_sum` is NULL, or has BLOCK_LEAVES_MAX zeros, and takes the place of out->table_sum. */
MUST_CHECK int format_get_blk(struct kv *kv, struct blk *out, uint32_t *table_sum);
/* Blocks of the file from `from` on, until each() returns false: key, version, closed, pages, damaged. */
typedef bool format_each_blk(void *ctx, const struct blk *b);
MUST_CHECK int format_walk_blks(struct kv *kv, file_id_t file, uint64_t from, format_each_blk *each, void *ctx);
/* The same walk for a prefetch, which needs only the numbers and so decodes no record. */
typedef bool format_each_number(void *ctx, uint64_t block);
MUST_CHECK int format_walk_blk_numbers(struct kv *kv, struct block_key from, format_each_number *each,
                                       void *ctx);
MUST_CHECK int format_put_blk(struct kv *kv, const struct blk *b);
/* A live or retained table; stamps only if out->stamp has room for them. `checksum` may be NULL. It gets 32
 * bits of the stored checksum, also of a bad value, and 0 only if there is no such table. */
MUST_CHECK int format_get_table(struct kv *kv, const struct block_key *k, struct table_id id, struct leaf *out,
                                uint32_t *checksum);
/* One that has neither pages nor stamps is removed. */
MUST_CHECK int format_put_table(struct kv *kv, const struct block_key *k, struct table_id id,
                                const struct leaf *l, uint32_t *checksum);
MUST_CHECK int format_del_table(struct kv *kv, const struct block_key *k, struct table_id id);
struct retained_sum {
	uint64_t sum; /* of the checksums of a block's retained tables */
	bool has_bad_value;
};
MUST_CHECK int format_sum_retained(struct kv *kv, const struct block_key *k, struct retained_sum *out);
/* The first one at or after (k->block, *id), in both: of that block, or of any of the file. */
bool format_next_retained(struct kv *kv, struct block_key *k, struct table_id *id, bool any_block);
/* Those of the file from that block on, until each() returns false. */
typedef bool format_each_retained(void *ctx, uint64_t block, uint64_t keep);
MUST_CHECK int format_walk_retained(struct kv *kv, file_id_t file, uint64_t from, format_each_retained *each,
                                    void *ctx);
uint64_t format_get_generation(struct kv *kv); /* 0: none is known */
MUST_CHECK int format_put_generation(struct kv *kv, uint64_t generation);
struct sums_cursor format_get_sums_cursor(struct kv *kv); /* the beginning, if it cannot be read */
MUST_CHECK int format_put_sums_cursor(struct kv *kv, const struct sums_cursor *at);
uint64_t format_get_retained_pages(struct kv *kv);
MUST_CHECK int format_put_retained_pages(struct kv *kv, uint64_t pages);
MUST_CHECK int format_get_pins(struct kv *kv, file_id_t id, struct store_pins *out); /* see pins_fini() */
MUST_CHECK int format_put_pins(struct kv *kv, file_id_t id, const struct store_pins *pins);
MUST_CHECK int format_del_pins(struct kv *kv, file_id_t id);
MUST_CHECK int format_get_holes(struct kv *kv, struct grains *out);
MUST_CHECK int format_put_holes(struct kv *kv, const struct grains *g);
MUST_CHECK int format_get_chunk(struct kv *kv, uint64_t chunk, uint64_t *bits);
MUST_CHECK int format_put_chunk(struct kv *kv, uint64_t chunk, const uint64_t *bits);
#define SPACE_CHUNK_PAGES 8192u
/* First key of a kind at or after: false at the end. */
bool format_next_file(struct kv *kv, file_id_t from, file_id_t *out);
bool format_next_dead(struct kv *kv, file_id_t from, file_id_t *out);
bool format_next_blk(struct kv *kv, file_id_t file, uint64_t from, uint64_t *out);
/* To the next key, which may be a later file's. False: there is none. */
static inline bool block_key_advance(struct block_key *k)
{
	return ++k->block != 0 || ++k->file != 0;
}
bool format_next_any_blk(struct kv *kv, struct block_key *k); /* of any file */
/* The first live table at or after (k->block, *i), in both: of that block, or of any of the file. */
bool format_next_leaf(struct kv *kv, struct block_key *k, unsigned *i, bool any_block);
MUST_CHECK int format_del_file(struct kv *kv, file_id_t id);
MUST_CHECK int format_del_dead(struct kv *kv, file_id_t id);
MUST_CHECK int format_del_blk(struct kv *kv, const struct block_key *k);

/* For the scrub. The kv marks the damage that these two meet. */
MUST_CHECK int format_check_blk_sum(struct kv *kv, const struct block_key *k);
struct others_cursor { /* all zero at first */
	unsigned kind;
	uint64_t number;
};
/* Reads some of the records that belong to no block, and their stored sums. False: these were the last. */
bool format_check_others(struct kv *kv, struct others_cursor *at, unsigned records);

/* For fetch_jobs.c: reads up to `records` records of a kind, from that key on, and returns how many there were.
 * k->file is the first number of any key. The scope is the length of the prefix that they share with it. */
enum key_scope { WITHIN_KIND = 1, WITHIN_FILE = 9, WITHIN_BLOCK = 17, WITHIN_LEAF = 18, WITHIN_KEY = 26 };
unsigned format_fetch(struct kv *reader, char kind, const struct block_key *k, struct table_id id,
                      enum key_scope scope, unsigned records);
