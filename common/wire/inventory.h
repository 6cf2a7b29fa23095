/* What a restore of the catalog asks a core server (trap A19), in the verb "inventory". Pure.
 *
 * A question is one of enum inventory_word and its arguments. Each may be repeated.
 *
 *   MEET                                     struct inventory_disk
 *   MAPS   u64 version                       the next noted maps from that one on, each as a span
 *   FENCE  u64 incarnation, timeline, index  nothing, once the disk remembers that state as the catalog's
 *   LIST   u64 file, block                   u64 file (0: the end) and block to go on from, then records
 *   LOOK   u64 file, block; several          for each a struct inventory_page
 *   DELETED  u64 file; several               for each a byte: 1 if it has deleted that since LEVEL_DELETIONS
 *
 * In a list the record of a file comes before those of its blocks, and again if they go on in the next list.
 * A file with stamps or pins has a record of its history behind those. */
#pragma once

#include "common/base/bytes.h"
#include "common/base/project.h"
#include "common/wire/level.h"

#define INVENTORY_BYTES_MAX (1u << 20) /* of an answer */
#define INVENTORY_LOOKS_MAX 240        /* so many whole pages fit; also the limit of DELETED */
#define INCARNATION_MAX 0x1fffu        /* the next bit of an id is PROJECT_MARK */

enum inventory_word {
	INVENTORY_MEET = 1,
	INVENTORY_MAPS,
	INVENTORY_FENCE,
	INVENTORY_LIST,
	INVENTORY_LOOK,
	INVENTORY_DELETED,
};
enum inventory_tag { INVENTORY_FILE = 1, INVENTORY_BLOCK, INVENTORY_HISTORY };

/* Of a file's or a session's id. */
static inline uint64_t incarnation_of(uint64_t id)
{
	return file_order(id) >> 48;
}

/* A restore raises the epochs of all files to this. No earlier catalog gets there: a grant jumps by 2^40 at
 * most. */
static inline uint64_t incarnation_first_epoch(uint64_t incarnation)
{
	return (incarnation - 1) << 44;
}

/* ... and the versions of all maps to above this. They stay below 2^32. */
#define INCARNATION_MAPS_SHIFT 18
static inline uint64_t incarnation_first_map(uint64_t incarnation)
{
	return (incarnation - 1) << INCARNATION_MAPS_SHIFT;
}

struct inventory_disk {
	uint64_t disk, opened, journal; /* as in op_session, but the journal as it is now */
	uint64_t complete_from;
	uint64_t incarnation;           /* the highest that it knows of */
	bool registered;                /* false: no catalog has ever answered it */
};

struct inventory_file {
	file_id_t file;
	uint64_t seal, closed, map; /* map: a placement_id() */
	bool complete;
};

struct inventory_block {
	uint64_t no;
	struct rank rank;
	uint32_t pages;
	uint8_t shift; /* 0: unknown, as it has never had a page */
	bool damaged;
};

/* What the file's record and the blocks just listed say of its snapshots (trap S15). */
struct inventory_history {
	bool clone;
	uint64_t epoch;    /* of the holder that sent `pins`; 0: none has */
	struct span pins;  /* as in MSG_PINS */
	struct span keeps; /* 8 bytes each: later epochs for which pages are retained */
};

/* The last page that a block has. */
struct inventory_page {
	bool readable;
	uint32_t end;      /* of that page, in bytes of the block */
	uint32_t used;     /* the same without the zeros at its end */
	struct span bytes; /* of an attribute record only: the first `used` */
};

struct inventory_bytes { /* all zero at first; mem_free() p */
	uint8_t *p;
	size_t len, capacity;
};

uint8_t *inventory_grow(struct inventory_bytes *b, size_t len); /* appends so many, to be filled in */
void inventory_put_u64(struct inventory_bytes *b, uint64_t n);
void inventory_put_disk(struct inventory_bytes *b, const struct inventory_disk *d);
void inventory_put_file(struct inventory_bytes *b, const struct inventory_file *f);     /* with its tag */
void inventory_put_block(struct inventory_bytes *b, const struct inventory_block *k);   /* the same */
void inventory_put_history(struct inventory_bytes *b, const struct inventory_history *h); /* the same */
void inventory_put_page(struct inventory_bytes *b, const struct inventory_page *p);

/* What cannot be makes the cursor bad. The caller has taken the tag. */
void inventory_take_disk(struct cursor *c, struct inventory_disk *out);
void inventory_take_file(struct cursor *c, struct inventory_file *out);
void inventory_take_block(struct cursor *c, struct inventory_block *out);
void inventory_take_history(struct cursor *c, struct inventory_history *out);
void inventory_take_page(struct cursor *c, struct inventory_page *out);
