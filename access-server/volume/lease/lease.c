/* The lease on a file's data: asked for at the first operation, kept while nobody wants it. phase.c has
 * the states.
 *
 * Invariants (P2, P3, traps A9, A10):
 * - records exist only under an exclusive lease; lease_none() finds none, or they were dropped by
 *   file_fail(), which marks the handles lost, or by reclaim.c;
 * - a shared lease that ran out once is dropped for good (vol_enter());
 * - between the end of a session and the answer to op_reclaim nothing is served. */
#include "access-server/volume/lease/machine.h"

#define ASK_AGAIN (50 * NSEC_MSEC)
#define TURN_MAX (500 * NSEC_MSEC)

struct lease_call {
	struct session_call call;
	struct volume *v;
	struct file *f; /* NULL if the file does not wait for it any more */
	ticket_t ticket;
};

static void lease_call_abandon(struct file *f)
{
	if (f->lease.call)
		f->lease.call->f = NULL;
	f->lease.call = NULL;
	releases_leave(f);
}

static void on_lease_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	struct file *f = container_of(t, struct file, lease.timer);

	switch (f->lease.phase) {
	case PHASE_IDLE:
		file_wake(f);
		break;
	case PHASE_RECLAIM:
		if (!f->lease.call)
			lease_reclaim(f);
		break;
	case PHASE_RECOVER:
	case PHASE_INVAL:
	case PHASE_DRAIN:
	case PHASE_SETTLE:
	case PHASE_RELEASE:
		recall_timer(f);
		break;
	case PHASE_ASK:
		recall_ask_timer(f);
		break;
	}
}

void lease_init(struct file *f)
{
	f->lease.timer.fire = on_lease_timer;
}

/* Also drops a call that is still waiting for a session. */
void lease_call_cancel(struct file *f)
{
	if (f->lease.call) {
		session_cancel(f->v->session, &f->lease.call->call);
		mem_free(f->lease.call);
	}
	f->lease.call = NULL;
	releases_leave(f);
}

void lease_fini(struct file *f)
{
	replay_stop(f);
	lease_call_cancel(f);
	timer_stop(f->v, &f->lease.timer);
	file_lru_remove(f);
}

void lease_call(struct file *f, const struct msg *m, void (*done)(struct session_call *c, const struct msg *m))
{
	struct lease_call *lc = mem_new(sizeof(*lc));

	CHECK(!f->lease.call);
	f->lease.call = lc;
	lc->f = f;
	lc->ticket = ticket_take(f->v);
	lc->v = f->v;
	lc->call.done = done;
	session_call(f->v->session, &lc->call, m);
}

/* Returns the file of a finished call and frees the call. NULL if the file does not wait for it any more. */
struct file *lease_call_end(struct session_call *c, ticket_t *ticket)
{
	struct lease_call *lc = container_of(c, struct lease_call, call);
	struct file *f = lc->f;

	if (ticket)
		*ticket = lc->ticket;
	if (f)
		f->lease.call = NULL;
	mem_free(lc);
	return f;
}

/* --- asking --- */

/* If the replicas were moved, operations that began under an earlier lease begin again, with the new
 * servers. */
static void placement_new(struct file *f, const struct msg_r_lease *r)
{
	if (r->site0 == f->blocks.site[0] && r->site1 == f->blocks.site[1] && r->site2 == f->blocks.site[2] &&
	    r->moved0 == f->blocks.moved[0] && r->moved1 == f->blocks.moved[1] &&
	    r->moved2 == f->blocks.moved[2])
		return;
	reads_abort(f);
	scans_abort(f);
	blocks_moved(f);
}

static void take_grant(struct file *f, const struct msg_r_lease *r)
{
	lag_reset(f);
	if (!r->recover || !f->lease.again) /* others may have written these pages */
		unreadable_forget(f);
	if (r->epoch != f->lease.epoch || r->map != f->inode.catalog.map) /* their requests would be refused */
		scans_abort(f);
	placement_new(f, r);
	inode_granted(f, r);
	pinned_begin(f, r);
	quorums_lease_ends(f);
	quorums_from_catalog(f, r->granted == LEASE_EXCLUSIVE ? r->quorums : 0);
	if (r->granted == LEASE_EXCLUSIVE)
		group_told(f, r->settings, r->group, r->lag_ms);
	killpriv_known(f);
	f->lease.epoch = r->epoch;
	if (f->lease.epoch > f->lease.above)
		f->lease.above = 0;
	if (r->granted == LEASE_EXCLUSIVE && names_may_be_ours(f->v, f->ino)) {
		/* This may be the lease in the answer to a create, and be released before that arrives. */
		(void)revoke_mark(f->v);
		revoke_unknown_lease(f->v);
	}
	f->lease.again = false;
	f->lease.stale_reported = r->stale.len > 0;
	f->lease.recovery_untold = r->recover;
	uses_granted(f, (enum lease_mode)r->granted, r->watched, r->other_writer);
}

