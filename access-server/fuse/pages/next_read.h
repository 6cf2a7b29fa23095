/* What a program reads next of a file, judged by its last two reads.
 *
 * Linux asks for a file's size before each read(2), without saying which bytes follow. If they are guessed
 * right, another site sends them along (remote_read_sys.c).
 *
 * Pure. One for each inode that the kernel knows, owned by the loop. */
#pragma once

#include "common/base/base.h"

struct next_read {
	uint64_t off, step; /* the last one, and how far behind the one before it */
	uint32_t len;       /* 0: the first one is to come */
};

void next_read_note(struct next_read *n, uint64_t off, uint64_t len);
/* Returns how many bytes it may be, from `off` on. */
uint32_t next_read_guess(const struct next_read *n, uint64_t *off);
