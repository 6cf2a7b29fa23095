/* Finds runs of free pages without passing over all the short ones.
 *
 * Each chunk of the bitmap has a bound: no longer run begins in it. A binary tree over the chunks has the
 * highest bound below each node, and so leads to the first chunk that may have a run of some length. Freeing
 * pages raises the bounds. Taking pages leaves them alone: a search that finds a chunk without the run corrects
 * its bound. All of this is in memory only. */
#include "core-server/store/format/format.h"

#define RUN_MAX (1u << (BLOCK_SHIFT_MAX - PAGE_SHIFT)) /* longer ones count as so long */

/* The first page in [from, end) that is used, or free; else `end`. */
static uint64_t first_page(const struct space *sp, uint64_t from, uint64_t end, bool used)
{
	for (; from < end; from = ALIGN_DOWN(from, 64) + 64) {
		const uint64_t word = (used ? sp->used[from / 64] : ~sp->used[from / 64]) >> from % 64;

		if (word)
			return MIN(end, from + (uint64_t)__builtin_ctzll(word));
	}
	return end;
}

/* Where the free pages right before `end` begin. It does not look much further than RUN_MAX. */
static uint64_t run_start(const struct space *sp, uint64_t end)
{
	uint64_t at = end;

	for (; at > 0 && end - at < RUN_MAX; at = ALIGN_DOWN(at - 1, 64)) {
		const uint64_t word = sp->used[(at - 1) / 64] << (63 - (at - 1) % 64);

		if (word)
			return at - (uint64_t)__builtin_clzll(word);
	}
	return at;
}

static void set_bound(struct space *sp, uint64_t chunk, uint64_t pages)
{
	uint64_t node = sp->leaves + chunk;

	sp->longest[node] = (uint16_t)pages;
	for (node /= 2; node > 0; node /= 2)
		sp->longest[node] = (uint16_t)MAX(sp->longest[2 * node], sp->longest[2 * node + 1]);
}

/* Returns `want` if such a run begins in the chunk, and where the first one does. Else the chunk's longest. */
static uint32_t search_chunk(const struct space *sp, uint64_t chunk, uint32_t want, uint64_t *loc)
{
	const uint64_t end = MIN((chunk + 1) * SPACE_CHUNK_PAGES, sp->pages);
	uint64_t at = chunk * SPACE_CHUNK_PAGES, longest = 0;

	while (longest < want && (at = first_page(sp, at, end, false)) < end) {
		const uint64_t behind = first_page(sp, at, MIN(at + want, sp->pages), true);

		longest = MAX(longest, behind - at);
		*loc = at;
		at = behind;
	}
	return (uint32_t)longest;
}

uint32_t runs_find(struct store *s, uint32_t want, uint64_t *loc)
{
	struct space *sp = &s->space;

	while ((want = MIN(want, sp->longest[1])) > 0) {
		uint64_t node = 1;
		uint32_t found;

		while (node < sp->leaves)
			node = 2 * node + (sp->longest[2 * node] < want);
		found = search_chunk(sp, node - sp->leaves, want, loc);
		if (found == want)
			break;
		set_bound(sp, node - sp->leaves, found);
	}
	return want;
}

void runs_freed(struct store *s, uint64_t loc, uint64_t pages)
{
	struct space *sp = &s->space;
	const uint64_t end = first_page(sp, loc + pages, MIN(loc + pages + RUN_MAX, sp->pages), true);

	for (uint64_t at = run_start(sp, loc); at < loc + pages; at = ALIGN_UP(at + 1, SPACE_CHUNK_PAGES)) {
		const uint64_t chunk = at / SPACE_CHUNK_PAGES, run = MIN(end - at, RUN_MAX);

		if (run > sp->longest[sp->leaves + chunk])
			set_bound(sp, chunk, run);
	}
}

void runs_grown(struct store *s, uint64_t from)
{
	struct space *sp = &s->space;
	uint16_t *old = sp->longest;
	const uint64_t old_leaves = sp->leaves;

	while (!sp->leaves || sp->leaves * SPACE_CHUNK_PAGES < sp->pages)
		sp->leaves = MAX(2 * sp->leaves, 1);
	if (sp->leaves > old_leaves) {
		sp->longest = mem_new_array(2 * sp->leaves, sizeof(*sp->longest));
		for (uint64_t chunk = 0; chunk < old_leaves; chunk++)
			set_bound(sp, chunk, old[old_leaves + chunk]);
		mem_free(old);
	}
	runs_freed(s, from, sp->pages - from);
}

void runs_measure(struct store *s)
{
	struct space *sp = &s->space;
	uint64_t loc;

	for (uint64_t chunk = 0; chunk * SPACE_CHUNK_PAGES < sp->pages; chunk++)
		set_bound(sp, chunk, search_chunk(sp, chunk, RUN_MAX, &loc));
}
