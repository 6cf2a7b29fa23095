/* Lock turns: QEMU sets and tests up to fifteen locks for each disk, one after the other, while a migrating
 * guest stands still. This file answers them without the catalog (traps M2 to M7). From LEVEL_TURNS on.
 *
 * Beside a read lock on one of QEMU's bytes the server asks for the file's *turn*. The catalog grants that if
 * no other session has a lock on [TURN_FIRST, TURN_LAST], and lets others wait. Read locks, tests that find
 * nothing and closes there then change only the locks that are held here. One message tells the catalog the
 * result, and ends the turn. A read lock on a byte that this server has already is *covered*: it needs no turn,
 * but is told in the same way.
 *
 *   (none) -- a lock is sent --> ASKED -- granted --> HELD --+-- time, or a request --> ENDING --> (none)
 *          |                           -- refused --> (none) |   that needs the catalog
 *          +- a covered lock --> COVERED --------------------+
 *
 * Invariants:
 * - while a file has such a state, its locks on these bytes are read locks, and no change of them is sent;
 * - the state is in the ledger before anything is sent or answered, and a successor goes on in ENDING;
 * - it ends with its session. op_reclaim then asks for the locks, told or not. */
#include "access-server/volume/locks/lock_table.h"
#include "common/wire/external/qemu_locks.h"

#include <fcntl.h>

/* QEMU's last test is that of QEMU_WRITES. Before that it reads the image, and with a raw one it also takes the
 * guest's other disks, each under a turn of its own. */
#define UNTESTED_FOR NSEC_SEC
#define TESTED_FOR (100 * NSEC_MSEC)
#define TURN_MAX (5 * NSEC_SEC)
#define BUSY_RETRY (50 * NSEC_MSEC)

enum turn_state {
	TURN_ASKED,
	TURN_HELD,
	TURN_COVERED,
	TURN_ENDING,
	TURN_INHERITED, /* until turns_resume() */
};

struct turn {
	struct turn *prev, *next;
	struct volume *v;
	uint64_t ino;
	session_id_t session;
	enum turn_state state;
	bool in_call;
	bool tested; /* QEMU's last test was answered under it */
	nsec_t until;
	struct session_call call;
	struct vol_timer timer;
	struct row_lock *row;
};

static struct turn *find(struct volume *v, uint64_t ino)
{
	struct turn *t;

	DL_SEARCH_SCALAR(table_of(v)->turns, t, ino, ino);
	return t;
}

static void on_timer(struct volume *v, struct vol_timer *timer);
static void on_told(struct session_call *call, const struct msg *m);

static struct turn *turn_new(struct volume *v, uint64_t ino, enum turn_state state)
{
	const struct row_lock row = {.ino = ino, .owner = session_id(v->session), .flavour = LOCK_TURN};
	struct turn *t = mem_new(sizeof(*t));

	*t = (struct turn){.v = v, .ino = ino, .session = row.owner, .state = state, .timer.fire = on_timer};
	if (v->config.ledger)
		t->row = ledger_replace(v->config.ledger, NULL, ROW_LOCK, &row, sizeof(row));
	DL_APPEND(table_of(v)->turns, t);
	return t;
}

static void turn_free(struct turn *t)
{
	struct volume *v = t->v;

	if (t->in_call)
		session_cancel(v->session, &t->call);
	timer_stop(v, &t->timer);
	ledger_drop(v->config.ledger, t->row);
	DL_DELETE(table_of(v)->turns, t);
	mem_free(t);
}

static void turn_over(struct turn *t)
{
	struct volume *v = t->v;
	const uint64_t ino = t->ino;

	turn_free(t);
	send_queued(v, ino);
}

static bool concerns(const struct msg_op_lock *l, uint64_t ino)
{
	return l->ino == ino && l->flavour == LOCK_POSIX && l->start <= TURN_LAST && l->end >= TURN_TOLD_FIRST;
}

/* --- the end --- */

static bool change_is_out(const struct turn *t)
{
	const struct lock_op *op;

	DL_FOREACH(table_of(t->v)->ops, op)
		if (op->in_call && !op->query && concerns(&op->lock, t->ino))
			return true;
	return false;
}

static void tell(struct turn *t)
{
	struct msg m = {.type = MSG_TYPE_op_turn, .op_turn = {.ino = t->ino, .ends = 1}};
	struct file *f = file_find(t->v, t->ino);

	if (t->state != TURN_ENDING || t->in_call || change_is_out(t))
		return;
	timer_stop(t->v, &t->timer);
	if (f)
		m.op_turn.locks = held_encode_within(f, TURN_TOLD_FIRST, TURN_LAST);
	t->in_call = true;
	t->call.done = on_told;
	session_call(t->v->session, &t->call, &m);
}

