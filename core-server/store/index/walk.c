/* A walk over the block records of a file. The first are looked up one by one, as most files have few. The rest
 * is read straight from the kv, or taken from memory if a checkpoint has yet to write it there. */
#include "core-server/store/format/format.h"

#include <stdlib.h>

#define ONE_BY_ONE 300

struct walk {
	struct blk **newer;  /* not in the kv as they are, ascending */
	size_t n, max, at;
	uint64_t last;
	store_each_block *each;
	void *ctx;
	bool ended;
};

static bool tell(struct walk *w, const struct blk *b)
{
	struct store_block at = blk_told(b);

	w->ended = w->ended || b->key.block > w->last || !w->each(w->ctx, b->key.block, &at);
	return !w->ended;
}

/* Those below `block`, or all. */
static void tell_newer(struct walk *w, uint64_t block, bool all)
{
	for (; !w->ended && w->at < w->n && (all || w->newer[w->at]->key.block < block); w->at++)
		if (w->newer[w->at]->exists)
			(void)tell(w, w->newer[w->at]);
}

static bool on_record(void *ctx, const struct blk *b)
{
	struct walk *w = ctx;

	tell_newer(w, b->key.block, false);
	if (w->at < w->n && w->newer[w->at]->key.block == b->key.block)
		return !w->ended;
	return !w->ended && tell(w, b);
}

static void add(struct walk *w, struct blk *b, const struct file *f, uint64_t first)
{
	if (b->file != f || b->key.block < first || b->key.block > w->last)
		return;
	if (w->n == w->max) {
		w->max = w->max ? 2 * w->max : 64;
		w->newer = mem_resize(w->newer, w->max, sizeof(struct blk *));
	}
	w->newer[w->n++] = b;
}

static int by_number(const void *a, const void *b)
{
	uint64_t x = (*(struct blk *const *)a)->key.block, y = (*(struct blk *const *)b)->key.block;

	return x < y ? -1 : x > y;
}

/* False: that was all. */
static bool walk_first(struct store *s, file_id_t file, uint64_t *first, struct walk *w)
{
	struct store_block at;
	uint64_t block;

	for (unsigned n = 0; n < ONE_BY_ONE; n++) {
		if (!store_next_block(s, file, *first, &block, &at) || block > w->last)
			return false;
		if (!w->each(w->ctx, block, &at) || block == w->last)
			return false;
		*first = block + 1;
	}
	return true;
}

void store_walk_blocks(struct store *s, file_id_t file, uint64_t first, uint64_t last, store_each_block *each,
                       void *ctx)
{
	struct walk w = {.last = last, .each = each, .ctx = ctx};
	struct file *f;
	struct blk *b;
	int rc = 0;

	if (!walk_first(s, file, &first, &w))
		return;
	index_trim(s);
	f = index_file(s, file);
	DL_FOREACH2(s->index.dirty_blks, b, dnext)
		add(&w, b, f, first);
	DL_FOREACH2(s->index.cut_blks, b, cnext)
		if (!b->dirty)
			add(&w, b, f, first);
	if (w.n > 1)
		qsort(w.newer, w.n, sizeof(*w.newer), by_number);
	if (!f->kv_dead)
		rc = format_walk_blks(s->kv, file, first, on_record, &w);
	if (rc < 0)
		store_fail(s, rc, "reading the blocks of file %" PRIu64 " failed: %s", file, err_text(rc));
	tell_newer(&w, 0, true);
	mem_free(w.newer);
}
