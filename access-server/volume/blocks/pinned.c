/* What the holder of a stamped file knows beyond that of any other (docs/internals/snapshots.md). */
#include "access-server/volume/blocks/writer.h"

void pinned_begin(struct file *f, const struct msg_r_lease *grant)
{
	struct pinned *p;

	pinned_end(f);
	if (grant->granted != LEASE_EXCLUSIVE || !(grant->sharing & SHARING_STAMPED))
		return;
	p = f->blocks.pinned = mem_new(sizeof(*p) + grant->pins.len);
	if (grant->pins.len > 0)
		memcpy(p + 1, grant->pins.p, grant->pins.len);
	p->stamped = grant->sharing & SHARING_CLONE ? STAMP_CLONE : STAMP_FILE;
	p->pins = (struct span){(const uint8_t *)(p + 1), grant->pins.len};
	p->keep = pin_below(p->pins, grant->epoch);
	p->due = grant->due;
	p->granted = p->retained = grant->retained;
	if (base_decode(grant->base, &p->base) < 0)
		p->base.layers = 0;
	if (!grant->recover)
		base_lower(&p->base, grant->size);
}

void pinned_end(struct file *f)
{
	mem_free(f->blocks.pinned);
	f->blocks.pinned = NULL;
}

bool block_is_stamped(const struct file *f, uint64_t no)
{
	return f->blocks.pinned && no < BLOCK_LOG;
}

/* --- clones --- */

uint64_t clone_limit(const struct file *f)
{
	const struct pinned *p = f->blocks.pinned;

	return p && p->base.layers ? p->base.layer[0].limit : 0;
}

void clone_lower(struct file *f, uint64_t limit)
{
	if (f->blocks.pinned)
		base_lower(&f->blocks.pinned->base, limit);
}

void clone_noted(struct file *f)
{
	f->blocks.pinned->noted = true;
}

void block_lifts(struct block *b, int change)
{
	b->lifts += (unsigned)change;
}

bool block_owns(const struct block *b, uint32_t page)
{
	return b && b->own && b->own[page / 8] >> page % 8 & 1;
}

void block_own(struct block *b, uint32_t first, uint32_t end)
{
	if (!b->own && first < end)
		b->own = mem_new(file_block_bytes(b->f) / PAGE_BYTES / 8);
	for (uint32_t page = first; page < end; page++)
		bit_set(b->own, page);
}

/* Zeros for a part of an inherited page leave it inherited. They lie beyond the limit. */
void block_own_written(struct block *b, enum write_op op, uint32_t off, uint32_t len)
{
	if (op == WRITE_DATA)
		block_own(b, off / PAGE_BYTES, DIV_UP(off + len, PAGE_BYTES));
	else
		block_own(b, DIV_UP(off, PAGE_BYTES), (off + len) / PAGE_BYTES);
}
