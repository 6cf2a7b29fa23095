/* Open files and their close, and what the volume tells of files that are held here. */
#include "access-server/volume/parts.h"

void handle_open(struct volume *v, struct file *f, struct vol_req *req)
{
	struct handle *h = mem_new(sizeof(*h));

	h->id = ++v->next_handle;
	h->f = f;
	h->read_only = req->flags & VOL_F_READ_ONLY;
	HASH_ADD(hh, v->handles, id, sizeof(h->id), h);
	DL_APPEND(f->handles, h);
	front_knows(f, req);
	req->out_handle = h->id;
}

bool handles_write(const struct file *f)
{
	struct handle *h;

	DL_FOREACH(f->handles, h)
		if (!h->read_only && !h->lost)
			return true;
	return false;
}

struct handle *handle_find(struct volume *v, uint64_t id)
{
	struct handle *h;

	HASH_FIND(hh, v->handles, &id, sizeof(id), h);
	return h;
}

void handle_close(struct volume *v, struct handle *h)
{
	DL_DELETE(h->f->handles, h);
	HASH_DEL(v->handles, h);
	mem_free(h);
}

void close_submit(struct file *f, struct vol_req *req)
{
	struct handle *h = handle_find(f->v, req->handle);

	if (h) {
		locks_release(f->v, f, h->id);
		handle_close(f->v, h);
	}
	vol_complete(f->v, req, h ? 0 : -EBADF);
	file_put_if_unused(f);
}

/* close(2) reports a lost handle. Data may stay in the buffer, as in a local page cache. */
void flush_submit(struct file *f, struct vol_req *req)
{
	struct handle *h = req->handle ? handle_find(f->v, req->handle) : NULL;

	if (locks_flush(f->v, req, f))
		return;
	vol_complete(f->v, req, h && h->lost ? -EIO : 0);
}

bool vol_holds(struct volume *v, uint64_t ino)
{
	const struct file *f = file_find(v, ino);

	return f && f->lease == LEASE_EXCLUSIVE;
}

bool vol_get_attr(struct volume *v, uint64_t ino, struct msg_r_inode *out)
{
	struct file *f = file_find(v, ino);

	if (!f || !f->have_attr || f->lease == LEASE_NONE || f->phase == PHASE_RECOVER ||
	    f->phase == PHASE_RECLAIM || !vol_session_valid(v))
		return false;
	if (f->lease == LEASE_SHARED && !session_shared_valid(v->session))
		return false;
	file_fill_attr(f, out);
	return true;
}

bool vol_known_attr(struct volume *v, uint64_t ino, struct msg_r_inode *out)
{
	struct file *f;

	vol_enter(v);
	f = vol_session_valid(v) ? file_find(v, ino) : NULL;
	if (!f || !file_attr_stays(f))
		return false;
	file_fill_attr(f, out);
	return true;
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

bool vol_get_held(struct volume *v, uint64_t ino, struct vol_file_stats *out)
{
	const struct file *f = file_find(v, ino);

	if (!f || f->lease != LEASE_EXCLUSIVE || !vol_session_valid(v) || f->phase == PHASE_ASK ||
	    f->phase == PHASE_RECOVER || f->phase == PHASE_RECLAIM)
		return false;
	*out = (struct vol_file_stats){f->epoch, f->size, f->mtime, 0};
	return true;
}

bool vol_get_file(struct volume *v, uint64_t ino, struct vol_file_stats *out)
{
	const struct record *r;

	if (!vol_get_held(v, ino, out))
		return false;
	DL_FOREACH2(file_find(v, ino)->unflushed, r, unext)
		out->unflushed_bytes += r->len;
	return true;
}
