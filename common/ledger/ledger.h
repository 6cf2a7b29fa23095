/* The ledger: rows in memory that outlives the process, from which a successor goes on where it ended.
 *
 * Pure, with one owner loop. Rows are put and dropped at any time, and ledger_commit() makes all of that count
 * with a single store. So a process may die between any two stores: its successor finds the rows of the last
 * commit. Whoever changes rows has to commit before anybody else can learn of the change.
 *
 * The memory has no pointers, and nothing but rows; free lists are rebuilt from them. rows.h has their
 * forms. */
#pragma once

#include "common/base/iobuf_shared.h"
#include "common/ledger/rows.h"

struct ledger;

/* `memory` is zeroed, or as a predecessor left it. Its pages are touched only as far as they are needed. */
struct ledger *ledger_open(void *memory, size_t bytes);
void ledger_close(struct ledger *l); /* the memory stays as it is */

struct ledger_rows {
	void **row;
	size_t n;
};
/* The predecessor's rows of that kind, oldest first. They stay until their new owner drops them. */
struct ledger_rows ledger_inherited(const struct ledger *l, enum row_kind kind);

/* A row of `bytes`, which begins with the `head_bytes` of `head`. The caller may fill it in until the next
 * commit. */
void *ledger_put(struct ledger *l, enum row_kind kind, const void *head, size_t head_bytes, size_t bytes);
void ledger_drop(struct ledger *l, void *row); /* NULL is fine */
/* Puts a row in the place of `old`, which may be NULL, unless that is equal. Returns the one that counts. */
void *ledger_replace(struct ledger *l, void *old, enum row_kind kind, const void *row, size_t bytes);
void ledger_commit(struct ledger *l);
/* Changes one field of a row at once, whatever is committed. */
void ledger_store(struct ledger *l, uint64_t *field, uint64_t value);
uint64_t ledger_number(struct ledger *l); /* above all that committed rows may have got from it */

size_t ledger_row_bytes(const void *row);
/* A row that was just put keeps a shared buffer, until it is gone for certain. */
void ledger_hold(struct ledger *l, void *row, struct iobuf *b);
struct iobuf *ledger_held(const void *row); /* NULL: none */

/* For tests: watch() is called before each store. So many bytes of the memory are in use. */
void ledger_watch(struct ledger *l, void (*watch)(void *ctx), void *ctx);
size_t ledger_extent(const struct ledger *l);
