/* The log's entries of type RAFT_CHANGE. Pure.
 *
 * Entry 1 is libraft's encoding of the first members. Every later one goes on behind that, where libraft stops
 * reading: the list with addresses and goals (hint_list.h), then the list's length as u32. */
#pragma once

#include "common/topology/hint_list.h"

#include <raft.h>

/* libraft's addresses are the ids, so that it does not notice when a server moves. */
void raft_change_configuration(const struct hint_list *l, struct raft_configuration *out);
struct raft_buffer raft_change_encode(const struct hint_list *l); /* raft_free() its base */
/* Of an entry after the first. ERR_CORRUPT unless raft_change_encode() made it for that index. */
MUST_CHECK int raft_change_decode(struct span bytes, uint64_t index, struct hint_list *out);
