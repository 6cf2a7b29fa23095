/* The attribute record: one page, the block BLOCK_ATTR of a file. Pure.
 *
 *   0 u32 magic   4 u64 size   12 u64 atime   20 u64 mtime   28 u64 ctime
 *   36 u64 trim_from (bytes; ~0: none)   44 version trim_at
 *
 * From LEVEL_NOTES on a note follows, for the day when there is no catalog. Otherwise the rest is zeros.
 *
 *   60 u32 magic   64 u64 map   72 3 x u16 site   78 3 x u32 moved   90 u8 block_shift
 *   91 u32 mode   95 u32 uid   99 u32 gid   103 u16 bytes of the path   105 the path
 *
 * The path is a list of steps from the file upwards, each u64 directory, u8 length, name: the file's name in
 * its directory, that directory's name in its parent, and so on. It ends at the root, or where the writer knew
 * no more. A note says what its writer believed when it wrote the record, and no running cluster acts on it.
 *
 * The note of a clone has another magic and a shorter path. The page then ends with the clone's base: u8
 * layers, and room for CLONE_DEPTH_MAX of them (snapshot.h). A recovery takes the limit from there. */
#pragma once

#include "common/base/types.h"
#include "common/wire/level.h"
#include "common/wire/snapshot.h"

#define ATTR_RECORD_BYTES 60
#define ATTR_PATH_BYTES_MAX (PAGE_BYTES - 105)

struct attr_record {
	uint64_t size, atime, mtime, ctime, trim_from;
	struct version trim_at;
};

struct attr_note {
	uint64_t map;
	uint16_t site[SLOTS];
	uint32_t moved[SLOTS];
	uint8_t block_shift;
	uint32_t mode, uid, gid;
	struct span path; /* decoded: it points into the page */
};

struct attr_step {
	file_id_t dir;
	struct span name;
};

void attr_record_encode(const struct attr_record *a, uint8_t page[PAGE_BYTES]); /* without a note */
MUST_CHECK int attr_record_decode(const uint8_t *p, size_t len, struct attr_record *out);

/* After attr_record_encode(). n->path is not used: the steps are added one by one. */
void attr_note_encode(const struct attr_note *n, uint8_t page[PAGE_BYTES]);
void attr_base_encode(const struct base *b, uint8_t page[PAGE_BYTES]); /* after the note, before its steps */
/* -ENOENT: the file is no clone. ERR_CORRUPT. */
MUST_CHECK int attr_base_decode(const uint8_t page[PAGE_BYTES], struct base *out);
bool attr_note_add_step(uint8_t page[PAGE_BYTES], struct attr_step step); /* false: there is no room */
/* -ENOENT: the record has none. ERR_CORRUPT. */
MUST_CHECK int attr_note_decode(const uint8_t page[PAGE_BYTES], struct attr_note *out);
/* Takes the first step off *path. False at the end, and at a name that no directory can have: one that is
 * empty, "." or "..", or has a slash or a zero byte. */
bool attr_path_next(struct span *path, struct attr_step *out);
