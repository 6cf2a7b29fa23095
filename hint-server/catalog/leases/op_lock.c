/* Locks of files in the kv, and the change that sets one. */
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/leases/locks.h"
#include "hint-server/catalog/records/db.h"

#include <fcntl.h>

void locks_load(struct catalog *c, char letter, uint64_t ino, struct lock_table *t)
{
	struct key k = key1(letter, ino);
	struct kv_span v;

	lock_table_init(t);
	if (db_get(c, &k, &v) && lock_table_decode(t, v.p, v.len) < 0)
		db_corrupt(c);
}

static void load(struct catalog *c, uint64_t ino, struct lock_table *t)
{
	locks_load(c, 'l', ino, t);
}

static void store(struct catalog *c, uint64_t ino, const struct lock_table *t)
{
	struct key k = key1('l', ino);
	size_t len = (size_t)t->n * LOCK_BYTES;
	uint8_t *bytes;

	if (t->n == 0) {
		db_del(c, &k);
		return;
	}
	bytes = catalog_scratch(c, len);
	lock_table_encode(t, bytes);
	db_put(c, &k, bytes, len);
}

/* Index 'k': the session has locks on the file. */
static void index_session(struct catalog *c, uint64_t ino, const struct lock_table *t,
                          session_id_t s, bool had)
{
	struct key k = key2('k', s, ino);
	bool has = lock_table_has_session(t, s);

	if (has && !had)
		db_mark(c, &k);
	if (!has && had)
		db_del(c, &k);
}

static void tell_freed(struct catalog *c, uint64_t ino)
{
	if (c->watch && c->watch->locks_freed)
		c->watch->locks_freed(c->watch_ctx, ino);
}

static struct catalog_lock lock_of(session_id_t s, const struct msg_op_lock *op)
{
	bool flock = op->flavour == LOCK_FLOCK;

	return (struct catalog_lock){
		.session = s,
		.owner = op->owner,
		.start = flock ? 0 : op->start,
		.end = flock ? UINT64_MAX : op->end,
		.pid = op->pid,
		.type = op->type,
		.flavour = op->flavour,
	};
}

static bool valid(const struct catalog_lock *l)
{
	return l->start <= l->end && l->flavour <= LOCK_MARKER &&
	       (l->type == F_RDLCK || l->type == F_WRLCK || l->type == F_UNLCK);
}

/* Sets `want` in memory, unless another session's lock is in the way or there would be more than `max`.
 * *less: something was released. */
static enum status set(struct lock_table *t, const struct catalog_lock *want, unsigned max, bool *less)
{
	unsigned before = t->n;

	if (!valid(want))
		return STATUS_INVALID;
	if (lock_table_conflict(t, want))
		return STATUS_AGAIN;
	*less = lock_table_set(t, want) || *less;
	return t->n > before && t->n > max ? STATUS_NO_SPACE : STATUS_OK;
}

void locks_keep(struct catalog *c, uint64_t ino, const struct lock_table *t, session_id_t s, bool had,
                bool less)
{
	store(c, ino, t);
	index_session(c, ino, t, s, had);
	if (less)
		tell_freed(c, ino);
}

/* Those in the kv, of which some are about to be unlocked or to end with their session. */
static void leave(struct catalog *c, uint64_t ino, const struct catalog_lock *of)
{
	struct lock_table t;

	load(c, ino, &t);
	left_add(c, ino, &t, of);
	lock_table_fini(&t);
	uses_watch(c, ino);
}

/* A client that outlives its server may have locks in several sessions, and through several owners. */
static bool same_client(const struct catalog_lock *a, const struct catalog_lock *b)
{
	return a->pid & b->pid & LOCK_PID_CLAIMABLE &&
	       (a->pid == b->pid || !((a->owner ^ b->owner) & LOCK_OWNER_CLIENT));
}

/* Markers and turns are no locks to trap A9. */
static bool is_lock(const struct catalog_lock *l)
{
	return l->flavour == LOCK_POSIX || l->flavour == LOCK_FLOCK;
}

/* QEMU takes only read locks, and a second one that is paused has done nothing else yet. */
static bool claim_refused(struct catalog *c, const struct inode *i, const struct catalog_lock *want,
                          bool reader)
{
	const bool writer = !reader;
	bool refused = left_passed_on(c, i, want, writer);
	struct lock_table t;

	if (refused || !writer || !uses_known(c))
		return refused;
	if (want->flavour == LOCK_MARKER && !left_has(c, i->ino, want))
		return marker_lost_elsewhere(c, i->ino, want); /* it shares the file, or was not missed yet */
	load(c, i->ino, &t);
	for (unsigned k = 0; k < t.n && !refused; k++)
		refused = is_lock(&t.lock[k]) && !same_client(&t.lock[k], want);
	lock_table_fini(&t);
	return refused;
}

