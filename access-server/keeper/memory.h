/* The memory that keeper and servers share: a file without a name, of which only what is used takes space.
 *
 *   head | identity and keys (self.h) | the mount's requests (saved.h) | the ledger | buffers with the
 *   data of writes
 *
 * Its layout is part of LEDGER_FORMAT. */
#pragma once

#include "common/config/config.h"
#include "common/ledger/ledger.h"

#define KEPT_SELF_AT ((uint64_t)1 << 20)
#define KEPT_SELF_BYTES ((uint64_t)1 << 20)

struct kept_memory {
	int fd;
	void *mount;
	struct ledger *ledger;
};

/* Maps the memory of a predecessor, or new memory if m->fd is -1. Shared buffers come from it from then on. 0,
 * or a negative errno with a sentence in `why`. */
MUST_CHECK int kept_memory_open(struct kept_memory *m, const struct config *c, char *why, size_t why_size);
/* NULL if this program can go on with that memory under this configuration. Otherwise the reason. */
const char *kept_memory_refuses(int fd, const struct config *c);
