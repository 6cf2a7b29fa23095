/* How long a new leader waits for shared leases that an earlier one granted (trap B3).
 *
 * Such a lease is valid until R after its session sent a heartbeat that the earlier leader answered. That
 * leader answered only after a majority had confirmed its term since the heartbeat arrived. Any two
 * majorities have a member in common. So each member of the majority that confirms this leader says when
 * it last confirmed an earlier term, and no answered heartbeat is younger than the latest of these times.
 * A server that has confirmed nothing since it started may have done so just before. A leader confirms its
 * own term all the time.
 *
 * After an election most of R is therefore over already. (That a session has heard of this leader ends
 * nothing sooner: its kernel relies on what it was told for as long as that was valid.)
 *
 * After a planned hand-over there is nothing to wait for (lease_drain.c).
 *
 * The bound is that of leader leases in Raft, section 6.4.1 of Ongaro's dissertation, seen from the other
 * side. */
#include "common/base/trace.h"
#include "hint-server/quorum/hint_private.h"

void grace_start(struct hint *h)
{
	h->grace.at = h->grace.before = hint_now(h);
}

/* This server confirms that `term` is the newest, or is a candidate in it. */
static void enter_term(struct hint *h, uint64_t term)
{
	if (term <= h->grace.term)
		return;
	if (h->leader && h->leader_term < term)
		h->grace.at = hint_now(h); /* it was the leader until now */
	h->grace.before = h->grace.at;
	h->grace.term = term;
}

void grace_confirm(struct hint *h, uint64_t term)
{
	enter_term(h, term);
	h->grace.at = hint_now(h);
}

uint32_t grace_older_ms(const struct hint *h)
{
	return (uint32_t)MIN((hint_now(h) - h->grace.before) / NSEC_MSEC, (nsec_t)UINT32_MAX);
}

static nsec_t until(const struct hint *h, nsec_t confirmed)
{
	return confirmed + h->config.shared_timeout + h->shared_margin;
}

void grace_won(struct hint *h)
{
	bool over = h->grace.over + 1 == h->leader_term;

	grace_confirm(h, h->leader_term);
	h->grace_until = over ? hint_now(h) : until(h, hint_now(h));
	h->grace.known = over;
	(void)read_index_join(&h->reads); /* asks the others at once */
}

void grace_lost(struct hint *h)
{
	if (h->leader)
		h->grace.at = hint_now(h);
}

void grace_learn(struct hint *h)
{
	nsec_t last;

	if (h->grace.known || !read_index_older(&h->reads, h->grace.before, &last))
		return;
	if (PLANTED(HINT_BUG_GRACE_OWN))
		last = h->grace.before;
	h->grace.known = true;
	h->grace_until = MIN(h->grace_until, until(h, last));
	h->dirty = true;
	TRACE("hint.grace term ms", h->leader_term, (h->grace_until - hint_now(h)) / NSEC_MSEC, 0, 0);
}
