/* Entries: the changes of a file's data in their order, each until an fsync up to it would return.
 *
 * Records settle block by block, but entries leave in order. If a write left before an earlier truncate, the
 * replay of that would destroy it. And a recovery cuts off data beyond the recorded size, so an entry also
 * waits for the record of the size that the file had after it.
 *
 * Replaying all entries over any state that a recovery can find gives the same file: each byte that they touch
 * ends as the last of them leaves it, and the others have not changed. */
#include "access-server/volume/state.h"
#include "common/ledger/entry_row.h"

#define OVERHEAD 192      /* row and struct entry */
#define UNSIZED_SHARE 16  /* of the write buffer */
#define NOT_KNOWN UINT64_MAX

static struct entry *append(struct file *f, struct row_entry *row)
{
	const struct iobuf *b = ledger_held(row);
	const uint64_t bytes = row->kind == ENTRY_WRITE ? MIN(row->len, (uint64_t)ENTRY_INLINE_MAX) : 0;
	struct entry *e = mem_new(sizeof(*e));

	e->row = row;
	e->n = NOT_KNOWN;
	e->charged = OVERHEAD + (b ? b->size : 2 * (uint32_t)bytes);
	DL_APPEND(f->ledger.entries, e);
	if (!f->ledger.unapplied)
		f->ledger.unapplied = e;
	f->ledger.bytes += e->charged;
	f->v->ledger.bytes += e->charged;
	return e;
}

void entry_new(struct file *f, struct vol_req *req, struct row_entry head, struct slice data)
{
	struct ledger *l = f->v->config.ledger;

	writer_mark_recovery(f, false);
	if (!l || req->flags & VOL_F_REPLAY)
		return;
	CHECK(f->ledger.row && !f->ledger.inherited && !f->ledger.unapplied);
	head.ino = f->ino;
	head.request = req->id;
	(void)append(f, entry_row_put(l, head, data, req->sum, data.len > ENTRY_INLINE_MAX));
	if (head.kind == ENTRY_RESIZE)
		result_note_cut(f->v, req);
	else
		result_note(f->v, req, 0);
	ledger_commit(l);
}

/* One whose file is not known any more may have been of any. So each gets one that cannot be replayed. */
void entries_inherit(struct volume *v)
{
	struct ledger *l = v->config.ledger;
	const struct ledger_rows rows = ledger_inherited(l, ROW_ENTRY);
	bool stray = false;
	struct file *f;

	for (size_t i = 0; i < rows.n; i++) {
		struct row_entry *row = rows.row[i];

		f = entry_row_names_its_file(row) ? file_find(v, row->ino) : NULL;
		if (f && f->ledger.inherited) {
			(void)append(f, row);
		} else {
			ledger_drop(l, row);
			stray = true;
		}
	}
	if (!stray)
		return;
	FILES_ACTIVE(v, f)
		if (f->ledger.inherited)
			(void)append(f, entry_row_put_damaged(l, f->ino));
}

/* --- waiting for the size --- */

static void unlist(struct file *f)
{
	struct vol_ledger *all = &f->v->ledger;

	if (!f->ledger.unsized_bytes)
		return;
	DL_DELETE2(all->unsized, f, ledger.unsized_prev, ledger.unsized_next);
	all->unsized_bytes -= f->ledger.unsized_bytes;
	f->ledger.unsized_bytes = 0;
}

void entry_applied(struct file *f)
{
	struct vol_ledger *all = &f->v->ledger;
	struct entry *e = f->ledger.unapplied;

	if (!e)
		return;
	f->ledger.unapplied = e->next;
	if (!f->ledger.unsized)
		f->ledger.unsized = e;
	if (!f->inode.size_dirty) {
		entries_sized(f);
		return;
	}
	if (!f->ledger.unsized_bytes)
		DL_APPEND2(all->unsized, f, ledger.unsized_prev, ledger.unsized_next);
	f->ledger.unsized_bytes += e->charged;
	all->unsized_bytes += e->charged;
}

void entries_sized(struct file *f)
{
	for (struct entry *e = f->ledger.unsized; e && e != f->ledger.unapplied; e = e->next)
		e->n = f->blocks.n;
	f->ledger.unsized = NULL;
	unlist(f);
	entries_leave(f);
}

bool entries_press(const struct volume *v)
{
	return v->ledger.unsized_bytes > v->config.buffer_bytes / UNSIZED_SHARE;
}

struct file *entries_pressing(struct volume *v)
{
	struct file *f = v->ledger.unsized;

	if (!entries_press(v))
		return NULL;
	unlist(f);
	return f;
}

/* --- leaving --- */

static void entry_free(struct file *f, struct entry *e)
{
	ledger_drop(f->v->config.ledger, e->row);
	DL_DELETE(f->ledger.entries, e);
	f->ledger.bytes -= e->charged;
	f->v->ledger.bytes -= e->charged;
	mem_free(e);
}

static bool is_durable(const struct file *f, const struct entry *e)
{
	return e && e->n != NOT_KNOWN && file_confirmed(f, e->n);
}

void entries_leave(struct file *f)
{
	if (f->ledger.row && f->ledger.row->times_set)
		file_keep_sizes(f);
	while (is_durable(f, f->ledger.entries))
		entry_free(f, f->ledger.entries);
}

void entries_drop(struct file *f, bool lost)
{
	f->ledger.unsized = f->ledger.unapplied = NULL;
	unlist(f);
	while (f->ledger.entries) {
		if (lost)
			result_void(f->v, f->ledger.entries->row->request);
		entry_free(f, f->ledger.entries);
	}
}

void entries_rewind(struct file *f)
{
	for (struct entry *e = f->ledger.entries; e; e = e->next)
		e->n = NOT_KNOWN;
	f->ledger.unsized = NULL;
	f->ledger.unapplied = f->ledger.entries;
	unlist(f);
}
