/* Which requests may run on a file, and what follows from each change of its state.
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

static enum lease_mode lease_wanted(struct file *f)
{
	enum lease_mode want = LEASE_NONE;

	for (struct vol_req *req = f->engine.waiting; req; req = rs(req)->next) {
		enum need need = f->inode.known ? op_need(f, req) : NEED_NOTHING;

		if (need == NEED_EXCLUSIVE)
			return LEASE_EXCLUSIVE;
		if (need == NEED_SHARED)
			want = LEASE_SHARED;
	}
	/* Far from the leader a shared lease may always have expired when it arrives. An exclusive one lasts
	 * as long as the session. */
	return want == LEASE_SHARED && (f->lease.lapses >= LAPSES_MAX || file_takes_over(f)) ? LEASE_EXCLUSIVE
	                                                                               : want;
}

void file_run(struct file *f)
{
	enum lease_mode want;

	CHECK(!f->engine.idle);
	if (f->lease.phase == PHASE_RECOVER && !f->recovery.run)
		recovery_start(f); /* it was waiting for the map */
	f->engine.run_again = true;
	if (f->engine.in_run)
		return;
	f->engine.in_run = true;
	while (f->engine.run_again) {
		struct vol_req *batch = NULL, *req;

		f->engine.run_again = false;
		while ((req = req_pop(&f->engine.waiting)))
			req_push(&batch, req);
		while ((req = req_pop(&batch)))
			if (!run_one(f, req))
				req_push(&f->engine.waiting, req);
	}
	f->engine.in_run = false;
	f->v->io.sync_check = true;
	want = lease_wanted(f);
	if (want > f->lease.mode && f->lease.phase == PHASE_IDLE) {
		lease_ask(f, want);
		recall_ask_timer(f); /* the shared lease may have been recalled already */
	}
	recall_start(f);
}

void file_progress(struct file *f)
{
	flush_check(f);
	writer_ungate(f);
	truncate_progress(f);
	holder_attr_progress(f);
	recall_step(f);
	f->v->io.sync_check = true;
	file_put_if_unused(f);
}
