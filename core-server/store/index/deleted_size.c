/* Counts the pages of a deleted file, as far as that decides whether a checkpoint comes soon to free them. With
 * a cold index they are counted when their records have been prefetched, which stay in the kv until then. */
#include "core-server/store/format/fetch_jobs.h"
#include "core-server/store/format/format.h"

#define BLOCKS_COUNTED 512u /* a millisecond */
#define UNCOUNTED_MAX 1024u /* further files wait for the usual checkpoint */

static uint64_t some_pages(struct store *s, file_id_t file)
{
	struct store_block at;
	uint64_t pages = 0, from = 0, block;

	for (unsigned n = 0; n < BLOCKS_COUNTED && pages < MUCH_DELETED; n++) {
		if (!store_next_block(s, file, from, &block, &at))
			break;
		pages += at.pages + at.retained;
		if (block == BLOCK_ATTR)
			break;
		from = block + 1;
	}
	return pages;
}

struct page_count {
	uint64_t pages;
	unsigned blocks;
};

static bool count_block(void *ctx, const struct blk *b)
{
	struct page_count *count = ctx;

	count->pages += b->pages + b->retained;
	return ++count->blocks < BLOCKS_COUNTED && count->pages < MUCH_DELETED;
}

static void on_fetched(struct kv_fetch *fetch)
{
	struct store *s = container_of(fetch, struct store, index.uncounted.fetch);

	for (size_t i = 0; i < s->index.uncounted.n; i++) {
		struct page_count count = {0};

		if (format_walk_blks(s->kv, s->index.uncounted.files[i], 0, count_block, &count) == 0)
			space_note_deleted(s, count.pages);
	}
	s->index.uncounted.n = 0;
}

void index_count_deleted(struct store *s, file_id_t file)
{
	struct uncounted_files *u = &s->index.uncounted;
	const struct file *f;
	const struct blk *b;

	if (!kv_is_cold(s->kv)) {
		space_note_deleted(s, some_pages(s, file));
		return;
	}
	f = index_file(s, file);
	DL_FOREACH2(f->blks, b, fnext)
		if (!b->in_kv)
			space_note_deleted(s, b->pages + b->retained);
	if (!f->in_kv || u->n == UNCOUNTED_MAX)
		return;
	index_fresh_add(&u->files, &u->n, &u->max, file);
	u->fetch.priority = PRIORITY_BACKGROUND;
	u->fetch.done = on_fetched;
	fetch_block_walk(s->kv, &u->fetch, (struct block_key){file, 0}, BLOCK_ATTR, BLOCKS_COUNTED);
}
