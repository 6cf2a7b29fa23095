/* Returns free memory of the heap to the kernel in time (P8), and never holds up the loop for that. */
#pragma once

#include "common/base/base.h"

/* For core and hint servers. A core server's caches and buffers take about half of it by default. */
#define HEAP_KEPT ((uint64_t)512 << 20)
#define HEAP_GROWN ((uint64_t)128 << 20)

/* Starts a thread that does it; call it once. Free memory is kept for a minute at most. While the process has
 * more than `keep` bytes, it is returned each time the process has grown by `grown`. */
void heap_watch(uint64_t keep, uint64_t grown);

/* False if the allocator has refused to start: it was built for smaller pages than the machine has. */
bool heap_works(void);

/* Bytes that are allocated, without the free memory that the heap keeps. 0: not known. */
uint64_t heap_used(void);
