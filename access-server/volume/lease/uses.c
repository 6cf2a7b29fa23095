/* Tells the catalog before a file is written, or read through a handle open for writing: a client that is away
 * loses the file to that, and not to a look (trap A9, hint-server/catalog/leases/uses.c).
 *
 * The request for a lease names the use, so this costs nothing as a rule. An op_use is needed for the first
 * write under a lease that was taken to look, recover or repair, and for the first such read of a watched
 * file.
 *
 * A deleted file may count as closed although this server holds it, as for a repair. Its pages could then be
 * freed under a reader (traps T5, S19). So an op_use with USE_LOOK comes before its data is used. That lasts
 * for the session, since the leader asks each session before it takes a file for closed.
 *
 * The error that a file keeps for dropped writes ends when the file has passed to another server's writer, and
 * a writer here uses it again. That is a guest which returns, and it has lost nothing (trap H13). The catalog
 * forgets the other writer when it notes this one, so the error ends with the announcement, and no later. */
#include "access-server/volume/lease/machine.h"

bool uses_known(const struct volume *v)
{
	return v->env->levels.cluster >= LEVEL_USES;
}

static enum file_use use_of(struct file *f, const struct vol_req *req)
{
	const struct handle *h;

	if (op_need(f, req) == NEED_EXCLUSIVE)
		return USE_WRITE;
	if (req->op != VOL_READ)
		return USE_LOOK;
	h = req->handle ? handle_find(f->v, req->handle) : NULL;
	return req->flags & VOL_F_BY_WRITER || (h && !h->read_only) ? USE_READ : USE_LOOK;
}

enum file_use uses_waiting(struct file *f)
{
	const bool will_write = file_takes_over(f) || ahead_wants_lease(f);
	enum file_use use = uses_known(f->v) && !will_write ? USE_LOOK : USE_WRITE;

	for (struct vol_req *req = f->engine.waiting; req && f->inode.known && use != USE_WRITE;
	     req = rs(req)->next)
		use = MIN(use, use_of(f, req));
	return use;
}

static void note_announced(struct file *f, enum file_use use)
{
	f->lease.announced = MIN(f->lease.announced, use);
	if (use == USE_LOOK || !f->lease.other_writer)
		return;
	f->lease.other_writer = false;
	if (f->engine.error && f->engine.lost == LOST_WRITES)
		(void)file_take_error(f);
}

void uses_granted(struct file *f, enum lease_mode mode, bool watched, bool other_writer)
{
	f->lease.granted_deleted = mode == LEASE_EXCLUSIVE && f->inode.catalog.nlink == 0;
	f->lease.announced = watched && uses_known(f->v) ? USE_LOOK : USE_READ;
	f->lease.other_writer = other_writer;
	if (mode == LEASE_EXCLUSIVE)
		note_announced(f, f->lease.asked_use);
	f->lease.announced_era++;
}

void uses_forget(struct file *f)
{
	if (!uses_known(f->v))
		return;
	f->lease.announced = USE_LOOK;
	f->lease.announced_era++;
}

static void on_announced(struct file *f, struct vol_req *req, const struct msg *m, ticket_t ticket UNUSED)
{
	const enum status status = m ? (enum status)m->r_status.status : STATUS_NO_SESSION;

	f->lease.announcing = false;
	if (!req)
		return;
	/* Nobody returns to a file that is gone. */
	if ((status == STATUS_OK || status == STATUS_STALE) && rs(req)->n == f->lease.announced_era)
		note_announced(f, use_of(f, req));
	rs(req)->n = 0;
	file_requeue(f, req);
}

static bool may_be_purged(const struct file *f, const struct vol_req *req)
{
	return f->lease.granted_deleted && f->lease.open_in != session_id(f->v->session) &&
	       op_need(f, req) != NEED_NOTHING && !(req->flags & (VOL_F_REPLAY | VOL_F_FOR_REMOTE)) &&
	       f->v->env->levels.cluster >= LEVEL_DELETED_USE;
}

static void on_reopened(struct file *f, struct vol_req *req, const struct msg *m, ticket_t ticket UNUSED)
{
	const enum status status = m ? (enum status)m->r_status.status : STATUS_NO_SESSION;

	f->lease.announcing = false;
	if (status == STATUS_OK)
		f->lease.open_in = m->r_status.session;
	if (!req)
		return;
	if (status == STATUS_STALE)
		vol_complete(f->v, req, -ESTALE);
	else
		file_requeue(f, req);
}

bool uses_admit(struct file *f, struct vol_req *req, bool *taken)
{
	const bool reopens = may_be_purged(f, req);
	struct msg m = {.type = MSG_TYPE_op_use};

	*taken = false;
	if (!reopens && (f->lease.announced == USE_WRITE || use_of(f, req) >= f->lease.announced))
		return true;
	if (f->lease.announcing)
		return false;
	f->lease.announcing = *taken = true;
	m.op_use.ino = f->ino;
	if (reopens) {
		m.op_use.use = USE_LOOK;
		req_call(f, req, &m, on_reopened);
		return false;
	}
	m.op_use.use = (uint8_t)use_of(f, req);
	rs(req)->n = f->lease.announced_era;
	req_call(f, req, &m, on_announced);
	return false;
}
