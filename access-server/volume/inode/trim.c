/* The pending truncate (trap A7). It stands in the attribute record from before the first zeros are sent
 * until all are flushed, so that a recovery can repeat it. */
#include "access-server/volume/state.h"

void trim_begin(struct file *f)
{
	f->inode.trim_from = f->inode.current.size;
	f->inode.trim_at = (struct version){f->lease.epoch, f->blocks.n + 1};
	CHECK(attr_write(f));
	writer_set_gate(f);
}

void trim_zeroed(struct file *f)
{
	f->inode.trim_n = f->blocks.n;
}

void trim_resume(struct file *f, const struct attr_record *a)
{
	f->inode.trim_from = a->trim_from;
	f->inode.trim_at = a->trim_at;
	trim_zeroed(f);
}

/* The trim is done, and the next attribute record will say so. Until then the old record does no harm: all
 * blocks that it would trim have newer versions. */
void trim_progress(struct file *f)
{
	if (f->inode.trim_from == UINT64_MAX || f->recovery.partial || f->lease.mode != LEASE_EXCLUSIVE ||
	    f->inode.trim_n == TRIM_DROPPED || !file_flushed(f, f->inode.trim_n))
		return;
	f->inode.trim_from = UINT64_MAX;
	attr_dirty(f, false);
}
