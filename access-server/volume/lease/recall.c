/* Handover: giving a lease back because somebody else wants it (traps A5, A11).
 *
 * 1. INVAL: the kernel drops its pages. Reads and writes go on meanwhile, since the kernel waits for pages
 *    that requests have locked. If some were served, the kernel is told again, a few times at most.
 * 2. DRAIN: new requests wait; running ones end, or start again under the next lease.
 * 3. SETTLE: everything is flushed, with the attribute record; then every record is on all three replicas,
 *    or the one that lags has its stale bit.
 * 4. RELEASE: size, times and the stale map go to the catalog with the release, in one entry.
 *
 * A shared lease skips 3 and 4 and ends with recall_ack. A lease lasts for at least one operation, or 200
 * ms. */
#include "access-server/volume/lease/machine.h"
#include "access-server/volume/recovery/recovery_run.h"

#define LEAST (200 * NSEC_MSEC)
#define SYNCS_AGAIN NSEC_MSEC /* a writer that starts the next fsync within this time keeps its turn */
#define READS_FOR (2 * NSEC_SEC)
#define DRAIN_FOR (100 * NSEC_MSEC)
/* For a lease that has served nothing yet; far from the servers nothing would ever be served otherwise. */
#define DRAIN_FIRST_FOR (500 * NSEC_MSEC)
#define SETTLE_FIRST_LOOK NSEC_MSEC /* soon, because a replica may be known to be down */
#define SETTLE_LOOK (310 * NSEC_MSEC)
#define RECOVERY_MAY_TAKE NSEC_SEC
#define REPAIR_MAY_TAKE NSEC_SEC
#define RECOVERY_DECIDED_MAY_TAKE (3 * NSEC_SEC)
#define INVAL_ROUNDS 3
#define INVAL_HELD_FOR (ATTR_VALID_MAX + 50 * NSEC_MSEC) /* the kernel rounds times to jiffies */
#define HELD_LOOK (50 * NSEC_MSEC)

/* True if the lease has served an operation, or does not have to. */
static bool served(const struct file *f)
{
	return f->engine.served_grant == f->lease.grant || f->lease.yields;
}

static void ack(struct file *f)
{
	vol_send_recall_ack(f->v, f->ino, RECALL_DATA, f->lease.recall_to, f->lease.recall_id);
	f->lease.recalled = false;
}

/* The recall may be meant for the exclusive lease that this server is asking for. Then it also applies to
 * that one when it arrives. */
static void ack_while_asking(struct file *f)
{
	if (f->lease.recall_to == LEASE_NONE)
		lease_move(f, f->lease.phase, LEASE_NONE); /* PHASE_IDLE in the pause after a refusal */
	ack(f);
	f->lease.recalled = f->lease.recall_held && f->lease.asked == LEASE_EXCLUSIVE;
}

static void inval_start(struct file *f)
{
	lease_set_phase(f, PHASE_INVAL);
	f->lease.inval_dirty = false;
	cache_invalidate_anyway(f);
	if (f->lease.mode == LEASE_EXCLUSIVE)
		timer_set(f->v, &f->lease.timer, f->v->now + INVAL_HELD_FOR);
}

static void drain_start(struct file *f)
{
	lease_set_phase(f, PHASE_DRAIN);
	timer_set(f->v, &f->lease.timer, f->v->now + (served(f) ? DRAIN_FOR : DRAIN_FIRST_FOR));
	file_wake(f);
}

/* The invalidation waits for pages that reads and writes keep locked. If these wait for something that only
 * the next lease brings, such as a recovery with a missing server, the recall goes on without the
 * invalidation. By now all attributes that the kernel was told have expired: it asks before it uses old
 * pages, and drops them if mtime has grown. The price: data that a program stored to a mapping behind such a
 * page can reach other sites later. */
static void inval_held(struct file *f)
{
	bool needs_repair = f->blocks.no_room && f->blocks.unflushed &&
	                    block_stale(f, f->blocks.unflushed->b) & file_slots(f);
	bool needs_recovery = f->recovery.partial || (f->blocks.learns && lag_lacks_replica(f));
	bool held = ((needs_recovery || file_given_up(f)) && f->engine.waiting) || space_waits(f) ||
	            needs_repair || reads_since(f, f->v->now - INVAL_HELD_FOR);

	if (held)
		drain_start(f);
	else
		timer_set(f->v, &f->lease.timer, f->v->now + HELD_LOOK);
}

/* How long a lease is kept that has served nothing yet. A write may need a replica to be repaired first.
 * Giving the lease back before that would not help others, since they would have to repair it too. */
static nsec_t least(const struct file *f)
{
	if (space_waits(f) && f->repair.run)
		return REPAIR_MAY_TAKE;
	return f->engine.waiting || buffer_waits(f) ? LEAST : 0;
}

/* True if the writer syncs again and again and still has its turn (lease_granted()). Not while a replica
 * lags, because it is repaired after the file was given back, and hardly between such writes. */
