#include "common/wire/inventory.h"

#include "common/base/mem.h"
#include "common/wire/snapshot.h"

uint8_t *inventory_grow(struct inventory_bytes *b, size_t len)
{
	if (b->len + len >= b->capacity) {
		b->capacity = 2 * (b->len + len) + 64;
		b->p = mem_resize(b->p, b->capacity, 1);
	}
	b->len += len;
	return b->p + b->len - len;
}

static void put_u8(struct inventory_bytes *b, uint8_t n)
{
	*inventory_grow(b, 1) = n;
}

static void put_u32(struct inventory_bytes *b, uint32_t n)
{
	put_u32le(inventory_grow(b, 4), n);
}

void inventory_put_u64(struct inventory_bytes *b, uint64_t n)
{
	put_u64le(inventory_grow(b, 8), n);
}

static void put_span(struct inventory_bytes *b, struct span s)
{
	put_u32(b, s.len);
	if (s.len > 0)
		memcpy(inventory_grow(b, s.len), s.p, s.len);
}

void inventory_put_disk(struct inventory_bytes *b, const struct inventory_disk *d)
{
	inventory_put_u64(b, d->disk);
	inventory_put_u64(b, d->opened);
	inventory_put_u64(b, d->journal);
	inventory_put_u64(b, d->complete_from);
	inventory_put_u64(b, d->incarnation);
	put_u8(b, d->registered);
}

void inventory_take_disk(struct cursor *c, struct inventory_disk *out)
{
	out->disk = cursor_u64(c);
	out->opened = cursor_u64(c);
	out->journal = cursor_u64(c);
	out->complete_from = cursor_u64(c);
	out->incarnation = cursor_u64(c);
	out->registered = cursor_u8(c);
	c->bad |= out->incarnation > INCARNATION_MAX;
}

void inventory_put_file(struct inventory_bytes *b, const struct inventory_file *f)
{
	put_u8(b, INVENTORY_FILE);
	inventory_put_u64(b, f->file);
	inventory_put_u64(b, f->seal);
	inventory_put_u64(b, f->closed);
	inventory_put_u64(b, f->map);
	put_u8(b, f->complete);
}

void inventory_take_file(struct cursor *c, struct inventory_file *out)
{
	out->file = cursor_u64(c);
	out->seal = cursor_u64(c);
	out->closed = cursor_u64(c);
	out->map = cursor_u64(c);
	out->complete = cursor_u8(c);
	c->bad |= out->file == 0;
}

void inventory_put_block(struct inventory_bytes *b, const struct inventory_block *k)
{
	put_u8(b, INVENTORY_BLOCK);
	inventory_put_u64(b, k->no);
	inventory_put_u64(b, k->rank.closed);
	inventory_put_u64(b, k->rank.version.epoch);
	inventory_put_u64(b, k->rank.version.n);
	put_u32(b, k->pages);
	put_u8(b, k->shift);
	put_u8(b, k->damaged);
}

void inventory_take_block(struct cursor *c, struct inventory_block *out)
{
	out->no = cursor_u64(c);
	out->rank.closed = cursor_u64(c);
	out->rank.version = cursor_ver(c);
	out->pages = cursor_u32(c);
	out->shift = cursor_u8(c);
	out->damaged = cursor_u8(c);
	c->bad |= out->shift > BLOCK_SHIFT_MAX || (out->shift && out->shift < BLOCK_SHIFT_MIN) ||
	          (out->no < BLOCK_LOG && out->no > FILE_BYTES_MAX >> BLOCK_SHIFT_MIN);
}

void inventory_put_history(struct inventory_bytes *b, const struct inventory_history *h)
{
	put_u8(b, INVENTORY_HISTORY);
	put_u8(b, h->clone);
	inventory_put_u64(b, h->epoch);
	put_span(b, h->pins);
	put_span(b, h->keeps);
}

void inventory_take_history(struct cursor *c, struct inventory_history *out)
{
	out->clone = cursor_u8(c);
	out->epoch = cursor_u64(c);
	out->pins = cursor_span(c);
	out->keeps = cursor_span(c);
	c->bad |= !pins_valid(out->pins) || out->keeps.len % 8 != 0 || out->keeps.len / 8 > PINS_MAX;
}

void inventory_put_page(struct inventory_bytes *b, const struct inventory_page *p)
{
	put_u8(b, p->readable);
	put_u32(b, p->end);
	put_u32(b, p->used);
	put_span(b, p->bytes);
}

void inventory_take_page(struct cursor *c, struct inventory_page *out)
{
	out->readable = cursor_u8(c);
	out->end = cursor_u32(c);
	out->used = cursor_u32(c);
	out->bytes = cursor_span(c);
	c->bad |= out->used > out->end || out->end > 1u << BLOCK_SHIFT_MAX || out->bytes.len > PAGE_BYTES;
}
