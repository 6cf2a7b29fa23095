/* The attributes of a file as programs here see them, and for how long they may be cached. */
#include "access-server/volume/state.h"

#include "common/wire/snapshot.h"

static void fill_own(struct file *f, struct msg_r_inode *out)
{
	const struct row_file *shown = f->ledger.inherited && f->ledger.row->sized ? f->ledger.row : NULL;

	*out = f->inode.catalog;
	if (shown) { /* the catalog's are old, and a replay goes through earlier ones */
		out->size = shown->size;
		out->pages = shown->pages;
		out->atime = shown->atime;
		out->mtime = shown->mtime;
		out->ctime = MAX(shown->ctime, out->ctime);
		return;
	}
	if (f->lease.mode == LEASE_NONE || !file_regular(f))
		return;
	out->size = f->inode.current.size;
	out->pages = f->blocks.pages;
	out->atime = f->inode.current.atime;
	out->mtime = f->inode.current.mtime;
	out->ctime = MAX(f->inode.current.ctime, f->inode.catalog.ctime);
}

void file_fill_attr(struct file *f, struct msg_r_inode *out)
{
	fill_own(f, out);
	out->pages = inode_pages_shown(out);
}

bool file_attr_cached(struct file *f)
{
	if (!f->inode.known || !f->names.meta || f->ledger.inherited || file_given_up(f))
		return false;
	if (!session_shared_valid(f->v->session))
		return false;
	return !file_regular(f) || file_lease_good(f, LEASE_SHARED);
}

bool file_attr_stays(struct file *f)
{
	return file_attr_cached(f) && (f->lease.phase == PHASE_IDLE || f->lease.phase == PHASE_ASK) &&
	       !f->lease.recalled;
}

nsec_t file_attr_valid(struct file *f, const struct vol_req *req)
{
	nsec_t left = session_shared_until(f->v->session) - f->v->now;

	if (!front_remembers(req) || !file_attr_stays(f))
		return 0;
	left = MAX(MIN(left, ATTR_VALID_MAX), 0);
	cache_attr_given(f, left);
	return left;
}

#define LAZY NSEC_SEC
/* Timers are rounded to it, so that the records of many files are sent together. */
#define LAZY_STEP (NSEC_SEC / 4)

void attr_dirty(struct file *f, bool size)
{
	if (size)
		f->inode.size_dirty = true;
	f->inode.times_dirty = true;
	/* If the catalog was told size and times under the present number, a late message must count as older
	 * than this change. So the number grows even without a record. */
	if (f->inode.n_reported)
		writer_skip_number(f);
	f->inode.n_reported = f->inode.reporting = false;
	file_keep_sizes(f);
	timer_set_sooner(f->v, &f->inode.timer, (f->v->now + LAZY) / LAZY_STEP * LAZY_STEP);
}

void attr_drop_times(struct file *f)
{
	f->inode.times_dirty = false;
}

#define CLOCKS_APART (10 * NSEC_SEC)

/* mtime grows with every change, even within one tick of the clock, or if another site's clock is ahead: by
 * this the kernels of other sites notice that their pages are old. But an mtime that was set far into the
 * future, or before 1970 (negative), is replaced by the present time. */
void attr_touch(struct file *f)
{
	uint64_t wall = f->v->env->wall(f->v->env);

	f->inode.current.mtime =
	    f->inode.current.mtime + 1 - wall < (uint64_t)CLOCKS_APART ? f->inode.current.mtime + 1 : wall;
	f->inode.current.ctime = MAX(wall, f->inode.current.ctime + 1);
	writer_mark_recovery(f, false);
	attr_dirty(f, false);
}

void attr_resize(struct file *f, uint64_t size)
{
	f->inode.current.size = size;
	attr_dirty(f, true);
}

void attr_set_times(struct file *f, const struct vol_req *req)
{
	uint64_t wall = f->v->env->wall(f->v->env);

	if (req->valid & (SETATTR_ATIME | VOL_ATTR_ATIME_NOW))
		f->inode.current.atime = req->valid & VOL_ATTR_ATIME_NOW ? wall : req->atime;
	if (req->valid & (SETATTR_MTIME | VOL_ATTR_MTIME_NOW))
		f->inode.current.mtime = req->valid & VOL_ATTR_MTIME_NOW ? wall : req->mtime;
	f->inode.current.ctime = MAX(wall, f->inode.current.ctime + 1);
	f->inode.times_set = true;
	writer_mark_recovery(f, false);
	attr_dirty(f, false);
}

/* A recovery finds times that are a little early or late, and a replay sets them anew. */
void attr_restore_times(struct file *f, const struct sizes *s, bool set)
{
	struct sizes *now = &f->inode.current;

	if (now->atime == s->atime && now->mtime == s->mtime && now->ctime == s->ctime)
		return;
	*now = (struct sizes){now->size, s->atime, s->mtime, s->ctime};
	f->inode.times_set |= set;
	if (set)
		writer_mark_recovery(f, false);
	attr_dirty(f, false);
}

void attr_hurry(struct file *f)
{
	timer_set_sooner(f->v, &f->inode.timer, f->v->now);
}