static bool syncs(const struct file *f)
{
	if (f->lease.mode != LEASE_EXCLUSIVE || !stale_empty(&f->blocks.stale) || f->blocks.unsynced_n)
		return false;
	return f->v->now < f->lease.hold_until && f->lease.recall_id &&
	       (f->io.flushing || f->v->now < f->io.synced_at + SYNCS_AGAIN);
}

void recall_start(struct file *f)
{
	struct volume *v = f->v;

	if (!f->lease.recalled || f->lease.phase != PHASE_IDLE)
		return;
	if (f->lease.mode == LEASE_NONE || f->lease.recall_to >= f->lease.mode) {
		ack(f);
		return;
	}
	if (repair_turn(f)) {
		timer_set_sooner(v, &f->lease.timer, repair_turn(f));
		return;
	}
	if (!served(f) && !f->repair.only && v->now < f->lease.granted_at + least(f)) {
		timer_set_sooner(v, &f->lease.timer, f->lease.granted_at + least(f));
		return;
	}
	if (v->now < leaseless_keeps(f)) {
		timer_set_sooner(v, &f->lease.timer, leaseless_keeps(f));
		return;
	}
	if (syncs(f)) {
		timer_set_sooner(v, &f->lease.timer, MIN(f->lease.hold_until, v->now + SYNCS_AGAIN));
		return;
	}
	f->lease.inval_rounds = 0;
	f->lease.hold_ended = v->now;
	if (f->blocks.no_room)
		file_hurry(f); /* the kernel may wait for these writes */
	timer_stop(v, &f->lease.timer);
	/* This is also needed if a shared lease remains: the kernel writes pages that were dirtied through a
	 * mapping only when it has to drop them. An earlier invalidation may still be under way. */
	if ((f->engine.cached || f->engine.inval_cookie) && !f->lease.again)
		inval_start(f);
	else
		drain_start(f);
}

void recall_invalidated(struct volume *v, uint64_t cookie)
{
	struct file *f = cache_invalidated(v, cookie);

	if (!f)
		return;
	if (f->lease.phase == PHASE_ASK && f->lease.recalled && f->lease.mode == LEASE_SHARED) {
		/* Reads have put new pages into the cache meanwhile. */
		if (f->engine.cached && ++f->lease.inval_rounds < INVAL_ROUNDS) {
			cache_invalidate(f);
			return;
		}
		if (f->engine.cached)
			cache_distrust(f);
		ack_while_asking(f);
	} else if (f->lease.phase == PHASE_INVAL && f->lease.inval_dirty &&
	           ++f->lease.inval_rounds < INVAL_ROUNDS) {
		inval_start(f);
	} else if (f->lease.phase == PHASE_INVAL) {
		/* There were new pages each time. The next open drops them. */
		if (f->lease.inval_dirty)
			cache_distrust(f);
		drain_start(f);
	}
}

void recall_step(struct file *f)
{
	struct volume *v = f->v;

	if (f->lease.phase == PHASE_DRAIN) {
		if ((f->io.reads || f->io.scan_ops) && v->now < f->lease.timer.due && f->lease.timer.slot)
			return;
		reads_abort(f);
		scans_abort(f);
		if (f->lease.mode != LEASE_EXCLUSIVE) {
			lease_move(f, PHASE_IDLE, LEASE_NONE);
			timer_stop(v, &f->lease.timer);
			ack(f);
			file_wake(f);
			return;
		}
		repair_stop(f);
		lease_set_phase(f, PHASE_SETTLE);
		resync_schedule(f, 0); /* it runs only if the flush needs it */
		f->lease.settle_since = v->now;
		timer_set(v, &f->lease.timer, v->now + SETTLE_FIRST_LOOK);
	}
	if (f->lease.phase == PHASE_SETTLE)
		release_step(f);
}

void recall_timer(struct file *f)
{
	if (f->lease.phase == PHASE_RECOVER) {
		/* A recovery that has all its seals is nearly done, and gets more time. Otherwise two sites
		 * with slow disks that both want the file would interrupt each other for ever. */
		if (f->recovery.run && f->recovery.run->phase != REC_GATHER &&
		    f->v->now < f->lease.granted_at + RECOVERY_DECIDED_MAY_TAKE)
			timer_set(f->v, &f->lease.timer, f->lease.granted_at + RECOVERY_DECIDED_MAY_TAKE);
		else
			release_unrecovered(f);
		return;
	}
	if (f->lease.phase == PHASE_INVAL) {
		inval_held(f);
		return;
	}
	if (f->lease.phase == PHASE_SETTLE) {
		timer_set(f->v, &f->lease.timer, f->v->now + SETTLE_LOOK);
		resync_schedule(f, 0);
		file_settle(f);
	}
	file_wake(f);
}

/* The lease is given back. Nothing was served in this epoch, and the next holder recovers. */
void release_unrecovered(struct file *f)
{
	recovery_abort(f);
	lag_set_unclean(f, true);
	f->lease.recalled = f->lease.unserved = true;
	f->lease.recall_to = LEASE_NONE;
	lease_move(f, PHASE_SETTLE, LEASE_EXCLUSIVE);
	file_wake(f);
}

