/* Reports of size and times to the catalog, with a release or without one. */
#include "access-server/volume/inode/copies.h"

/* A size must not pass the gate by way of the catalog. */
bool report_suffices(const struct file *f)
{
	return !f->blocks.unclean && !f->lease.again && !f->recovery.partial && !gate_shut(f) &&
	       f->inode.trim_from == UINT64_MAX && !(f->inode.size_dirty && f->inode.ends_in_hole);
}

/* The current size may be that of a change that was dropped, perhaps behind a gate. As after a crash, the
 * catalog keeps what it has, and the recovery decides. */
static bool sizes_dropped(const struct file *f)
{
	return f->blocks.unclean && f->inode.trim_n == TRIM_DROPPED;
}

void report_fill(const struct file *f, enum report what, struct msg_op_release *m)
{
	const struct msg_r_inode *c = &f->inode.catalog;
	const struct sizes old = {c->size, c->atime, c->mtime, c->ctime};
	const bool current = what == REPORT_CURRENT && !sizes_dropped(f);
	const struct sizes *s = current ? &f->inode.current : &old;

	m->ino = f->ino;
	m->epoch = f->lease.epoch;
	m->clean = !f->blocks.unclean;
	if (f->blocks.pinned) {
		m->stamped = (uint8_t)f->blocks.pinned->stamped;
		m->retained = file_retained(f);
		/* The truncate that has lowered it may be lost. */
		m->limit =
			current && m->clean && f->inode.trim_from == UINT64_MAX ? clone_limit(f) : UINT64_MAX;
	}
	m->size = s->size;
	m->pages = current || file_project(f->ino) ? f->blocks.pages : c->pages;
	m->atime = s->atime;
	m->mtime = s->mtime;
	m->ctime = s->ctime;
	m->told = current && report_suffices(f) ? (struct version){f->lease.epoch, f->blocks.n}
	                                        : f->inode.reported;
	if (sizes_dropped(f))
		m->told = VERSION_NONE;
}

void catalog_takes(struct file *f, const struct sizes *s, uint64_t pages)
{
	struct msg_r_inode *c = &f->inode.catalog;

	c->size = s->size;
	c->pages = pages;
	c->atime = s->atime;
	c->mtime = s->mtime;
	c->ctime = MAX(c->ctime, s->ctime);
}

/* --- without a release --- */

void report_sent(struct file *f)
{
	durable_times_unknown(f); /* until the answer */
	f->inode.reporting = f->inode.n_reported = true;
}

void report_over(struct file *f)
{
	f->inode.reporting = false;
}

/* Changes since the report was sent still have to be written. */
void report_accepted(struct file *f, const struct msg_op_release *m)
{
	const struct sizes s = {m->size, m->atime, m->mtime, m->ctime};

	f->inode.reported = m->told;
	f->inode.durable.size = m->size;
	catalog_takes(f, &s, m->pages);
	if (!f->inode.reporting)
		return;
	f->inode.unrecorded |= f->inode.size_dirty && f->v->env->levels.cluster >= LEVEL_NOTES;
	f->inode.size_dirty = f->inode.times_dirty = f->inode.times_set = false;
	durable_times_current(f);
	entries_sized(f);
	timer_stop(f->v, &f->inode.timer);
}

/* --- with a release --- */

void report_released(struct file *f)
{
	const unsigned others = f->inode.catalog.state & ~(unsigned)(INODE_HELD | INODE_STALE | INODE_CLEAN);

	f->inode.catalog.state = (uint8_t)(others | (f->blocks.unclean ? 0u : INODE_CLEAN));
	if (!sizes_dropped(f))
		catalog_takes(f, &f->inode.current, f->blocks.pages);
}

void report_was_taken(struct file *f)
{
	f->inode.size_dirty = f->inode.times_set = false;
}
