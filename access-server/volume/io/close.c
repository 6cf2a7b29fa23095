/* CLOSE and FLUSH, which close(2) sends, and the end of a file. */
#include "access-server/volume/io/ops.h"
#include "access-server/volume/io/passive_stat.h"

#define REOPENED_WITHIN NSEC_SEC

/* True if `h` is the last handle that writes, and a read-only one has just taken its place. So QEMU gives up an
 * image, disk after disk, and the target need not recall each. A reader that has been there all along, such as
 * tail -f, means nothing (trap M9). */
static bool hands_over(const struct file *f, const struct handle *h)
{
	const struct handle *other;
	bool reopened = false;

	if (h->read_only || f->lease.mode != LEASE_EXCLUSIVE)
		return false;
	DL_FOREACH(f->engine.handles, other) {
		if (other != h && !other->read_only)
			return false;
		reopened |= other->id > h->id && f->v->now < other->opened_at + REOPENED_WITHIN;
	}
	return reopened;
}

void close_submit(struct file *f, struct vol_req *req)
{
	struct handle *h = handle_find(f->v, req->handle);

	if (h) {
		if (hands_over(f, h))
			file_report(f, OUTCOME_RELEASE);
		locks_release(f->v, f, h->id);
		handle_close(f->v, h);
		if (f->blocks.log.lost_groups) /* the next guest has lost nothing */
			file_wake(f);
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
	passive_stat_file_free(f);
	reads_abort(f);
	scans_abort(f);
	view_end(f);
}
