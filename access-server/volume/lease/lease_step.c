/* The lease's part of a file's step: acts on what lower rooms have reported, asks for the lease that waiting
 * requests need, and moves a recall on. */
#include "access-server/volume/lease/machine.h"

void give_up_writing(struct file *f)
{
	lag_set_unclean(f, true);
	reads_abort(f); /* their answers would be completed from the records */
	scans_abort(f);
	file_fail(f);
	f->lease.given_up = true;
	lease_release(f, LEASE_NONE);
}

static void recovered(struct file *f)
{
	struct recovery *r = recovery_adopt(f);

	lease_granted(f, LEASE_EXCLUSIVE);
	recovery_apply(r);
	repair_note_recovered(f);
	local_recovered(f);
	if (f->ledger.inherited)
		replay_prepare(f);
}

void lease_act_on(struct file *f, unsigned outcomes)
{
	if (outcomes & OUTCOME_DELETED)
		file_deleted(f);
	if (outcomes & OUTCOME_DAMAGED && f->lease.mode == LEASE_EXCLUSIVE)
		lease_log_loss(f, "its unflushed writes were damaged in memory", 0);
	if (outcomes & OUTCOME_BEHIND_LOSS && f->lease.mode == LEASE_EXCLUSIVE)
		lease_log_loss(f, "earlier commits to another file of its group may be lost", 0);
	if (outcomes & OUTCOME_UNWRITABLE && f->lease.mode == LEASE_EXCLUSIVE)
		lease_log_loss(f, "too few replicas can take its unflushed writes", 0);
	if (outcomes & (OUTCOME_UNWRITABLE | OUTCOME_DAMAGED | OUTCOME_BEHIND_LOSS) &&
	    f->lease.mode == LEASE_EXCLUSIVE)
		give_up_writing(f);
	if (outcomes & OUTCOME_RECOVERED && f->recovery.run)
		recovered(f);
	if (outcomes & OUTCOME_RECOVERY_FAILED && f->lease.phase == PHASE_RECOVER)
		release_unrecovered(f);
	if (outcomes & OUTCOME_RECOVER_AGAIN)
		recover_again(f);
	if (outcomes & OUTCOME_IN_SYNC && stale_empty(&f->blocks.stale))
		stale_report_clean(f);
	if (outcomes & OUTCOME_CLIENT_AWAY)
		uses_forget(f);
	if (outcomes & OUTCOME_WILL_STAT)
		ahead_will_stat(f);
	if (outcomes & OUTCOME_REOPENED)
		ahead_reopened(f);
	if (outcomes & OUTCOME_WILL_WRITE)
		ahead_will_write(f);
	if (outcomes & OUTCOME_ACQUIRE && f->lease.phase == PHASE_IDLE)
		lease_ask(f, LEASE_EXCLUSIVE);
	if (outcomes & OUTCOME_RELEASE)
		lease_release(f, LEASE_NONE);
	if (outcomes & OUTCOME_DOWNGRADE)
		lease_release(f, f->engine.handles ? LEASE_SHARED : LEASE_NONE);
}

bool lease_admits(struct file *f, const struct vol_req *req, enum need need)
{
	if (need != NEED_NOTHING && file_given_up(f))
		return false;
	switch (f->lease.phase) {
	case PHASE_IDLE:
		if (file_given_up(f)) /* size and times may be those of dropped changes */
			return req->op == VOL_FSYNC || req->op == VOL_OPEN;
		break;
	case PHASE_ASK:
		break;
	case PHASE_INVAL:
		/* The invalidation waits for pages that requests keep locked, so reads and writes go on.
		 * Attributes wait: this makes read(2) wait before it locks pages. */
		if (need == NEED_NOTHING)
			return req->op == VOL_FSYNC || req->op == VOL_OPEN || truncate_in_inval(f, req);
		f->lease.inval_dirty = true;
		break;
	case PHASE_DRAIN:
	case PHASE_SETTLE:
	case PHASE_RELEASE:
		return need == NEED_NOTHING && (req->op == VOL_FSYNC || req->op == VOL_OPEN);
	case PHASE_RECOVER:
		return need == NEED_NOTHING && req->op == VOL_OPEN;
	case PHASE_RECLAIM:
		return false; /* a handle that is opened now could be lost together with the others */
	}
	if (need == NEED_NOTHING)
		return true;
	if (!f->blocks.map)
		return false;
	return file_lease_good(f, need == NEED_SHARED ? LEASE_SHARED : LEASE_EXCLUSIVE);
}

static enum lease_mode lease_wanted(struct file *f)
{
	enum lease_mode want = LEASE_NONE;

	if (ahead_wants_lease(f))
		return LEASE_EXCLUSIVE;
	for (struct vol_req *req = f->engine.waiting; req; req = rs(req)->next) {
		enum need need = f->inode.known ? op_need(f, req) : NEED_NOTHING;

		if (need == NEED_EXCLUSIVE)
			return LEASE_EXCLUSIVE;
		if (need == NEED_SHARED)
			want = LEASE_SHARED;
	}
	/* Far from the leader a shared lease may always have expired when it arrives. An exclusive one lasts
	 * as long as the session. */
	return want == LEASE_SHARED && (f->lease.lapses >= LAPSES_MAX || file_takes_over(f)) ? LEASE_EXCLUSIVE
	                                                                               : want;
}

void lease_step(struct file *f)
{
	enum lease_mode want;

	if (f->lease.phase == PHASE_RECOVER && !f->recovery.run)
		recovery_start(f);
	if (f->engine.waiting && !file_lease_good(f, LEASE_SHARED))
		lease_drop_shared(f); /* it has run out since the event began */
	if (f->ledger.inherited)
		resume_step(f);
	f->lease.will_write = ahead_wants_lease(f);
	want = lease_wanted(f);
	if (want > f->lease.mode && f->lease.phase == PHASE_IDLE) {
		lease_ask(f, want);
		recall_ask_timer(f); /* the shared lease may have been recalled already */
	}
	recall_start(f);
	recall_step(f);
}
