/* Size and times of a file as the kernel was last told them.
 *
 * Answers that come from another site can overtake each other. An answer that is older than what was sent
 * since its question would make a file shrink that has grown. The kernel gets the newer attributes
 * instead, which were true during its call as well.
 *
 * Pure. One for each inode that the kernel knows, owned by the loop. */
#pragma once

#include "common/wire/msg.h"

struct newest {
	uint64_t told; /* how many calls had arrived by then */
	uint64_t ctime, mtime, size, pages;
};

/* Attributes go to the kernel with the answer to call number `call`, after `calls` have arrived. Replaces
 * them in `a` if newer ones were sent since that call. */
void newest_tell(struct newest *n, uint64_t call, uint64_t calls, struct msg_r_inode *a);