void lease_release(struct file *f, enum lease_mode to)
{
	if (f->lease.phase != PHASE_IDLE || f->lease.mode == LEASE_NONE || f->lease.recalled ||
	    (f->ledger.inherited && !f->lease.again))
		return;
	f->lease.recalled = f->lease.yields = true;
	f->lease.recalled_at = f->v->now;
	f->lease.recall_to = to;
	f->lease.recall_id = 0;
	recall_start(f);
}

/* Blocks that waited for missing servers can be decided now. The lease is kept: to give it back the kernel
 * would have to drop its pages, and those stay locked that somebody is reading from such a block. */
void recover_again(struct file *f)
{
	if (f->lease.phase == PHASE_INVAL) { /* the leader will repeat the recall */
		f->lease.again = true;
		drain_start(f);
		return;
	}
	/* An earlier call has begun this, and repair_turn() delays it. It must not become a release. */
	if (f->lease.phase == PHASE_IDLE && f->lease.again && f->lease.recalled)
		return;
	f->lease.again = f->lease.phase == PHASE_IDLE && f->lease.mode == LEASE_EXCLUSIVE && !f->lease.recalled;
	lease_release(f, LEASE_NONE);
}

/* --- recalls --- */

/* The catalog says that this server has a lease which is unknown here: the answer was lost, or a late copy of
 * the question was granted. Nobody else gets the file until it is given back with its size, times and stale
 * map. Asking for a lease brings these. A shared one is enough, as the recall may be a late copy itself. */
static void take_unknown(struct file *f)
{
	revoke_unknown_lease(f->v);
	lease_ask(f, LEASE_SHARED);
	f->lease.recalled = f->lease.phase == PHASE_ASK;
}

/* The leader may wait for this answer before it grants the lease that was asked for. If the recall means that
 * very lease, on_lease() notices it by its number. */
static void recall_while_asking(struct file *f)
{
	if (f->lease.mode == LEASE_SHARED && f->lease.recall_to == LEASE_NONE) {
		if (f->engine.inval_cookie)
			return; /* the leader repeats the recall */
		if (f->engine.cached) {
			f->lease.inval_rounds = 0;
			cache_invalidate(f);
			return;
		}
	}
	ack_while_asking(f);
}

void recall_ask_timer(struct file *f)
{
	if (f->lease.recalled && f->lease.mode == LEASE_SHARED && f->lease.recall_to == LEASE_NONE)
		recall_while_asking(f);
}

/* Tells the leader that giving the file back takes longer, for example on a slow link. Without progress
 * nothing is sent. */
static void tell_progress(struct file *f)
{
	if (!f->lease.recall_held || f->blocks.acked == f->lease.acked)
		return;
	f->lease.acked = f->blocks.acked;
	vol_send_recall_ack(f->v, f->ino, RECALL_DATA | RECALL_HELD, f->lease.recall_to, f->lease.recall_id);
}

static void recall_data(struct file *f, bool held, unsigned to, uint64_t id)
{
	struct volume *v = f->v;

	f->lease.recall_to = to == LEASE_SHARED ? LEASE_SHARED : LEASE_NONE;
	f->lease.recall_id = id;
	f->lease.recall_held = held || (f->lease.recalled && f->lease.recall_held);
	if (f->lease.mode == LEASE_EXCLUSIVE && f->blocks.n == 0)
		f->lease.reads_until = v->now + READS_FOR;
	if (!f->lease.recalled)
		f->lease.recalled_at = v->now;
	switch (f->lease.phase) {
	case PHASE_IDLE:
		if (held && f->lease.mode != LEASE_EXCLUSIVE) {
			take_unknown(f);
			break;
		}
		f->lease.recalled = true;
		recall_start(f);
		break;
	case PHASE_ASK:
		f->lease.recalled = true;
		recall_while_asking(f);
		break;
	case PHASE_RECOVER:
		if (!f->lease.recalled)
			timer_set(v, &f->lease.timer, v->now + RECOVERY_MAY_TAKE);
		f->lease.recalled = true;
		break;
	case PHASE_RELEASE:
		releases_hurry(f);
		break;
	case PHASE_INVAL:
	case PHASE_DRAIN:
	case PHASE_SETTLE:
		tell_progress(f);
		break;
	case PHASE_RECLAIM:
		break;
	}
}

void recall_arrived(struct volume *v, uint64_t ino, unsigned what, unsigned to, uint64_t id)
{
	struct file *f = file_find(v, ino);
	bool held = what & RECALL_HELD;

	if (what & RECALL_DIR) {
		deleg_recalled(v, ino);
		return;
	}
	revoke_recalled(v, f, what, id);
	if (!f && held)
		f = file_get(v, ino);
	if (what == RECALL_META)
		names_recall_meta(v, ino, id);
	else if (f)
		recall_data(f, held, to, id);
	else
		vol_send_recall_ack(v, ino, what, to, id);
}
