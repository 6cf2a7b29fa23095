/* Free memory goes back to the kernel, also from between objects that stay. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/mem.h"
#include "common/server/heap_sys.h"

#define MIB ((uint64_t)1 << 20)
#define BUFFERS 256
#define BUFFER_BYTES (MIB / 4)

static uint64_t resident(void)
{
	FILE *f = fopen("/proc/self/statm", "r");
	unsigned long pages = 0;

	cr_assert_not_null(f);
	cr_assert_eq(fscanf(f, "%*u %lu", &pages), 1);
	fclose(f);
	return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

Test(heap, free_memory_is_kept_until_the_watch_returns_it, .timeout = 30)
{
	static void *buffer[BUFFERS], *small[BUFFERS];
	const uint64_t before = resident();

	for (unsigned i = 0; i < BUFFERS; i++) {
		buffer[i] = memset(mem_resize(NULL, 1, BUFFER_BYTES), 1, BUFFER_BYTES);
		small[i] = mem_new(100);
	}
	for (unsigned i = 0; i < BUFFERS; i++)
		mem_free(buffer[i]);
	cr_assert_gt(resident(), before + BUFFERS * BUFFER_BYTES - 4 * MIB);
	heap_watch(before + 32 * MIB, 8 * MIB);
	while (resident() > before + 8 * MIB)
		usleep(10000);
	for (unsigned i = 0; i < BUFFERS; i++)
		mem_free(small[i]);
}

Test(heap, free_memory_does_not_count_as_used)
{
	const uint64_t before = heap_used();
	void *p = mem_new(16 * MIB);

	cr_assert_geq(heap_used(), before + 15 * MIB);
	mem_free(p);
	cr_assert_lt(heap_used(), before + MIB);
}
