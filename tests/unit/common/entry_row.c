/* P7: whichever bit of an entry changes in the ledger, it is not replayed as good. */
#include <criterion/criterion.h>
#include <sys/mman.h>

#include "common/base/hash.h"
#include "common/ledger/entry_row.h"

#define PART_BYTES ((uint64_t)64 << 20)
#define INO 77
#define SKIP 24

static uint64_t memory[8192];
static struct ledger *ledger;
static struct iobuf *buffer;

static void up(void)
{
	uint8_t *p = mmap(NULL, (IOBUF_SHARED_SIZES + 1) * PART_BYTES, PROT_READ | PROT_WRITE,
	                  MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	cr_assert_neq(p, MAP_FAILED);
	iobuf_share(p + -(uintptr_t)p % PART_BYTES, PART_BYTES);
	ledger = ledger_open(memory, sizeof(memory));
	buffer = iobuf_new_shared_reserve(4096);
	for (unsigned i = 0; i < 4096; i++)
		buffer->data[i] = (uint8_t)(7 * i);
}

static void down(void)
{
	ledger_close(ledger);
	iobuf_put(buffer);
}

TestSuite(entry_row, .init = up, .fini = down);

static struct row_entry head_of(uint32_t len)
{
	return (struct row_entry){
		.ino = INO, .request = 5, .off = 9000, .len = len, .skip = SKIP, .owed = true};
}

static struct row_entry *write_row(uint32_t len, bool hold)
{
	return entry_row_put(ledger, head_of(len), (struct slice){buffer, SKIP, len},
	                     hash64(buffer->data + SKIP, len), hold);
}

static struct row_entry *write_row_of_0_2_0(uint32_t len, bool hold)
{
	const struct row_entry head = head_of(len);
	struct row_entry *row =
		ledger_put(ledger, ROW_ENTRY, &head, sizeof(head), sizeof(head) + (hold ? 0 : len));

	if (hold)
		ledger_hold(ledger, row, buffer);
	else
		memcpy(row->data, buffer->data + SKIP, len);
	return row;
}

/* As the replay judges it. */
static bool is_good(const struct row_entry *row)
{
	struct slice data;
	uint64_t sum;
	bool good;

	if (!entry_row_intact(row))
		return false;
	if (row->kind != ENTRY_WRITE)
		return true;
	data = entry_row_data(row, &sum);
	good = hash64(slice_data(data), data.len) == sum;
	cr_assert(!good || memcmp(slice_data(data), buffer->data + SKIP, data.len) == 0);
	iobuf_put(data.buf);
	return good;
}

static void each_bit_is_noticed(struct row_entry *row, size_t bytes)
{
	cr_assert(is_good(row));
	for (size_t bit = 0; bit < 8 * bytes; bit++) {
		((uint8_t *)row)[bit / 8] ^= (uint8_t)(1 << bit % 8);
		cr_assert_not(is_good(row), "bit %zu", bit);
		if (bit < 32 || bit >= 64)
			cr_assert_eq(entry_row_names_its_file(row), bit >= 64, "bit %zu", bit);
		((uint8_t *)row)[bit / 8] ^= (uint8_t)(1 << bit % 8);
	}
}

Test(entry_row, each_bit_of_a_write_is_checked)
{
	const size_t summed = sizeof(struct row_entry) + offsetof(struct entry_sums, ino);

	/* With one more bit, a length of 32 is that of a row without sums. */
	for (uint32_t len = 1; len <= 48; len++)
		each_bit_is_noticed(write_row(len, false), summed + len);
	each_bit_is_noticed(write_row(3000, true), summed);
}

Test(entry_row, and_of_the_other_changes)
{
	struct row_entry head = head_of(100);

	for (head.kind = ENTRY_RESIZE; head.kind <= ENTRY_ZERO_AND_GROW; head.kind++)
		each_bit_is_noticed(entry_row_put(ledger, head, (struct slice){0}, 0, false), sizeof(head));
}

Test(entry_row, one_that_is_zeroed_is_of_no_file)
{
	for (int hold = 0; hold < 2; hold++) {
		struct row_entry *row = write_row(500, hold);

		memset(row, 0, ledger_row_bytes(row));
		cr_assert_not(entry_row_intact(row));
		cr_assert_not(entry_row_names_its_file(row));
	}
}

Test(entry_row, one_that_is_put_as_damaged_names_its_file)
{
	const struct row_entry *row = entry_row_put_damaged(ledger, INO);

	cr_assert_not(entry_row_intact(row));
	cr_assert(entry_row_names_its_file(row));
}

Test(entry_row, those_of_0_2_0_are_taken_unless_they_leave_their_memory)
{
	for (int hold = 0; hold < 2; hold++) {
		struct row_entry *row = write_row_of_0_2_0(hold ? 4096 - SKIP : 952, hold);

		cr_assert(is_good(row));
		cr_assert(entry_row_names_its_file(row));
		row->len++;
		cr_assert_not(entry_row_intact(row));
	}
}

Test(entry_row, what_0_2_0_reads_is_where_it_was)
{
	const struct row_entry *small = write_row(100, false), *large = write_row(3000, true);

	cr_assert_null(ledger_held(small));
	cr_assert_arr_eq(small->data, buffer->data + SKIP, 100);
	cr_assert_eq(ledger_held(large), buffer);
	cr_assert_eq(large->skip, SKIP);
}
