/* The journal: where its records lie, and their copies in memory. */
#pragma once

#include "core-server/store/format/record.h"

#define JOURNAL_FIRST (2 * (uint64_t)PAGE_BYTES) /* behind the two header blocks */

struct superblock;

/* Memory of journal records: overlay pages point into it until a checkpoint wrote them home. */
struct jbuf {
	struct store *store;
	uint8_t *mem;
	struct iobuf *io;
	uint64_t bytes;
	uint32_t refs;
};

struct journal {
	struct disk_file *file;
	uint64_t bytes;
	uint64_t salt;
	uint64_t seq;              /* of the last durable record; 0: none yet */
	uint64_t head;             /* where the next one goes */
	uint64_t tail;             /* first byte that is still needed */
	uint64_t used;             /* bytes between */
	uint64_t cut_seq, cut_head, cut_used; /* of the running checkpoint */
	struct footprint *last;
	unsigned last_n;
	bool full;                 /* the next record waits for a checkpoint */
	bool sealed;               /* an empty record vouches for the last one */
	nsec_t written;            /* when */
	uint64_t memory;           /* bytes of all jbufs */
};

MUST_CHECK int journal_open(struct store *s, uint64_t bytes);
void journal_close(struct store *s);
/* Another record is the last one now. journal_remember() follows for each of its changes. */
void journal_forget_last(struct store *s, unsigned changes);
const struct footprint *journal_remember(struct store *s, const struct change *c);

void journal_replay_from(struct store *s, const struct superblock *sb);
void journal_replayed(struct store *s, const struct record *r);
void journal_replay_done(struct store *s, uint64_t tail);
void journal_note_written(struct store *s); /* just now */

/* Where a record of `bytes` goes. False: the journal has no room for it and `keep` bytes more. */
bool journal_place(const struct store *s, uint64_t bytes, uint64_t keep, uint64_t *off);
void journal_set_full(struct store *s, bool full);
/* The record at that place is durable. empty: it has no changes. */
void journal_advance(struct store *s, uint64_t off, uint64_t bytes, bool empty);

void journal_cut(struct store *s);      /* a checkpoint begins */
void journal_cut_done(struct store *s); /* it has ended: all before the cut is free */

struct jbuf *jbuf_new(struct store *s, uint64_t bytes); /* refs = 1 */
void jbuf_get(struct jbuf *b);
void jbuf_put(struct jbuf *b);
