/* A durable change becomes the state that reads see; at replay, the same from the journal. Changes
 * are absolute (whole pages, versions, records), so applying one again, on top of a newer state in
 * the kv, and then all that follow it, ends in the same state: checkpoints need no quiet moment. */
#include "core-server/store/state.h"

#include "common/base/trace.h"

#define BLOCKS_COUNTED 512u /* of a deleted file: a millisecond */

static void drop_overlay(struct store *s, struct leaf *l, unsigned i)
{
	if (!l->overlay || !l->overlay->buf[i])
		return;
	jbuf_put(l->overlay->buf[i]);
	l->overlay->buf[i] = NULL;
	l->overlay->mask &= ~(1ull << i);
	if (l->loc[i] == LOC_NONE)
		space_unreserve(s, 1);
}

static void set_overlay(struct store *s, struct leaf *l, unsigned i, struct jbuf *buf, uint8_t *page)
{
	drop_overlay(s, l, i);
	if (!l->overlay)
		l->overlay = mem_new(sizeof(*l->overlay));
	jbuf_get(buf);
	l->overlay->buf[i] = buf;
	l->overlay->page[i] = page;
	l->overlay->mask |= 1ull << i;
	if (l->loc[i] == LOC_NONE)
		space_reserve_page(s);
}

static void set_loc(struct store *s, struct leaf *l, unsigned i, uint32_t loc)
{
	if (loc_real(l->loc[i]) && l->loc[i] != loc)
		space_supersede(s, l->loc[i]);
	l->loc[i] = loc;
}

static uint32_t new_loc(const struct run *run, uint32_t n)
{
	if (run->kind == RUN_EXTENT)
		return run->loc + n;
	return run->kind == RUN_LOST ? LOC_LOST : LOC_NONE;
}

static void apply_runs(struct store *s, struct blk *b, const struct change *c, struct jbuf *buf,
                       uint8_t *pages)
{
	unsigned k = 0;

	for (unsigned r = 0; r < c->runs_n; r++) {
		const struct run *run = &c->runs[r];

		for (uint32_t n = 0; n < run->pages; n++) {
			uint32_t page = run->first + n;
			struct leaf *l = index_leaf(s, b, page / LEAF_PAGES, true);
			unsigned i = page % LEAF_PAGES;

			if (!l)
				return; /* its table is damaged, and so is the block now */
			b->pages -= (uint32_t)(l->present >> i & 1);
			l->present &= ~(1ull << i);
			if (run->kind == RUN_JOURNAL) {
				if (l->loc[i] == LOC_LOST)
					l->loc[i] = LOC_NONE;
				set_overlay(s, l, i, buf, pages);
				pages += PAGE_BYTES;
			} else {
				drop_overlay(s, l, i);
				set_loc(s, l, i, new_loc(run, n));
			}
			if (run->kind != RUN_ZERO) {
				l->present |= 1ull << i;
				l->sum[i] = c->sums[k++];
				b->pages++;
			}
			index_dirty(s, b, page / LEAF_PAGES);
		}
	}
}

static void end_exception(struct store *s, struct file *f, uint64_t block)
{
	unsigned i = 0;

	while (i < f->rec.exceptions && f->rec.exception[i] != block)
		i++;
	if (i == f->rec.exceptions)
		return;
	memmove(f->rec.exception + i, f->rec.exception + i + 1, (f->rec.exceptions - i - 1) * 8);
	f->rec.exceptions--;
	index_dirty_file(s, f);
}

static void raise_file(struct store *s, struct file *f, const struct change *c)
{
	bool new = !f->exists;

	f->exists = true;
	if (!new && c->seal <= f->rec.seal && (f->rec.map || !c->map))
		return;
	f->rec.seal = MAX(f->rec.seal, c->seal);
	if (!f->rec.map)
		f->rec.map = c->map;
	index_dirty_file(s, f);
}

static void raise_all(struct store *s, struct file *f, const struct change *c)
{
	struct store_all all = {{c->version.epoch, c->all - 1}, c->map};

	if (!c->all || (f->all.map == all.map && version_cmp(f->all.version, all.version) >= 0))
		return;
	f->all = all;
	f->all_loaded = true;
	index_dirty_file(s, f);
}

static void apply_block(struct store *s, const struct change *c, struct jbuf *buf, uint8_t *pages)
{
	struct blk *b = index_blk(s, c->file, c->block);

	b->refs++;
	raise_file(s, b->file, c);
	raise_all(s, b->file, c);
	if (c->shift)
		index_set_shift(s, b, c->shift);
	if (c->repairs && b->damaged) {
		b->damaged = false;
		for (unsigned i = 0; i < b->leaves_n; i++)
			(void)index_leaf_new(s, b, i);
	}
	if (!b->damaged) {
		b->exists = true;
		apply_runs(s, b, c, buf, pages);
	}
	if (!b->damaged) {
		b->version = c->version;
		if (c->op == STORE_INSTALL)
			b->closed = c->closed;
	}
	if (c->op == STORE_INSTALL) {
		end_exception(s, b->file, c->block);
		if (b->file->rec.tidy)
			index_dirty_file(s, b->file);
		b->file->rec.tidy = false;
	}
	index_dirty_head(s, b);
	b->refs--;
}

