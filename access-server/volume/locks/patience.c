/* When a test of one of QEMU's bytes is repeated (traps M1 and M10).
 *
 * QEMU hands an image over by closing it, and the target's test can overtake that unlock. So a test that meets
 * a read lock goes on for a while. But it may belong to a second start, and the lock may go because a migration
 * has begun since. So after a long wait the byte has to stay free for as long as that target needs to come. */
#include "access-server/volume/locks/lock_table.h"
#include "common/wire/external/qemu_locks.h"

#include <fcntl.h>

#define UNLOCK_TAKES (250 * NSEC_MSEC)  /* from a far host, */
#define UNLOCK_MAY_TAKE (2 * NSEC_SEC)  /* ... and if it is lost a few times */
#define TARGET_MAY_TAKE NSEC_SEC

static bool stays_free(struct patience *p, nsec_t now)
{
	if (p->last_met - p->first_met <= UNLOCK_TAKES)
		return true;
	if (!p->free_since)
		p->free_since = now;
	return now >= p->free_since + TARGET_MAY_TAKE;
}

/* An election holds the unlock up as well, so the time counts under one leader. */
static bool may_be_closed(struct patience *p, nsec_t now, uint64_t term)
{
	if (p->free_since)
		return false; /* that is a new lock */
	if (!p->first_met)
		p->first_met = now;
	if (!p->until || p->term != term)
		p->until = now + UNLOCK_MAY_TAKE;
	p->term = term;
	p->last_met = now;
	return now < p->until;
}

bool test_goes_on(struct lock_op *op, uint8_t found)
{
	const struct msg_op_lock *l = &op->lock;
	struct volume *v = op->v;

	if (!op->req || op->interrupted || l->flavour != LOCK_POSIX || !qemu_lock_byte(l->start, l->end))
		return false;
	if (found == F_UNLCK)
		return !stays_free(&op->patience, v->now);
	return found == F_RDLCK && may_be_closed(&op->patience, v->now, session_term(v->session));
}
