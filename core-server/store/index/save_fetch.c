/* Prefetches what the next transaction of a checkpoint looks up or replaces, for save.c and for the thread that
 * commits. The transaction then goes no further than that. */
#include <limits.h>

#include "core-server/store/format/fetch_jobs.h"
#include "core-server/store/state.h"

/* The journal is not cut while deleted files are removed. So once somebody needs the checkpoint's end, they get
 * no more than this of it. */
#define REMOVING_MAX NSEC_SEC

/* Returns how many files it covers. */
static unsigned fetch_deleted_files(struct store *s, struct index_cursor *m, bool hurry, struct kv_fetch *f)
{
	const nsec_t now = s->config.now(s->config.ctx);
	struct removal_job job = {.records = s->config.commit_tables};

	if (m->removing == 0)
		m->removing_since = now;
	else if (hurry && now - m->removing_since > REMOVING_MAX)
		m->removing = MAX(m->removing, s->config.remove_commits);
	for (const struct file *file = s->index.kv_dead ? s->index.cut_files : NULL;
	     file && job.files < REMOVALS_MAX; file = file->cnext) {
		const unsigned records = index_leaves_removal(s, m, file) ? REMOVE_LEAST : job.records;

		if (file->kv_dead && !file->cut_removed)
			job.file[job.files++] = (struct removal){file->id, records};
	}
	fetch_removals(s->kv, f, &job);
	return job.files;
}

/* Returns how many tables the block has to save. */
static unsigned fetch_changed_block(struct store *s, const struct blk *b, struct kv_fetch *f)
{
	struct block_job job = {
		.key = b->key, .with_record = true, .for_save = true, .live = b->dirty_leaves | b->cut_leaves};

	if (b->file->kv_dead)
		return 0;
	if (b->retained_dead || b->tables_n > ARRAY_LEN(job.table))
		job.retained = RETAINED_ALL;
	for (; job.retained != RETAINED_ALL && job.tables < b->tables_n; job.tables++)
		job.table[job.tables] = b->tables[job.tables]->id;
	fetch_block(s->kv, f, &job);
	return MAX((unsigned)__builtin_popcountll(job.live) + b->tables_n, 1u);
}

void index_fetch_for_save(struct store *s, struct index_cursor *m, bool hurry, struct kv_fetch *f)
{
	const struct blk *b = m->blk;
	unsigned tables = 0;

	m->allowed = (struct index_allowance){UINT_MAX, UINT_MAX, UINT_MAX};
	if (!kv_is_cold(s->kv))
		return;
	fetch_store_records(s->kv, f);
	m->allowed = (struct index_allowance){.removals = fetch_deleted_files(s, m, hurry, f)};
	if (m->allowed.removals > 0)
		return;
	for (; b && tables < s->config.commit_tables; b = b->cnext, m->allowed.blks++)
		tables += fetch_changed_block(s, b, f);
	for (const struct file *file = b ? NULL : m->file; file && tables++ < s->config.commit_tables;
	     file = file->cnext, m->allowed.files++)
		fetch_file(s->kv, f, file->id);
}
