/* Shared buffers under kernels with other pages than this one's. */
#include <criterion/criterion.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/iobuf_shared.h"

#define PART_BYTES ((uint64_t)16 << 20)
#define BUFFERS 64

static size_t page_bytes;
static uint8_t *region;
static nsec_t now;

int getpagesize(void)
{
	return (int)(page_bytes ? page_bytes : (size_t)sysconf(_SC_PAGESIZE));
}

/* As the kernel, which wants the start of a page, and rounds the length up. */
int madvise(void *p, size_t len, int advice)
{
	const size_t page = advice == MADV_REMOVE ? (size_t)getpagesize() : 1;

	return (uintptr_t)p % page ? -1 : (int)syscall(SYS_madvise, p, ALIGN_UP(len, page), advice);
}

static void share(size_t page)
{
	uint8_t *p = mmap(NULL, (IOBUF_SHARED_SIZES + 1) * PART_BYTES, PROT_READ | PROT_WRITE,
	                  MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	cr_assert_neq(p, MAP_FAILED);
	page_bytes = MAX(page, (size_t)sysconf(_SC_PAGESIZE));
	region = p + -(uintptr_t)p % PART_BYTES;
	iobuf_share(region, PART_BYTES);
}

static void idle(void)
{
	for (unsigned i = 0; i < 200; i++)
		(void)iobuf_shared_tick(now += NSEC_SEC);
	cr_assert_eq(iobuf_shared_tick(now), NSEC_NEVER);
}

static bool filled_with(const uint8_t *p, size_t len, uint8_t byte)
{
	return p[0] == byte && memcmp(p, p + 1, len - 1) == 0;
}

static struct iobuf *filled(uint32_t size)
{
	struct iobuf *b = iobuf_new_shared_reserve(size);

	memset(b->data, 0xa5, size);
	return b;
}

/* Every `step`th buffer stays in use for a while. Memory that was returned reads as zeros. */
static void free_around(uint32_t size, unsigned step)
{
	struct iobuf *b[BUFFERS];

	for (unsigned i = 0; i < BUFFERS; i++)
		b[i] = filled(size);
	for (unsigned i = 0; i < BUFFERS; i++)
		if (i % step != 1)
			iobuf_put(b[i]);
	idle();
	for (unsigned i = 1; i < BUFFERS; i += step) {
		cr_assert(filled_with(b[i]->data, size, 0xa5), "buffer %u of %u bytes has changed", i, size);
		iobuf_put(b[i]);
	}
	idle();
	for (unsigned i = 0; i < BUFFERS; i++)
		cr_assert(filled_with(b[i]->data, size, 0), "buffer %u of %u bytes is kept", i, size);
}

static void free_all_sizes(size_t page)
{
	share(page);
	for (uint32_t size = 4096; size <= 128u << 10; size *= 2)
		for (unsigned step = 2; step < 20; step += 5)
			free_around(size, step);
}

Test(iobuf_shared, only_free_memory_is_returned_with_pages_of_4_kib)
{
	free_all_sizes(4u << 10);
}

Test(iobuf_shared, only_free_memory_is_returned_with_pages_of_16_kib)
{
	free_all_sizes(16u << 10);
}

Test(iobuf_shared, only_free_memory_is_returned_with_pages_of_64_kib)
{
	free_all_sizes(64u << 10);
}

Test(iobuf_shared, a_successor_returns_what_lies_behind_the_page_of_its_last_buffer)
{
	struct iobuf *b;

	share(16u << 10);
	memset(region, 0xa5, 4 * page_bytes);
	b = iobuf_adopt(1 + page_bytes + 4096);
	iobuf_adopted();
	idle();
	cr_assert(filled_with(b->data, b->size, 0xa5));
	cr_assert(filled_with(region, page_bytes, 0));
	cr_assert(filled_with(region + 2 * page_bytes, 2 * page_bytes, 0));
}
