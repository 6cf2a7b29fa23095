/* The files that are held exclusively, by last use, and which files nothing uses. */
#include "access-server/volume/lease/machine.h"

#define RELEASING_MAX 200 /* about as many requests as a session can have under way */
#define LOOKED_AT_MAX 16

void file_touch(struct file *f)
{
	struct volume *v = f->v;

	if (f->lease.in_lru)
		DL_DELETE2(v->lease.held_lru, f, lease.lru_prev, lease.lru_next);
	else
		v->lease.held++;
	f->lease.in_lru = true;
	DL_APPEND2(v->lease.held_lru, f, lease.lru_prev, lease.lru_next);
}

void file_not_releasing(struct file *f)
{
	CHECK(f->v->lease.releasing >= f->lease.releasing);
	f->v->lease.releasing -= f->lease.releasing;
	f->lease.releasing = false;
}

void file_lru_remove(struct file *f)
{
	if (!f->lease.in_lru)
		return;
	CHECK(f->v->lease.held > 0);
	f->lease.in_lru = false;
	f->v->lease.held--;
	file_not_releasing(f);
	DL_DELETE2(f->v->lease.held_lru, f, lease.lru_prev, lease.lru_next);
}

void lease_bound(struct volume *v)
{
	struct file *f = v->lease.held_lru, *next;

	for (unsigned looked = 0; v->lease.held - v->lease.releasing > v->config.held_max &&
	                          v->lease.releasing < RELEASING_MAX && f && looked < LOOKED_AT_MAX;
	     looked++, f = next) {
		next = f->lease.lru_next;
		if (f->lease.releasing || !file_quiescent(f) || deleg_find_new(v, f->ino))
			continue;
		file_touch(f); /* moves it behind those that have not been looked at */
		f->lease.releasing = true;
		v->lease.releasing++;
		lease_release(f, LEASE_NONE);
	}
}

bool file_unused(const struct file *f)
{
	if (f->engine.handles || !file_quiescent(f) || locks_held(f) || f->repair.background ||
	    file_unentered(f))
		return false;
	if (f->lease.mode == LEASE_EXCLUSIVE || f->inode.size_dirty || f->inode.times_dirty)
		return false; /* lease_bound() gives the lease back in time */
	/* the next fsync has to report it (trap A9) */
	return !f->engine.error || f->lease.gone || f->v->engine.errors > ERRORS_MAX;
}

bool file_may_idle(const struct file *f)
{
	if (!file_unused(f) || f->engine.inval_cookie || f->lease.recalled || f->locks.held ||
	    f->blocks.learns || f->repair.run || f->repair.fill || view_busy(f))
		return false;
	if (f->lease.timer.slot || f->inode.timer.slot || f->blocks.resync_timer.slot ||
	    f->quorums.timer.slot || f->local.timer.slot)
		return false;
	return !(f->repair.wanted && f->blocks.unsynced_n) &&
	       (f->blocks.map || !f->inode.known || !file_regular(f));
}
