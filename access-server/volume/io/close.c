/* CLOSE and FLUSH, which close(2) sends, and the end of a file. */
#include "access-server/volume/io/ops.h"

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

void io_file_free(struct file *f)
{
	holder_file_free(f);
	leaseless_file_free(f);
	reads_abort(f);
	scans_abort(f);
	view_end(f);
}