static void begin_recovery(struct file *f, const struct msg_r_lease *r)
{
	lag_set_unclean(f, true);
	recovery_ordered(f, r);
	if (f->blocks.log.own && r->log && (!r->home || r->recover == RECOVER_ACCEPT))
		resume_taken_over(f);
	lease_move(f, PHASE_RECOVER, LEASE_NONE);
	f->lease.asked = r->granted;
	f->lease.granted_at = f->v->now;
	if (f->lease.recalled)
		timer_set(f->v, &f->lease.timer, f->v->now + NSEC_SEC);
}

static void begin_serving(struct file *f, const struct msg_r_lease *r)
{
	lag_decode(f, r->stale);
	lease_granted(f, (enum lease_mode)r->granted);
	ahead_granted(f);
	if (f->lease.mode == LEASE_EXCLUSIVE && f->blocks.map && !f->repair.only)
		block_known(f, BLOCK_ATTR); /* flushes will need it soon */
	if (f->blocks.unclean)
		lease_release(f, LEASE_NONE);
}

static void ask_failed(struct file *f, const struct msg *m)
{
	int rc = m ? vol_status_errno(m->r_status.status) : -EAGAIN;

	lease_set_phase(f, PHASE_IDLE);
	if (m && m->r_status.status == STATUS_BAD_PAGE) { /* a restore found gaps in it */
		background_goes_on(f, false);
		file_waiting_end(f, -EIO);
		file_wake(f);
	} else if (rc != -ENOENT && rc != -ESTALE) {
		timer_set(f->v, &f->lease.timer, f->v->now + ASK_AGAIN);
		file_wake(f); /* a passive stat needs the lease no more */
	} else if (file_inherited_owes(f) && (f->engine.handles || f->names.inherited_lost)) { /* not deleted */
		lease_lost(f, "the catalog does not know the file", 0);
	} else {
		if (f->ledger.inherited)
			lease_none(f);
		background_goes_on(f, false);
		file_waiting_end(f, -ESTALE);
		file_wake(f); /* a recall may have come meanwhile */
	}
	file_put_if_unused(f);
}

/* True if shared leases have expired at any time since the question was sent. */
static bool shared_lapsed(const struct volume *v, ticket_t ticket)
{
	return revoked_all_shared_since(v, ticket) || !session_shared_valid(v->session);
}

/* True if this grant was recalled before it arrived, or if shared leases have expired, so that the leader may
 * have forgotten it. Recalls of earlier grants do not count: otherwise each answer could arrive after the
 * recall of the previous one, for ever. */
static bool shared_is_void(const struct file *f, uint64_t grant, ticket_t ticket)
{
	const struct volume *v = f->v;

	return revoked_grant(f, grant) || shared_lapsed(v, ticket);
}

/* True if a replaced leader granted it: see ticket_of_reply(). */
static bool by_replaced(const struct volume *v, uint64_t grant)
{
	return grant >> 32 < session_term(v->session);
}

static void on_lease(struct session_call *c, const struct msg *m)
{
	ticket_t ticket;
	struct file *f = lease_call_end(c, &ticket);
	const struct msg_r_lease *r = m ? &m->r_lease : NULL;

	if (!f)
		return;
	if (!r || m->type != MSG_TYPE_r_lease || r->status != STATUS_OK ||
	    r->granted == LEASE_NONE || r->ino != f->ino) {
		ask_failed(f, m);
		return;
	}
	if (r->granted == LEASE_SHARED && by_replaced(f->v, r->grant)) {
		ask_failed(f, m);
		return;
	}
	if (r->granted == LEASE_SHARED && shared_is_void(f, r->grant, ticket)) {
		f->lease.lapses += shared_lapsed(f->v, ticket);
		lease_set_phase(f, PHASE_IDLE);
		file_wake(f);
		return;
	}
	lease_move(f, PHASE_ASK, LEASE_NONE); /* a shared lease makes way for the new one */
	take_grant(f, r);
	if (r->recover)
		begin_recovery(f, r);
	else
		begin_serving(f, r);
	file_wake(f);
}

/* Not so while operations of an earlier lease keep their placement. Only take_grant() ends these. */
static bool is_placed_by(const struct file *f, const struct msg_r_inode *r)
{
	const struct msg_r_inode *k = &f->inode.catalog;

	return k->map == r->map && k->site0 == r->site0 && k->site1 == r->site1 && k->site2 == r->site2 &&
	       k->moved0 == r->moved0 && k->moved1 == r->moved1 && k->moved2 == r->moved2;
}