static void forget_pages(struct store *s, struct blk *b)
{
	b->damaged = false;
	for (unsigned i = 0; i < b->leaves_n; i++) {
		(void)index_leaf_new(s, b, i);
		index_dirty(s, b, i);
	}
}

static void apply_drop(struct store *s, file_id_t file, uint64_t block)
{
	struct blk *b = index_blk(s, file, block);
	struct run all = {.pages = (uint16_t)(b->shift ? blk_pages(b) : 0), .kind = RUN_ZERO};

	b->refs++;
	if (!b->damaged)
		apply_runs(s, b, &(struct change){.runs = &all, .runs_n = 1}, NULL, NULL);
	if (b->damaged) /* also if the damage was found by this call */
		forget_pages(s, b);
	b->version = VERSION_NONE;
	b->closed = 0;
	b->exists = false;
	if (!b->in_kv)
		index_fresh_del(b->file->fresh, &b->file->fresh_n, block);
	index_dirty_head(s, b);
	b->refs--;
}

static void apply_file(struct store *s, const struct change *c)
{
	struct file *f = index_file(s, c->file);
	/* Never goes back; a record lost to damage stands at UINT64_MAX until it is replaced. */
	uint64_t seal = MAX(f->exists && f->rec.seal != UINT64_MAX ? f->rec.seal : 0, c->record.seal);
	bool damaged = f->exists && f->rec.damaged && !c->record.complete;

	mem_free(f->rec.exception);
	f->rec = c->record;
	f->rec.exception = mem_dup(c->record.exception, (size_t)c->record.exceptions * 8);
	f->rec.seal = seal;
	f->rec.damaged = damaged;
	f->exists = true;
	index_dirty_file(s, f);
}

/* Pages of the file, as far as they have to be counted. */
static uint64_t some_pages(struct store *s, file_id_t file)
{
	struct store_block at;
	uint64_t pages = 0, from = 0, block;

	for (unsigned n = 0; n < BLOCKS_COUNTED && pages < MUCH_DELETED; n++) {
		if (!store_next_block(s, file, from, &block, &at))
			break;
		pages += at.pages;
		if (block == BLOCK_ATTR)
			break;
		from = block + 1;
	}
	return pages;
}

static void apply_delete(struct store *s, file_id_t file, bool noted)
{
	struct file *f;

	if (!s->replay)
		space_note_deleted(s, some_pages(s, file));
	f = index_file(s, file);
	index_forget_blocks(s, f);
	mem_free(f->rec.exception);
	f->rec = (struct store_file){0};
	if (!f->in_kv)
		index_fresh_del(s->index.fresh_files, &s->index.fresh_n, f->id);
	f->exists = f->in_kv = false;
	f->all = (struct store_all){0};
	f->all_loaded = true;
	s->index.kv_dead += !f->kv_dead;
	f->kv_dead = true;
	f->note_deleted |= noted;
	index_dirty_file(s, f);
}

void apply_change(struct store *s, const struct change *c, struct jbuf *buf, uint8_t *pages)
{
	switch (c->op) {
	case STORE_WRITE:
	case STORE_INSTALL:
		apply_block(s, c, buf, pages);
		break;
	case STORE_FILE:
		apply_file(s, c);
		break;
	case STORE_DELETE:
		apply_delete(s, c->file, c->block == STORE_DELETE_NOTED);
		break;
	case STORE_DROP:
		apply_drop(s, c->file, c->block);
		break;
	}
	if (!s->index.dirty_since)
		s->index.dirty_since = s->config.now(s->config.ctx);
}

void apply_damage(struct store *s, const struct footprint *fp)
{
	struct file *f = index_file(s, fp->file);

	TRACE("store.damaged.record op file block", fp->op, fp->file, fp->block, 0);
	switch (fp->op) {
	case STORE_WRITE:
	case STORE_INSTALL:
		f->rec.seal = MAX(f->rec.seal, fp->seal);
		f->rec.complete = f->rec.tidy = false;
		f->exists = true;
		index_dirty_file(s, f);
		index_damage(s, index_blk(s, fp->file, fp->block));
		break;
	case STORE_FILE:
		index_damage_file(s, f, fp->seal);
		break;
	case STORE_DELETE:
		apply_delete(s, fp->file, fp->block == STORE_DELETE_NOTED); /* all there was to know */
		break;
	case STORE_DROP:
		apply_drop(s, fp->file, fp->block);
		break;
	}
}
