/* Finds runs of free pages without passing over all the short ones.
 *
 * Each chunk of the bitmap has a bound: no longer run begins in it. A binary tree over the segments has the
 * highest bound below each node, and so leads to the first or last chunk that may have a run of some length.
 * Freeing pages raises the bounds. Taking pages leaves them alone: a search that finds a chunk without the run
 * corrects its bound. All of this is in memory only. */
#include "core-server/store/space/bitmap.h"

#define RUN_MAX (1u << (BLOCK_SHIFT_MAX - PAGE_SHIFT)) /* longer ones count as so long */

uint64_t runs_first_page(const struct space *sp, uint64_t from, uint64_t end, bool used)
{
	for (; from < end; from = ALIGN_DOWN(from, 64) + 64) {
		const uint64_t word = (used ? *used_word(sp, from) : ~*used_word(sp, from)) >> from % 64;

		if (word)
			return MIN(end, from + (uint64_t)__builtin_ctzll(word));
	}
	return end;
}

/* Where the free pages right before `end` begin. It does not look much further than `most`. */
static uint64_t run_start(const struct space *sp, uint64_t end, uint64_t most)
{
	uint64_t at = end;

	for (; at > 0 && end - at < most; at = ALIGN_DOWN(at - 1, 64)) {
		const uint64_t word = *used_word(sp, at - 1) << (63 - (at - 1) % 64);

		if (word)
			return at - (uint64_t)__builtin_clzll(word);
	}
	return at;
}

static uint16_t bound_of(const struct space *sp, uint64_t chunk)
{
	return sp->segments[chunk / SEGMENT_CHUNKS]->longest[chunk % SEGMENT_CHUNKS];
}

static void set_node(struct space *sp, uint64_t node)
{
	sp->longest[node] = (uint16_t)MAX(sp->longest[2 * node], sp->longest[2 * node + 1]);
}

static void set_bound(struct space *sp, uint64_t chunk, uint64_t pages)
{
	struct space_segment *segment = sp->segments[chunk / SEGMENT_CHUNKS];
	uint64_t node = sp->leaves + chunk / SEGMENT_CHUNKS;
	uint16_t highest = 0;

	segment->longest[chunk % SEGMENT_CHUNKS] = (uint16_t)pages;
	for (unsigned i = 0; i < SEGMENT_CHUNKS; i++)
		highest = (uint16_t)MAX(highest, segment->longest[i]);
	if (sp->longest[node] == highest)
		return;
	sp->longest[node] = highest;
	for (node /= 2; node > 0; node /= 2)
		set_node(sp, node);
}

/* The first or last chunk whose bound is `want` or more. There must be one. */
static uint64_t find_chunk(const struct space *sp, uint32_t want, bool last)
{
	uint64_t node = 1, chunk;

	while (node < sp->leaves)
		node = 2 * node + (last ? sp->longest[2 * node + 1] >= want : sp->longest[2 * node] < want);
	chunk = (node - sp->leaves) * SEGMENT_CHUNKS + (last ? SEGMENT_CHUNKS - 1 : 0);
	while (bound_of(sp, chunk) < want)
		chunk = last ? chunk - 1 : chunk + 1;
	return chunk;
}

/* Returns `want` if such a run begins between `at` and the end of its chunk, and where the first one does. Else
 * the longest there. */
static uint32_t search_chunk(const struct space *sp, uint64_t at, uint32_t want, uint64_t *page)
{
	const uint64_t end = MIN(ALIGN_UP(at + 1, SPACE_CHUNK_PAGES), sp->pages);
	uint64_t longest = 0;

	while (longest < want && (at = runs_first_page(sp, at, end, false)) < end) {
		const uint64_t behind = runs_first_page(sp, at, MIN(at + want, sp->pages), true);

		longest = MAX(longest, behind - at);
		*page = at;
		at = behind;
	}
	return (uint32_t)longest;
}

uint32_t runs_find(struct store *s, uint32_t want, uint64_t *page)
{
	struct space *sp = &s->space;

	while ((want = MIN(want, sp->longest[1])) > 0) {
		const uint64_t chunk = find_chunk(sp, want, false);
		const uint32_t found = search_chunk(sp, chunk * SPACE_CHUNK_PAGES, want, page);

		if (found == want)
			break;
		set_bound(sp, chunk, found);
	}
	return want;
}

/* Where the last run of `least` pages that begins in the chunk ends; 0: there is none. */
static uint64_t last_run_end(const struct space *sp, uint64_t chunk, uint32_t least)
{
	const uint64_t next = (chunk + 1) * SPACE_CHUNK_PAGES;
	uint64_t end = 0, page;

	for (uint64_t at = chunk * SPACE_CHUNK_PAGES; at < next && search_chunk(sp, at, least, &page) == least;)
		at = end = runs_first_page(sp, page, MIN(next + least, sp->pages), true);
	return end;
}

uint64_t runs_find_last(struct store *s, uint32_t least, uint64_t most, uint64_t *page)
{
	struct space *sp = &s->space;

	while (sp->longest[1] >= least) {
		const uint64_t chunk = find_chunk(sp, least, true), end = last_run_end(sp, chunk, least);

		if (end > 0) {
			*page = MAX(run_start(sp, end, most), end - MIN(end, most));
			return end - *page;
		}
		set_bound(sp, chunk, search_chunk(sp, chunk * SPACE_CHUNK_PAGES, least, page));
	}
	return 0;
}

void runs_freed(struct store *s, uint64_t page, uint64_t pages)
{
	struct space *sp = &s->space;
	const uint64_t end = runs_first_page(sp, page + pages, MIN(page + pages + RUN_MAX, sp->pages), true);

	for (uint64_t at = run_start(sp, page, RUN_MAX); at < page + pages;
	     at = ALIGN_UP(at + 1, SPACE_CHUNK_PAGES)) {
		const uint64_t chunk = at / SPACE_CHUNK_PAGES, run = MIN(end - at, RUN_MAX);

		if (run > bound_of(sp, chunk))
			set_bound(sp, chunk, run);
	}
}

/* The tree has four bytes for each GiB, and is made anew only when it doubles. */
void runs_grown(struct store *s, uint64_t from)
{
	struct space *sp = &s->space;
	uint16_t *old = sp->longest;
	const uint64_t old_leaves = sp->leaves;

	while (!sp->leaves || sp->leaves < sp->segments_n)
		sp->leaves = MAX(2 * sp->leaves, 1);
	if (sp->leaves > old_leaves) {
		sp->longest = mem_new_array(2 * sp->leaves, sizeof(*sp->longest));
		for (uint64_t i = 0; i < old_leaves; i++)
			sp->longest[sp->leaves + i] = old[old_leaves + i];
		for (uint64_t node = sp->leaves - 1; node > 0; node--)
			set_node(sp, node);
		mem_free(old);
	}
	runs_freed(s, from, sp->pages - from);
}

void runs_measure(struct store *s)
{
	struct space *sp = &s->space;
	uint64_t page;

	for (uint64_t at = 0; at < sp->pages; at += SPACE_CHUNK_PAGES)
		set_bound(sp, at / SPACE_CHUNK_PAGES, search_chunk(sp, at, RUN_MAX, &page));
}
