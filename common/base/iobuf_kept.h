/* What the allocator of iobuf.h keeps of free buffers, for reuse. */
#pragma once

#include "common/base/base.h"

/* Its bytes in the heap, without the small buffers of other threads. */
uint64_t iobuf_kept(void);
