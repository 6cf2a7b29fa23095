/* Entries: the changes of a file's data in their order, each until an fsync up to it would return.
 *
 * Records settle block by block, but entries leave in order. If a write left before an earlier truncate, the
 * replay of that would destroy it. And a recovery cuts off data beyond the recorded size, so an entry also
 * waits for the record of the size that the file had after it.
 *
 * Replaying all entries over any state that a recovery can find gives the same file: each byte that they touch
 * ends as the last of them leaves it, and the others have not changed. */
#include "access-server/volume/state.h"

#define OVERHEAD 192      /* row and struct entry */
#define UNSIZED_SHARE 16  /* of the write buffer */
#define NOT_KNOWN UINT64_MAX

static struct entry *append(struct file *f, struct row_entry *row)
{
	const struct iobuf *b = ledger_held(row);
	struct entry *e = mem_new(sizeof(*e));

	e->row = row;
	e->n = NOT_KNOWN;
	e->charged = OVERHEAD + (b ? b->size : 2 * (uint32_t)(ledger_row_bytes(row) - sizeof(*row)));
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
	const uint32_t inline_bytes = data.len <= ENTRY_INLINE_MAX ? data.len : 0;
	const size_t bytes = inline_bytes == data.len ? inline_bytes : sizeof(req->sum);
	struct row_entry *row;

	if (!l || req->flags & VOL_F_REPLAY)
		return;
	CHECK(f->ledger.row && !f->ledger.inherited && !f->ledger.unapplied);
	head.ino = f->ino;
	head.request = req->id;
	head.skip = data.off;
	row = ledger_put(l, ROW_ENTRY, &head, sizeof(head), sizeof(head) + bytes);
	if (inline_bytes > 0) {
		memcpy(row->data, slice_data(data), inline_bytes);
	} else if (data.len > 0) {
		put_u64le(row->data, req->sum);
		ledger_hold(l, row, data.buf);
	}
	(void)append(f, row);
	if (head.kind == ENTRY_RESIZE)
		result_note_cut(f->v, req);
	else
		result_note(f->v, req, 0);
	ledger_commit(l);
}

void entry_inherit(struct file *f, struct row_entry *row)
{
	CHECK(f->ledger.inherited);
	(void)append(f, row);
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
	if (!f->inode.size_dirty || PLANTED(VOLUME_BUG_LEAVES_EARLY)) {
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
	return e && e->n != NOT_KNOWN && file_flushed(f, e->n);
}

void entries_leave(struct file *f)
{
	if (f->ledger.row && f->ledger.row->times_set)
		file_keep_sizes(f);
	while (is_durable(f, f->ledger.entries))
		entry_free(f, f->ledger.entries);
	if (PLANTED(VOLUME_BUG_LEAVES_UNORDERED) && f->ledger.entries && !f->ledger.unsized &&
	    !f->ledger.unapplied) {
		struct entry *last = f->ledger.entries->prev;
		const struct block *b = block_find(f, last->row->off / file_block_bytes(f));

		if (b && (!b->records || b->records->prev->flushed))
			entry_free(f, last);
	}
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
