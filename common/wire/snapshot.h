/* Snapshots and clones: their limits, and what lies in the spans of their messages (msg_snapshots.h). Pure. */
#pragma once

#include "common/base/bytes.h"
#include "common/base/types.h"
#include "common/wire/level.h"
#include "common/wire/msg.h"

#define SNAPSHOTS_MAX 256      /* of one file; one more with SNAPSHOT_SPARE */
#define SNAPSHOT_FILES_MAX 32  /* at one instant */
#define CLONE_DEPTH_MAX 4
#define LAYERS_MAX (CLONE_DEPTH_MAX + 1) /* a snapshot of the deepest clone has so many */
#define PINS_MAX 1024          /* epochs of one file, for snapshots, deleted ones that are open, and clones */

enum sharing { /* bits of an inode's `sharing` */
	SHARING_STAMPED = 1, /* it is a clone, or has ever had a snapshot or clone */
	SHARING_SNAPSHOT = 2,
	SHARING_CLONE = 4,
};

enum stamping { STAMP_NONE = 0, STAMP_FILE = 1, STAMP_CLONE = 2 }; /* `stamped` in requests to core servers */

enum pins_due {
	DUE_PINS = 1,  /* the core servers need the list of pins */
	DUE_FREE = 2,  /* the file was deleted, so its live pages can go */
};

enum snapshot_flag {
	SNAPSHOT_CLONES = 1,     /* the new files are clones */
	SNAPSHOT_SPARE = 2, /* for a rollback: one beyond the limits of snapshots and of files is allowed */
	SNAPSHOT_PRIVILEGED = 4, /* the caller need not own the sources */
};

/* Nothing has changed if there is one. The numbers are fixed. */
enum snapshot_refusal {
	REFUSED_NOT = 0,
	REFUSED_LEVEL = 1,     /* the upgrade is not finished */
	REFUSED_GONE = 2,      /* the source was deleted */
	REFUSED_NO_FILE = 3,   /* it is no regular file */
	REFUSED_PROJECT = 4,   /* it is in another project than the directory */
	REFUSED_OWNER = 5,
	REFUSED_EXISTS = 6,    /* the new name */
	REFUSED_SNAPSHOT = 7,  /* the file is itself a snapshot */
	REFUSED_LIMIT = 8,     /* SNAPSHOTS_MAX or PINS_MAX */
	REFUSED_DEPTH = 9,     /* CLONE_DEPTH_MAX */
	REFUSED_QUOTA = 10,    /* of files; or the project's sites have no core server */
	REFUSED_DAMAGED = 11,
	REFUSED_UNCLEAN = 12,  /* its writer has died, and it is not recovered yet */
	REFUSED_SILENT = 13,   /* its holder does not answer, or too few of its core servers do */
	REFUSED_SLOW = 14,     /* its holder has not released it in time */
	REFUSED_OPEN = 15,     /* op_fence: it is open or locked */
	REFUSED_UNRELATED = 16, /* changed ranges: these are not an older and a newer snapshot of one file */
};

/* --- bases --- */

/* A file as it was in a pinned epoch. Only its bytes below `limit` count. */
struct layer {
	file_id_t origin;
	uint64_t epoch, limit;
};
#define LAYER_BYTES 24

/* A page comes from the first layer in which it has a stamp or data. Limits never rise from layer to layer. */
struct base {
	unsigned layers;
	struct layer layer[LAYERS_MAX];
};

struct span base_encode(const struct base *b, uint8_t out[LAYERS_MAX * LAYER_BYTES]);
MUST_CHECK int base_decode(struct span bytes, struct base *out); /* ERR_CORRUPT */
void base_lower(struct base *b, uint64_t limit);                 /* no limit is above that afterwards */

/* The pages that stat tells of a clone, and from LEVEL_CLONES_SPARSE on of its snapshots. Nobody counts what
 * its punches hide. So it is always a page short of full, or cp and tar would not look for its holes. */
uint64_t clone_pages(uint64_t own, uint64_t inherited, uint64_t size);

/* --- pins --- */

struct pin {
	uint64_t epoch;
	uint64_t size, limit; /* of the file then; and if it is a clone, the limit of its own base */
};
#define PIN_BYTES 24

void pin_put(uint8_t out[PIN_BYTES], const struct pin *p);
struct pin pin_at(struct span pins, unsigned i);
bool pins_valid(struct span pins);                     /* whole, ascending, without epoch 0, not too many */
uint64_t pin_below(struct span pins, uint64_t epoch); /* the newest pinned epoch below it; 0: none */
uint64_t pin_above(struct span pins, uint64_t epoch); /* the oldest one above it; 0: none */

/* --- stamps of a range of pages, as runs: u16 pages, u64 stamp --- */

#define STAMP_RUN_BYTES 10

/* `out` needs room for `pages` runs. Returns the bytes that were used. */
uint32_t stamps_encode(const uint64_t *stamp, uint32_t pages, uint8_t *out);
/* ERR_CORRUPT unless the runs cover exactly so many pages. `stamp` may be NULL, to check that only. */
MUST_CHECK int stamps_decode(struct span runs, uint32_t pages, uint64_t *stamp);

/* --- changes_reply.runs: u64 block, u16 first page, u16 pages, u8 kind --- */

enum change_kind {
	CHANGE_DATA = 0,
	CHANGE_HOLE = 1,
	CHANGE_UNKNOWN = 2, /* a read of these pages at that epoch would be refused here with GAP or BAD_PAGE */
	CHANGE_NOT_KEPT = 3, /* ... or with NOT_FOUND */
};

struct change_run {
	uint64_t block;
	uint16_t page, pages;
	uint8_t kind;
};
#define CHANGE_RUN_BYTES 13

void change_run_put(uint8_t out[CHANGE_RUN_BYTES], const struct change_run *r);
bool change_run_take(struct cursor *c, struct change_run *out); /* false at the end */

/* --- r_base.places: u64 map, 3 x u16 site, 3 x u32 moved, u8 doubted, the stale map as a span --- */

struct layer_place {
	uint64_t map;
	uint16_t site[SLOTS];
	uint32_t moved[SLOTS];
	bool doubted; /* its stale map may lack something until the file has been recovered */
	struct span stale;
};
#define LAYER_PLACE_BYTES 31 /* without the stale map's own */

uint8_t *layer_place_put(uint8_t *out, const struct layer_place *p); /* returns the end */
bool layer_place_take(struct cursor *c, struct layer_place *out);

/* --- op_snapshot.files --- */

struct snapshot_file {
	file_id_t source;
	struct span name;
};
#define SNAPSHOT_FILE_BYTES_MAX (9 + NAME_BYTES_MAX)

uint8_t *snapshot_file_put(uint8_t *out, const struct snapshot_file *f); /* returns the end */
/* Returns how many there are; 0 if that makes no sense, or they are too many. */
unsigned snapshot_files_take(struct span files, struct snapshot_file out[SNAPSHOT_FILES_MAX]);

/* With those of a clone's base. A program that finds no pages takes the file for one hole (trap S22). */
static inline uint64_t inode_pages_shown(const struct msg_r_inode *i)
{
	if (i->sharing & SHARING_CLONE)
		return clone_pages(i->pages, i->inherited, i->size);
	return MAX(i->pages, MIN(i->pages + i->inherited, DIV_UP(i->size, PAGE_BYTES)));
}
