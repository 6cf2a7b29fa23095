#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/iobuf.h"
#include "common/base/mem.h"
#include "common/base/random.h"

#include <criterion/criterion.h>
#include <malloc.h>
#include <xxhash.h>

/* Past the budget there is no buffer: callers wait instead of the process growing (P8). */
Test(iobuf, gives_nothing_past_its_budget)
{
	uint64_t before = iobuf_used();
	struct iobuf *a, *b;

	iobuf_budget_set(before + 8192);
	a = iobuf_new(4096);
	b = iobuf_new(4096);
	cr_assert(a);
	cr_assert(b);
	cr_assert_null(iobuf_new(1));
	iobuf_put(a);
	a = iobuf_new(100);
	cr_assert(a, "a returned buffer makes room again");
	iobuf_put(a);
	iobuf_put(b);
	cr_assert_eq(iobuf_used(), before);
}

#define BUDGET ((size_t)16 << 20)

/* Takes the whole budget in buffers of this size and gives them back; what the heap had in use meanwhile. */
static size_t heap_with_all_in(uint32_t size)
{
	struct iobuf *all[BUDGET / (64 << 10) + 1]; /* the last is none */
	size_t n = 0, heap;

	while ((all[n] = iobuf_new(size)) != NULL)
		n++;
	cr_assert_eq(n, BUDGET / size);
	heap = mallinfo2().uordblks + mallinfo2().hblkhd;
	while (n > 0)
		iobuf_put(all[--n]);
	return heap;
}

/* Free buffers are kept, but make room for those of another size. */
Test(iobuf, keeps_no_more_than_its_budget)
{
	size_t before = mallinfo2().uordblks + mallinfo2().hblkhd;

	iobuf_budget_set(BUDGET);
	cr_assert_leq(heap_with_all_in(1 << 20), before + BUDGET / 8 * 9);
	cr_assert_leq(heap_with_all_in(64 << 10), before + BUDGET / 8 * 9);
	cr_assert_leq(heap_with_all_in(256 << 10), before + BUDGET / 8 * 9);
}

/* Some of them lie in huge pages, and the others on the heap. */
Test(iobuf, buffers_of_a_mebibyte_do_not_overlap_and_come_back)
{
	struct iobuf *all[40];

	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 0; i < ARRAY_LEN(all); i++) {
			all[i] = iobuf_new(1 << 20);
			all[i]->data[0] = all[i]->data[(1 << 20) - 1] = (uint8_t)i;
		}
		cr_assert_eq((uintptr_t)MIN(all[0]->data, all[31]->data) % (2 << 20), 0);
		for (unsigned i = 0; i < ARRAY_LEN(all); i++) {
			cr_assert(all[i]->data[0] == i && all[i]->data[(1 << 20) - 1] == i);
			iobuf_put(all[i]);
		}
		cr_assert_eq(iobuf_used(), 0);
	}
}

/* What older disks have must be read by any processor. */
Test(hash, is_xxh3_whatever_the_vectors)
{
	static uint8_t data[PAGE_BYTES];

	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(i * 7);
	for (size_t len = 0; len <= sizeof(data); len = len * 3 / 2 + 1) {
		cr_assert_eq(hash64(data, len), XXH3_64bits(data, len));
		cr_assert_eq(hash64_seeded(data, len, 42), XXH3_64bits_withSeed(data, len, 42));
	}
}

Test(iobuf, is_page_aligned_and_counted)
{
	struct iobuf *b = iobuf_new(70000);

	cr_assert_eq((uintptr_t)b->data % PAGE_BYTES, 0);
	cr_assert_geq(b->size, 70000);
	iobuf_get(b);
	iobuf_put(b);
	cr_assert_eq(b->refs, 1);
	iobuf_put(b);
}

Test(err, has_a_text_for_every_code)
{
	cr_assert_str_eq(err_text(0), "success");
	cr_assert_str_eq(err_text(-ENOSPC), "No space left on device");
	cr_assert_str_eq(err_text(ERR_CORRUPT), "checksum or format of stored data is wrong");
	cr_assert_str_eq(err_text(-99999), "unknown error");
}

/* xoshiro256** behind splitmix64. Seeds that found something are kept, and draw the same for ever. */
Test(random, draws_the_same_in_every_version)
{
	static const uint64_t drawn[] = {0xb3f2af6d0fc710c5, 0x853b559647364cea, 0x92f89756082a4514,
	                                 0x642e1c7bc266a3a7};
	struct random r;

	random_seed(&r, 1);
	for (unsigned i = 0; i < ARRAY_LEN(drawn); i++)
		cr_assert_eq(random_u64(&r), drawn[i]);
}

Test(random, repeats_for_a_seed_and_stays_below_its_bound)
{
	struct random a, b, c;
	unsigned hits[10] = {0};

	random_seed(&a, 7);
	random_seed(&b, 7);
	random_seed(&c, 8);
	cr_assert_neq(random_u64(&a), random_u64(&c));
	random_u64(&b);
	for (unsigned i = 0; i < 10000; i++) {
		uint64_t x = random_below(&a, 10);

		cr_assert_eq(x, random_below(&b, 10));
		cr_assert_lt(x, 10);
		hits[x]++;
	}
	for (unsigned i = 0; i < 10; i++)
		cr_assert(hits[i] > 800 && hits[i] < 1200, "%u hits of %u", hits[i], i);
}

/* A decoder may read straight on after the end and look at the cursor once. */
Test(cursor, keeps_its_first_error)
{
	const uint8_t bytes[] = {1, 2, 0, 0, 0, 9, 9};
	struct cursor c = {bytes, sizeof(bytes), false};
	struct span s;

	cr_assert_eq(cursor_u8(&c), 1);
	s = cursor_span(&c);
	cr_assert_eq(s.len, 2);
	cr_assert(cursor_done(&c));
	cr_assert_eq(cursor_u64(&c), 0);
	cr_assert(c.bad);
	cr_assert_eq(cursor_u8(&c), 0);
	cr_assert_not(cursor_done(&c));
}

Test(cursor, refuses_a_span_longer_than_what_is_left)
{
	const uint8_t bytes[] = {0xff, 0xff, 0xff, 0xff, 1};
	struct cursor c = {bytes, sizeof(bytes), false};

	cr_assert_eq(cursor_span(&c).len, 0);
	cr_assert(c.bad);
}
