/* How long a new leader waits for shared leases that an earlier one granted (trap B3).
 *
 * Such a lease is valid until R after its session sent a heartbeat that the earlier leader answered. That
 * leader answered only after a majority had confirmed its term since the heartbeat arrived. Any two
 * majorities have a member in common. So each member of the majority that confirms this leader says when
 * it last confirmed an earlier term, and no answered heartbeat is younger than the latest of these times.
 * A server that has confirmed nothing since it started may have done so just before. A leader confirms its
 * own term all the time.
 *
 * When votes change, two majorities need not meet. But a chain of them does, each of which stored a change. So
 * a server that receives a change counts that as confirming its term, and a leader changes no vote before it
 * knows how long it has to wait.
 *
 * After an election most of R is therefore over already. (That a session has heard of this leader ends
 * nothing sooner: its kernel relies on what it was told for as long as that was valid.)
 *
 * After a planned hand-over there is nothing to wait for (lease_drain.c).
 *
 * The bound is that of leader leases in Raft, section 6.4.1 of Ongaro's dissertation, seen from the other
 * side. */
#include "common/base/trace.h"
#include "hint-server/quorum/leases/private.h"

void grace_start(struct hint *h)
{
	h->leases.grace.at = h->leases.grace.before = hint_now(h);
}

/* This server confirms that `term` is the newest, or is a candidate in it. */
static void enter_term(struct hint *h, uint64_t term)
{
	if (term <= h->leases.grace.term)
		return;
	if (h->leader->elected && h->leader->term < term)
		h->leases.grace.at = hint_now(h); /* it was the leader until now */
	h->leases.grace.before = h->leases.grace.at;
	h->leases.grace.term = term;
}

static void grace_confirm(struct hint *h, uint64_t term)
{
	enter_term(h, term);
	h->leases.grace.at = hint_now(h);
}

uint32_t grace_checked(struct hint *h, const struct msg_term_check *check)
{
	if (check->over)
		h->leases.grace.over = MAX(h->leases.grace.over, check->term);
	grace_confirm(h, voter_term(h->voter));
	return (uint32_t)MIN((hint_now(h) - h->leases.grace.before) / NSEC_MSEC, (nsec_t)UINT32_MAX);
}

void grace_members_changed(struct hint *h)
{
	grace_confirm(h, voter_term(h->voter));
}

static nsec_t until(const struct hint *h, nsec_t confirmed)
{
	return confirmed + h->node.shared_timeout + h->node.shared_margin;
}

void grace_won(struct hint *h)
{
	bool over = h->leases.grace.over + 1 == h->leader->term;

	grace_confirm(h, h->leader->term);
	h->leader->leases.grace_until = over ? hint_now(h) : until(h, hint_now(h));
	h->leader->leases.grace_known = over;
	(void)leader_join_round(h); /* asks the others at once */
}

void grace_lost(struct hint *h)
{
	h->leases.grace.at = hint_now(h);
}

void grace_learn(struct hint *h)
{
	struct leases_term *t = &h->leader->leases;
	nsec_t last;

	if (t->grace_known || !read_index_older(&h->leader->reads, h->leases.grace.before, &last))
		return;
	t->grace_known = true;
	t->grace_until = MIN(t->grace_until, until(h, last));
	hint_retry(h, RETRY_ALL);
	TRACE("hint.grace term ms", h->leader->term, (t->grace_until - hint_now(h)) / NSEC_MSEC, 0, 0);
}
