/* Copies the bytes of one file. Holes stay holes, and so do the parts that were not found. */
#include "cli/rescue/private.h"

#include <unistd.h>

#define LONG_RUN 1024 /* blocks that no disk has: beyond this they are not placed one by one */

struct copying {
	struct rescue *r;
	struct plan *p;
	int fd;
	uint64_t size;
	uint64_t pages;   /* that the replicas which count have */
	bool changed;     /* after the catalog's last word */
	bool by_default;  /* of any block: see struct choice */
	bool written;
};

static uint32_t block_pages(const struct plan *p)
{
	return 1u << (p->shift - PAGE_SHIFT);
}

static void note_gap(struct copying *c, uint64_t start, uint64_t end, unsigned why)
{
	struct outcome *o = &c->p->outcome;

	end = MIN(end, c->size);
	if (start >= end)
		return;
	o->remarks |= why;
	o->lacking += end - start;
	if (!o->gaps || o->last.end != start) {
		o->gaps++;
		o->last.start = start;
	}
	o->last.end = end;
	if (o->gaps <= GAPS_LISTED)
		o->gap[o->gaps - 1] = o->last;
}

/* Where the data of a block with that version ends: at a pending truncate (trap A7), or at a newer size. */
static uint64_t valid_until(const struct plan *p, struct version version)
{
	uint64_t end = version_cmp(version, p->attr.trim_at) < 0 ? p->attr.trim_from : UINT64_MAX;

	return p->sized && version_cmp(version, p->sized_at) <= 0 ? MIN(end, p->attr.size) : end;
}

/* --- reading --- */

/* From any replica, an older one if need be. */
static bool read_page(struct copying *c, struct block_name name, uint32_t page)
{
	const struct choice *choice = &c->r->choice;
	const uint64_t start = (name.block << name.shift) + (uint64_t)page * PAGE_BYTES;

	for (const struct candidate *k = choice->candidate; k < choice->candidate + choice->n; k++) {
		const bool older = !version_eq(k->rank.version, choice->candidate[0].rank.version);

		if (!k->pages || !bare_read(k->disk, name, page, 1, &c->r->pages) ||
		    (older && !c->r->pages.present[page]))
			continue;
		if (older && start < c->size)
			c->p->outcome.remarks |= REMARK_OLDER_PAGES;
		return true;
	}
	c->r->pages.present[page] = false;
	c->r->pages.made[page] = true;
	note_gap(c, start, start + PAGE_BYTES, REMARK_BAD_PAGES);
	return false;
}

static void clear_pages(struct copying *c)
{
	memset(c->r->pages.present, 0, block_pages(c->p) * sizeof(bool));
	memset(c->r->pages.made, 0, block_pages(c->p) * sizeof(bool));
}

/* The chosen block, into r->pages. Returns one past the last page that could not be read; 0: all could. */
static uint32_t read_block(struct copying *c, uint64_t block)
{
	const struct block_name name = {c->p->ino, block, c->p->shift, 0};
	const struct candidate *best = c->r->choice.candidate;
	const bool may_hide = c->p->base.layers && !version_eq(best->rank.version, VERSION_NONE); /* by holes */
	const uint32_t n = block_pages(c->p);
	uint32_t bad = 0;

	if (!best->pages && !may_hide)
		clear_pages(c);
	else if (!bare_read(best->disk, name, 0, n, &c->r->pages))
		for (uint32_t page = 0; page < n; page++)
			if (!read_page(c, name, page))
				bad = page + 1;
	return bad;
}

static void add_base(struct copying *c, uint64_t block)
{
	const uint64_t start = block << c->p->shift;
	bool lacking[BLOCK_PAGES_MAX];
	const unsigned why = base_fill(c->r, c->p, block, lacking);

	for (uint64_t page = 0; why && page < block_pages(c->p); page++)
		if (lacking[page])
			note_gap(c, start + page * PAGE_BYTES, start + (page + 1) * PAGE_BYTES, why);
}

/* --- the size --- */

static bool all_zero(const uint8_t *p, size_t len)
{
	return len == 0 || (p[0] == 0 && memcmp(p, p + 1, len - 1) == 0);
}

/* The end of the last page of the chosen block, if it has data beyond the known size; otherwise 0. */
static uint64_t reach_of(struct copying *c, uint64_t block)
{
	const struct pages *pages = &c->r->pages;
	const uint64_t start = block << c->p->shift, size = c->p->attr.size;
	const uint32_t bad = read_block(c, block);
	uint32_t n = block_pages(c->p);
	uint64_t end;

	(void)intents_apply(c->p, block, c->r->choice.candidate->rank.version, &c->r->pages);
	while (n > bad && !pages->present[n - 1])
		n--;
	end = start + (uint64_t)n * PAGE_BYTES;
	if (n == 0 || end <= size)
		return 0;
	if (end - size < PAGE_BYTES && (n == bad || all_zero(pages->data + (size - start), end - size)))
		return 0;
	return end;
}

static bool may_reach_further(const struct copying *c)
{
	const struct choice *choice = &c->r->choice;

	return choice->has_data && valid_until(c->p, choice->version) > c->p->attr.size;
}

/* A file that was closed without fsync has told its size to the catalog alone. So what was written after the
 * known size is kept, to the end of its last page. No gap is noted meanwhile, as c->size is 0. */
