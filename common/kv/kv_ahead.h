/* Read-ahead for an LMDB store that may be far larger than memory.
 *
 * The kernel reads around every page fault, which makes a single lookup cost 128 KiB or more. Here that is on
 * only while keys are read in ascending order. Keys of each first byte are watched apart, since one walk may
 * alternate between several kinds of records. */
#pragma once

#include "common/kv/kv.h"

/* As kv_open_lmdb(), with this read-ahead. */
MUST_CHECK int kv_open_lmdb_large(struct kv **out, const char *path, uint64_t map_bytes);

/* --- for kv_lmdb_sys.c --- */
struct kv_ahead {
	struct kv_stream {
		uint8_t key[32];  /* the beginning of the last one */
		unsigned ascents; /* in a row */
	} stream[32];
	bool located;
	uintptr_t from, to;       /* the mapping; 0: not known, and the kernel reads ahead */
	bool off;
};

void kv_ahead_before(struct kv_ahead *a, struct kv_span key); /* it is looked up, or the one behind it */
void kv_ahead_locate(struct kv_ahead *a, const void *mapped); /* by any address in the mapping */