void lease_came_along(struct file *f, const struct msg_r_inode *r)
{
	if (f->lease.mode != LEASE_NONE || f->lease.phase != PHASE_IDLE || f->ledger.inherited)
		return;
	if (r->lease == LEASE_EXCLUSIVE) {
		cache_new_file(f);
		f->lease.epoch = r->epoch;
		f->lease.announced = USE_WRITE;
		inode_created(f, r->size);
		lease_granted(f, LEASE_EXCLUSIVE);
		blocks_all_known(f);
	} else if (file_regular(f) && (r->state & (INODE_STALE | INODE_HELD | INODE_CLEAN)) == INODE_CLEAN &&
	           is_placed_by(f, r)) {
		lag_reset(f); /* of an earlier lease: it may mark the only replica that a move has left */
		f->lease.epoch = r->epoch;
		f->lease.again = false; /* of a lease that was lost: a recall would leave the kernel's pages */
		uses_granted(f, LEASE_SHARED, r->watched, false);
		lease_granted(f, LEASE_SHARED);
		if (f->engine.waiting) /* for the same lease, which the leader has refused for the moment */
			file_wake(f);
	}
}

/* True if a read should take an exclusive lease. Another site writes the file, and it is open for writing
 * here as well: probably somebody moves there, such as a virtual machine, and is about to write. Not if
 * others wanted the file back a moment ago, when it was only read here. */
bool file_takes_over(const struct file *f)
{
	return file_held_remotely(f) && f->names.holder && f->io.holder_writes && handles_write(f) &&
	       f->v->now >= f->lease.reads_until;
}

void lease_ask(struct file *f, enum lease_mode mode)
{
	struct msg m = {.type = MSG_TYPE_op_lease};

	if (f->lease.timer.slot && f->lease.timer.due > f->v->now)
		return; /* the leader refused a moment ago */
	if (f->ledger.inherited && !resume_may_ask(f))
		return;
	if (f->ledger.inherited) { /* without `above` the holder gets its old epoch, and no recovery */
		mode = LEASE_EXCLUSIVE;
		f->lease.above = MAX(f->lease.above, f->lease.epoch + 1);
	}
	if (f->lease.again)
		mode = LEASE_EXCLUSIVE; /* blocks that were decided in this epoch must not be decided again */
	lease_set_phase(f, PHASE_ASK);
	f->lease.asked = mode;
	f->lease.asked_at = f->v->now;
	if (mode == LEASE_EXCLUSIVE)
		write_ahead(f);
	f->lease.asked_use = uses_waiting(f);
	f->lease.will_write = false;
	if (f->ledger.inherited)
		f->lease.asked_use = f->ledger.entries ? USE_WRITE
		                                       : (enum file_use)MIN((uint16_t)f->lease.asked_use,
		                                                            f->ledger.row->use);
	m.op_lease.ino = f->ino;
	m.op_lease.use = (uint8_t)f->lease.asked_use;
	m.op_lease.mode = (uint8_t)mode;
	m.op_lease.above = mode == LEASE_EXCLUSIVE ? f->lease.above : 0;
	m.op_lease.repair = f->repair.only && !f->engine.waiting;
	lease_call(f, &m, on_lease);
}

/* Everything is settled. Asks for a new epoch, which brings another recovery, without giving the file
 * back. */
void lease_again(struct file *f)
{
	uint64_t epoch = f->lease.epoch;

	f->lease.above = MAX(f->lease.above, epoch + 1);
	lease_rewind(f);
	background_goes_on(f, true);
	lease_ask(f, LEASE_EXCLUSIVE);
}

/* How long a writer keeps the lease although others want it: longer than it was without. So a program that
 * waits for each fsync keeps more than half of its speed, however often others read the file. */
static nsec_t turn(const struct file *f)
{
	nsec_t since =
	    f->lease.asked_at - f->lease.hold_ended < TURN_MAX ? f->lease.hold_ended : f->lease.asked_at;

	return f->lease.asked == LEASE_EXCLUSIVE ? MIN(2 * (f->v->now - since), TURN_MAX) : 0;
}