/* The same marker, or a read lock of the same owner in that range, as another server has it. */
static const struct catalog_lock *held_elsewhere(const struct catalog *c, const struct lock_table *t,
                                                 const struct catalog_lock *of)
{
	if (of->flavour == LOCK_MARKER)
		return marker_elsewhere(t, of);
	if (!uses_known(c) || of->type != F_RDLCK || !(of->pid & LOCK_PID_CLAIMABLE))
		return NULL;
	for (const struct catalog_lock *l = t->lock; l && l < t->lock + t->n; l++)
		if (l->session != of->session && l->pid == of->pid && l->flavour == of->flavour &&
		    l->type == F_RDLCK && l->start <= of->end && of->start <= l->end &&
		    !((l->owner ^ of->owner) & LOCK_OWNER_CLIENT))
			return l;
	return NULL;
}

/* The client has left its former server, which may not know that yet. What stayed there would hide it when the
 * client is away next time. */
static void take_over(struct catalog *c, uint64_t ino, struct lock_table *t, const struct catalog_lock *claimed)
{
	const struct catalog_lock *old;

	while ((old = held_elsewhere(c, t, claimed))) {
		struct catalog_lock gone = *old;

		gone.start = MAX(old->start, claimed->start);
		gone.end = MIN(old->end, claimed->end);
		gone.type = F_UNLCK;
		(void)lock_table_set(t, &gone);
		index_session(c, ino, t, gone.session, true);
	}
}

enum status op_lock(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	struct catalog_lock want = lock_of(m->op_lock.session, &m->op_lock);
	const bool claims = m->op_lock.wait == LOCK_CLAIMS && want.pid & LOCK_PID_CLAIMABLE;
	const bool marker = want.flavour == LOCK_MARKER;
	bool had, less = false;
	enum status status;
	struct lock_table t;
	struct inode i;

	(void)reply;
	if (!valid(&want) || (marker && !marker_prepare(c, &want)))
		return STATUS_INVALID;
	if (!inode_load(c, m->op_lock.ino, &i))
		return STATUS_STALE;
	if (claims && want.type != F_UNLCK && claim_refused(c, &i, &want, m->op_lock.reader))
		return STATUS_LOST;
	if (catalog_turn_in_the_way(c, m))
		return STATUS_BUSY;
	load(c, i.ino, &t);
	had = lock_table_has_session(&t, want.session);
	/* Unlocking the middle of a lock makes two of it, and programs do not expect that to fail. */
	status = set(&t, &want, want.type == F_UNLCK ? CATALOG_LOCKS_PER_FILE_MAX : CATALOG_LOCKS_NEW_MAX,
	             &less);
	if (status == STATUS_OK && claims && want.type == F_UNLCK)
		leave(c, i.ino, &want);
	else if (status == STATUS_OK && claims && t.n < CATALOG_LOCKS_NEW_MAX)
		take_over(c, i.ino, &t, &want);
	if (status == STATUS_OK)
		locks_keep(c, i.ino, &t, want.session, had, less && !marker);
	lock_table_fini(&t);
	if (status == STATUS_OK && want.type != F_UNLCK)
		left_granted(c, i.ino, &want, 0);
	if (status == STATUS_OK && want.type != F_UNLCK && !marker) {
		uses_note(c, &i, USE_LOOK);
		inode_store(c, &i);
	}
	return status;
}

struct catalog_lock lock_take(struct cursor *cur, session_id_t s)
{
	struct catalog_lock l = {.session = s};

	l.owner = cursor_u64(cur);
	l.start = cursor_u64(cur);
	l.end = cursor_u64(cur);
	l.pid = cursor_u32(cur);
	l.type = cursor_u8(cur);
	l.flavour = cursor_u8(cur);
	return l;
}

static bool is_reclaimers(const struct catalog_lock *l, const struct msg_op_reclaim *op)
{
	struct cursor cur = {op->locks.p, op->locks.len, false};
	bool own = l->session == op->session;

	while (cur.left > 0 && !own) {
		const struct catalog_lock mine = lock_take(&cur, op->session);

		own = same_client(l, &mine);
	}
	return own;
}

bool locks_of_others(struct catalog *c, const struct msg_op_reclaim *op)
{
	struct lock_table t;
	bool any = false;

	load(c, op->ino, &t);
	for (unsigned k = 0; k < t.n && !any; k++)
		any = is_lock(&t.lock[k]) && !is_reclaimers(&t.lock[k], op);
	lock_table_fini(&t);
	return any;
}