static void end(struct turn *t)
{
	if (t->state == TURN_HELD || t->state == TURN_COVERED)
		t->state = TURN_ENDING;
	tell(t);
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *timer)
{
	end(container_of(timer, struct turn, timer));
}

/* Programs count on locks that no other host is going to see. A test that they have passed protects all their
 * handles, also those without a lock. */
static void give_up_locks(struct turn *t, enum status status)
{
	struct file *f = file_find(t->v, t->ino);
	struct handle *h;

	if (!f || held_encode_within(f, TURN_TOLD_FIRST, TURN_LAST).len == 0)
		return;
	vol_log(t->v, "volume.lost",
	        "file=%" PRIu64 " epoch=%" PRIu64 ": locks lost, open handles fail until closed: %s", f->ino,
	        f->lease.epoch, status == STATUS_NO_SPACE ? "the file has too many" : "they were refused");
	DL_FOREACH(f->engine.handles, h)
		if (!h->read_only || locks_held_through(f, h->id))
			handle_lose(h);
	file_waiting_fail(f);
	locks_lost(f);
}

static void on_told(struct session_call *call, const struct msg *m)
{
	struct turn *t = container_of(call, struct turn, call);
	const enum status status = m ? (enum status)m->r_status.status : STATUS_NO_SESSION;

	if (!m || status == STATUS_OK || status == STATUS_STALE) {
		turn_over(t);
		return;
	}
	if (status != STATUS_BUSY)
		give_up_locks(t, status);
	t->in_call = false;
	timer_set(t->v, &t->timer, t->v->now + BUSY_RETRY);
}

bool turn_holds_back(const struct lock_op *op)
{
	struct turn *t = find(op->v, op->lock.ino);

	if (!t || !concerns(&op->lock, t->ino))
		return false;
	end(t);
	return true;
}

void turn_step(struct volume *v, uint64_t ino)
{
	struct turn *t = find(v, ino);

	if (t)
		tell(t);
}

/* --- what may happen under it --- */

static bool is_qemus_lock(const struct lock_op *op)
{
	const struct msg_op_lock *l = &op->lock;

	return op->req && !op->query && l->flavour == LOCK_POSIX && l->type == F_RDLCK && !l->wait &&
	       qemu_lock_byte(l->start, l->end) && !(l->pid & LOCK_PID_CLAIMABLE);
}

static bool overlaps(const struct held_lock *h, uint64_t first, uint64_t last)
{
	return h->flavour == LOCK_POSIX && h->start <= last && h->end >= first;
}

static const struct held_lock *held_of(const struct file *f)
{
	return f->locks.held ? f->locks.held->list : NULL;
}

/* True if nothing but `op` is about to change these bytes, and their locks are few and as simple as QEMU's. */
static bool is_calm(const struct file *f, const struct lock_op *op)
{
	const struct lock_op *other;
	unsigned n = 0;

	if (f->v->env->levels.cluster < LEVEL_TURNS || f->lease.phase == PHASE_RECLAIM)
		return false;
	DL_FOREACH(table_of(f->v)->ops, other)
		if (other != op && !other->query && concerns(&other->lock, f->ino))
			return false;
	for (const struct held_lock *h = held_of(f); h; h = h->next) {
		if (!overlaps(h, TURN_TOLD_FIRST, TURN_LAST))
			continue;
		if (h->type != F_RDLCK || h->pid & LOCK_PID_CLAIMABLE || h->start < TURN_TOLD_FIRST ||
		    h->end > TURN_LAST || ++n == TURN_LOCKS_MAX)
			return false;
	}
	return vol_session_valid(f->v);
}

/* `but`: a lock whose owner does not count; may be NULL. */
static bool is_locked_here(const struct file *f, uint64_t first, uint64_t last, const struct msg_op_lock *but)
{
	for (const struct held_lock *h = held_of(f); h; h = h->next)
		if (overlaps(h, first, last) && !(but && h->owner == but->owner))
			return true;
	return false;
}

static bool is_under(const struct turn *t, const struct msg_op_lock *l)
{
	return t && t->state == TURN_HELD && l->start >= TURN_FIRST && l->end <= TURN_LAST;
}

static bool grants(struct file *f, struct turn *t, const struct lock_op *op)
{
	const struct msg_op_lock *l = &op->lock;

	if (!is_qemus_lock(op) || !(is_under(t, l) || is_locked_here(f, l->start, l->end, NULL)))
		return false;
	if (!t)
		turn_new(f->v, f->ino, TURN_COVERED)->until = f->v->now + UNTESTED_FOR;
	held_set(f, l, op->req->handle);
	return true;
}

