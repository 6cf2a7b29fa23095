/* Ledger: what a successor of this process needs to know of the files that are held here (common/ledger). The
 * rows of handles, results, locks and names belong to the rooms that have these.
 *
 * An *entry* is a write, a change of size or a hole that an fsync would have to wait for. A file is *inherited*
 * while its lease is a predecessor's: until it is recovered and its entries are replayed (lease/resume.c),
 * nothing else may use it. Without volume_config.ledger there are neither entries nor rows. */
#pragma once

#include "access-server/volume/engine/engine.h"

#define ENTRY_INLINE_MAX 952 /* longer data stays in its buffer, which has to be a shared one */

struct entry {
	struct entry *prev, *next;
	struct row_entry *row;
	uint64_t n;       /* it leaves when everything up to this is flushed; UINT64_MAX: not known yet */
	uint32_t charged; /* the memory that it keeps */
};

struct file_ledger {
	struct row_file *row;
	struct entry *entries;   /* oldest first */
	struct entry *unsized;   /* the first that waits for the size to be recorded, */
	struct entry *unapplied; /* ... and the first that has no records yet */
	uint64_t bytes;
	uint64_t unsized_bytes;  /* as counted in vol_ledger; then it is in that list */
	struct file *unsized_prev, *unsized_next;

	bool inherited;
	bool wanted;             /* it is to be recovered now */
	struct file *prev, *next; /* in vol_ledger.wanted or .unwanted */
};

struct vol_ledger {
	struct row_volume *row;
	uint64_t bytes;          /* of all entries */
	struct file *unsized;    /* files with entries that wait for the size, oldest first */
	uint64_t unsized_bytes;
	struct file *wanted, *unwanted; /* inherited files */
	unsigned wanted_n, inherited_n;
};

/* --- entries.c --- */

/* Commits the entry and the request's result, before any record is made. entry_applied() follows when all are.
 * Both are also called for the replay of an entry. */
void entry_new(struct file *f, struct vol_req *req, struct row_entry head, struct slice data);
void entry_applied(struct file *f);
void entries_sized(struct file *f); /* the present size has its record, or the catalog has it */
void entries_leave(struct file *f); /* those that are durable; before anybody is told that they are */
/* All go. `lost`: not because they are durable, so requests without an answer have to run again. */
void entries_drop(struct file *f, bool lost);
void entries_rewind(struct file *f); /* their records are gone: all are replayed once more */
void entries_inherit(struct volume *v); /* after the rows of the files */
/* While too much waits only for its size: the file that should record it now. Otherwise NULL. */
struct file *entries_pressing(struct volume *v);
bool entries_press(const struct volume *v);

/* --- files.c --- */

void ledger_room_init(struct volume *v);
void file_keep(struct file *f);       /* its lease has changed */
void file_keep_sizes(struct file *f); /* size or times have */
void file_keep_loss(struct file *f);  /* whether it may be of a group that has dropped log records */
void file_inherit(struct file *f, struct row_file *row);
void file_want(struct file *f);       /* nothing happens unless it is inherited */
void file_inherited_no_more(struct file *f);
void file_sizes_lost(struct file *f);
void file_ledger_free(struct file *f);
/* True if it is inherited, and programs were told of changes that only the ledger may have. */
bool file_inherited_owes(const struct file *f);
void ledger_mark_replay(struct volume *v, uint64_t ino); /* 0: it has returned */