static bool is_covered(const struct lock_table *t, const struct catalog_lock *l)
{
	for (const struct catalog_lock *by = t->lock; by && by < t->lock + t->n; by++)
		if (by->session == l->session && by->flavour == l->flavour && by->start <= l->start &&
		    by->end >= l->end && (by->type == F_WRLCK || l->type == F_RDLCK))
			return true;
	return false;
}

/* A lock without a record counts as passed on: its session may have ended at level 25. */
bool locks_passed_on(struct catalog *c, const struct msg_op_reclaim *op)
{
	struct cursor cur = {op->locks.p, op->locks.len, false};
	struct lock_table t;
	bool passed = false;

	left_by_sessions(c, op->ino, &t);
	while (cur.left > 0 && !passed) {
		const struct catalog_lock l = lock_take(&cur, op->old_session);

		passed = l.flavour != LOCK_MARKER && !is_covered(&t, &l);
	}
	lock_table_fini(&t);
	return passed;
}

/* Its client has claimed all of it at another server. */
static bool has_moved(const struct catalog *c, const struct lock_table *t, const struct catalog_lock *l)
{
	const struct catalog_lock *there = held_elsewhere(c, t, l);

	return there && (l->flavour == LOCK_MARKER || (there->start <= l->start && there->end >= l->end));
}

enum status locks_restore(struct catalog *c, const struct msg_op_reclaim *op)
{
	const uint64_t ino = op->ino;
	const session_id_t s = op->session;
	const struct span locks = op->locks;
	struct cursor cur = {locks.p, locks.len, false};
	enum status status = STATUS_OK;
	bool had, less = false;
	struct lock_table t;

	if (locks.len == 0)
		return STATUS_OK;
	load(c, ino, &t);
	had = lock_table_has_session(&t, s);
	while (cur.left > 0 && status == STATUS_OK) {
		struct catalog_lock want = lock_take(&cur, s);

		if (want.type == F_UNLCK || (want.flavour == LOCK_MARKER && !marker_prepare(c, &want)))
			status = STATUS_INVALID;
		else if (!has_moved(c, &t, &want))
			status = set(&t, &want, CATALOG_LOCKS_PER_FILE_MAX, &less);
	}
	if (status == STATUS_OK)
		locks_keep(c, ino, &t, s, had, less);
	lock_table_fini(&t);
	cur = (struct cursor){locks.p, locks.len, false};
	while (cur.left > 0 && status == STATUS_OK) {
		struct catalog_lock l = lock_take(&cur, s);

		left_granted(c, ino, &l, op->old_session);
	}
	return status;
}

void locks_drop_session(struct catalog *c, uint64_t ino, session_id_t s)
{
	struct lock_table t;

	load(c, ino, &t);
	leave(c, ino, &(struct catalog_lock){.session = s});
	if (lock_table_drop_session(&t, s)) {
		store(c, ino, &t);
		index_session(c, ino, &t, s, true);
		tell_freed(c, ino);
	}
	lock_table_fini(&t);
}

void locks_drop_all(struct catalog *c, uint64_t ino)
{
	struct lock_table t;

	load(c, ino, &t);
	while (t.n > 0) {
		session_id_t s = t.lock[0].session;

		lock_table_drop_session(&t, s);
		index_session(c, ino, &t, s, true);
	}
	store(c, ino, &t);
	lock_table_fini(&t);
	left_drop(c, ino);
}

unsigned catalog_locks(struct catalog *c, uint64_t ino, struct catalog_lock *out, unsigned max)
{
	struct lock_table t;
	unsigned n = 0;

	load(c, ino, &t);
	for (unsigned i = 0; i < t.n && n < max; i++)
		if (t.lock[i].flavour != LOCK_MARKER)
			out[n++] = t.lock[i];
	lock_table_fini(&t);
	return n;
}

bool catalog_lock_blocker(struct catalog *c, session_id_t s, const struct msg_op_lock *want,
                          struct catalog_lock *out)
{
	struct catalog_lock wanted = lock_of(s, want);
	const struct catalog_lock *blocker;
	struct lock_table t;

	if (!valid(&wanted))
		return false;
	load(c, want->ino, &t);
	blocker = wanted.flavour == LOCK_MARKER ? marker_test(c, want->ino, &t, &wanted)
	                                        : lock_table_conflict(&t, &wanted);
	if (blocker)
		*out = *blocker;
	lock_table_fini(&t);
	return blocker != NULL;
}
