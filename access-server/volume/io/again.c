/* Requests that a predecessor has carried out and not answered. They are not run again: another write may have
 * come in between, and may have been read. Their answers get fresh attributes. */
#include "access-server/volume/io/ops.h"

#include <fcntl.h>
#include <sys/stat.h>

static void take_outputs(struct vol_req *req, const struct row_result *r)
{
	req->attr.ino = r->ino;
	req->out_handle = r->handle;
	req->size_before = r->size_before;
	if (req->op == VOL_RENAME) {
		req->exchanged_ino = r->off;
		req->replaced_ino = r->len;
	} else {
		req->out_off = r->off;
		req->out_len = r->len;
	}
}

/* The predecessor has not seen the catalog's answer, so there is no handle yet. */
static void open_created(struct file *f, struct vol_req *req)
{
	if (req->out_handle || !S_ISREG(req->mode))
		return;
	handle_open(f->v, f, req);
	result_note(f->v, req, 0);
}

void again_submit(struct volume *v, struct vol_req *req)
{
	const struct row_result r = *result_before(req);
	const bool has_file = vol_op_route(req->op) == ROUTE_FILE || req->op == VOL_CREATE ||
	                      req->op == VOL_LINK || (req->op == VOL_SETLK && req->lock.type != F_UNLCK);
	struct file *f;

	take_outputs(req, &r);
	if (r.rc < 0 || !has_file) {
		vol_complete(v, req, r.rc);
		return;
	}
	f = file_get(v, req->op == VOL_CREATE ? r.ino : req->op == VOL_LINK ? req->new_ino : req->ino);
	front_knows(f, req);
	if (req->op == VOL_CREATE)
		open_created(f, req);
	if (req->op == VOL_SETATTR)
		setattr_goes_on(req, r.only_cut);
	file_enqueue(f, req);
}

bool again_takes(const struct vol_req *req)
{
	return result_before(req) && req->op != VOL_SETATTR && req->op != VOL_CREATE && req->op != VOL_LINK;
}

/* The entry of a write may have been replayed a moment ago. */
static bool write_again(struct file *f, struct vol_req *req)
{
	const bool attr = f->inode.size_dirty || (f->inode.times_dirty && req->flags & VOL_F_SYNC);

	if (!(req->flags & (VOL_F_DSYNC | VOL_F_SYNC))) {
		vol_complete(f->v, req, 0);
		return true;
	}
	if (attr && (f->lease.phase == PHASE_RELEASE || !attr_write(f)))
		return false;
	flush_wait(f, req, f->blocks.n);
	return true;
}

bool again_try(struct file *f, struct vol_req *req)
{
	if (f->lease.phase == PHASE_RECLAIM)
		return false;
	cache_filled(f, req);
	if (req->op == VOL_WRITE)
		return write_again(f, req);
	if (req->op == VOL_OPEN && !req->out_handle)
		handle_open(f->v, f, req);
	vol_complete(f->v, req, 0);
	return true;
}
