/* fcntl, OFD and flock locks: they live in the catalog and die with the session.
 *
 * What this server holds is kept per file, to know what closing drops (a handle: all that was taken
 * through it, trap B8; close(2): the POSIX locks of its owner) and what op_reclaim asks back.
 *
 *   ASKING  -- OK -------------------> done
 *           -- AGAIN, may not wait --> -EAGAIN
 *           -- AGAIN ----------------> WAITING -- lock_ready, or 500 ms --> ASKING
 *
 * close(2) returns before the kernel reports the last close, so another host can overtake what that unlocks.
 * QEMU hands an image over in this way. So the locks go in one message, and tests are repeated (patience.c).
 *
 * A lock whose session ends is simply not held: asking again in the next one is safe. When it turns out
 * only then that the handle is lost, what was granted meanwhile is given back: nobody would unlock it. */
#include "access-server/volume/locks/lock_table.h"

#include <fcntl.h>

#define RETRY (500 * NSEC_MSEC)
#define BUSY_RETRY (50 * NSEC_MSEC)
#define INTERRUPT_GRACE (500 * NSEC_MSEC)

void locks_init(struct volume *v)
{
	v->locks.table = mem_new(sizeof(struct lock_table));
}

static void op_free(struct lock_op *op)
{
	timer_stop(op->v, &op->timer);
	DL_DELETE(table_of(op->v)->ops, op);
	ledger_drop(op->v->config.ledger, op->row);
	mem_free(op);
}

void locks_fini(struct volume *v)
{
	struct lock_op *op, *next;

	DL_FOREACH_SAFE(table_of(v)->ops, op, next) {
		if (op->in_call)
			session_cancel(v->session, &op->call);
		op_free(op);
	}
	turns_free(v);
	heirs_free(v);
	mem_free(v->locks.table);
	v->locks.table = NULL;
}

static void op_end(struct lock_op *op, int rc)
{
	struct vol_req *req = op->req;
	struct volume *v = op->v;
	uint64_t ino = op->lock.ino;
	struct file *f;

	if (req) {
		rs(req)->names[1] = NULL;
		vol_complete(v, req, rc);
	}
	op_free(op);
	f = file_find(v, ino);
	if (f)
		file_put_if_unused(f);
}

static void on_timer(struct volume *v, struct vol_timer *t);
static void on_reply(struct session_call *call, const struct msg *m);

static struct lock_op *op_new(struct volume *v, struct vol_req *req, uint64_t ino)
{
	struct lock_op *op = mem_new(sizeof(*op));

	op->v = v;
	op->req = req;
	op->lock.ino = ino;
	op->timer.fire = on_timer;
	op->call.done = on_reply;
	DL_APPEND(table_of(v)->ops, op);
	if (req)
		rs(req)->names[1] = op;
	return op;
}

/* Two changes of one owner on one file are not out at the same time: nothing orders them on the way,
 * and an unlock that is late would take a newer lock with it. For the same reason none is out beside
 * an op_reclaim, which would bring back what was unlocked meanwhile. Nor is a test: it would miss the locks of
 * this very server (trap M5). */
static bool must_queue(const struct lock_op *op)
{
	const struct file *f = file_find(op->v, op->lock.ino);
	struct lock_op *other;
	bool earlier = true;

	if (f && f->lease.phase == PHASE_RECLAIM)
		return true;
	if (op->query) {
		/* close(2) has returned already, so what it unlocks in the background goes first. */
		DL_FOREACH(table_of(op->v)->ops, other)
			if (!other->req && !other->query && other->lock.type == F_UNLCK &&
			    other->lock.ino == op->lock.ino)
				return true;
		return false;
	}
	DL_FOREACH(table_of(op->v)->ops, other) {
		earlier &= other != op;
		if (other != op && (other->in_call || (earlier && other->queued)) && !other->query &&
		    other->lock.ino == op->lock.ino && other->lock.owner == op->lock.owner &&
		    other->lock.flavour == op->lock.flavour)
			return true;
	}
	return false;
}

/* From its first attempt on: an unlock that only waits here has left the held locks already. */
static void op_keep(struct lock_op *op)
{
	const struct msg_op_lock *l = &op->lock;
	struct ledger *ledger = op->v->config.ledger;
	struct row_lock_change row = {.lock = {l->ino, l->owner, l->start, l->end, 0, l->pid, l->type,
	                                       l->flavour, l->wait, l->reader}};

	if (!ledger || op->query || op->row)
		return;
	row.tag = op->call.tag = ledger_number(ledger);
	row.request = op->req ? op->req->id : 0;
	row.lock.handle = op->req ? op->req->handle : 0;
	op->row = ledger_replace(ledger, NULL, ROW_LOCK_CHANGE, &row, sizeof(row));
}

