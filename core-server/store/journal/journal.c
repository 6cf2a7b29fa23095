/* The journal as a circular file of records (record.c) behind two header blocks (open.c). Records are added at
 * the head, and a checkpoint frees those before its cut. This file only keeps the positions: commit.c writes
 * the records, and replay.c reads them. */
#include "core-server/store/format/format.h"

int journal_open(struct store *s, uint64_t bytes)
{
	return s->disk->ops->open_file(s->disk, "journal", bytes, &s->journal.file);
}

void journal_close(struct store *s)
{
	mem_free(s->journal.last);
	if (s->journal.file)
		s->disk->ops->close_file(s->journal.file);
}

uint64_t store_disk_id(const struct store *s)
{
	return s->journal.salt;
}

uint64_t store_journal_position(const struct store *s)
{
	return s->journal.seq;
}

void journal_forget_last(struct store *s, unsigned changes)
{
	struct journal *j = &s->journal;

	j->last = mem_resize(j->last, MAX(changes, 1), sizeof(*j->last));
	j->last_n = 0;
}

const struct footprint *journal_remember(struct store *s, const struct change *c)
{
	struct journal *j = &s->journal;

	j->last[j->last_n] = (struct footprint){c->op, c->file, c->block, c->seal};
	return &j->last[j->last_n++];
}

/* --- replay --- */

void journal_replay_from(struct store *s, const struct superblock *sb)
{
	struct journal *j = &s->journal;

	j->bytes = sb->journal_bytes;
	j->salt = sb->salt;
	j->seq = sb->seq;
	j->head = sb->head;
}

void journal_replayed(struct store *s, const struct record *r)
{
	s->journal.seq = r->seq;
	s->journal.head = r->off + r->head_bytes + r->data_pages * PAGE_BYTES;
}

void journal_replay_done(struct store *s, uint64_t tail)
{
	struct journal *j = &s->journal;

	j->tail = tail;
	j->used = j->head >= j->tail ? j->head - j->tail : j->bytes - j->tail + j->head - JOURNAL_FIRST;
	j->sealed = j->last_n == 0;
}

void journal_note_written(struct store *s)
{
	s->journal.written = s->config.now(s->config.ctx);
}

/* --- new records --- */

/* The page behind the last record is never one that is still needed: opening clears it. */
bool journal_place(const struct store *s, uint64_t bytes, uint64_t keep, uint64_t *off)
{
	const struct journal *j = &s->journal;
	uint64_t waste = 0;

	*off = j->head;
	if (j->head + bytes > j->bytes) {
		waste = j->bytes - j->head;
		*off = JOURNAL_FIRST;
	}
	return j->used + waste + bytes + keep <= j->bytes - JOURNAL_FIRST;
}

void journal_set_full(struct store *s, bool full)
{
	s->journal.full = full;
}

void journal_advance(struct store *s, uint64_t off, uint64_t bytes, bool empty)
{
	struct journal *j = &s->journal;
	uint64_t waste = off < j->head ? j->bytes - j->head : 0;

	j->seq++;
	j->used += waste + bytes;
	j->head = off + bytes;
	CHECK(j->head <= j->bytes);
	CHECK(j->used <= j->bytes - JOURNAL_FIRST);
	j->sealed = empty;
	journal_note_written(s);
}

/* --- checkpoints --- */

void journal_cut(struct store *s)
{
	struct journal *j = &s->journal;

	j->cut_seq = j->seq;
	j->cut_head = j->head;
	j->cut_used = j->used;
}

void journal_cut_done(struct store *s)
{
	struct journal *j = &s->journal;

	CHECK(j->used >= j->cut_used);
	j->tail = j->cut_head;
	j->used -= j->cut_used;
	j->full = false;
}

/* --- records in memory --- */

struct jbuf *jbuf_new(struct store *s, uint64_t bytes)
{
	struct jbuf *b = mem_new(sizeof(*b));

	b->store = s;
	b->io = iobuf_new_reserve((uint32_t)bytes);
	b->mem = b->io->data;
	b->bytes = bytes;
	b->refs = 1;
	s->journal.memory += bytes;
	return b;
}

void jbuf_get(struct jbuf *b)
{
	b->refs++;
}

void jbuf_put(struct jbuf *b)
{
	CHECK(b->refs > 0);
	if (--b->refs)
		return;
	b->store->journal.memory -= b->bytes;
	iobuf_put(b->io);
	mem_free(b);
}
