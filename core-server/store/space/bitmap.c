/* The allocator: two bits for each page of the data files, `used` and `committed`. */
#include "core-server/store/space/bitmap.h"

static uint64_t bit_of(uint64_t page)
{
	return 1ull << page % 64;
}

void space_set_pages(struct store *s, uint64_t pages)
{
	struct space *sp = &s->space;
	const uint64_t before = sp->pages;

	while (sp->segments_n * SEGMENT_PAGES < pages) {
		if (sp->segments_n == sp->segments_max) {
			sp->segments_max = MAX(2 * sp->segments_max, 1);
			sp->segments = mem_resize(sp->segments, sp->segments_max, sizeof(*sp->segments));
		}
		sp->segments[sp->segments_n++] = mem_new(sizeof(**sp->segments));
	}
	sp->free += pages - sp->pages;
	sp->pages = pages;
	runs_grown(s, before);
}

void space_mark(struct store *s, uint64_t loc, uint64_t pages)
{
	struct space *sp = &s->space;
	const uint64_t first = data_page_of(s, loc);

	for (uint64_t i = first; i < MIN(first + pages, sp->pages); i++) {
		if (*used_word(sp, i) & bit_of(i))
			continue;
		CHECK(sp->free > 0);
		*used_word(sp, i) |= bit_of(i);
		sp->free--;
	}
}

void space_unmark(struct store *s, uint64_t loc, uint64_t pages)
{
	struct space *sp = &s->space;
	const uint64_t first = data_page_of(s, loc);

	CHECK(first + pages <= sp->pages);
	for (uint64_t i = first; i < first + pages; i++) {
		CHECK(*used_word(sp, i) & bit_of(i));
		CHECK(!(*committed_word(sp, i) & bit_of(i)));
		*used_word(sp, i) &= ~bit_of(i);
	}
	sp->free += pages;
	CHECK(sp->free <= sp->pages);
	runs_freed(s, first, pages);
}

bool space_is_free(const struct store *s, uint64_t loc)
{
	const uint64_t page = data_page_of(s, loc);

	return page < s->space.pages && !(*used_word(&s->space, page) & bit_of(page));
}

/* Marks the pages as used, and adds their places to the list. */
static void take(struct store *s, uint64_t page, uint64_t end, struct grains *out)
{
	while (page < end) {
		const uint64_t loc = data_loc_of(s, page), n = MIN(end, data_file_end(s, page)) - page;

		space_mark(s, loc, n);
		grains_add(out, loc, n);
		page += n;
	}
}

uint64_t space_take_last(struct store *s, uint32_t least, uint64_t most, struct grains *out)
{
	uint64_t page = 0;
	const uint64_t n = runs_find_last(s, least, most, &page);

	take(s, page, page + n, out);
	return n;
}

void space_take_free(struct store *s, struct grain among, struct grains *out)
{
	const struct space *sp = &s->space;
	uint64_t at = data_page_of(s, among.loc);
	const uint64_t end = MIN(at + among.pages, sp->pages);

	while ((at = runs_first_page(sp, at, end, false)) < end) {
		const uint64_t behind = runs_first_page(sp, at, end, true);

		take(s, at, behind, out);
		at = behind;
	}
}

static void note_dirty(struct space *sp, uint64_t chunk)
{
	bool *dirty = &sp->segments[chunk / SEGMENT_CHUNKS]->dirty[chunk % SEGMENT_CHUNKS];

	if (*dirty)
		return;
	*dirty = true;
	if (sp->dirty_n == sp->dirty_max) {
		sp->dirty_max = MAX(2 * sp->dirty_max, 64);
		sp->dirty = mem_resize(sp->dirty, sp->dirty_max, sizeof(*sp->dirty));
	}
	sp->dirty[sp->dirty_n++] = (uint32_t)chunk;
}

void space_commit(struct store *s, uint64_t loc, bool on)
{
	struct space *sp = &s->space;
	const uint64_t page = data_page_of(s, loc);

	if (page >= sp->pages)
		return;
	if (on)
		*committed_word(sp, page) |= bit_of(page);
	else
		*committed_word(sp, page) &= ~bit_of(page);
	note_dirty(sp, page / SPACE_CHUNK_PAGES);
}

bool space_committed(const struct store *s, uint64_t loc)
{
	const uint64_t page = data_page_of(s, loc);

	return page < s->space.pages && *committed_word(&s->space, page) & bit_of(page);
}

bool space_has_run(struct store *s, uint32_t pages)
{
	uint64_t page;

	return runs_find(s, pages, &page) == pages;
}

/* The lowest place that fits: space written before needs no work of the file system at the next sync, and
 * single pages fill the holes, which leaves the long runs to large writes. */
uint32_t space_alloc(struct store *s, uint32_t want, uint64_t *loc)
{
	struct space *sp = &s->space;
	uint64_t page;
	uint32_t got;

	CHECK(want > 0);
	got = runs_find(s, want, &page);
	if (!got)
		return 0;
	got = (uint32_t)MIN((uint64_t)got, data_file_end(s, page) - page);
	*loc = data_loc_of(s, page);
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

	memset(committed_word(sp, from), 0, SPACE_CHUNK_PAGES / 8);
	for (uint64_t i = from; i < end; i++)
		*committed_word(sp, i) |= bit_of(i);
	note_dirty(sp, c);
	sp->lost += end - from;
}

int space_load_bits(struct store *s, uint64_t first, uint64_t end)
{
	struct space *sp = &s->space;

	for (uint64_t c = first; c < end; c++) {
		int rc = format_get_chunk(s->kv, c, committed_word(sp, c * SPACE_CHUNK_PAGES));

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

/* With the first tables that may refer to the new pages, so that a start notices if those are gone. */
static int save_size(struct store *s)
{
	struct superblock sb;
	const int rc = format_get_super(s->kv, &sb);

	if (rc < 0)
		return rc;
	s->space.pages_saved = s->space.pages;
	sb.data_bytes = s->space.pages * PAGE_BYTES;
	return format_put_super(s->kv, &sb);
}

int space_save(struct store *s)
{
	struct space *sp = &s->space;

	for (size_t i = 0; i < sp->dirty_n; i++) {
		const uint64_t c = sp->dirty[i];
		const int rc = format_put_chunk(s->kv, c, committed_word(sp, c * SPACE_CHUNK_PAGES));

		if (rc < 0)
			return rc;
		sp->segments[c / SEGMENT_CHUNKS]->dirty[c % SEGMENT_CHUNKS] = false;
	}
	sp->dirty_n = 0;
	return sp->pages_saved == sp->pages ? 0 : save_size(s);
}

void space_use_committed(struct store *s)
{
	struct space *sp = &s->space;

	sp->free = sp->pages;
	sp->reserved = 0;
	for (uint64_t at = 0; at < sp->pages; at += 64) {
		const uint64_t exist = sp->pages - at < 64 ? bit_of(sp->pages) - 1 : UINT64_MAX;
		const uint64_t word = *committed_word(sp, at) & exist;

		*used_word(sp, at) = word;
		sp->free -= word == UINT64_MAX ? 64 : (uint64_t)__builtin_popcountll(word);
	}
	runs_measure(s);
}
