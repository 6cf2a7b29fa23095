/* The step of a file: all that follows from the changes which an event made to it (engine/wake.c). Each part
 * of the step looks at the state and does what is due, so an extra step does no harm. */
#include "access-server/volume/top.h"

static bool deferred_without_session(struct volume *v, struct vol_req *req)
{
	if (vol_session_valid(v))
		return false;
	req_defer(v, req);
	return true;
}

/* If the server crashes in there, its successor knows whose entry it was. */
static bool replay_try(struct file *f, struct vol_req *req)
{
	bool taken;

	ledger_mark_replay(f->v, f->ino);
	taken = op_try(f, req);
	ledger_mark_replay(f->v, 0);
	return taken;
}

static bool changes_data(const struct file *f, const struct vol_req *req)
{
	return op_need(f, req) == NEED_EXCLUSIVE || (req->op == VOL_OPEN && !(req->flags & VOL_F_READ_ONLY));
}

/* Tries to run a waiting request. Returns false if it has to wait longer. */
static bool run_one(struct file *f, struct vol_req *req)
{
	struct volume *v = f->v;
	enum need need;
	bool taken;

	if (req->flags & VOL_F_FOR_REMOTE && (f->lease.mode != LEASE_EXCLUSIVE || !vol_session_valid(v))) {
		vol_complete(v, req, -ESTALE); /* who asked for it asks the leader now */
		return true;
	}
	if (deferred_without_session(v, req))
		return true;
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
	if (f->ledger.inherited && !(req->flags & VOL_F_REPLAY))
		return false;
	if (again_takes(req))
		return again_try(f, req);
	if (!f->inode.known && req->op != VOL_GETATTR) {
		inode_ask(f, req, file_requeue);
		return true;
	}
	if (file_is_snapshot(f) && changes_data(f, req)) {
		vol_complete(v, req, -EROFS); /* after EPERM, losetup would not try to read it */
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
	if (!lease_admits(f, req, need))
		return deferred_without_session(v, req); /* it may have expired since the check above */
	if (req->stale_from && f->inode.catalog.generation >= req->stale_from) { /* trap L6 */
		vol_complete(v, req, -ESTALE);
		return true;
	}
	if (req->in_epoch && req->in_epoch != f->lease.epoch) {
		req->attr.epoch = f->lease.epoch;
		vol_complete(v, req, -EAGAIN);
		return true;
	}
	if (!uses_admit(f, req, &taken))
		return taken;
	if (f->lease.mode == LEASE_EXCLUSIVE)
		file_touch(f);
	if (f->repair.background && need != NEED_NOTHING)
		background_used(f);
	return req->flags & VOL_F_REPLAY ? replay_try(f, req) : op_try(f, req);
}

static void act_on(struct file *f, unsigned outcomes)
{
	if (outcomes & OUTCOME_MAP) {
		file_set_map(f, maps_get(f->v, f->inode.catalog.map));
		resync_schedule(f, 0); /* it may be held for nothing else */
	}
	if (outcomes & OUTCOME_BLANK) {
		deleg_note_blank(f->v, f->ino);
		repair_note_blank(f);
	}
	lease_act_on(f, outcomes);
}

static void file_step(struct file *f, unsigned outcomes)
{
	CHECK(!f->engine.idle);
	if (outcomes)
		act_on(f, outcomes);
	if (gate_fails_writers(f))
		lease_act_on(f, OUTCOME_BEHIND_LOSS);
	local_confirm(f);
	if (f->blocks.log.dropped) /* the rows that name its group have to count before ROW_LOGGED goes */
		session_commit(f->v->session);
	entries_leave(f);
	if (f->io.asks_n > 0) /* other sites are about to be told */
		session_commit(f->v->session);
	flush_check(f);
	writer_ungate(f);
	gate_step(f);
	trim_progress(f);
	holder_attr_progress(f);
	file_try_waiting(f, run_one);
	local_step(f);
	lease_step(f);
	if (f->lease.orphan_of)
		orphan_step(f);
	if (f->blocks.pinned)
		pins_step(f);
	if (file_project(f->ino)) {
		quota_step(f);
		limits_step(f);
	}
	quorums_step(f);
	file_put_if_unused(f);
}

void vol_step(struct volume *v)
{
	unsigned outcomes;
	struct file *f;

	CHECK(!v->stepping);
	v->stepping = true;
	session_commit(v->session); /* a new epoch, before its seals are sent */
	while ((f = woken_next(v, &outcomes)))
		file_step(f, outcomes);
	session_commit(v->session);
	v->stepping = false;
}