static uint64_t find_size(struct copying *c)
{
	struct plan *p = c->p;
	uint64_t last = BLOCK_ATTR, reach = 0;

	plan_choose(c->r, p, p->attr.size >> p->shift);
	if (!c->r->choice.sure)
		p->outcome.remarks |= REMARK_FEW_REPLICAS;
	for (uint64_t block = p->attr.size >> p->shift; plan_next_block(c->r, p, block, &block); block++) {
		plan_choose(c->r, p, block);
		if (may_reach_further(c))
			last = block;
	}
	if (last != BLOCK_ATTR) {
		plan_choose(c->r, p, last);
		reach = reach_of(c, last);
	}
	if (reach || !p->sized)
		p->outcome.remarks = (p->outcome.remarks & ~(unsigned)REMARK_SIZE_OLD) | REMARK_SIZE_GUESSED;
	return MAX(reach, p->attr.size);
}

/* --- writing --- */

static int write_range(struct copying *c, const uint8_t *from, uint64_t start, uint64_t end)
{
	while (start < end) {
		const ssize_t n = pwrite(c->fd, from, end - start, (off_t)start);

		if (n < 0)
			return -errno;
		from += n;
		start += (uint64_t)n;
		c->r->bytes += (uint64_t)n;
		c->written = true;
	}
	return 0;
}

static int write_block(struct copying *c, uint64_t start, uint64_t end)
{
	const struct pages *pages = &c->r->pages;
	const uint32_t n = block_pages(c->p);
	int rc = 0;

	for (uint32_t first = 0, past; first < n && rc == 0; first = past + 1) {
		for (past = first; past < n && pages->present[past];)
			past++;
		rc = write_range(c, pages->data + (size_t)first * PAGE_BYTES,
		                 start + (uint64_t)first * PAGE_BYTES,
		                 MIN(start + (uint64_t)past * PAGE_BYTES, end));
	}
	return rc;
}

static int copy_block(struct copying *c, uint64_t block)
{
	const struct choice *choice = &c->r->choice;
	const struct candidate *best = choice->candidate;
	struct plan *p = c->p;
	const uint64_t start = block << p->shift;
	struct version version;

	if (p->snapshot) {
		clear_pages(c);
		add_base(c, block);
		return write_block(c, start, c->size);
	}
	plan_choose(c->r, p, block);
	if (choice->n == 0) {
		note_gap(c, start, start + ((uint64_t)1 << p->shift),
		         p->where.layouts ? REMARK_GAPS : REMARK_MAYBE_HOLES);
		return 0;
	}
	if (!choice->sure)
		p->outcome.remarks |= REMARK_FEW_REPLICAS;
	c->by_default |= choice->by_default;
	c->changed |= version_cmp(choice->version, p->inode.told) > 0;
	c->pages += best->pages;
	if (!choice->has_data && !p->base.layers)
		return 0;
	version = best->rank.version;
	(void)read_block(c, block);
	if (p->base.layers)
		add_base(c, block);
	version = intents_apply(p, block, version, &c->r->pages);
	return write_block(c, start, MIN(c->size, valid_until(p, version)));
}

/* Returns the first block that is still to be copied. */
static uint64_t skip_long_run(struct copying *c, uint64_t block)
{
	const struct choice *choice = &c->r->choice;
	struct plan *p = c->p;
	uint64_t next;
	unsigned why;

	(void)plan_next_block(c->r, p, block, &next);
	next = MIN(next, base_next_block(c->r, p, block));
	next = MIN(next, DIV_UP(c->size, (uint64_t)1 << p->shift));
	if (next <= block + LONG_RUN)
		return block;
	why = base_absent(c->r, p, block);
	if (why)
		note_gap(c, block << p->shift, next << p->shift, why);
	if (why || p->snapshot)
		return next;
	plan_choose_absent(c->r, p);
	if (choice->n == 0)
		note_gap(c, block << p->shift, next << p->shift, REMARK_MAYBE_HOLES);
	else if (!choice->sure)
		p->outcome.remarks |= REMARK_FEW_REPLICAS;
	c->by_default |= choice->by_default;
	return next;
}

/* A disk without a record of a file cannot tell "never written here" from "deleted" or "moved away", and one
 * that lagged does not know it. The catalog's count of pages shows both. */
static bool lacks_pages(const struct copying *c)
{
	const struct plan *p = c->p;

	return p->in_catalog && c->pages < p->inode.fields.pages && !c->changed &&
	       version_eq(p->sized_at, p->inode.told) &&
	       (c->by_default || p->outcome.remarks & REMARK_FEW_REPLICAS);
}

int content_copy(struct rescue *r, struct plan *p, int fd)
{
	struct copying c = {.r = r, .p = p, .fd = fd};
	struct outcome *o = &p->outcome;
	int rc;

	if (p->freed || (!p->recorded && p->inode.fields.pages)) {
		o->remarks = REMARK_NOWHERE;
		return 0;
	}
	c.size = p->snapshot ? p->attr.size : find_size(&c);
	rc = ftruncate(fd, (off_t)c.size) < 0 ? -errno : 0;
	for (uint64_t block = 0; rc == 0 && (block = skip_long_run(&c, block)) << p->shift < c.size; block++) {
		report_progress(r, block << p->shift, c.size);
		rc = copy_block(&c, block);
	}
	if (!o->lacking && lacks_pages(&c))
		o->remarks |= REMARK_FEWER_PAGES;
	if (p->marked && !p->in_catalog && !p->base.layers) /* trap S18 */
		o->remarks |= REMARK_NO_BASE;
	if (!c.written && (report_verdict(o) == INCOMPLETE || !p->sized))
		*o = (struct outcome){.remarks = REMARK_NOWHERE | (o->remarks & REMARK_BAD_PAGES)};
	return rc;
}
