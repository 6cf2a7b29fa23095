#include "common/ledger/entry_row.h"

#include <string.h>

#include "common/base/hash.h"

static uint32_t head_sum(const struct row_entry *row)
{
	return (uint32_t)hash64(row, sizeof(*row));
}

struct row_entry *entry_row_put(struct ledger *l, struct row_entry head, struct slice data, uint64_t sum,
                                bool hold)
{
	const uint32_t copied = hold ? 0 : data.len;
	struct entry_sums sums = {.data = sum, .ino = (uint32_t)head.ino};
	struct row_entry *row;

	head.skip = hold ? data.off : ENTRY_NO_BUFFER;
	sums.head = head_sum(&head);
	row = ledger_put(l, ROW_ENTRY, &head, sizeof(head), sizeof(head) + copied + sizeof(sums));
	if (hold)
		ledger_hold(l, row, data.buf);
	if (copied > 0)
		memcpy(row->data, slice_data(data), copied);
	memcpy(row->data + copied, &sums, sizeof(sums));
	return row;
}

struct row_entry *entry_row_put_damaged(struct ledger *l, uint64_t ino)
{
	const struct row_entry head = {.ino = ino, .len = 1, .kind = ENTRY_GROW, .owed = true};
	struct row_entry *row = entry_row_put(l, head, (struct slice){0}, 0, false);

	row->len = 0;
	return row;
}

/* How much data the fields say that it has, */
static uint64_t copied_bytes(const struct row_entry *row)
{
	return row->kind == ENTRY_WRITE && !ledger_held(row) ? row->len : 0;
}

/* ... and how much lies behind them. */
static size_t tail_bytes(const struct row_entry *row)
{
	return ledger_row_bytes(row) - sizeof(*row);
}

/* A length that has grown by the size of the sums must not pass for this. */
static bool is_unsummed(const struct row_entry *row)
{
	return tail_bytes(row) == copied_bytes(row) && row->skip != ENTRY_NO_BUFFER;
}

/* Zeros if it is too short to have any. */
static struct entry_sums sums_of(const struct row_entry *row)
{
	struct entry_sums sums = {0};

	if (tail_bytes(row) >= sizeof(sums))
		memcpy(&sums, row->data + tail_bytes(row) - sizeof(sums), sizeof(sums));
	return sums;
}

bool entry_row_intact(const struct row_entry *row)
{
	const struct iobuf *b = ledger_held(row);

	if (b && (row->skip > b->size || row->len > b->size - row->skip))
		return false;
	if (is_unsummed(row))
		return true;
	return tail_bytes(row) == copied_bytes(row) + sizeof(struct entry_sums) &&
	       sums_of(row).head == head_sum(row);
}

bool entry_row_names_its_file(const struct row_entry *row)
{
	return entry_row_intact(row) || (row->ino && sums_of(row).ino == (uint32_t)row->ino);
}

struct slice entry_row_data(const struct row_entry *row, uint64_t *sum)
{
	struct iobuf *b = ledger_held(row);
	const uint32_t len = (uint32_t)row->len;
	const struct slice data = {b ? iobuf_get(b) : iobuf_new_reserve(len), b ? row->skip : 0, len};

	if (!b)
		memcpy(data.buf->data, row->data, len);
	*sum = is_unsummed(row) ? hash64(slice_data(data), len) : sums_of(row).data;
	return data;
}
