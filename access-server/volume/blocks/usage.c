/* How much of a file held here is stored, for st_blocks: the catalog's number when the lease was granted,
 * plus what each block has gained or lost since.
 *
 * Replicas report how many pages a block has when its version is learnt (LIST) and with every
 * acknowledgement. For records that no replica has acknowledged yet an upper bound is used: a write may
 * have gone to holes, and a range that was made a hole only subtracts what cannot be there any more. The
 * bound is exact for a block written to the end of the file, the usual case, and for others as soon as the
 * first replica answers. So stat never reports holes where there is data. Space that fallocate asked for
 * is not stored and does not count. */
#include "access-server/volume/blocks/writer.h"

static uint32_t after_zeros(const struct block *b, uint32_t pages, uint32_t off, uint32_t len)
{
	uint64_t bytes = file_block_bytes(b->f), start = b->no * bytes;
	uint64_t size = MAX(b->f->inode.current.size, start) - start;
	uint32_t below_end = (uint32_t)DIV_UP(MIN(size, bytes), PAGE_BYTES);
	uint32_t first = DIV_UP(off, PAGE_BYTES), end = MIN((off + len) / PAGE_BYTES, below_end);

	return MIN(pages, first < end ? below_end - (end - first) : below_end);
}

static uint32_t after(const struct block *b, uint32_t pages, enum write_op op, uint32_t off, uint32_t len)
{
	if (op == WRITE_ZERO)
		return b->no == BLOCK_LOG ? 0 : after_zeros(b, pages, off, len);
	return (uint32_t)MIN(pages + block_cost(off, len) / PAGE_BYTES,
	                     file_block_bytes(b->f) / PAGE_BYTES);
}

static void set(struct block *b, uint32_t pages)
{
	uint64_t others = b->f->blocks.pages - MIN(b->f->blocks.pages, b->pages);

	if (b->no < BLOCK_LOG)
		b->f->blocks.pages = others + pages;
	b->pages = pages;
}

void usage_written(struct block *b, enum write_op op, uint32_t off, uint32_t len)
{
	set(b, after(b, b->pages, op, off, len));
}

static uint64_t touched(const struct record *r, uint32_t len)
{
	return r->op == WRITE_ZERO ? 0 : block_cost(r->off, len) / PAGE_BYTES;
}

void usage_record_added(struct record *r)
{
	struct block_unreported *u = &r->b->unreported;

	if (!u->first)
		u->first = r;
	u->pages += touched(r, r->len);
	u->zeros += r->op == WRITE_ZERO;
}

/* Only the newest record grows. */
void usage_record_grows(struct record *r, uint32_t len)
{
	if (r->b->unreported.first)
		r->b->unreported.pages += touched(r, len) - touched(r, r->len);
}

static void drop_first(struct block_unreported *u)
{
	u->pages -= touched(u->first, u->first->len);
	u->zeros -= u->first->op == WRITE_ZERO;
	u->first = u->first->next;
	CHECK(u->first || (u->pages == 0 && u->zeros == 0));
}

void usage_record_freed(struct record *r)
{
	if (r->b->unreported.first == r)
		drop_first(&r->b->unreported);
}

/* A block may have thousands of records, and each is acknowledged. They are walked only if one makes a hole. */
void usage_reported(struct block *b, struct version at, uint32_t pages)
{
	struct block_unreported *u = &b->unreported;

	if (version_cmp(at, b->pages_at) <= 0)
		return;
	b->pages_at = at;
	while (u->first && version_cmp(u->first->version, at) <= 0)
		drop_first(u);
	if (u->first && u->zeros == 0)
		pages = (uint32_t)MIN(pages + u->pages, file_block_bytes(b->f) / PAGE_BYTES);
	for (const struct record *r = u->zeros ? u->first : NULL; r; r = r->next)
		pages = after(b, pages, (enum write_op)r->op, r->off, r->len);
	set(b, pages);
}

void usage_set(struct file *f, uint64_t pages)
{
	f->blocks.pages = pages;
}
