/* A hint server that was told to stop transfers its leadership first, after shared leases have run out
 * (lease_drain.c). Then nobody waits for an election, nor for the next leader's grace period. */
#include "hint-server/quorum/hint_private.h"

/* Beyond the time that shared leases take to run out. A transfer takes three round trips. */
#define RETIRE_WITHIN (2 * NSEC_SEC)

bool hint_retire(struct hint *h)
{
	const nsec_t now = hint_now(h);
	server_id_t leader;

	if (h->failed || !h->started || PLANTED(HINT_BUG_STOPS_LEADING))
		return true;
	if (!h->retire.until) {
		h->retire.until = now + h->config.shared_timeout + h->shared_margin + RETIRE_WITHIN;
		hint_wake(h, now);
	}
	if (now >= h->retire.until)
		return true;
	if (h->leader)
		return !hand_over_possible(h);
	/* The successor may need this vote. */
	leader = voter_leader(h->voter);
	return !h->retire.transferred || (leader && leader != h->config.server);
}

nsec_t retire_tick(struct hint *h, nsec_t now)
{
	if (h->parting.said || !hand_over_possible(h))
		return NSEC_NEVER;
	if (!h->parting.over_at)
		(void)parting_begin(h);
	if (now < h->parting.over_at)
		return h->parting.over_at;
	hand_over(h, 0, ROOM_RESERVE);
	h->retire.transferred = true;
	return NSEC_NEVER;
}
