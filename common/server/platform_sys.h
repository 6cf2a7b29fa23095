/* What a server needs of the kernel, checked before it touches anything. Each returns 0, or a negative errno
 * with cause and remedy in `why`. */
#pragma once

#include "common/base/base.h"

/* Works without a heap, since the allocator may be what cannot handle the pages. */
MUST_CHECK int platform_check_pages(char *why, size_t why_size);
MUST_CHECK int platform_check_io_uring(char *why, size_t why_size);
