/* The stale map of a file: which replicas may be behind, as runs of blocks. Pure.
 *
 * Bit i of a block's mask stands for replica i (inode's replica site i). Which masks a block may have
 * depends on the file's quorums: with three sites it is one bit at most, and stale_set() refuses a second one.
 *
 * From LEVEL_ONE_COPY on a file with three sites may have two bits in a block, if a disk was lost while another
 * replica was out of sync. The third replica has everything, and is needed until the file is repaired.
 *
 * With fewer sites the slot of a server differs from block to block. So from LEVEL_QUORUMS on the map of such a
 * file also names servers that are out of sync as a whole. They are encoded first, as runs with mask 0x80. */
#pragma once

#include "common/topology/quorums.h"
#include "common/wire/level.h"

struct stale_run {
	uint64_t first;
	uint64_t last;  /* inclusive; BLOCK_ATTR is a block like any other */
	uint8_t mask;   /* never 0 */
};

struct stale_map {
	struct stale_run *runs; /* ascending, disjoint, neighbours with equal masks merged */
	unsigned n;
	unsigned capacity;
	server_id_t *servers;
	unsigned servers_n;
};

#define STALE_RUNS_MAX 65536
#define STALE_RUN_BYTES 17

void stale_init(struct stale_map *s);
void stale_fini(struct stale_map *s);
void stale_copy(struct stale_map *to, const struct stale_map *from); /* `to`: as before stale_init() */
uint8_t stale_get(const struct stale_map *s, uint64_t block);
/* Marks replica `i` stale in [first, last]. A full map is coarsened, which marks more. -EBUSY: another
 * replica is stale somewhere in there, or nothing could be joined; the caller must keep its data (P8). */
MUST_CHECK int stale_set(struct stale_map *s, uint64_t first, uint64_t last, unsigned i);
/* The same, where blocks may have any of the masks in `allowed`. */
MUST_CHECK int stale_add(struct stale_map *s, uint64_t first, uint64_t last, unsigned i, slot_sets_t allowed);
/* The same, where all but one of three replicas may be stale. */
MUST_CHECK int stale_add_beside(struct stale_map *s, uint64_t first, uint64_t last, unsigned i);
slot_sets_t stale_masks(const struct stale_map *s, uint64_t first, uint64_t last); /* of those blocks, and 0 */
void stale_add_server(struct stale_map *s, server_id_t id);
bool stale_has_server(const struct stale_map *s, server_id_t id);
void stale_clear_servers(struct stale_map *s);
bool stale_is_plain(const struct stale_map *s); /* no servers, one bit a block: all that level 25 knows */
/* True if it names the fourth slot, or leaves a block no other. Only a file with four copies may have that. */
bool stale_needs_fourth(const struct stale_map *s);
void stale_clear(struct stale_map *s, uint64_t first, uint64_t last, unsigned i);
/* Joins neighbours of one replica over the smallest gaps, whose blocks become stale as well, until
 * there are at most `max` runs. False: between runs of different replicas nothing can be joined. */
bool stale_coarsen(struct stale_map *s, unsigned max);
/* First run at or after `from`, clipped to start there; false at the end. */
bool stale_next(const struct stale_map *s, uint64_t from, struct stale_run *out);
bool stale_empty(const struct stale_map *s);
bool stale_whole(const struct stale_map *s, unsigned i); /* every block of replica i, ATTR included */
/* Blocks with a stale replica among the first `blocks` blocks and ATTR. */
uint64_t stale_count(const struct stale_map *s, uint64_t blocks);

size_t stale_encoded_bytes(const struct stale_map *s);
void stale_encode(const struct stale_map *s, uint8_t *out);
/* Replaces the content. ERR_CORRUPT: unsorted, empty mask, or a block without a replica. */
MUST_CHECK int stale_decode(struct stale_map *s, const uint8_t *p, size_t len);
