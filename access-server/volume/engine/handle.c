/* Open files, and how they learn that data was lost (trap A9). */
#include "access-server/volume/state.h"

static void keep(struct handle *h)
{
	const bool change_lost = h->change_lost && h->f->v->env->levels.cluster >= LEVEL_LOSS_ROWS;
	const struct row_handle row = {h->id, h->f->ino, h->read_only, h->lost, h->sync_fails, change_lost};

	h->row = ledger_replace(h->f->v->config.ledger, h->row, ROW_HANDLE, &row, sizeof(row));
}

static struct handle *handle_new(struct file *f, uint64_t id, bool read_only)
{
	struct handle *h = mem_new(sizeof(*h));

	h->id = id;
	h->f = f;
	h->read_only = read_only;
	HASH_ADD(hh, f->v->engine.handles, id, sizeof(h->id), h);
	DL_APPEND(f->engine.handles, h);
	return h;
}

void handles_inherit(struct volume *v)
{
	const struct ledger_rows handles = ledger_inherited(v->config.ledger, ROW_HANDLE);
	const struct ledger_rows errors = ledger_inherited(v->config.ledger, ROW_ERROR);

	v->engine.next_handle = v->ledger.row->last_handle;
	for (size_t i = 0; i < handles.n; i++) {
		struct row_handle *row = handles.row[i];
		struct handle *h = handle_new(file_get(v, row->ino), row->id, row->read_only);

		h->lost = row->lost;
		h->sync_fails = row->sync_fails;
		h->change_lost = row->change_lost;
		h->row = row;
	}
	for (size_t i = 0; i < errors.n; i++) {
		struct row_error *row = errors.row[i];
		struct file *f = file_get(v, row->ino);

		f->engine.error_row = row;
		file_keep_error(f, row->only_writes ? LOST_WRITES : LOST_CHANGE);
	}
}

void vol_handle_keep(struct volume *v, uint64_t handle)
{
	if (!v->config.ledger)
		return;
	ledger_store(v->config.ledger, &v->ledger.row->last_handle, v->engine.next_handle);
	keep(handle_find(v, handle));
}

void handle_open(struct volume *v, struct file *f, struct vol_req *req)
{
	struct handle *h = handle_new(f, ++v->engine.next_handle, req->flags & VOL_F_READ_ONLY);

	h->front = req->front;
	h->opened_at = v->now;
	if (req->id)
		vol_handle_keep(v, h->id);
	front_knows(f, req);
	req->out_handle = h->id;
}

bool handles_write(const struct file *f)
{
	struct handle *h;

	DL_FOREACH(f->engine.handles, h)
		if (!h->read_only && !h->lost)
			return true;
	return false;
}

bool file_open_here(struct volume *v, uint64_t ino, uint64_t but)
{
	const struct file *f = file_find(v, ino);

	for (struct front *front = v->engine.fronts; front; front = front->next)
		if (front->has_open && front->has_open(front, ino))
			return true;
	for (const struct handle *h = f ? f->engine.handles : NULL; h; h = h->next)
		if (h->id != but && !h->lost && !(h->front && h->front->has_open))
			return true;
	return false;
}

struct handle *handle_find(struct volume *v, uint64_t id)
{
	struct handle *h;

	HASH_FIND(hh, v->engine.handles, &id, sizeof(id), h);
	return h;
}

void handle_close(struct volume *v, struct handle *h)
{
	DL_DELETE(h->f->engine.handles, h);
	HASH_DEL(v->engine.handles, h);
	ledger_drop(v->config.ledger, h->row);
	mem_free(h);
}

void handle_lose(struct handle *h)
{
	h->f->v->stats.lost_handles += !h->lost;
	h->lost = true;
	if (h->row)
		keep(h);
}

void handles_fail_syncs(struct file *f)
{
	struct handle *h;

	DL_FOREACH(f->engine.handles, h) {
		h->sync_fails = true;
		if (h->row)
			keep(h);
	}
}

void handle_set_change_lost(struct handle *h, bool lost)
{
	h->change_lost = lost;
	if (h->row)
		keep(h);
}

void file_count_loss(struct file *f)
{
	f->engine.losses++;
	f->v->engine.losses++;
}

void file_keep_error(struct file *f, enum kept_loss lost)
{
	const bool only_writes = lost == LOST_WRITES && (!f->engine.error || f->engine.lost == LOST_WRITES);
	const struct row_error row = {.ino = f->ino, .rc = -EIO, .only_writes = only_writes};
	struct ledger *l = f->v->config.ledger;

	f->v->engine.errors += f->engine.error == 0;
	f->engine.error = row.rc;
	f->engine.lost = only_writes ? LOST_WRITES : LOST_CHANGE;
	if (l)
		f->engine.error_row = ledger_replace(l, f->engine.error_row, ROW_ERROR, &row, sizeof(row));
}

int file_take_error(struct file *f)
{
	int error = f->engine.error;

	f->v->engine.errors -= error != 0;
	f->engine.error = 0;
	ledger_drop(f->v->config.ledger, f->engine.error_row);
	f->engine.error_row = NULL;
	return error;
}

bool vol_handle_lost(struct volume *v, uint64_t handle)
{
	const struct handle *h = handle_find(v, handle);

	return h && h->lost;
}

bool vol_handle_writes(struct volume *v, uint64_t handle)
{
	const struct handle *h = handle_find(v, handle);

	return h && !h->read_only;
}

void vol_handle_set_writes(struct volume *v, uint64_t handle, bool writes)
{
	struct handle *h = handle_find(v, handle);

	if (!h)
		return;
	h->read_only = !writes;
	h->sync_fails &= !writes; /* as if it was opened now */
}

void vol_fail_writers(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);

	for (struct handle *h = f ? f->engine.handles : NULL; h; h = h->next)
		if (!h->read_only)
			handle_lose(h);
	session_commit(v->session);
}
