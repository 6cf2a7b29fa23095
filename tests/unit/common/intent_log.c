/* What is read back from a ring of log records. */
#include "common/wire/intent_log.h"

#include <criterion/criterion.h>

#define SHIFT 16
#define RING_PAGES 16

static uint8_t ring[RING_PAGES][PAGE_BYTES], data[1 << SHIFT];
static struct intents found;

static void setup(void)
{
	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(i * 7 + i / 251);
}

static void teardown(void)
{
	intents_free(&found);
}

TestSuite(intent_log, .init = setup, .fini = teardown);

static struct intent write_of(uint64_t n, uint32_t len)
{
	return (struct intent){n % 3, {4, n - 1}, {4, n}, (uint32_t)n, len, WRITE_DATA, data + n};
}

/* Returns the page behind the record. */
static unsigned put(unsigned page, const struct intent *all, unsigned n)
{
	uint64_t bytes = 0;
	struct intent_writer w;

	for (unsigned i = 0; i < n; i++)
		bytes += intent_bytes(all[i].op, all[i].len);
	bytes = intent_record_bytes(bytes);
	cr_assert_leq(page + bytes / PAGE_BYTES, RING_PAGES);
	w = intent_record_begin(ring[page], (uint32_t)bytes, (struct version){4, all[n - 1].version.n + 1});
	for (unsigned i = 0; i < n; i++)
		intent_put(&w, &all[i]);
	return page + (unsigned)(bytes / PAGE_BYTES);
}

static unsigned put_one(unsigned page, struct intent i)
{
	return put(page, &i, 1);
}

static size_t read_pages(unsigned pages)
{
	intents_free(&found);
	intents_read(&found, (struct span){ring[0], pages * PAGE_BYTES}, SHIFT);
	return found.n;
}

static void expect_same(const struct intent *got, struct intent want)
{
	cr_assert_eq(got->block, want.block);
	cr_assert(got->off == want.off && got->len == want.len && got->op == want.op);
	cr_assert(version_eq(got->prev, want.prev) && version_eq(got->version, want.version));
	cr_assert(want.op == WRITE_ZERO || memcmp(got->data, want.data, want.len) == 0);
}

/* The first intent ends at every byte around the end of a page, so the second one's head is split, too. */
Test(intent_log, intents_come_back_wherever_a_page_ends)
{
	for (uint32_t len = PAGE_BYTES - 200; len <= PAGE_BYTES; len++) {
		const struct intent zeros = {9, VERSION_NONE, {4, 2}, 0, 1 << SHIFT, WRITE_ZERO, NULL};
		const struct intent all[] = {write_of(1, len), zeros, write_of(3, 1)};

		memset(ring, 0xff, sizeof(ring));
		put(0, all, ARRAY_LEN(all));
		cr_assert_eq(read_pages(RING_PAGES), ARRAY_LEN(all), "after %u bytes", len);
		for (unsigned i = 0; i < ARRAY_LEN(all); i++)
			expect_same(&found.all[i], all[i]);
	}
}

Test(intent_log, an_empty_log_has_none)
{
	cr_assert_eq(read_pages(0), 0);
	cr_assert_eq(read_pages(RING_PAGES), 0);
}

/* Records of five pages lie at 0, 5 and 10. The fourth has seven, and takes the head of the second. */
Test(intent_log, after_a_wrap_whole_records_count_in_the_order_of_their_versions)
{
	unsigned page = 0;

	for (uint64_t n = 10; n <= 30; n += 10)
		page = put_one(page, write_of(n, 4 * PAGE_BYTES));
	cr_assert_eq(page, 15);
	cr_assert_eq(put_one(0, write_of(40, 6 * PAGE_BYTES)), 7);
	cr_assert_eq(read_pages(RING_PAGES), 2);
	expect_same(&found.all[0], write_of(30, 4 * PAGE_BYTES));
	expect_same(&found.all[1], write_of(40, 6 * PAGE_BYTES));
}

Test(intent_log, pages_of_two_records_of_one_shape_make_none)
{
	uint8_t older[PAGE_BYTES];

	put_one(0, write_of(10, 2 * PAGE_BYTES));
	memcpy(older, ring[1], PAGE_BYTES);
	put_one(put_one(0, write_of(20, 2 * PAGE_BYTES)), write_of(30, 1));
	memcpy(ring[1], older, PAGE_BYTES);
	cr_assert_eq(read_pages(RING_PAGES), 1);
	expect_same(&found.all[0], write_of(30, 1));
}

Test(intent_log, a_record_that_lacks_its_end_is_passed_over)
{
	const unsigned pages = put_one(0, write_of(10, 2 * PAGE_BYTES));

	cr_assert_eq(read_pages(pages), 1);
	cr_assert_eq(read_pages(pages - 1), 0);
}

/* A program writes a log record, shifted to every place at which it could meet the start of a page. Then the
 * ring overwrites the head of the record that has it. */
Test(intent_log, data_that_looks_like_a_record_is_none)
{
	static uint8_t bait[3 * PAGE_BYTES], forged[PAGE_BYTES];
	struct intent carrier = write_of(10, sizeof(bait));

	put_one(0, write_of(99, 8));
	memcpy(forged, ring[0], PAGE_BYTES);
	carrier.data = bait;
	for (unsigned before = 0; before < 200; before++) {
		memset(bait, 0, sizeof(bait));
		memcpy(bait + PAGE_BYTES - before, forged, PAGE_BYTES);
		put_one(0, carrier);
		cr_assert_eq(read_pages(RING_PAGES), 1);
		expect_same(&found.all[0], carrier);
		put_one(0, write_of(20, 1));
		cr_assert_eq(read_pages(RING_PAGES), 1);
		expect_same(&found.all[0], write_of(20, 1));
	}
}

Test(intent_log, an_intent_that_cannot_be_ends_its_record)
{
	const struct intent bad[] = {
		{0, {4, 1}, {4, 2}, 1, 1 << SHIFT, WRITE_ZERO, NULL},
		{0, {4, 1}, {4, 2}, UINT32_MAX, 2, WRITE_DATA, data},
		{BLOCK_LOG, {4, 1}, {4, 2}, 0, 1, WRITE_DATA, data},
		{FILE_BYTES_MAX >> SHIFT, {4, 1}, {4, 2}, 0, 1, WRITE_DATA, data},
		{0, {4, 2}, {4, 2}, 0, 1, WRITE_DATA, data},
		{0, {4, 1}, {4, 2}, 0, 1, WRITE_ZERO + 1, NULL},
	};

	for (unsigned i = 0; i < ARRAY_LEN(bad); i++) {
		put(0, (const struct intent[]){write_of(1, 5), bad[i], write_of(3, 5)}, 3);
		cr_assert_eq(read_pages(RING_PAGES), 1, "case %u", i);
	}
}
