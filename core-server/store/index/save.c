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

/* What the kv has. No page is freed on the word of a table that is damaged, or that lacks the checksum which
 * is expected: such a one counts as empty. `expected` NULL: nothing is known of it, or it has been checked. */
static int old_table(struct store *s, const struct block_key *k, struct table_id id, const uint32_t *expected,
                     struct leaf *out)
{
	int rc;

	memset(out, 0, sizeof(*out));
	rc = expected ? table_get_checked(s, k, id, *expected, out) : format_get_table(s->kv, k, id, out, NULL);
	if (rc < 0)
		out->present = 0;
	return rc == -ENOENT || rc == ERR_CORRUPT ? 0 : rc;
}

static const uint32_t no_table = 0;

/* For old_table(): what is expected of each of the block's retained tables, all of which are to go. */
static const uint32_t *expect_retained(struct store *s, const struct blk *b)
{
	return !b->has_sums || (b->retained_sum && table_sum_matches(s, &b->key, b->retained_sum)) ? NULL
	                                                                                           : &no_table;
}

/* Of a deleted file. Its pages are freed with this checkpoint. */
static int remove_table(struct store *s, const struct block_key *k, struct table_id id,
                        const uint32_t *expected, unsigned *budget)
{
	struct leaf old;
	const int rc = old_table(s, k, id, expected, &old);

	if (rc < 0)
		return rc;
	*budget -= *budget > 0;
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		const uint64_t was = place_at(&old, p);

		if (was == LOC_NONE)
			continue;
		space_commit(s, was, false);
		if (!made_anew(s, k, id.leaf, p, was))
			space_give_back(s, was, 1);
	}
	if (id.keep)
		s->index.retained_saved -= __builtin_popcountll(old.present);
	return format_del_table(s->kv, k, id);
}

/* A block goes as a whole, since its record proves its tables. */
static int remove_block(struct store *s, struct block_key k, unsigned *budget)
{
	uint32_t table_sum[BLOCK_LEAVES_MAX] = {0};
	struct blk rec = {.key = k};
	const uint32_t *retained;
	int rc = 0;

	if (format_get_blk(s->kv, &rec, table_sum) < 0)
		rec.has_sums = s->index.summed;
	for (unsigned i = 0; !rc && rec.has_sums && i < BLOCK_LEAVES_MAX; i++)
		if (table_sum[i])
			rc = remove_table(s, &k, (struct table_id){i, 0}, &table_sum[i], budget);
	for (unsigned i = 0; !rc && !rec.has_sums && format_next_leaf(s->kv, &k, &i, false); i++)
		rc = remove_table(s, &k, (struct table_id){i, 0}, NULL, budget);
	retained = expect_retained(s, &rec);
	for (struct table_id id = {0}; !rc && format_next_retained(s->kv, &k, &id, false); id.keep++)
		rc = remove_table(s, &k, id, retained, budget);
	*budget -= *budget > 0;
	return rc < 0 ? rc : format_del_blk(s->kv, &k);
}

/* Tables that no record has named, after damage. */
static int remove_strays(struct store *s, file_id_t file, unsigned *budget)
{
	const uint32_t *expected = s->index.summed ? &no_table : NULL;
	struct block_key k = {.file = file};
	int rc = 0;

	for (unsigned i = 0; !rc && *budget && format_next_leaf(s->kv, &k, &i, true); i++)
		rc = remove_table(s, &k, (struct table_id){i, 0}, expected, budget);
	k.block = 0;
	for (struct table_id id = {0}; !rc && *budget && format_next_retained(s->kv, &k, &id, true); id.keep++)
		rc = remove_table(s, &k, id, expected, budget);
	return rc;
}

/* Removes what the kv has of a deleted file, some of it. 1: more is left. Each search begins at the last find:
 * one from the file's first key steps over all that this transaction has deleted. */
