/* Sessions that wait for a lock are told when to ask again. This is volatile; a waiter also asks now and
 * then by itself, so a lost notice or a new leader costs time, not the lock.
 *
 * A caller that waits for itself, directly or through others, gets EDEADLK (fcntl(2)), as Linux does it:
 * follow each waiter to whoever blocks it, and on to what that one waits for. Nobody reports a wait that
 * was given up. So a circle counts only when all of its members have asked again since it was found first.
 * flock has no such check. */
#include "common/base/mem.h"
#include "hint-server/quorum/leases/private.h"

#include <fcntl.h>

#define LOCK_WAITS_MAX 8192
#define LOCK_READY_RESEND (200 * NSEC_MSEC)
#define LOCK_READY_MAX 10
#define CIRCLE_MAX 10

struct lock_wait {
	struct lock_wait *next, *prev;
	session_id_t session;
	uint64_t ino, owner;
	struct msg_op_lock lock;        /* the lock it last asked for, and when */
	nsec_t asked_at;
	nsec_t circle_since;            /* since when it waits for itself, through others; 0: it does not */
	nsec_t resend_at;               /* NSEC_NEVER: nothing was released */
	unsigned sent;
};

static void wait_free(struct hint *h, struct lock_wait *w)
{
	DL_DELETE(h->leader->leases.lock_waits, w);
	h->leader->leases.n_lock_waits--;
	mem_free(w);
}

static struct lock_wait *find(struct hint *h, session_id_t session, uint64_t owner, uint64_t ino)
{
	struct lock_wait *w;

	DL_FOREACH(h->leader->leases.lock_waits, w)
		if (w->session == session && w->owner == owner && w->lock.flavour == LOCK_POSIX &&
		    (ino == 0 || w->ino == ino))
			return w;
	return NULL;
}

/* True if every wait on the way was repeated after `since`. */
static bool in_circle(struct hint *h, const struct msg_op_lock *asked, nsec_t since)
{
	const struct msg_op_lock *lock = asked;
	struct catalog_lock blocker;
	const struct lock_wait *w;

	for (unsigned n = 0; n < CIRCLE_MAX; n++) {
		if (!catalog_lock_blocker(h->catalog, lock->session, lock, &blocker))
			return false;
		if (blocker.session == asked->session && blocker.owner == asked->owner)
			return true;
		w = find(h, blocker.session, blocker.owner, 0);
		if (!w || w->asked_at <= since)
			return false;
		lock = &w->lock;
	}
	return false;
}

bool lock_wait_add(struct hint *h, const struct msg *op)
{
	const struct msg_op_lock *lock = &op->op_lock;
	struct lock_wait *w = find(h, lock->session, lock->owner, lock->ino);
	bool circle = lock->flavour == LOCK_POSIX && in_circle(h, lock, 0);
	nsec_t since = circle && w ? w->circle_since : 0;

	lock_wait_forget(h, lock->session, lock->ino, lock->owner);
	if (since && in_circle(h, lock, since))
		return false;
	if (h->leader->leases.n_lock_waits == LOCK_WAITS_MAX)
		wait_free(h, h->leader->leases.lock_waits);
	w = mem_new(sizeof(*w));
	w->session = lock->session;
	w->ino = lock->ino;
	w->owner = lock->owner;
	w->lock = *lock;
	w->asked_at = hint_now(h);
	w->circle_since = since || !circle ? since : w->asked_at;
	w->resend_at = NSEC_NEVER;
	DL_APPEND(h->leader->leases.lock_waits, w);
	h->leader->leases.n_lock_waits++;
	return true;
}

void lock_wait_forget(struct hint *h, session_id_t session, uint64_t ino, uint64_t owner)
{
	struct lock_wait *w, *tmp;

	DL_FOREACH_SAFE(h->leader->leases.lock_waits, w, tmp)
		if (w->session == session && w->ino == ino && w->owner == owner)
			wait_free(h, w);
}

void lock_waits_freed(struct hint *h, uint64_t ino)
{
	struct lock_wait *w;

	DL_FOREACH(h->leader->leases.lock_waits, w)
		if (w->ino == ino) {
			w->resend_at = hint_now(h);
			hint_wake(h, w->resend_at);
		}
}

/* True if a lock or turn of a lapsed session is in the way, even of a mere question: some programs, such as
 * QEMU, ask first and do not try if the lock is taken. That session ends. */
bool lock_waits_for_end(struct hint *h, const struct msg *m)
{
	const struct msg_op_lock *lock = &m->op_lock; /* q_getlk has the same fields */
	struct catalog_lock blocker = {.session = catalog_turn_in_the_way(h->catalog, m)};
	struct sess *s;

	if (!blocker.session &&
	    ((m->type != MSG_TYPE_op_lock && m->type != MSG_TYPE_q_getlk) || lock->type == F_UNLCK ||
	     !catalog_lock_blocker(h->catalog, lock->session, lock, &blocker)))
		return false;
	s = sess_find(h, blocker.session);
	if (!s || !sess_lapsed(h, s))
		return false;
	sess_end(h, s);
	return true;
}

nsec_t lock_waits_tick(struct hint *h, nsec_t now)
{
	nsec_t next = NSEC_NEVER;
	struct lock_wait *w, *tmp;

	DL_FOREACH_SAFE(h->leader->leases.lock_waits, w, tmp) {
		const struct sess *s = sess_find(h, w->session);
		struct msg m = {.type = MSG_TYPE_lock_ready};

		if (!s || w->sent == LOCK_READY_MAX) {
			wait_free(h, w);
			continue;
		}
		if (now >= w->resend_at) {
			m.dst = s->server;
			m.lock_ready = (struct msg_lock_ready){w->ino, w->owner};
			relay_send(h, &m);
			w->sent++;
			w->resend_at = now + LOCK_READY_RESEND;
		}
		next = MIN(next, w->resend_at);
	}
	return next;
}

void lock_waits_drop(struct hint *h)
{
	while (h->leader->leases.lock_waits)
		wait_free(h, h->leader->leases.lock_waits);
}
