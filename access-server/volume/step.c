/* The step of a file: all that follows from the changes which an event made to it (engine/wake.c). Each part
 * of the step looks at the state and does what is due, so an extra step does no harm.
 *
 * In PHASE_IDLE and PHASE_ASK requests run as far as the lease allows, checked against the clock each time. In
 * every other phase they wait, with the exceptions in file_admits(). */
#include "access-server/volume/top.h"

static bool file_admits(struct file *f, const struct vol_req *req, enum need need)
{
	switch (f->lease.phase) {
	case PHASE_IDLE:
	case PHASE_ASK:
		break;
	case PHASE_INVAL:
		/* The invalidation waits for pages that requests keep locked, so reads and writes go on.
		 * Attributes wait: this makes read(2) wait before it locks pages. */
		if (need == NEED_NOTHING)
			return req->op == VOL_FSYNC || req->op == VOL_OPEN || truncate_in_inval(f, req);
		f->lease.inval_dirty = true;
		break;
	case PHASE_DRAIN:
	case PHASE_SETTLE:
	case PHASE_RELEASE:
		return need == NEED_NOTHING && (req->op == VOL_FSYNC || req->op == VOL_OPEN);
	case PHASE_RECOVER:
		return need == NEED_NOTHING && req->op == VOL_OPEN;
	case PHASE_RECLAIM:
		return false; /* a handle that is opened now could be lost together with the others */
	}
	if (need == NEED_NOTHING)
		return true;
	if (!f->blocks.map)
		return false;
	return file_lease_good(f, need == NEED_SHARED ? LEASE_SHARED : LEASE_EXCLUSIVE);
}

/* Tries to run a waiting request. Returns false if it has to wait longer. */
static bool run_one(struct file *f, struct vol_req *req)
{
	struct volume *v = f->v;
	enum need need;
	bool taken;

	if (req->flags & VOL_F_LENT && (f->lease.mode != LEASE_EXCLUSIVE || !vol_session_valid(v))) {
		vol_complete(v, req, -ESTALE); /* who asked for it asks the leader now */
		return true;
	}
	if (!vol_session_valid(v)) {
		req_push(&v->engine.fenced, req);
		return true;
	}
	if (req->handle) {
		struct handle *h = handle_find(v, req->handle);

		if (!h || h->lost) {
			vol_complete(v, req, h ? -EIO : -EBADF);
			return true;
		}
	} else if (f->lease.gone) {
		orphan_ask(f, req);
		return true;
	}
	if (!f->inode.known && req->op != VOL_GETATTR) {
		inode_ask(f, req, file_requeue);
		return true;
	}
	if (req->op == VOL_READ && remote_came_along(f, req))
		return true;
	if (req->op == VOL_READ && remote_takes(f, req)) {
		remote_ask(f, req);
		return true;
	}
	if (leaseless_try(f, req))
		return true;
	need = op_need(f, req);
	if (PLANTED(VOLUME_BUG_APPEND_EARLY) && (req->flags & VOL_F_APPEND) && !rs(req)->step++)
		req->off = f->inode.current.size;
	if (!file_admits(f, req, need))
		return false;
	return uses_admit(f, req, &taken) ? op_try(f, req) : taken;
}

static void act_on(struct file *f, unsigned outcomes)
{
	if (outcomes & OUTCOME_MAP) {
		file_set_map(f, maps_get(f->v, f->inode.catalog.map));
		resync_schedule(f, 0); /* it may be held for nothing else */
	}
	if (outcomes & OUTCOME_BLANK)
		deleg_note_blank(f->v, f->ino);
	lease_act_on(f, outcomes);
}

static void file_step(struct file *f, unsigned outcomes)
{
	CHECK(!f->engine.idle);
	if (outcomes)
		act_on(f, outcomes);
	flush_check(f);
	writer_ungate(f);
	truncate_progress(f);
	holder_attr_progress(f);
	file_try_waiting(f, run_one);
	lease_step(f);
	file_put_if_unused(f);
}

void vol_step(struct volume *v)
{
	unsigned outcomes;
	struct file *f;

	CHECK(!v->stepping);
	v->stepping = true;
	while ((f = woken_next(v, &outcomes)))
		file_step(f, outcomes);
	v->stepping = false;
}
