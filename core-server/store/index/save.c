/* What a checkpoint writes into the kv, as much at a time as a transaction may hold: deleted files go, changed
 * blocks come with their page tables and the allocator's bits, then files.
 *
 * A large deleted file has more page tables than may be removed before the journal is cut: writers need
 * it. The rest waits for the next checkpoint, and a record in the kv says what the journal said. */
#include "core-server/store/format/format.h"

#define REMOVE_LEAST 8 /* for one file at once, which suffices for many small ones */
#define TURN_MAX (20 * NSEC_MSEC)

/* Each page of the index that is not in memory makes the loop wait for the disk. So a transaction also ends
 * when it has taken long. */
static bool late(const struct store *s, const struct index_cursor *m)
{
	return s->config.now(s->config.ctx) - m->began >= TURN_MAX;
}

static uint32_t place_at(const struct leaf *l, unsigned p)
{
	return l->present >> p & 1 && loc_real(l->loc[p]) ? l->loc[p] : LOC_NONE;
}

/* The kv may already have what follows a file's deletion in the journal: a block with the same number that
 * was written again. Large writes then use the same places. */
static bool made_anew(struct store *s, const struct block_key *k, unsigned i, unsigned p, uint32_t loc)
{
	struct blk *b;

	HASH_FIND(hh, s->index.blks, k, sizeof(*k), b);
	return b && i < b->leaves_n && b->leaves[i] && place_at(b->leaves[i], p) == loc;
}

/* Pages that the old table has and the new one (NULL: none) lacks are freed with this checkpoint. */
static int replace_table(struct store *s, const struct block_key *k, unsigned i, const struct leaf *new)
{
	struct leaf old;
	int rc;

	memset(&old, 0, sizeof(old));
	memset(old.loc, 0xff, sizeof(old.loc));
	rc = format_get_leaf(s->kv, k, i, &old);
	if (rc < 0 && rc != -ENOENT && rc != ERR_CORRUPT)
		return rc;
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		uint32_t was = rc == 0 ? place_at(&old, p) : LOC_NONE;
		uint32_t is = new ? place_at(new, p) : LOC_NONE;

		if (was == is)
			continue;
		if (was != LOC_NONE) {
			space_commit(s, was, false);
			if (new || !made_anew(s, k, i, p, was))
				space_give_back(s, was, 1);
			if (new)
				space_cut_found(s);
		}
		if (is != LOC_NONE)
			space_commit(s, is, true);
	}
	return new ? format_put_leaf(s->kv, k, i, new) : format_del_leaf(s->kv, k, i);
}

/* Removes what the kv has of a deleted file, some of it. 1: more is left. Each search begins at the last find:
 * one from the file's first key steps over all that this transaction has deleted. */
static int remove_file(struct store *s, const struct index_cursor *m, struct file *f, unsigned *budget)
{
	struct block_key k = {.file = f->id};
	unsigned i = 0;
	int rc = f->note_deleted ? format_put_deleted(s->kv, f->id) : 0;

	if (rc < 0)
		return rc;
	f->note_deleted = false;
	while (*budget && format_next_leaf(s->kv, &k, &i)) {
		*budget = late(s, m) ? 0 : *budget - 1;
		rc = replace_table(s, &k, i, NULL);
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
	return rc < 0 ? rc : format_del_file(s->kv, f->id);
}

/* 1: another transaction is needed. A file that exists again cannot be left to the next checkpoint, as its
 * new records would replace the old ones. */
static int remove_files(struct store *s, struct index_cursor *m, unsigned *budget)
{
	int rc;

	for (struct file *f = s->index.kv_dead ? s->index.cut_files : NULL; f; f = f->cnext) {
		bool leave = m->removing >= s->config.remove_commits && !f->exists;
		unsigned all = *budget, some = leave ? MIN(all, REMOVE_LEAST) : all;

		if (!f->kv_dead || f->cut_removed)
			continue;
		if (!all)
			return 1;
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

/* All page tables that differ from the kv's, those dirtied after the cut too, so that the record's
 * number of pages is that of the tables. */
static int put_blk(struct store *s, struct blk *b, unsigned *budget)
{
	struct blk rec = *b;
	int rc;

	if (b->file->kv_dead)
		return 0;
	for (unsigned i = 0; i < b->leaves_n; i++) {
		if (!((b->dirty_leaves | b->cut_leaves) >> i & 1))
			continue;
		rec.pages -= unplaced(b->leaves[i]);
		*budget -= *budget > 1;
		rc = replace_table(s, &b->key, i, b->leaves[i]);
		if (rc < 0)
			return rc;
	}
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
	return rc < 0 ? rc : format_put_file(s->kv, f->id, &f->rec);
}

int index_save_some(struct store *s, struct index_cursor *m, bool *done)
{
	unsigned budget = s->config.commit_tables;
	int rc;

	m->began = s->config.now(s->config.ctx);
	rc = remove_files(s, m, &budget);
	if (rc)
		return rc < 0 ? rc : 0;
	for (; m->blk && budget > 1 && !rc; m->blk = m->blk->cnext) {
		rc = put_blk(s, m->blk, &budget);
		if (late(s, m))
			budget = 0;
	}
	for (; !rc && !m->blk && m->file && budget > 1; m->file = m->file->cnext, budget--)
		rc = put_file(s, m->file);
	*done = !rc && !m->blk && !m->file;
	return rc;
}
