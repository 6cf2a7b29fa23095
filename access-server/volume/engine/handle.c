/* Open files. */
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
