/* Inodes that the kernel remembers and nobody uses, in little memory: about 80 bytes each, with a short name.
 *
 * Pure. A hash table that grows by one place with each inode, so that adding one never takes long. */
#pragma once

#include "common/base/bytes.h"

struct rested {
	struct rested *next;
	uint64_t ino;
	uint32_t lookups;     /* how often the kernel was told of it */
	uint16_t type;        /* as in a file's mode */
	uint16_t names_bytes;
	uint8_t names[];      /* names that the kernel was told: u64 directory, u8 length, bytes */
};

struct resting {
	struct rested **place;
	size_t places, half;  /* half <= places <= 2 * half, which is a power of two; all 0: empty */
	size_t n;
};

#define REST_NAME_BYTES(name_bytes) (9 + (name_bytes)) /* in rested.names */

/* `r` is from mem_new(), and belongs to the table then. */
void resting_add(struct resting *t, struct rested *r);
/* To be freed by the caller. NULL: it is not there. */
struct rested *resting_take(struct resting *t, uint64_t ino);
bool resting_has(const struct resting *t, uint64_t ino);
void resting_free(struct resting *t);
