/* Lock turns: one session answers for QEMU's bytes of a file by itself (traps M2 to M7). From LEVEL_TURNS on.
 *
 * A turn is kept as a lock of the flavour LOCK_TURN on [TURN_FIRST, TURN_LAST], so it ends with its session,
 * and never by a clock. It is granted while no other session has a lock there. Until it ends, the catalog does
 * not know which read locks the session has there, so others get BUSY for whatever depends on that.
 *
 * Its end brings the session's locks in [TURN_TOLD_FIRST, TURN_LAST], which replace those in the catalog. That
 * message also comes without a turn, for locks on bytes that the session had already. */
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/leases/locks.h"
#include "hint-server/catalog/records/db.h"

#include "common/wire/external/qemu_locks.h"

#include <fcntl.h>

static struct catalog_lock turn_of(session_id_t s, uint8_t type)
{
	return (struct catalog_lock){
		.session = s, .start = TURN_FIRST, .end = TURN_LAST, .type = type, .flavour = LOCK_TURN};
}

static bool overlaps(const struct catalog_lock *l, uint64_t first, uint64_t last)
{
	return l->start <= last && first <= l->end;
}

/* The locks under a turn may refuse any claim or reclaim (trap A9). */
static bool depends_on_turn(const struct msg *m)
{
	const struct msg_op_lock *l = &m->op_lock; /* q_getlk has the same fields */

	if (m->type == MSG_TYPE_op_reclaim)
		return true;
	if ((m->type != MSG_TYPE_op_lock && m->type != MSG_TYPE_q_getlk) || l->type == F_UNLCK)
		return false;
	return l->wait == LOCK_CLAIMS ||
	       (l->flavour == LOCK_POSIX && l->start <= TURN_LAST && l->end >= TURN_FIRST);
}

session_id_t catalog_turn_in_the_way(struct catalog *c, const struct msg *m)
{
	session_id_t other = 0;
	struct lock_table t;

	if (catalog_level(c) < LEVEL_TURNS || !depends_on_turn(m))
		return 0;
	locks_load(c, 'l', m->type == MSG_TYPE_op_reclaim ? m->op_reclaim.ino : m->op_lock.ino, &t);
	for (unsigned i = 0; i < t.n; i++)
		if (t.lock[i].flavour == LOCK_TURN && t.lock[i].session != m->request.session)
			other = t.lock[i].session;
	lock_table_fini(&t);
	return other;
}

/* --- the beginning --- */

static bool others_are_there(const struct lock_table *t, session_id_t s)
{
	for (const struct catalog_lock *l = t->lock; l && l < t->lock + t->n; l++)
		if (l->session != s && overlaps(l, TURN_FIRST, TURN_LAST) &&
		    (l->flavour == LOCK_TURN || l->flavour == LOCK_POSIX))
			return true;
	return false;
}

static enum status begin(struct catalog *c, uint64_t ino, struct lock_table *t, session_id_t s)
{
	const struct catalog_lock turn = turn_of(s, F_WRLCK);
	struct catalog_lock any_read = turn_of(s, F_RDLCK);

	if (others_are_there(t, s) || t->n + TURN_LOCKS_MAX > CATALOG_LOCKS_NEW_MAX)
		return STATUS_AGAIN;
	(void)lock_table_set(t, &turn);
	/* A read lock may come and go unseen, and an absent owner's write lock has to count as passed on. */
	any_read.flavour = LOCK_POSIX;
	left_granted(c, ino, &any_read, 0);
	return STATUS_OK;
}

/* --- the end --- */

static bool is_replaced(const struct catalog_lock *l, session_id_t s)
{
	return l->session == s && (l->flavour == LOCK_POSIX || l->flavour == LOCK_TURN) &&
	       overlaps(l, TURN_TOLD_FIRST, TURN_LAST);
}

/* Only what no other session can have missed. */
static enum status check_told(const struct lock_table *t, const struct msg_op_turn *op)
{
	struct cursor cur = {op->locks.p, op->locks.len, false};
	bool has[TURN_LAST + 1] = {false};

	for (const struct catalog_lock *l = t->lock; l && l < t->lock + t->n; l++)
		if (is_replaced(l, op->session))
			memset(has + l->start, true, MIN(l->end, (uint64_t)TURN_LAST) + 1 - l->start);
	while (cur.left > 0) {
		const struct catalog_lock l = lock_take(&cur, op->session);

		if (l.flavour != LOCK_POSIX || l.type != F_RDLCK || l.pid & LOCK_PID_CLAIMABLE ||
		    l.start < TURN_TOLD_FIRST || l.start > l.end || l.end > TURN_LAST)
			return STATUS_INVALID;
		if (memchr(has + l.start, 0, l.end + 1 - l.start))
			return STATUS_LOST;
	}
	return STATUS_OK;
}

static const struct catalog_lock *find_replaced(const struct lock_table *t, session_id_t s)
{
	for (const struct catalog_lock *l = t->lock; l && l < t->lock + t->n; l++)
		if (is_replaced(l, s))
			return l;
	return NULL;
}

static enum status end(struct lock_table *t, const struct msg_op_turn *op)
{
	struct cursor cur = {op->locks.p, op->locks.len, false};
	const enum status status = check_told(t, op);
	const struct catalog_lock *old;

	if (status != STATUS_OK)
		return status;
	while ((old = find_replaced(t, op->session))) {
		struct catalog_lock gone = *old;

		gone.start = TURN_TOLD_FIRST;
		gone.end = TURN_LAST;
		gone.type = F_UNLCK;
		(void)lock_table_set(t, &gone);
	}
	while (cur.left > 0) {
		const struct catalog_lock l = lock_take(&cur, op->session);

		(void)lock_table_set(t, &l);
	}
	return t->n > CATALOG_LOCKS_PER_FILE_MAX ? STATUS_NO_SPACE : STATUS_OK;
}

enum status op_turn(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_turn *op = &m->op_turn;
	struct lock_table t;
	enum status status;
	struct inode i;
	bool had;

	if (catalog_level(c) < LEVEL_TURNS || op->locks.len % CATALOG_RECLAIM_LOCK_BYTES != 0 ||
	    op->locks.len / CATALOG_RECLAIM_LOCK_BYTES > CATALOG_LOCKS_PER_FILE_MAX)
		return STATUS_INVALID;
	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	locks_load(c, 'l', i.ino, &t);
	had = lock_table_has_session(&t, op->session);
	status = op->ends ? end(&t, op) : begin(c, i.ino, &t, op->session);
	if (status == STATUS_OK)
		locks_keep(c, i.ino, &t, op->session, had, op->ends);
	lock_table_fini(&t);
	if (status == STATUS_OK && !op->ends) {
		uses_note(c, &i, USE_LOOK);
		inode_store(c, &i);
	}
	return status;
}
