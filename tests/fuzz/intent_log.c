/* The intent log: whatever its pages have, an intent lies within its block, and its data within what was read.
 * The input is cut into short pieces, each of which begins a page, so that mutations meet the heads. */
#include "common/base/mem.h"
#include "common/wire/intent_log.h"
#include "tests/fuzz/fuzz.h"

#define PIECE_BYTES 128u
#define PAGES_MAX 16u
#define SHIFT 16

static void check(const struct intents *found, size_t bytes)
{
	for (const struct intent *i = found->all; found->n > 0 && i < found->all + found->n; i++) {
		CHECK(i->len > 0 && (uint64_t)i->off + i->len <= 1u << SHIFT && i->block < BLOCK_LOG);
		CHECK(version_cmp(i->prev, i->version) < 0);
		CHECK(i == found->all || version_cmp(i[-1].version, i->version) <= 0);
		CHECK(i->op == WRITE_ZERO || (i->op == WRITE_DATA && i->data + i->len <= found->bytes + bytes));
	}
}

/* Written again, it is read as the same. */
static void repeat(const struct intent *i)
{
	const uint32_t bytes = (uint32_t)intent_record_bytes(intent_bytes(i->op, i->len));
	uint8_t *pages = mem_new(bytes);
	struct intent_writer w = intent_record_begin(pages, bytes, i->version);
	struct intents again;

	intent_put(&w, i);
	intents_read(&again, (struct span){pages, bytes}, SHIFT);
	CHECK(again.n == 1 && again.all->block == i->block);
	CHECK(again.all->off == i->off && again.all->len == i->len);
	CHECK(i->op == WRITE_ZERO || memcmp(again.all->data, i->data, i->len) == 0);
	intents_free(&again);
	mem_free(pages);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const size_t count = MIN(DIV_UP(size, PIECE_BYTES), (size_t)PAGES_MAX);
	uint8_t *pages = mem_new(MAX(count * PAGE_BYTES, (size_t)1));
	struct intents found;

	for (size_t k = 0; k < count; k++)
		memcpy(pages + k * PAGE_BYTES, data + k * PIECE_BYTES,
		       MIN(size - k * PIECE_BYTES, (size_t)PIECE_BYTES));
	intents_read(&found, (struct span){pages, (uint32_t)(count * PAGE_BYTES)}, SHIFT);
	check(&found, count * PAGE_BYTES);
	for (size_t k = 0; k < found.n; k++)
		repeat(&found.all[k]);
	intents_free(&found);
	mem_free(pages);
	return 0;
}
