/* Locks that may be claimed. An NFS client outlives its access server, whose session has its locks. When that
 * ends they are in nobody's way any more, but they are remembered: the client claims them through another
 * server, and has to learn if somebody else had one of them meanwhile, even if that one has given it back.
 *
 *   held --session ends--> left --another owner gets a lock that excludes it--> passed on: cannot be claimed
 *     ^                     |                                                      |
 *     +------ claimed ------+-------------- its owner locks anew ------------------+
 *
 * From LEVEL_USES on a write passes a left lock on, too, and a read through a handle open for writing does so
 * for a client that has the file open for writing (trap A9).
 *
 * An absent record refuses nothing: the session may not have ended yet. Of a file the newest LEFT_MAX are kept.
 * They go with the file.
 *
 * A second table serves op_reclaim, by which a server asks for all locks of its own ended session. It has locks
 * of any kind, without owners. A conflicting grant removes them, and there an absent record refuses. */
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/leases/locks.h"
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/records/db.h"

#include <fcntl.h>

#define LEFT_MAX 512

enum { BY_OWNER = 'g', BY_SESSION = 'G' };

/* In the records BY_OWNER `owner` is the pid that its owner has in every session, and pid one of these. */
enum {
	LEFT_UNWATCHED = 0, /* below LEVEL_USES: uses of the file did not change it */
	PASSED_ON = 1,
	LEFT = 2,
	READ_SINCE = 3,
};

/* The oldest sessions come first. */
static void store(struct catalog *c, char letter, uint64_t ino, struct lock_table *t)
{
	struct key k = key1(letter, ino);
	uint8_t *bytes;

	if (t->n > LEFT_MAX) {
		memmove(t->lock, t->lock + t->n - LEFT_MAX, LEFT_MAX * sizeof(*t->lock));
		t->n = LEFT_MAX;
	}
	if (t->n == 0) {
		db_del(c, &k);
		return;
	}
	bytes = catalog_scratch(c, (size_t)t->n * LOCK_BYTES);
	lock_table_encode(t, bytes);
	db_put(c, &k, bytes, (size_t)t->n * LOCK_BYTES);
}

static bool overlap(const struct catalog_lock *a, const struct catalog_lock *b)
{
	return a->flavour == b->flavour && a->start <= b->end && b->start <= a->end;
}

static bool may_be_claimed(const struct catalog_lock *l)
{
	return l->pid & LOCK_PID_CLAIMABLE;
}

static bool is_owners(const struct catalog_lock *left, const struct catalog_lock *l)
{
	return may_be_claimed(l) && l->pid == left->owner;
}

static bool conflict(const struct catalog_lock *a, const struct catalog_lock *b)
{
	return overlap(a, b) && a->flavour != LOCK_MARKER && (a->type == F_WRLCK || b->type == F_WRLCK);
}

static void add_session(struct catalog *c, uint64_t ino, const struct lock_table *held, session_id_t s)
{
	struct lock_table t;

	locks_load(c, BY_SESSION, ino, &t);
	for (unsigned i = 0; i < held->n; i++) {
		struct catalog_lock l = held->lock[i];

		l.owner = l.pid = 0;
		if (l.flavour == LOCK_TURN) /* it stands for the read locks that were not told */
			l = (struct catalog_lock){l.session, 0, l.start, l.end, 0, F_RDLCK, LOCK_POSIX};
		if (l.session == s && l.flavour != LOCK_MARKER)
			(void)lock_table_set(&t, &l);
	}
	store(c, BY_SESSION, ino, &t);
	lock_table_fini(&t);
}

/* The owner has had the lock since it left those records, so what they do not know does not matter. */
static void drop_unwatched(struct lock_table *t, const struct catalog_lock *l)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < t->n; i++)
		if (t->lock[i].pid != LEFT_UNWATCHED || !is_owners(&t->lock[i], l) || !overlap(&t->lock[i], l))
			t->lock[kept++] = t->lock[i];
	t->n = kept;
}

void left_add(struct catalog *c, uint64_t ino, const struct lock_table *held, const struct catalog_lock *of)
{
	struct lock_table t;
	bool any = false;

	if (uses_known(c) && !of->pid)
		add_session(c, ino, held, of->session);
	for (unsigned i = 0; i < held->n && !any; i++)
		any = held->lock[i].session == of->session && may_be_claimed(&held->lock[i]);
	if (!any)
		return;
	locks_load(c, BY_OWNER, ino, &t);
	for (unsigned i = 0; i < held->n; i++) {
		struct catalog_lock l = held->lock[i];
		const bool marker = l.flavour == LOCK_MARKER;

		if (l.session != of->session || !may_be_claimed(&l) ||
		    (of->pid && (l.owner != of->owner || !overlap(&l, of))))
			continue;
		if (marker && (l.type == F_RDLCK || marker_elsewhere(held, &l)))
			continue;
		if (uses_known(c))
			drop_unwatched(&t, &l);
		l.owner = l.pid;
		l.pid = uses_known(c) ? LEFT : LEFT_UNWATCHED;
		if (marker && marker_overwritten(c, ino, &l))
			l.pid = PASSED_ON;
		(void)lock_table_set(&t, &l);
	}
	store(c, BY_OWNER, ino, &t);
	lock_table_fini(&t);
}

