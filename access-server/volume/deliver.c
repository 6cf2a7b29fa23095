/* Hands completed requests back to their front ends.
 *
 * done() is called from vol_tick() only, and only while the session is valid: a reply made before the session
 * expired waits for it to return. Requests that were interrupted are the exception. */
#include "access-server/volume/evidence.h"
#include "access-server/volume/top.h"

static bool may_deliver(struct volume *v, struct vol_req *req)
{
	struct file *f = req_held_file(v, req);

	if ((rs(req)->flags & REQ_INTERRUPTED) || req->op == VOL_CLOSE)
		return true;
	return vol_session_valid(v) && !(f && f->lease.phase == PHASE_RECLAIM);
}

/* A request that fails has no handle. */
static void close_unused(struct volume *v, const struct vol_req *req)
{
	struct handle *h = handle_find(v, req->out_handle);

	if (h)
		handle_close(v, h);
}

static void deliver_one(struct volume *v, struct vol_req *req)
{
	struct file *f = req_held_file(v, req);
	nsec_t left = v->shared_until - v->now;

	if (f && f->engine.losses != rs(req)->n) {
		req->rc = -EIO;
		result_note(v, req, req->rc);
	}
	if (req->rc < 0 && (req->op == VOL_OPEN || req->op == VOL_CREATE) &&
	    (f || req->flags & VOL_F_RESUBMITTED))
		close_unused(v, req);
	if (fronts_must_hear(v, req))
		return;
	req_remove(req);
	req->attr_valid = MAX(MIN(req->attr_valid, left), 0);
	req->entry_valid = MAX(MIN(req->entry_valid, left), 0);
	if (req->op == VOL_READ || req->op == VOL_WRITE)
		req->no_cache = !lease_keeps_pages(file_find(v, req->ino), rs(req)->grant);
	meter_answered(v, req);
	evidence_end(v, req);
	session_commit(v->session);
	req->done(req);
}

void deliver(struct volume *v)
{
	unsigned n = 0;
	struct vol_req *req, *next;

	for (req = v->engine.done; req; req = rs(req)->next)
		n++;
	for (req = v->engine.done; req && n > 0; req = next, n--) {
		next = rs(req)->next;
		if (may_deliver(v, req))
			deliver_one(v, req);
	}
}

bool more_to_deliver(struct volume *v)
{
	for (struct vol_req *req = v->engine.done; req; req = rs(req)->next)
		if (may_deliver(v, req))
			return true;
	return false;
}