static void op_send(struct lock_op *op)
{
	struct msg m = {.type = op->query ? MSG_TYPE_q_getlk : MSG_TYPE_op_lock};

	if (turn_answers(op)) {
		op_end(op, 0);
		return;
	}
	op_keep(op);
	op->queued = turn_holds_back(op) || must_queue(op);
	if (op->queued)
		return;
	turn_ask(op);
	m.op_lock = op->lock;
	op->in_call = true;
	op->ready = op->overtaken = false;
	session_call(op->v->session, &op->call, &m);
}

void send_queued(struct volume *v, uint64_t ino)
{
	struct lock_op *op, *next;

	DL_FOREACH_SAFE(table_of(v)->ops, op, next) {
		if (op->queued && op->lock.ino == ino)
			op_send(op);
	}
}

/* Unlocks in the background what a closed handle had locked, or what nobody waits for any more. */
static void unlock(struct volume *v, const struct msg_op_lock *lock, uint8_t wait)
{
	struct lock_op *op = op_new(v, NULL, lock->ino);

	op->lock = *lock;
	op->lock.type = F_UNLCK;
	op->lock.wait = wait;
	op_send(op);
}

static void unlock_behind(struct volume *v, const struct msg_op_lock *lock)
{
	unlock(v, lock, 0);
}

void unlock_claimable(struct volume *v, const struct msg_op_lock *lock)
{
	unlock(v, lock, LOCK_CLAIMS);
}

/* Its request ends. An unlock goes on all the same, since its lock has left the held ones. */
static void op_abandon(struct lock_op *op, int rc)
{
	const bool unlocks = !op->query && op->lock.type == F_UNLCK;
	struct vol_req *req = op->req;

	if (!op->in_call && !unlocks) {
		op_end(op, rc);
		return;
	}
	op->req = NULL;
	op->interrupted &= !unlocks;
	rs(req)->names[1] = NULL;
	vol_complete(op->v, req, rc);
	if (!op->in_call && !op->queued)
		timer_set(op->v, &op->timer, op->v->now);
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	struct lock_op *op = container_of(t, struct lock_op, timer);
	struct vol_req *req = op->req;

	if (!op->interrupted) {
		if (!op->in_call)
			op_send(op);
		return;
	}
	CHECK(req);
	rs(req)->flags |= REQ_INTERRUPTED;
	op_abandon(op, -EINTR);
}

bool locks_interrupt(struct volume *v, struct vol_req *req)
{
	struct lock_op *op = rs(req)->names[1];

	if (!op)
		return false;
	op->interrupted = true;
	timer_set(v, &op->timer, v->now + (op->in_call ? INTERRUPT_GRACE : 0));
	return true;
}

/* --- answers --- */

static void session_ended(struct lock_op *op)
{
	struct volume *v = op->v;
	struct vol_req *req = op->req;

	op->req = NULL;
	op_end(op, 0);
	if (!req)
		return;
	rs(req)->names[1] = NULL;
	req_defer(v, req);
}

bool handle_is_lost(struct volume *v, const struct vol_req *req)
{
	const struct handle *h = req->handle ? handle_find(v, req->handle) : NULL;

	return h && h->lost;
}

static void on_lock(struct lock_op *op)
{
	struct volume *v = op->v;
	bool lost;

	if (op->lock.type == F_UNLCK) {
		if (op->lock.wait == LOCK_CLAIMS && file_find(v, op->lock.ino))
			file_report(file_find(v, op->lock.ino), OUTCOME_CLIENT_AWAY);
		op_end(op, 0);
		return;
	}
	if (op->unclaimed) {
		held_unclaimed(file_get(v, op->lock.ino), &op->lock);
		op_end(op, 0);
		return;
	}
	lost = op->req && handle_is_lost(v, op->req);
	if (!op->req || lost) {
		/* Given up before it was granted. */
		held_clear(file_get(v, op->lock.ino), &op->lock);
		unlock_behind(v, &op->lock);
		op_end(op, lost ? -EIO : 0);
		return;
	}
	held_set(file_get(v, op->lock.ino), &op->lock, op->req->handle);
	op_end(op, 0);
}

