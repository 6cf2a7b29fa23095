/* Open files, and how they learn that data was lost (trap A9). */
#include "access-server/volume/state.h"

void handle_open(struct volume *v, struct file *f, struct vol_req *req)
{
	struct handle *h = mem_new(sizeof(*h));

	h->id = ++v->engine.next_handle;
	h->f = f;
	h->read_only = req->flags & VOL_F_READ_ONLY;
	HASH_ADD(hh, v->engine.handles, id, sizeof(h->id), h);
	DL_APPEND(f->engine.handles, h);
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
	mem_free(h);
}

void handle_lose(struct handle *h)
{
	h->f->v->stats.lost_handles += !h->lost;
	h->lost = true;
}

void handles_fail_syncs(struct file *f)
{
	struct handle *h;

	DL_FOREACH(f->engine.handles, h)
		h->sync_fails = true;
}

void file_count_loss(struct file *f)
{
	f->engine.losses++;
	f->v->engine.losses++;
}

void file_keep_error(struct file *f)
{
	f->v->engine.errors += f->engine.error == 0;
	f->engine.error = -EIO;
}

int file_take_error(struct file *f)
{
	int error = f->engine.error;

	f->v->engine.errors -= error != 0;
	f->engine.error = 0;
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