/* Only "no conflict" is decided here. */
static bool tests(struct file *f, struct turn *t, const struct lock_op *op)
{
	const struct msg_op_lock *l = &op->lock;

	if (!is_under(t, l) || op->patience.first_met || is_locked_here(f, l->start, l->end, l))
		return false;
	op->req->lock.type = F_UNLCK;
	t->tested |= l->start == QEMU_WRITES;
	if (l->start == QEMU_FORBIDS_WRITES && is_locked_here(f, QEMU_WRITES, QEMU_WRITES, NULL))
		file_report(f, OUTCOME_WILL_WRITE);
	return true;
}

/* The locks have left the held ones already. An unlock call has to wait for the catalog. */
static bool closes(const struct turn *t, const struct lock_op *op)
{
	const struct msg_op_lock *l = &op->lock;

	return t && !op->req && l->type == F_UNLCK && !l->wait && l->start >= TURN_TOLD_FIRST &&
	       l->end <= TURN_LAST;
}

bool turn_answers(struct lock_op *op)
{
	struct volume *v = op->v;
	struct file *f = file_find(v, op->lock.ino);
	struct turn *t = find(v, op->lock.ino);
	bool closed;

	if (!f || !concerns(&op->lock, f->ino) || (t && t->state != TURN_HELD && t->state != TURN_COVERED) ||
	    (op->req && handle_is_lost(v, op->req)) || !is_calm(f, op))
		return false;
	closed = closes(t, op);
	if (!closed && !(op->query ? tests(f, t, op) : grants(f, t, op)))
		return false;
	t = find(v, f->ino);
	/* Another host may be waiting for these very locks to go. */
	if (closed && (t->state == TURN_COVERED || !is_locked_here(f, TURN_FIRST, TURN_LAST, NULL)))
		end(t);
	else if (t->tested || t->state == TURN_COVERED)
		timer_set(v, &t->timer, MIN(t->until, v->now + TESTED_FOR));
	return true;
}

/* --- the beginning --- */

static void on_asked(struct session_call *call, const struct msg *m)
{
	struct turn *t = container_of(call, struct turn, call), *other;

	t->in_call = false;
	if (!m || m->r_status.status != STATUS_OK) {
		turn_over(t);
		return;
	}
	t->state = TURN_HELD;
	t->until = t->v->now + TURN_MAX;
	DL_FOREACH(table_of(t->v)->turns, other)
		if (other->state == TURN_HELD && !other->tested)
			timer_set(t->v, &other->timer, MIN(other->until, t->v->now + UNTESTED_FOR));
	send_queued(t->v, t->ino);
}

void turn_ask(const struct lock_op *op)
{
	const struct msg m = {.type = MSG_TYPE_op_turn, .op_turn.ino = op->lock.ino};
	struct file *f = file_find(op->v, op->lock.ino);
	struct turn *t;

	if (!f || !is_qemus_lock(op) || !is_calm(f, op))
		return;
	t = turn_new(f->v, f->ino, TURN_ASKED);
	t->in_call = true;
	t->call.done = on_asked;
	session_call(f->v->session, &t->call, &m);
	if (op->lock.start == QEMU_READS)
		file_report(f, OUTCOME_WILL_STAT);
}

/* --- sessions and successors --- */

void turns_free(struct volume *v)
{
	while (table_of(v)->turns)
		turn_free(table_of(v)->turns);
}

/* What has waited goes on after this event, when the files that are reclaimed hold it back. */
void turns_session_ended(struct volume *v)
{
	struct turn *t, *next;
	struct lock_op *op;

	DL_FOREACH(table_of(v)->ops, op)
		if (op->queued && find(v, op->lock.ino))
			timer_set(v, &op->timer, v->now);
	DL_FOREACH_SAFE(table_of(v)->turns, t, next)
		if (t->session != session_id(v->session))
			turn_free(t);
}

void turn_inherit(struct volume *v, const struct row_lock *row)
{
	levels_learn(&v->env->levels, LEVEL_TURNS);
	if (row->owner == session_id(v->session))
		(void)turn_new(v, row->ino, TURN_INHERITED);
}

/* Whatever the predecessor's call has done, the locks are told once more. */
static void on_inherited(struct session_call *call, const struct msg *m)
{
	struct turn *t = container_of(call, struct turn, call);

	t->in_call = false;
	if (m)
		tell(t);
	else
		turn_over(t);
}

void turns_resume(struct volume *v)
{
	struct turn *t;
	uint64_t tag;

	for (unsigned i = 0; i < session_inherited_calls(v->session); i++) {
		const struct msg *m = session_inherited_call(v->session, i, &tag);

		if (!m || m->type != MSG_TYPE_op_turn)
			continue;
		t = find(v, m->op_turn.ino);
		if (!t) /* the call is of a session that has ended */
			t = turn_new(v, m->op_turn.ino, TURN_INHERITED);
		t->in_call = true;
		t->call.done = on_inherited;
		session_resume(v->session, i, &t->call);
	}
	DL_FOREACH(table_of(v)->turns, t) {
		t->state = TURN_ENDING;
		tell(t);
	}
}
