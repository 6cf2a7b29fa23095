/* What a checkpoint changes in the cache. At its cut the dirty lists become the cut lists: from there on
 * changes dirty things for the next one. */
#include "core-server/store/state.h"

void index_cut(struct store *s, struct index_cursor *cursor)
{
	struct blk *b;
	struct file *f;

	s->index.dirty_since = 0;
	while ((f = s->index.dirty_files) != NULL) {
		DL_DELETE2(s->index.dirty_files, f, dprev, dnext);
		DL_APPEND2(s->index.cut_files, f, cprev, cnext);
		f->dirty = false;
		f->cut = true;
	}
	while ((b = s->index.dirty_blks) != NULL) {
		DL_DELETE2(s->index.dirty_blks, b, dprev, dnext);
		DL_APPEND2(s->index.cut_blks, b, cprev, cnext);
		b->dirty = false;
		b->cut = true;
		b->cut_leaves = b->dirty_leaves;
		b->dirty_leaves = 0;
		for (unsigned i = 0; i < b->tables_n; i++)
			b->tables[i]->dirty = false;
	}
	*cursor = (struct index_cursor){.blk = s->index.cut_blks, .file = s->index.cut_files};
}

static struct leaf *table_of(const struct home_page *it)
{
	return index_table(it->blk, (struct table_id){it->page / LEAF_PAGES, it->keep});
}

void index_place_page(const struct home_page *it)
{
	struct leaf *l = table_of(it);

	l->loc[it->page % LEAF_PAGES] = it->loc;
}

void index_page_written(const struct home_page *it)
{
	struct leaf *l = table_of(it);
	unsigned i = it->page % LEAF_PAGES;

	if (l && l->overlay && l->overlay->buf[i] == it->buf && l->overlay->page[i] == it->mem &&
	    l->loc[i] == it->loc) {
		jbuf_put(it->buf);
		l->overlay->buf[i] = NULL;
		l->overlay->mask &= ~(1ull << i);
		if (!l->overlay->mask) {
			mem_free(l->overlay);
			l->overlay = NULL;
		}
	}
}

void index_cut_done(struct store *s)
{
	struct blk *b;
	struct file *f;

	while ((b = s->index.cut_blks) != NULL) {
		uint64_t clean = (uint64_t)__builtin_popcountll(b->cut_leaves & ~b->dirty_leaves) * LEAF_COST;

		DL_DELETE2(s->index.cut_blks, b, cprev, cnext);
		CHECK(s->index.dirty_bytes >= clean);
		s->index.dirty_bytes -= clean;
		b->cut = false;
		b->cut_leaves = 0;
		retained_uncache(s, b, false);
	}
	while ((f = s->index.cut_files) != NULL) {
		DL_DELETE2(s->index.cut_files, f, cprev, cnext);
		f->cut = f->cut_removed = false;
		if (f->kv_dead)
			index_dirty_file(s, f);
	}
}
