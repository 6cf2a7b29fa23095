/* A hint server that was told to stop transfers its leadership first, after shared leases have run out
 * (lease_drain.c). Then nobody waits for an election, nor for the next leader's grace period. */
#include "hint-server/quorum/state.h"

/* Beyond the time that shared leases take to run out. A transfer takes three round trips. */
#define RETIRE_WITHIN (2 * NSEC_SEC)

bool hint_retire(struct hint *h)
{
	const nsec_t now = hint_now(h);
	server_id_t leader;

	if (h->node.failed || !h->started)
		return true;
	if (!h->jobs.retire.until) {
		h->jobs.retire.until = now + h->node.shared_timeout + h->node.shared_margin + RETIRE_WITHIN;
		hint_wake(h, now);
	}
	if (now >= h->jobs.retire.until)
		return true;
	if (h->leader->elected)
		return !leader_transfer_possible(h);
	/* The successor may need this vote. */
	leader = voter_leader(h->voter);
	return !h->jobs.retire.transferred || (leader && leader != h->config.server);
}

nsec_t retire_tick(struct hint *h, nsec_t now)
{
	if (h->leader->leases.drain.said || !leader_transfer_possible(h))
		return NSEC_NEVER;
	if (!h->leader->leases.drain.over_at)
		(void)lease_drain_begin(h);
	if (now < h->leader->leases.drain.over_at)
		return h->leader->leases.drain.over_at;
	leader_transfer(h, 0, RESERVE_LOW);
	h->jobs.retire.transferred = true;
	return NSEC_NEVER;
}
