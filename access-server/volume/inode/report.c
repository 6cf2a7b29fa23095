/* Reports of size and times to the catalog, with a release or without one. */
#include "access-server/volume/state.h"

bool report_suffices(const struct file *f)
{
	return !f->blocks.unclean && !f->lease.again && !f->recovery.partial &&
	       f->inode.trim_from == UINT64_MAX;
}

void report_fill(const struct file *f, struct msg_op_release *m)
{
	m->ino = f->ino;
	m->epoch = f->lease.epoch;
	m->clean = !f->blocks.unclean;
	m->size = f->inode.current.size;
	m->pages = f->blocks.pages;
	m->atime = f->inode.current.atime;
	m->mtime = f->inode.current.mtime;
	m->ctime = f->inode.current.ctime;
	m->told = report_suffices(f) ? (struct version){f->lease.epoch, f->blocks.n} : f->inode.reported;
}
