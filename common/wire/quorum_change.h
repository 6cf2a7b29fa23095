/* One file in op_quorums.files: u64 ino, u64 epoch, u16 list, u8 alone, u8 denied. */
#pragma once

#include "common/base/bytes.h"
#include "common/topology/quorums.h"

#define QUORUM_CHANGE_BYTES 20
#define QUORUM_CHANGES_MAX  1000 /* in one message */

struct quorum_change {
	uint64_t ino, epoch;
	slot_sets_t list; /* the whole new list */
	uint8_t alone;    /* a quorum in it that is not a usual one, and is to confirm flushes; 0: none */
	bool denied;      /* set by the leader before it proposes the entry: the other slots are not away */
};

static inline void quorum_change_put(const struct quorum_change *q, uint8_t p[QUORUM_CHANGE_BYTES])
{
	put_u64le(p, q->ino);
	put_u64le(p + 8, q->epoch);
	put_u16le(p + 16, q->list);
	p[18] = q->alone;
	p[19] = q->denied;
}

static inline struct quorum_change quorum_change_get(const uint8_t p[QUORUM_CHANGE_BYTES])
{
	return (struct quorum_change){get_u64le(p), get_u64le(p + 8), get_u16le(p + 16), p[18], p[19] != 0};
}
