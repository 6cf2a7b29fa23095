/* Corrects the catalog's stale map of a file that is held here, when that says more than is true.
 *
 * A grant brings the stale map of the previous holder. Repair makes it shorter, but only a release tells
 * the catalog, and a virtual machine's disk is held for months. Until then status would call a whole file
 * degraded. So once nothing is stale any more the holder reports that, with an op_release that keeps the
 * lease. The opposite is never reported early: bits set in this epoch go with the release, and if there is
 * none, the next grant recovers and asks the replicas themselves.
 *
 * The same report ends a recovery. Until then no core server deletes a copy that belongs elsewhere, a dead
 * writer's loan stays lent, and snapshots may wait (trap S11). */
#include "access-server/volume/lease/machine.h"

#define ASK_AGAIN NSEC_SEC

static void on_told(struct session_call *c, const struct msg *m)
{
	struct file *f = lease_call_end(c, NULL);

	if (!f)
		return;
	if (m && m->r_status.status == STATUS_OK)
		f->lease.stale_reported = f->lease.recovery_untold = false;
	else if (m && (m->r_status.status == STATUS_BUSY || m->r_status.status == STATUS_NOT_LEADER))
		resync_schedule(f, ASK_AGAIN);
	else if (m) {
		lease_lost(f, "taken by another while it was held", 0);
		return;
	}
	file_wake(f); /* a release may wait for this call */
}

void stale_report_clean(struct file *f)
{
	struct msg m = {.type = MSG_TYPE_op_release};

	CHECK(stale_empty(&f->blocks.stale));
	if (!(f->lease.stale_reported || f->lease.recovery_untold) || f->lease.call || f->blocks.unclean ||
	    f->lease.phase != PHASE_IDLE)
		return;
	if (!vol_session_valid(f->v)) { /* it may become valid again without a reclaim */
		resync_schedule(f, ASK_AGAIN);
		return;
	}
	m.op_release.to = LEASE_EXCLUSIVE;
	report_fill(f, REPORT_UNCHANGED, &m.op_release); /* the current size may not be durable yet */
	/* What was repaired is good only as long as no disk forgets it. */
	m.op_release.shown = servers_shown(f);
	lease_call(f, &m, on_told);
	mem_free((void *)(uintptr_t)m.op_release.shown.p);
}
