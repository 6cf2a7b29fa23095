#include "common/wire/intent_log.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/bytes.h"
#include "common/base/mem.h"

#define MAGIC 0x676c6964u /* "dilg" */
#define PAGE_HEAD 24u
#define PAGE_ROOM (PAGE_BYTES - PAGE_HEAD)
#define INTENT_HEAD 49u

static void put_version(uint8_t *p, struct version v)
{
	put_u64le(p, v.epoch);
	put_u64le(p + 8, v.n);
}

static struct version get_version(const uint8_t *p)
{
	return (struct version){get_u64le(p), get_u64le(p + 8)};
}

uint64_t intent_bytes(enum write_op op, uint32_t len)
{
	return INTENT_HEAD + (op == WRITE_DATA ? (uint64_t)len : 0);
}

uint64_t intent_record_bytes(uint64_t intents)
{
	return DIV_UP(MAX(intents, 1u), PAGE_ROOM) * PAGE_BYTES;
}

struct intent_writer intent_record_begin(uint8_t *pages, uint32_t bytes, struct version version)
{
	memset(pages + bytes - PAGE_BYTES, 0, PAGE_BYTES);
	for (uint32_t at = 0; at < bytes; at += PAGE_BYTES) {
		put_u32le(pages + at, MAGIC);
		put_u16le(pages + at + 4, (uint16_t)(at / PAGE_BYTES));
		put_u16le(pages + at + 6, (uint16_t)(bytes / PAGE_BYTES));
		put_version(pages + at + 8, version);
	}
	return (struct intent_writer){pages, 0};
}

static void put_bytes(struct intent_writer *w, const uint8_t *p, uint32_t len)
{
	while (len > 0) {
		uint32_t part;

		if (w->at % PAGE_BYTES == 0)
			w->at += PAGE_HEAD;
		part = MIN(len, PAGE_BYTES - w->at % PAGE_BYTES);
		memcpy(w->pages + w->at, p, part);
		w->at += part;
		p += part;
		len -= part;
	}
}

void intent_put(struct intent_writer *w, const struct intent *i)
{
	uint8_t head[INTENT_HEAD];

	put_u64le(head, i->block);
	put_version(head + 8, i->prev);
	put_version(head + 24, i->version);
	put_u32le(head + 40, i->off);
	put_u32le(head + 44, i->len);
	head[48] = (uint8_t)i->op;
	put_bytes(w, head, sizeof(head));
	if (i->op == WRITE_DATA)
		put_bytes(w, i->data, i->len);
}

/* How many pages the record has that begins here; 0: none begins here, or it is not whole. */
static size_t whole_record(const uint8_t *first, size_t pages_left)
{
	const size_t pages = get_u16le(first + 6);

	if (pages > pages_left)
		return 0;
	for (size_t k = 0; k < pages; k++) {
		const uint8_t *page = first + k * PAGE_BYTES;

		if (get_u32le(page) != MAGIC || get_u16le(page + 4) != k ||
		    memcmp(page + 6, first + 6, PAGE_HEAD - 6) != 0)
			return 0;
	}
	return pages;
}

static bool fits(const struct intent *i, uint8_t block_shift)
{
	return i->len > 0 && (uint64_t)i->off + i->len <= 1u << block_shift &&
	       i->block < FILE_BYTES_MAX >> block_shift && i->version.n > 0 &&
	       version_cmp(i->prev, i->version) < 0;
}

static void take_record(struct intents *out, const uint8_t *p, size_t left, uint8_t block_shift)
{
	while (left >= INTENT_HEAD && p[48] <= WRITE_ZERO) {
		const struct intent i = {get_u64le(p),      get_version(p + 8),   get_version(p + 24),
		                         get_u32le(p + 40), get_u32le(p + 44),    (enum write_op)p[48],
		                         p + INTENT_HEAD};
		const uint64_t bytes = intent_bytes(i.op, i.len);

		if (bytes > left || !fits(&i, block_shift))
			return;
		if ((out->n & (out->n + 1)) == 0)
			out->all = mem_resize(out->all, 2 * out->n + 1, sizeof(*out->all));
		out->all[out->n++] = i;
		p += bytes;
		left -= bytes;
	}
}

static int by_version(const void *a, const void *b)
{
	return version_cmp(((const struct intent *)a)->version, ((const struct intent *)b)->version);
}

void intents_read(struct intents *out, struct span pages, uint8_t block_shift)
{
	const size_t count = pages.len / PAGE_BYTES;

	*out = (struct intents){.bytes = mem_new(count * PAGE_ROOM + 1)};
	for (size_t at = 0; at < count;) {
		const size_t whole = whole_record(pages.p + at * PAGE_BYTES, count - at);

		for (size_t k = at; k < at + whole; k++)
			memcpy(out->bytes + k * PAGE_ROOM, pages.p + k * PAGE_BYTES + PAGE_HEAD, PAGE_ROOM);
		take_record(out, out->bytes + at * PAGE_ROOM, whole * PAGE_ROOM, block_shift);
		at += MAX(whole, 1u);
	}
	if (out->n > 0)
		qsort(out->all, out->n, sizeof(*out->all), by_version);
}

void intents_free(struct intents *i)
{
	mem_free(i->all);
	mem_free(i->bytes);
	*i = (struct intents){0};
}
