/* The row of a file: that it is held and in which epoch, and its size and times as programs see them.
 *
 * Without the row a successor would ask for the lease, get the same epoch without a recovery, and use the
 * numbers of that epoch a second time. */
#include "access-server/volume/state.h"
#include "common/ledger/entry_row.h"

void ledger_room_init(struct volume *v)
{
	const struct row_volume empty = {0};
	struct ledger_rows rows;

	if (!v->config.ledger)
		return;
	rows = ledger_inherited(v->config.ledger, ROW_VOLUME);
	v->ledger.row = rows.n ? rows.row[0]
	                       : ledger_replace(v->config.ledger, NULL, ROW_VOLUME, &empty, sizeof(empty));
}

void ledger_mark_replay(struct volume *v, uint64_t ino)
{
	ledger_store(v->config.ledger, &v->ledger.row->replaying, ino);
}

/* --- the row --- */

/* Between two recoveries of its own (lease_again()) the catalog still has this server as the holder. */
static bool is_held(const struct file *f)
{
	const struct file_lease *l = &f->lease;

	return f->ledger.inherited || l->mode == LEASE_EXCLUSIVE || l->phase == PHASE_RECOVER ||
	       (l->again && l->above > l->epoch);
}

static uint64_t unsafe(const struct file *f, const struct row_file *old)
{
	const bool times = f->inode.times_set ||
	                   (old && old->times_set & ROW_TIMES_SET && !file_flushed(f, f->inode.durable.firm_n));

	return (times ? ROW_TIMES_SET : 0u) | (f->blocks.log.own ? ROW_LOGGED : 0u) |
	       (gate_loss_unnamed(f) ? ROW_BEHIND_LOSS : 0u);
}

static void fill_sizes(const struct file *f, struct row_file *out)
{
	const struct sizes *s = &f->inode.current;

	out->sized = f->lease.mode == LEASE_EXCLUSIVE && !f->lease.unserved;
	if (!out->sized)
		return;
	out->size = s->size;
	out->pages = f->blocks.pages;
	out->atime = s->atime;
	out->mtime = s->mtime;
	out->ctime = s->ctime;
	out->times_set = unsafe(f, f->ledger.row);
}

void file_keep(struct file *f)
{
	const struct file_lease *l = &f->lease;
	struct ledger *ledger = f->v->config.ledger;
	struct row_file row = {.ino = f->ino};

	if (!ledger)
		return;
	if (!is_held(f) && l->phase != PHASE_RECLAIM && !gate_loss_unnamed(f)) {
		ledger_drop(ledger, f->ledger.row);
		f->ledger.row = NULL;
		return;
	}
	if (f->ledger.inherited) {
		row = *f->ledger.row;
		row.releasing &= row.epoch == l->epoch;
	} else {
		row.map = f->inode.catalog.map;
		row.use = (uint16_t)l->announced;
		fill_sizes(f, &row);
		row.times_set |= gate_loss_unnamed(f) ? ROW_BEHIND_LOSS : 0u;
	}
	if (l->mode == LEASE_EXCLUSIVE) {
		row.releasing =
			l->phase == PHASE_RELEASE || (l->phase == PHASE_RECLAIM && l->given != GIVEN_NOT);
		row.released_n = row.releasing ? f->blocks.n : 0;
	}
	row.epoch = is_held(f) ? l->epoch : 0;
	row.reclaims = l->phase == PHASE_RECLAIM ? l->reclaim_session : 0;
	f->ledger.row = ledger_replace(ledger, f->ledger.row, ROW_FILE, &row, sizeof(row));
}

/* A successor may find some of these stores without the others. The request that caused them has no answer
 * then. */
void file_keep_sizes(struct file *f)
{
	struct ledger *l = f->v->config.ledger;
	struct row_file *row = f->ledger.row;

	if (!row || !row->sized || f->ledger.inherited)
		return;
	ledger_store(l, &row->size, f->inode.current.size);
	ledger_store(l, &row->pages, f->blocks.pages);
	ledger_store(l, &row->atime, f->inode.current.atime);
	ledger_store(l, &row->mtime, f->inode.current.mtime);
	ledger_store(l, &row->ctime, f->inode.current.ctime);
	ledger_store(l, &row->times_set, unsafe(f, row));
}

/* The row of the file that has lost its log records may go before this one knows its group. */
void file_keep_loss(struct file *f)
{
	const uint64_t behind = gate_loss_unnamed(f) ? ROW_BEHIND_LOSS : 0u;
	struct row_file *row = f->ledger.row;

	if (row && row->epoch)
		ledger_store(f->v->config.ledger, &row->times_set,
		             (row->times_set & ~(uint64_t)ROW_BEHIND_LOSS) | behind);
	else
		file_keep(f);
}

void file_sizes_lost(struct file *f)
{
	struct row_file row;

	if (!f->ledger.inherited)
		return;
	row = *f->ledger.row;
	row.sized = 0;
	row.times_set = 0;
	f->ledger.row = ledger_replace(f->v->config.ledger, f->ledger.row, ROW_FILE, &row, sizeof(row));
}

/* --- inherited files --- */

void file_inherit(struct file *f, struct row_file *row)
{
	f->ledger.row = row;
	if (row->times_set & ROW_BEHIND_LOSS)
		gate_inherit_loss(f);
	if (!row->epoch)
		return;
	f->ledger.inherited = true;
	if (row->times_set & ROW_LOGGED)
		gate_inherit(f);
	DL_APPEND2(f->v->ledger.unwanted, f, ledger.prev, ledger.next);
	f->v->ledger.inherited_n++;
}

void file_want(struct file *f)
{
	struct vol_ledger *all = &f->v->ledger;

	if (!f->ledger.inherited || f->ledger.wanted)
		return;
	DL_DELETE2(all->unwanted, f, ledger.prev, ledger.next);
	DL_APPEND2(all->wanted, f, ledger.prev, ledger.next);
	all->wanted_n++;
	f->ledger.wanted = true;
	file_wake(f);
}

void file_inherited_no_more(struct file *f)
{
	struct vol_ledger *all = &f->v->ledger;
	struct file **list = f->ledger.wanted ? &all->wanted : &all->unwanted;

	if (!f->ledger.inherited)
		return;
	DL_DELETE2(*list, f, ledger.prev, ledger.next);
	all->wanted_n -= f->ledger.wanted;
	all->inherited_n--;
	f->ledger.inherited = f->ledger.wanted = false;
	file_keep(f);
}

bool file_inherited_owes(const struct file *f)
{
	if (!f->ledger.inherited)
		return false;
	for (const struct entry *e = f->ledger.entries; e; e = e->next)
		if (e->row->owed || !entry_row_intact(e->row))
			return true;
	return f->ledger.row->times_set;
}

void file_ledger_free(struct file *f)
{
	entries_drop(f, false);
	file_inherited_no_more(f);
	ledger_drop(f->v->config.ledger, f->ledger.row);
	f->ledger.row = NULL;
}