static void on_again(struct lock_op *op)
{
	if (!op->req || op->interrupted || op->lock.wait != LOCK_WAITS) {
		op_end(op, op->interrupted ? -EINTR : -EAGAIN);
		return;
	}
	op->refused = true;
	/* It became free before the refusal arrived, so this asks again at once. */
	if (op->ready)
		op_send(op);
	else
		timer_set(op->v, &op->timer, op->v->now + RETRY);
}

/* ENOSPC would speak of disk space, and that is not what is missing. */
static int lock_errno(unsigned status)
{
	if (status == STATUS_LOST)
		return -ESTALE;
	return status == STATUS_NO_SPACE ? -ENOLCK : vol_status_errno(status);
}

/* A test that was made for the last session may have gone out in this one. */
static bool missed_reclaim(const struct lock_op *op)
{
	const struct file *f = file_find(op->v, op->lock.ino);

	return op->overtaken || (f && f->lease.phase == PHASE_RECLAIM);
}

static void on_getlk(struct lock_op *op, const struct msg *m)
{
	const struct msg_r_lock *r = &m->r_lock;

	if (op->req && missed_reclaim(op)) {
		op_send(op);
		return;
	}
	if (m->type == MSG_TYPE_r_lock && r->status == STATUS_OK && test_goes_on(op, r->type)) {
		op->refused = true;
		timer_set(op->v, &op->timer, op->v->now + BUSY_RETRY);
		return;
	}
	if (op->req && m->type == MSG_TYPE_r_lock && r->status == STATUS_OK) {
		op->req->lock.type = r->type;
		op->req->lock.start = r->start;
		op->req->lock.end = r->end;
		op->req->lock.pid = r->pid;
	}
	op_end(op, vol_status_errno(r->status));
}

static void answered(struct lock_op *op, const struct msg *m)
{
	if (!m)
		session_ended(op);
	else if (m->r_status.status == STATUS_BUSY && !op->interrupted)
		timer_set(op->v, &op->timer, op->v->now + BUSY_RETRY);
	else if (op->query)
		on_getlk(op, m);
	else if (m->r_status.status == STATUS_OK)
		on_lock(op);
	else if (m->r_status.status == STATUS_AGAIN)
		on_again(op);
	else
		op_end(op, op->interrupted ? -EINTR : lock_errno(m->r_status.status));
}

static void on_reply(struct session_call *call, const struct msg *m)
{
	struct lock_op *op = container_of(call, struct lock_op, call);
	struct volume *v = op->v;
	uint64_t ino = op->lock.ino;

	op->in_call = false;
	answered(op, m);
	turn_step(v, ino);
	send_queued(v, ino);
}

void locks_ready(struct volume *v, const struct msg_lock_ready *m)
{
	struct lock_op *op, *next;

	DL_FOREACH_SAFE(table_of(v)->ops, op, next) {
		if (op->lock.ino != m->ino || (m->owner && op->lock.owner != m->owner) || !op->req)
			continue;
		op->ready = true;
		if (!op->in_call && !op->interrupted && op->lock.wait == LOCK_WAITS)
			op_send(op);
	}
}

/* --- requests --- */

static bool owner_asks(struct volume *v, const struct msg_op_lock *l)
{
	struct lock_op *op;

	DL_FOREACH(table_of(v)->ops, op) {
		if (!op->query && op->lock.ino == l->ino && op->lock.owner == l->owner &&
		    op->lock.flavour == l->flavour && op->lock.type != F_UNLCK)
			return true;
	}
	return false;
}

static struct msg_op_lock lock_of(const struct vol_req *req)
{
	return (struct msg_op_lock){
		.ino = req->ino,
		.owner = req->lock.owner,
		.start = req->lock.start,
		.end = req->lock.end,
		.pid = req->lock.pid,
		.type = req->lock.type,
		.flavour = req->flags & VOL_F_MARKER  ? LOCK_MARKER
		           : req->flags & VOL_F_FLOCK ? LOCK_FLOCK
		                                      : LOCK_POSIX,
		.wait = req->flags & VOL_F_WAIT ? LOCK_WAITS : req->flags & VOL_F_CLAIM ? LOCK_CLAIMS : 0,
		.reader = (req->flags & VOL_F_READ_ONLY) != 0,
	};
}

