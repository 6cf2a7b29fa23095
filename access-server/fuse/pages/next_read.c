#include "access-server/fuse/pages/next_read.h"

/* Small reads ask for 32 KiB (readahead). The second one begins anywhere in the first. */
#define FIRST_BYTES (64u << 10)
#define MOST_BYTES (256u << 10)

void next_read_note(struct next_read *n, uint64_t off, uint64_t len)
{
	*n = (struct next_read){off, n->len && off > n->off ? off - n->off : 0, (uint32_t)MIN(len, MOST_BYTES)};
}

uint32_t next_read_guess(const struct next_read *n, uint64_t *off)
{
	*off = n->off + n->step;
	return n->step ? n->len : MAX(n->len, FIRST_BYTES);
}
