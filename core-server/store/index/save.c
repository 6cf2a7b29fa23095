/* What a checkpoint writes into the kv, as much at a time as a transaction may hold: deleted files go, changed
 * blocks come with their page tables and the allocator's bits, then files.
 *
 * A large deleted file has more page tables than may be removed before the journal is cut: writers need
 * it. The rest waits for the next checkpoint, and a record in the kv says what the journal said. */
#include "core-server/store/format/format.h"

#define TURN_MAX (20 * NSEC_MSEC)

/* A page of the index that is not in memory, and was not prefetched, makes the loop wait for the disk. So a
 * transaction also ends when it has taken long. */
static bool late(const struct store *s, const struct index_cursor *m)
{
	return s->config.now(s->config.ctx) - m->began >= TURN_MAX;
}

static uint64_t place_at(const struct leaf *l, unsigned p)
{
	return l->present >> p & 1 && loc_real(l->loc[p]) ? l->loc[p] : LOC_NONE;
}

/* The kv may already have what follows a file's deletion in the journal: a block with the same number that
 * was written again. Large writes then use the same places. */
static bool made_anew(struct store *s, const struct block_key *k, unsigned i, unsigned p, uint64_t loc)
{
	struct blk *b;

	HASH_FIND(hh, s->index.blks, k, sizeof(*k), b);
	if (!b || i >= b->leaves_n)
		return false;
	for (unsigned t = 0; t < b->tables_n; t++)
		if (b->tables[t]->id.leaf == i && place_at(&b->tables[t]->leaf, p) == loc)
			return true;
	return b->leaves[i] && place_at(b->leaves[i], p) == loc;
}

/* What the kv has; empty if that is damaged. */
static int old_table(struct store *s, const struct block_key *k, struct table_id id, struct leaf *out)
{
	int rc;

	memset(out, 0, sizeof(*out));
	rc = id.keep ? format_get_retained(s->kv, k, id, out) : format_get_leaf(s->kv, k, id.leaf, out);
	if (rc < 0)
		out->present = 0;
	return rc == -ENOENT || rc == ERR_CORRUPT ? 0 : rc;
}

/* Of a deleted file. Its pages are freed with this checkpoint. */
static int remove_table(struct store *s, const struct block_key *k, struct table_id id)
{
	struct leaf old;
	const int rc = old_table(s, k, id, &old);

	if (rc < 0)
		return rc;
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		const uint64_t was = place_at(&old, p);

		if (was == LOC_NONE)
			continue;
		space_commit(s, was, false);
		if (!made_anew(s, k, id.leaf, p, was))
			space_give_back(s, was, 1);
	}
	if (!id.keep)
		return format_del_leaf(s->kv, k, id.leaf);
	s->index.retained_saved -= __builtin_popcountll(old.present);
	return format_del_retained(s->kv, k, id);
}

/* Removes what the kv has of a deleted file, some of it. 1: more is left. Each search begins at the last find:
 * one from the file's first key steps over all that this transaction has deleted. */
static int remove_file(struct store *s, const struct index_cursor *m, struct file *f, unsigned *budget)
{
	struct block_key k = {.file = f->id};
	struct table_id id = {0};
	unsigned i = 0;
	int rc = f->note_deleted ? format_put_deleted(s->kv, f->id) : 0;

	if (rc < 0)
		return rc;
	f->note_deleted = false;
	while (*budget && format_next_leaf(s->kv, &k, &i)) {
		*budget = late(s, m) ? 0 : *budget - 1;
		rc = remove_table(s, &k, (struct table_id){i, 0});
		if (rc < 0)
			return rc;
	}
	k.block = 0;
	while (*budget && format_next_retained(s->kv, &k, &id, true)) {
		*budget = late(s, m) ? 0 : *budget - 1;
		rc = remove_table(s, &k, id);
		if (rc < 0)
			return rc;
	}
	k.block = 0;
	while (*budget && format_next_blk(s->kv, f->id, k.block, &k.block)) {
		*budget = late(s, m) ? 0 : *budget - 1;
		rc = format_del_blk(s->kv, &k);
		if (rc < 0)
			return rc;
	}
	if (!*budget)
		return 1;
	f->kv_dead = false;
	s->index.kv_dead--;
	rc = format_del_dead(s->kv, f->id);
	if (rc == 0)
		rc = format_del_all(s->kv, f->id);
	if (rc == 0)
		rc = format_del_pins(s->kv, f->id);
	return rc < 0 ? rc : format_del_file(s->kv, f->id);
}

