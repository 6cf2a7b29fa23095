/* The intent log of a file with local durability: the block BLOCK_LOG, used as a ring. Pure.
 *
 * A log record takes whole pages that follow each other. Each page has a head, so nothing that a program writes
 * can pass for a record, and the rest of an overwritten one is recognised:
 *
 *   0 u32 magic   4 u16 number of the page in its record   6 u16 pages of the record   8 its version
 *
 * Behind their heads the pages hold the record's intents, and then zeros. An intent repeats one write message:
 *
 *   0 u64 block   8 version prev   24 version   40 u32 off   44 u32 len   48 u8 op   49 its data, if any */
#pragma once

#include "common/base/types.h"
#include "common/wire/values.h"

#define INTENT_LOG_BYTES_MAX (4u << 20) /* of the ring; less if the file has smaller blocks */

struct intent {
	uint64_t block;
	struct version prev, version; /* it applies only to a block that has `prev` */
	uint32_t off, len;
	enum write_op op;
	const uint8_t *data;
};

static inline uint32_t intent_log_bytes(uint8_t block_shift)
{
	return MIN(1u << block_shift, INTENT_LOG_BYTES_MAX);
}

/* --- writing a record --- */

struct intent_writer {
	uint8_t *pages;
	uint32_t at;
};

uint64_t intent_bytes(enum write_op op, uint32_t len);
uint64_t intent_record_bytes(uint64_t intents); /* for that sum of intent_bytes(): whole pages */
/* `bytes` is from intent_record_bytes(), and `version` that of the write that stores the record. */
struct intent_writer intent_record_begin(uint8_t *pages, uint32_t bytes, struct version version);
void intent_put(struct intent_writer *w, const struct intent *i);

/* --- reading the log --- */

struct intents {
	struct intent *all; /* by version, oldest first */
	size_t n;
	uint8_t *bytes;     /* has their data */
};

/* Takes the intents of all whole records. `pages` are those of the log in their order; holes may be left out.
 * Anything else is passed over, and so is an intent that does not fit such blocks. */
void intents_read(struct intents *out, struct span pages, uint8_t block_shift);
void intents_free(struct intents *i);