/* Index of the entry that ended the session; 0: it has not ended, or long ago. */
static uint64_t end_of(struct catalog *c, session_id_t session)
{
	struct server_record s;
	uint64_t id = 0;

	while (db_next(c, 'v', id, &id) && server_load(c, (server_id_t)id, &s))
		for (unsigned k = 0; k < CATALOG_ENDED_MAX; k++)
			if (s.ended[k].id == session)
				return s.ended[k].index;
	return 0;
}

/* A takeover after the end of a marker's session may have dropped commits of its client (trap L6). */
static bool lost_commits(struct catalog *c, const struct inode *i, const struct catalog_lock *left)
{
	struct session_record s;

	return left->flavour == LOCK_MARKER && c->settings && !session_load(c, left->session, &s) &&
	       taken_over_since(c, i, MAX(end_of(c, left->session), left->end));
}

static bool refuses(struct catalog *c, const struct inode *i, const struct catalog_lock *left, bool writer)
{
	if (lost_commits(c, i, left))
		return true;
	if (left->pid == LEFT_UNWATCHED)
		return uses_known(c) && uses_fence(i, 0, end_of(c, left->session), writer);
	return left->pid == PASSED_ON || (left->pid == READ_SINCE && writer);
}

bool left_passed_on(struct catalog *c, const struct inode *i, const struct catalog_lock *claimed, bool writer)
{
	struct lock_table t;
	bool passed = false;

	locks_load(c, BY_OWNER, i->ino, &t);
	for (unsigned k = 0; k < t.n && !passed; k++)
		passed = is_owners(&t.lock[k], claimed) && overlap(&t.lock[k], claimed) &&
		         refuses(c, i, &t.lock[k], writer);
	lock_table_fini(&t);
	return passed;
}

bool left_has(struct catalog *c, uint64_t ino, const struct catalog_lock *claimed)
{
	struct lock_table t;
	bool has = false;

	locks_load(c, BY_OWNER, ino, &t);
	for (unsigned k = 0; k < t.n && !has; k++)
		has = is_owners(&t.lock[k], claimed) && overlap(&t.lock[k], claimed);
	lock_table_fini(&t);
	return has;
}

/* A client may claim a read lock before the session that had it ends. It is not away then. */
static bool is_held(const struct lock_table *held, const struct catalog_lock *left)
{
	for (unsigned i = 0; i < held->n; i++)
		if (is_owners(left, &held->lock[i]) && overlap(left, &held->lock[i]))
			return true;
	return false;
}

void left_used(struct catalog *c, uint64_t ino, enum file_use use)
{
	const uint32_t to = use == USE_WRITE ? PASSED_ON : READ_SINCE;
	struct lock_table t, held;
	bool changed = false;

	locks_load(c, BY_OWNER, ino, &t);
	lock_table_init(&held);
	if (t.n > 0)
		locks_load(c, 'l', ino, &held);
	for (unsigned i = 0; i < t.n; i++) {
		struct catalog_lock *left = &t.lock[i];

		if ((left->pid != LEFT && left->pid != READ_SINCE) || left->pid == to || is_held(&held, left))
			continue;
		left->pid = to;
		changed = true;
	}
	if (changed)
		store(c, BY_OWNER, ino, &t);
	lock_table_fini(&held);
	lock_table_fini(&t);
}

void left_by_sessions(struct catalog *c, uint64_t ino, struct lock_table *t)
{
	locks_load(c, BY_SESSION, ino, t);
}

/* The owner has that range again: what it left there is over. */
static bool take_back(struct lock_table *t, const struct catalog_lock *l)
{
	struct catalog_lock cut = *l;

	cut.owner = l->pid;
	cut.type = F_UNLCK;
	for (unsigned i = 0; i < t->n; i++) {
		if (!is_owners(&t->lock[i], l) || !overlap(&t->lock[i], l))
			continue;
		cut.session = t->lock[i].session;
		(void)lock_table_set(t, &cut);
		return true;
	}
	return false;
}

/* The records of `before` stay, as the answer to its reclaim may get lost. */
static void pass_sessions_on(struct catalog *c, uint64_t ino, const struct catalog_lock *l, session_id_t before)
{
	struct lock_table t;
	unsigned kept = 0;

	locks_load(c, BY_SESSION, ino, &t);
	for (unsigned i = 0; i < t.n; i++)
		if (t.lock[i].session == before || !conflict(&t.lock[i], l))
			t.lock[kept++] = t.lock[i];
	if (kept < t.n) {
		t.n = kept;
		store(c, BY_SESSION, ino, &t);
	}
	lock_table_fini(&t);
}

void left_granted(struct catalog *c, uint64_t ino, const struct catalog_lock *l, session_id_t before)
{
	struct lock_table t;
	bool changed = false;

	pass_sessions_on(c, ino, l, before);
	locks_load(c, BY_OWNER, ino, &t);
	while (take_back(&t, l))
		changed = true;
	for (unsigned i = 0; i < t.n; i++) {
		struct catalog_lock *left = &t.lock[i];

		if (left->pid == PASSED_ON || is_owners(left, l) || !conflict(left, l))
			continue;
		left->pid = PASSED_ON;
		changed = true;
	}
	if (changed)
		store(c, BY_OWNER, ino, &t);
	lock_table_fini(&t);
}

void left_drop(struct catalog *c, uint64_t ino)
{
	struct key k = key1(BY_OWNER, ino);

	db_del(c, &k);
	k = key1(BY_SESSION, ino);
	db_del(c, &k);
}
