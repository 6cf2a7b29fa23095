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

/* The most pages that a record retains, which takes the block from `before` to `pages`. Each page that it
 * writes is new or retained at worst, and each that it zeroes is retained (trap S24). */
static uint32_t retains(const struct block *b, uint32_t before, uint32_t pages, enum write_op op, uint32_t off,
                        uint32_t len)
{
	const uint32_t all = before + (op == WRITE_DATA ? (uint32_t)(block_cost(off, len) / PAGE_BYTES) : 0);

	return block_is_stamped(b->f, b->no) && b->f->blocks.pinned->keep ? all - MIN(all, pages) : 0;
}

static void set_retaining(struct block *b, uint32_t pages)
{
	pages = MIN(pages, (uint32_t)(file_block_bytes(b->f) / PAGE_BYTES));
	if (b->f->blocks.pinned)
		b->f->blocks.pinned->retaining += (uint64_t)pages - b->retaining;
	b->retaining = pages;
}

void usage_written(struct block *b, enum write_op op, uint32_t off, uint32_t len)
{
	const uint32_t pages = after(b, b->pages, op, off, len);

	set_retaining(b, b->retaining + retains(b, b->pages, pages, op, off, len));
	set(b, pages);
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

/* A block may have thousands of records, and each is acknowledged. They are walked only if one makes a hole,
 * or may retain pages. A late reply can meet a block that was forgotten meanwhile: the file's count has its
 * pages already. */
void usage_reported(struct block *b, struct version at, uint32_t pages)
{
	struct block_unreported *u = &b->unreported;
	uint32_t retaining = 0, before;

	if (!b->known || version_cmp(at, b->pages_at) <= 0)
		return;
	b->pages_at = at;
	while (u->first && version_cmp(u->first->version, at) <= 0)
		drop_first(u);
	if (u->zeros || b->f->blocks.pinned) {
		for (const struct record *r = u->first; r; r = r->next) {
			before = pages;
			pages = after(b, pages, (enum write_op)r->op, r->off, r->len);
			retaining += retains(b, before, pages, (enum write_op)r->op, r->off, r->len);
		}
	} else if (u->first) {
		pages = (uint32_t)MIN(pages + u->pages, file_block_bytes(b->f) / PAGE_BYTES);
	}
	set_retaining(b, retaining);
	set(b, pages);
}

void usage_set(struct file *f, uint64_t pages)
{
	f->blocks.pages = pages;
}

/* --- retained pages. Only pruning makes them fewer, and the holder counts them again after that. --- */

uint32_t listed_retained(const struct msg_list_reply *r, uint32_t at)
{
	at = at / LIST_ENTRY_BYTES * 4;
	return at + 4 <= r->retained.len ? get_u32le(r->retained.p + at) : 0;
}

void retained_listed(struct block *b, struct version at, uint32_t retained)
{
	if (b->retained_known || retained == RETAINED_UNKNOWN || !version_eq(at, b->version))
		return;
	b->retained = retained;
	b->retained_known = true;
}

void retained_reported(struct block *b, uint32_t retained)
{
	if (!block_is_stamped(b->f, b->no))
		return;
	if (b->retained_known && retained > b->retained)
		b->f->blocks.pinned->retained += retained - b->retained;
	b->retained = b->retained_fresh || b->retained_known ? MAX(b->retained, retained) : retained;
	b->retained_known = b->retained_fresh = true;
}

uint64_t file_retained(const struct file *f)
{
	const struct pinned *p = f->blocks.pinned;

	return p ? p->retained + p->retaining : 0;
}

void retained_count_begins(struct file *f)
{
	for (struct block *b = f->blocks.table; b; b = b->hh.next)
		b->retained_known = b->retained_fresh = false;
	evicted_forget_retained(f);
}

void retained_counted(struct file *f, const struct scan *s)
{
	uint64_t all = 0;

	for (const struct scan_entry *e = s->entry; e < s->entry + s->n; e++) {
		struct block *b = block_find(f, e->no);
		uint32_t retained = e->retained == RETAINED_UNKNOWN ? 0 : e->retained;

		if (b) {
			b->retained = retained = b->retained_fresh ? MAX(b->retained, retained) : retained;
			b->retained_known = true;
		} else {
			evicted_set_retained(f, e->no, retained);
		}
		all += retained;
	}
	f->blocks.pinned->retained = all;
}