void locks_submit(struct volume *v, struct vol_req *req)
{
	struct msg_op_lock l = lock_of(req);
	struct file *f = file_get(v, req->ino);
	struct lock_op *op;

	heir_translate(f, &l);
	if (handle_is_lost(v, req)) {
		/* After a failed write the lease is still there, and so are the locks. */
		if (req->op == VOL_SETLK && l.type == F_UNLCK && held_overlaps(f, &l)) {
			held_clear(f, &l);
			unlock_behind(v, &l);
		}
		vol_complete(v, req, -EIO);
		return;
	}
	if (req->op == VOL_SETLK && l.type == F_UNLCK) {
		bool held = held_overlaps(f, &l);

		held_clear(f, &l);
		if (!held && !owner_asks(v, &l)) {
			vol_complete(v, req, 0);
			return;
		}
	}
	op = op_new(v, req, req->ino);
	op->query = req->op == VOL_GETLK;
	op->lock = l;
	op_send(op);
}

/* --- closing --- */

bool locks_flush(struct volume *v, struct vol_req *req, struct file *f)
{
	struct msg_op_lock all = {
		.ino = f->ino,
		.owner = req->lock.owner,
		.end = UINT64_MAX,
		.type = F_UNLCK,
		.flavour = LOCK_POSIX,
	};
	struct lock_op *op;

	if (!held_overlaps(f, &all))
		return false;
	held_clear(f, &all);
	op = op_new(v, req, f->ino);
	op->lock = all;
	op_send(op);
	return true;
}

void locks_release(struct volume *v, struct file *f, uint64_t handle)
{
	struct msg_op_lock l;

	while (held_take(f, handle, &l)) {
		if (!owner_asks(v, &l)) /* or the unlock could take a new lock in a gap with it */
			held_take_rest(f, handle, &l);
		unlock_behind(v, &l);
	}
}

void locks_lost(struct file *f)
{
	struct volume *v = f->v;
	struct lock_op *op, *next;
	struct msg_op_lock l;

	while (held_take_any(f, &l))
		unlock_behind(v, &l);
	locks_file_free(f);
	DL_FOREACH_SAFE(table_of(v)->ops, op, next) {
		if (op->lock.ino == f->ino && !op->in_call && op->req)
			op_abandon(op, -EIO);
	}
}

void locks_of_writers_lost(struct file *f)
{
	struct lock_op *op, *next;
	struct handle *h;

	DL_FOREACH(f->engine.handles, h)
		if (h->lost)
			locks_release(f->v, f, h->id);
	DL_FOREACH_SAFE(table_of(f->v)->ops, op, next) {
		if (op->lock.ino == f->ino && !op->in_call && op->req && handle_is_lost(f->v, op->req))
			op_abandon(op, -EIO);
	}
}

void locks_reclaimed(struct file *f)
{
	struct lock_op *op;

	DL_FOREACH(table_of(f->v)->ops, op)
		op->overtaken |= op->query && op->lock.ino == f->ino;
	send_queued(f->v, f->ino);
}

/* --- a predecessor's changes: each is under way from the start, so that later ones queue behind it --- */

void lock_op_inherit(struct volume *v, struct row_lock_change *row)
{
	unsigned inherited = 1;
	struct lock_op *op;
	uint64_t tag;

	for (unsigned i = 0; i < session_inherited_calls(v->session); i++)
		if (session_inherited_call(v->session, i, &tag)->type == MSG_TYPE_op_lock && tag == row->tag)
			inherited = i + 2;
	/* It has had no effect, and its request runs again. */
	if (inherited == 1 && row->lock.type != F_UNLCK) {
		ledger_drop(v->config.ledger, row);
		return;
	}
	op = op_new(v, NULL, row->lock.ino);
	op->lock = lock_of_row(&row->lock);
	op->row = row;
	op->call.tag = row->tag;
	op->inherited = inherited;
	op->in_call = true;
	op->unclaimed = !row->request;
}

bool locks_claim(struct volume *v, struct vol_req *req)
{
	struct lock_op *op;

	DL_FOREACH(table_of(v)->ops, op) {
		if (!op->inherited || op->row->request != req->id)
			continue;
		op->req = req;
		rs(req)->names[1] = op;
		return true;
	}
	return false;
}

void locks_resume(struct volume *v)
{
	struct lock_op *op, *next;

	DL_FOREACH(table_of(v)->ops, op) {
		if (op->inherited > 1)
			session_resume(v->session, op->inherited - 2, &op->call);
		op->queued |= op->inherited == 1;
		op->in_call &= op->inherited != 1;
		op->inherited = 0;
	}
	turns_resume(v);
	DL_FOREACH_SAFE(table_of(v)->ops, op, next)
		if (op->queued)
			op_send(op);
}
