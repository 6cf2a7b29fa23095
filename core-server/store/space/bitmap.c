/* The allocator: two bits for each page of the data file, `used` and `committed`. */
#include "core-server/store/format/format.h"

static bool bit(const uint64_t *v, uint64_t i)
{
	return v[i / 64] >> (i % 64) & 1;
}

static void bit_set(uint64_t *v, uint64_t i)
{
	v[i / 64] |= 1ull << (i % 64);
}

static void bit_clear(uint64_t *v, uint64_t i)
{
	v[i / 64] &= ~(1ull << (i % 64));
}

static size_t words(uint64_t pages)
{
	return (size_t)(ALIGN_UP(pages, SPACE_CHUNK_PAGES) / 64);
}

void space_set_pages(struct store *s, uint64_t pages)
{
	struct space *sp = &s->space;
	const uint64_t before = sp->pages;
	size_t old = words(sp->pages), new = words(pages);

	if (new > old || !sp->used) {
		sp->used = mem_resize(sp->used, new + 1, 8);
		sp->committed = mem_resize(sp->committed, new + 1, 8);
		sp->chunk_dirty = mem_resize(sp->chunk_dirty, new * 64 / SPACE_CHUNK_PAGES + 1, 1);
		memset(sp->used + old, 0, (new + 1 - old) * 8);
		memset(sp->committed + old, 0, (new + 1 - old) * 8);
		memset(sp->chunk_dirty + old * 64 / SPACE_CHUNK_PAGES, 0,
		       (new - old) * 64 / SPACE_CHUNK_PAGES + 1);
	}
	sp->free += pages - sp->pages;
	sp->pages = pages;
	runs_grown(s, before);
}

void space_mark(struct store *s, uint64_t loc, uint64_t pages)
{
	for (uint64_t i = loc; i < loc + pages; i++) {
		if (i >= s->space.pages || bit(s->space.used, i))
			continue;
		CHECK(s->space.free > 0);
		bit_set(s->space.used, i);
		s->space.free--;
	}
}

void space_unmark(struct store *s, uint64_t loc, uint64_t pages)
{
	struct space *sp = &s->space;

	for (uint64_t i = loc; i < loc + pages; i++) {
		CHECK(bit(sp->used, i));
		CHECK(!bit(sp->committed, i));
		bit_clear(sp->used, i);
	}
	sp->free += pages;
	CHECK(sp->free <= sp->pages);
	runs_freed(s, loc, pages);
}

bool space_is_free(const struct store *s, uint64_t loc)
{
	return loc < s->space.pages && !bit(s->space.used, loc);
}

uint64_t space_last_run(const struct store *s, uint64_t *end, uint64_t most)
{
	const struct space *sp = &s->space;
	uint64_t n = 0;

	while (*end > 0 && !space_is_free(s, *end - 1))
		*end -= *end % 64 == 0 && sp->used[*end / 64 - 1] == UINT64_MAX ? 64 : 1;
	while (n < MIN(most, *end) && space_is_free(s, *end - 1 - n))
		n++;
	return n;
}

void space_commit(struct store *s, uint64_t loc, bool on)
{
	struct space *sp = &s->space;

	if (loc >= sp->pages)
		return;
	if (on)
		bit_set(sp->committed, loc);
	else
		bit_clear(sp->committed, loc);
	sp->chunk_dirty[loc / SPACE_CHUNK_PAGES] = 1;
}

bool space_committed(const struct store *s, uint64_t loc)
{
	return loc < s->space.pages && bit(s->space.committed, loc);
}

/* The lowest place that fits: space written before needs no work of the file system at the next sync, and
 * single pages fill the holes, which leaves the long runs to large writes. */
uint32_t space_alloc(struct store *s, uint32_t want, uint64_t *loc)
{
	struct space *sp = &s->space;
	uint32_t got;

	CHECK(want > 0);
	got = runs_find(s, want, loc);
	if (!got)
		return 0;
	space_mark(s, *loc, got);
	CHECK(sp->reserved >= got);
	sp->reserved -= got;
	return got;
}

/* --- the bits in the index --- */

/* It is not known any more which pages of this chunk are free, so all count as used. Pages behind the end of
 * the file do not: it will grow. */
static void lose_chunk(struct space *sp, uint64_t c)
{
	uint64_t from = c * SPACE_CHUNK_PAGES, end = MIN(from + SPACE_CHUNK_PAGES, sp->pages);

	memset(sp->committed + from / 64, 0, SPACE_CHUNK_PAGES / 8);
	for (uint64_t i = from; i < end; i++)
		bit_set(sp->committed, i);
	sp->chunk_dirty[c] = 1;
	sp->lost += end - from;
}

int space_load_bits(struct store *s)
{
	struct space *sp = &s->space;

	for (uint64_t c = 0; c * SPACE_CHUNK_PAGES < sp->pages; c++) {
		int rc = format_get_chunk(s->kv, c, sp->committed + c * (SPACE_CHUNK_PAGES / 64));

		if (rc == ERR_CORRUPT)
			lose_chunk(sp, c);
		else if (rc < 0 && rc != -ENOENT)
			return rc;
	}
	return 0;
}

uint64_t store_space_lost(const struct store *s)
{
	return s->space.lost * PAGE_BYTES;
}

int space_save(struct store *s)
{
	struct space *sp = &s->space;

	for (uint64_t c = 0; c * SPACE_CHUNK_PAGES < sp->pages; c++) {
		int rc;

		if (!sp->chunk_dirty[c])
			continue;
		rc = format_put_chunk(s->kv, c, sp->committed + c * (SPACE_CHUNK_PAGES / 64));
		if (rc < 0)
			return rc;
		sp->chunk_dirty[c] = 0;
	}
	return 0;
}

void space_use_committed(struct store *s)
{
	struct space *sp = &s->space;
	const size_t whole = (size_t)(sp->pages / 64);

	memset(sp->used + whole, 0, (words(sp->pages) - whole) * 8);
	memcpy(sp->used, sp->committed, whole * 8);
	sp->used[whole] = sp->committed[whole] & ((1ull << sp->pages % 64) - 1);
	sp->free = sp->pages;
	sp->reserved = 0;
	for (size_t i = 0; i <= whole; i++)
		sp->free -= (uint64_t)__builtin_popcountll(sp->used[i]);
	runs_measure(s);
}