void lease_granted(struct file *f, enum lease_mode mode)
{
	CHECK(f->lease.mode == LEASE_NONE && mode != LEASE_NONE);
	CHECK(!f->recovery.run);
	CHECK(!f->engine.idle);
	lease_move(f, PHASE_IDLE, mode);
	f->lease.grant++;
	holder_forget(f);
	f->lease.granted_at = f->v->now;
	f->lease.hold_until = f->v->now + turn(f);
	f->lease.yields = f->lease.given_up = false;
	/* After an exclusive lease, a shared one is tried again. */
	f->lease.lapses = mode == LEASE_SHARED ? 0 : MIN(f->lease.lapses, LAPSES_MAX - 1);
	blocks_lease_begins(f);
	inode_lease_begins(f);
	timer_stop(f->v, &f->lease.timer);
	if (mode != LEASE_EXCLUSIVE)
		return;
	file_touch(f);
	if (!stale_empty(&f->blocks.stale) || f->lease.stale_reported || f->lease.recovery_untold ||
	    f->blocks.unsynced_n || bad_pages_pending(f) || f->repair.to_move.wanted ||
	    f->repair.only) /* perhaps only to give it back */
		repair_soon(f);
}

/* --- dropping --- */

bool lease_keeps_pages(const struct file *f, uint32_t grant)
{
	return f && f->lease.mode != LEASE_NONE && f->lease.grant == grant && !f->engine.inval_cookie &&
	       (f->lease.phase == PHASE_IDLE || f->lease.phase == PHASE_ASK);
}

void lease_drop_shared(struct file *f)
{
	if (f->lease.mode != LEASE_SHARED)
		return;
	/* This ends a recall of the lease. The invalidation may wait for a page that a read keeps locked, and
	 * that read now waits for another lease, which could not be asked for while the recall went on. */
	if (f->lease.phase == PHASE_INVAL) {
		lease_set_phase(f, PHASE_IDLE);
		f->lease.recalled = false;
	}
	lease_move(f, f->lease.phase, LEASE_NONE);
	cache_invalidate(f);
	if (f->engine.waiting)
		file_wake(f);
}

/* Nobody uses pages of a file that is not open, and the next open drops them. An ACL goes when the kernel looks
 * up the name. A read by NFS has no handle, and may be waiting: it has to ask for a new lease. */
void file_expire(struct file *f)
{
	if (f->lease.mode == LEASE_SHARED &&
	    (f->engine.handles || f->engine.waiting || f->lease.phase != PHASE_IDLE ||
	     f->engine.inval_cookie)) {
		lease_drop_shared(f);
	} else if (f->lease.mode == LEASE_SHARED) {
		lease_move(f, PHASE_IDLE, LEASE_NONE);
		if (f->engine.cached)
			cache_distrust(f);
	}
	meta_lease_expired(f);
	if (f->engine.acl_cached && f->engine.handles)
		fronts_invalidate(f->v, f->ino, VOL_ATTRIBUTES_ONLY, 0);
	cache_acl_given(f, false);
}

/* Each room resets what it keeps for one lease. */
static void drop(struct file *f)
{
	lease_call_abandon(f);
	lease_move(f, f->lease.phase == PHASE_RECLAIM ? PHASE_RECLAIM : PHASE_IDLE, LEASE_NONE);
	recovery_lease_ends(f);
	repair_lease_ends(f);
	quorums_lease_ends(f);
	local_lease_ends(f);
	scans_abort(f);
	reads_abort(f);
	view_end(f);
	blocks_lease_ends(f);
	inode_lease_ends(f);
	deleg_doubt_ends(f);
	holder_attr_refuse(f);
	file_lru_remove(f);
	f->lease.stale_reported = f->lease.recovery_untold = f->lease.recalled = f->lease.unserved = false;
	timer_stop(f->v, &f->lease.timer);
	flush_check(f); /* at once: the next lease numbers its records anew */
}

/* Entries that are left have only waited for the release. Those that are lost were dropped before. */
void lease_drop(struct file *f)
{
	replay_stop(f);
	entries_drop(f, false);
	gate_drop(f);
	file_inherited_no_more(f);
	drop(f);
}

void lease_rewind(struct file *f)
{
	if (!f->ledger.inherited) {
		lease_none(f);
		return;
	}
	replay_stop(f);
	entries_rewind(f);
	lease_set_phase(f, PHASE_IDLE);
	drop(f);
}

void lease_none(struct file *f)
{
	bool reclaiming = f->lease.phase == PHASE_RECLAIM;

	lease_set_phase(f, PHASE_IDLE);
	lease_drop(f);
	if (reclaiming) /* the reclaim has ended: a core server showed a higher seal before the answer came */
		locks_reclaimed(f);
	file_put_if_unused(f);
}

/* --- before the session runs out --- */

/* No heartbeat was answered for a long time, and the session may end soon. The kernel has to drop all pages
 * now: requests are still served, so none of them keeps a page locked for long (trap A11). Cached attributes
 * expire by themselves, and pages of idle files go when they are opened. */
void lease_fencing(struct volume *v)
{
	struct file *f;

	FILES_ACTIVE(v, f)
		if (f->lease.phase == PHASE_IDLE && file_regular(f))
			cache_invalidate(f);
}