static int remove_file(struct store *s, const struct index_cursor *m, struct file *f, unsigned *budget)
{
	struct block_key k = {.file = f->id};
	int rc = f->note_deleted ? format_put_deleted(s->kv, f->id) : 0;

	if (rc < 0)
		return rc;
	f->note_deleted = false;
	while (!rc && *budget && format_next_blk(s->kv, f->id, k.block, &k.block)) {
		rc = remove_block(s, k, budget);
		if (late(s, m))
			*budget = 0;
	}
	if (!rc)
		rc = remove_strays(s, f->id, budget);
	if (rc < 0 || !*budget)
		return rc < 0 ? rc : 1;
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

/* With has_sums, *checksum is what is expected of the old table. It becomes that of the new one. */
static int replace_table(struct store *s, const struct blk *b, struct table_id id, const struct leaf *new,
                         uint32_t *checksum, struct moves *m)
{
	struct leaf old;
	const int rc = old_table(s, &b->key, id, b->has_sums ? checksum : NULL, &old);

	if (rc < 0)
		return rc;
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		const uint64_t was = place_at(&old, p), is = new ? place_at(new, p) : LOC_NONE;

		if (was != is && was != LOC_NONE)
			grains_add(&m->gone, was, 1);
		if (was != is && is != LOC_NONE)
			grains_add(&m->come, is, 1);
	}
	return new ? format_put_table(s->kv, &b->key, id, new, checksum) : format_del_table(s->kv, &b->key, id);
}

static int remove_retained(struct store *s, struct blk *b, struct moves *m, unsigned *budget)
{
	const uint32_t *expected = expect_retained(s, b);
	struct block_key key = b->key;
	int rc = 0;

	for (struct table_id id = {0}; !rc && format_next_retained(s->kv, &key, &id, false); id.keep++) {
		*budget -= *budget > 1;
		rc = expected ? format_del_table(s->kv, &key, id) : replace_table(s, b, id, NULL, NULL, m);
	}
	b->retained_sum = 0;
	return rc;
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
static int put_tables(struct store *s, struct blk *b, struct blk *out, unsigned *budget)
{
	struct moves m = {0};
	int rc = b->retained_dead ? remove_retained(s, b, &m, budget) : 0;

	for (unsigned i = 0; !rc && i < b->tables_n; i++) {
		struct retained *t = b->tables[i];

		out->retained -= unplaced(&t->leaf);
		*budget -= *budget > 1;
		b->retained_sum -= t->checksum;
		rc = replace_table(s, b, t->id, &t->leaf, &t->checksum, &m);
		b->retained_sum += t->checksum;
	}
	out->retained_sum = b->retained_sum;
	for (unsigned i = 0; !rc && i < b->leaves_n; i++) {
		if (!((b->dirty_leaves | b->cut_leaves) >> i & 1))
			continue;
		out->pages -= unplaced(b->leaves[i]);
		*budget -= *budget > 1;
		rc = replace_table(s, b, (struct table_id){i, 0}, b->leaves[i], &b->table_sum[i], &m);
	}
	if (!rc)
		settle(s, &m);
	mem_free(m.gone.v);
	mem_free(m.come.v);
	return rc;
}

static void begin_record(struct store *s, struct blk *b)
{
	for (unsigned i = 0; i < b->leaves_n; i++)
		b->table_sum[i] = 0;
	b->retained_sum = 0;
	b->has_sums = s->index.summed;
}

static int put_blk(struct store *s, struct blk *b, unsigned *budget)
{
	struct blk rec;
	int64_t more;
	int rc;

	if (b->file->kv_dead)
		return 0;
	if (!b->in_kv)
		begin_record(s, b);
	rec = *b;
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
	if (!b->has_sums && s->index.sums.done) { /* it was damaged when its turn came */
		table_sums_take(s, &rec);
		b->has_sums = rec.has_sums;
		b->retained_sum = rec.retained_sum;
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
		rc = format_put_all(s->kv, f->id, index_start_counter(s), &f->all);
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