/* A file that exists again cannot be left to the next checkpoint, as its new records would replace the old
 * ones. */
bool index_leaves_removal(const struct store *s, const struct index_cursor *m, const struct file *f)
{
	return m->removing >= s->config.remove_commits && !f->exists;
}

/* 1: another transaction is needed. */
static int remove_files(struct store *s, struct index_cursor *m, unsigned *budget)
{
	int rc;

	for (struct file *f = s->index.kv_dead ? s->index.cut_files : NULL; f; f = f->cnext) {
		bool leave = index_leaves_removal(s, m, f);
		unsigned all = *budget, some = leave ? MIN(all, REMOVE_LEAST) : all;

		if (!f->kv_dead || f->cut_removed)
			continue;
		if (!all || !m->allowed.removals)
			return 1;
		m->allowed.removals--;
		*budget = some;
		rc = remove_file(s, m, f, budget);
		*budget += all - some;
		if (rc > 0) {
			m->removing += !leave;
			m->left |= leave;
			rc = format_put_dead(s->kv, f->id);
			if (!rc && !leave)
				return 1;
		}
		if (rc < 0)
			return rc;
		f->cut_removed = true;
	}
	return 0;
}

static unsigned unplaced(const struct leaf *l)
{
	unsigned n = 0;

	for (unsigned p = 0; p < LEAF_PAGES; p++)
		n += (l->present >> p & 1) && l->loc[p] == LOC_NONE;
	return n;
}

/* Places that leave the tables of a block in the kv, and that enter them. */
struct moves {
	struct grains gone, come;
};

static int replace_table(struct store *s, const struct blk *b, struct table_id id, const struct leaf *new,
                         struct moves *m)
{
	struct leaf old;
	const int rc = old_table(s, &b->key, id, &old);

	if (rc < 0)
		return rc;
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		const uint64_t was = place_at(&old, p), is = new ? place_at(new, p) : LOC_NONE;

		if (was != is && was != LOC_NONE)
			grains_add(&m->gone, was, 1);
		if (was != is && is != LOC_NONE)
			grains_add(&m->come, is, 1);
	}
	if (!id.keep)
		return format_put_leaf(s->kv, &b->key, id.leaf, new);
	return new ? format_put_retained(s->kv, &b->key, id, new) : format_del_retained(s->kv, &b->key, id);
}

static void commit_all(struct store *s, const struct grains *g, bool on)
{
	for (size_t i = 0; i < g->n; i++)
		for (uint64_t p = 0; p < g->v[i].pages; p++)
			space_commit(s, g->v[i].loc + p, on);
}

/* Trap S2: a place is freed with this checkpoint only if no other table of the block has got it. */
static void settle(struct store *s, const struct moves *m)
{
	commit_all(s, &m->gone, false);
	commit_all(s, &m->come, true);
	for (size_t i = 0; i < m->gone.n; i++) {
		for (uint64_t p = 0; p < m->gone.v[i].pages; p++) {
			if (space_committed(s, m->gone.v[i].loc + p))
				continue;
			space_give_back(s, m->gone.v[i].loc + p, 1);
			space_cut_found(s);
		}
	}
}

/* All page tables that differ from the kv's, those dirtied after the cut too, so that the numbers of pages in
 * `rec` are those of the tables. */
