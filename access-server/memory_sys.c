/* Bulk buffers get five eighths of the memory limit. The rest is for records of writes, names and attributes,
 * requests, and for free memory that the heap keeps. */
#include "access-server/memory_sys.h"

#include "common/base/iobuf.h"
#include "common/server/heap_sys.h"

#define GROWN ((uint64_t)16 << 20) /* near the limit, free memory is returned after so much growth */

void memory_divide(const struct config *c)
{
	const uint64_t limit = c->memory;

	iobuf_budget_set(limit / 8 * 5);
	heap_watch(limit / 8 * 5, GROWN);
}