static int put_tables(struct store *s, const struct blk *b, struct blk *out, unsigned *budget)
{
	struct block_key key = b->key;
	struct table_id id = {0};
	struct moves m = {0};
	int rc = 0;

	while (!rc && b->retained_dead && format_next_retained(s->kv, &key, &id, false)) {
		*budget -= *budget > 1;
		rc = replace_table(s, b, id, NULL, &m);
	}
	for (unsigned i = 0; !rc && i < b->tables_n; i++) {
		out->retained -= unplaced(&b->tables[i]->leaf);
		*budget -= *budget > 1;
		rc = replace_table(s, b, b->tables[i]->id, &b->tables[i]->leaf, &m);
	}
	for (unsigned i = 0; !rc && i < b->leaves_n; i++) {
		if (!((b->dirty_leaves | b->cut_leaves) >> i & 1))
			continue;
		out->pages -= unplaced(b->leaves[i]);
		*budget -= *budget > 1;
		rc = replace_table(s, b, (struct table_id){i, 0}, b->leaves[i], &m);
	}
	if (!rc)
		settle(s, &m);
	mem_free(m.gone.v);
	mem_free(m.come.v);
	return rc;
}

static int put_blk(struct store *s, struct blk *b, unsigned *budget)
{
	struct blk rec = *b;
	int64_t more;
	int rc;

	if (b->file->kv_dead)
		return 0;
	rc = put_tables(s, b, &rec, budget);
	if (rc < 0)
		return rc;
	more = (int64_t)rec.retained - b->retained_saved;
	s->index.retained_saved += more;
	s->index.retained_unsaved -= more;
	b->retained_saved = rec.retained;
	b->retained_dead = false;
	if (!b->exists) { /* dropped, or never there */
		rc = b->in_kv ? format_del_blk(s->kv, &b->key) : 0;
		b->in_kv = false;
		return rc;
	}
	rc = format_put_blk(s->kv, &rec);
	b->in_kv = true;
	index_fresh_del(b->file->fresh, &b->file->fresh_n, b->key.block);
	return rc;
}

static int put_file(struct store *s, struct file *f)
{
	int rc = 0;

	if (f->kv_dead)
		return 0;
	if (!f->exists)
		return format_del_file(s->kv, f->id);
	f->in_kv = true;
	index_fresh_del(s->index.fresh_files, &s->index.fresh_n, f->id);
	if (f->all.version.epoch)
		rc = format_put_all(s->kv, f->id, &f->all);
	if (rc == 0 && f->pins_new)
		rc = format_put_pins(s->kv, f->id, &f->pins);
	f->pins_new = false;
	return rc < 0 ? rc : format_put_file(s->kv, f->id, &f->rec);
}

static int save_some(struct store *s, struct index_cursor *m, bool *done)
{
	unsigned budget = s->config.commit_tables;
	int rc;

	m->began = s->config.now(s->config.ctx);
	rc = remove_files(s, m, &budget);
	if (rc)
		return rc < 0 ? rc : 0;
	for (; m->blk && budget > 1 && m->allowed.blks && !rc; m->blk = m->blk->cnext) {
		m->allowed.blks--;
		rc = put_blk(s, m->blk, &budget);
		if (late(s, m))
			budget = 0;
	}
	for (; !rc && !m->blk && m->file && budget > 1 && m->allowed.files; m->file = m->file->cnext) {
		m->allowed.files--;
		budget--;
		rc = put_file(s, m->file);
	}
	*done = !rc && !m->blk && !m->file;
	return rc;
}

int index_save_some(struct store *s, struct index_cursor *m, bool *done)
{
	const int64_t before = s->index.retained_saved;
	const int rc = save_some(s, m, done);

	if (rc < 0 || s->index.retained_saved == before)
		return rc;
	s->index.retained_saved = MAX(s->index.retained_saved, 0); /* a damaged record may have misled it */
	return format_put_retained_pages(s->kv, (uint64_t)s->index.retained_saved);
}
