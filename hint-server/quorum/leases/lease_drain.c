/* A planned hand-over, after which nobody waits for what this leader granted.
 *
 * A new leader knows of no shared leases, so it lets no change through before those of earlier leaders have
 * run out (grace.c). Here they run out first: what answers to heartbeats promise ends at one moment, for which
 * this leader waits. Then it tells all voters that the shared leases of its term and of earlier ones are over,
 * and hands over. Who leads the very next term and has heard that need not wait, however it was elected: nobody
 * else can have granted anything.
 *
 * That is said of the whole term, and may be heard late. So a leader that has said it is *parted*: it answers
 * nothing more, and if nobody takes over it gives up its term.
 *
 *   leads --parting_begin()--> leases run out --parting_say()--> parted --another leads--> follows
 *     ^                             |                               |                        ^
 *     +---- nobody can take over ---+                               +--- nobody took over ---+ */
#include "common/base/trace.h"
#include "hint-server/quorum/hint_private.h"

/* So long before that moment this leader begins nothing new, so that changes under way come to their end. */
#define PAUSE (20 * NSEC_MSEC)

nsec_t parting_begin(struct hint *h)
{
	nsec_t now = hint_now(h);

	CHECK(!h->parting.said); /* that is final */
	h->parting.over_at = MAX(now + h->config.shared_timeout + h->shared_margin, h->grace_until);
	if (PLANTED(HINT_BUG_PARTS_AT_ONCE))
		h->parting.over_at = now;
	return h->parting.over_at;
}

/* Ends as long before that moment as always: clocks differ, and kernels have to drop their pages (trap A11). */
nsec_t parting_promise(const struct hint *h, nsec_t arrived)
{
	nsec_t left = h->parting.over_at - h->shared_margin - arrived;

	if (!h->parting.over_at || PLANTED(HINT_BUG_PARTS_AT_ONCE))
		return h->config.shared_timeout;
	return MAX(MIN(left, h->config.shared_timeout), 0);
}

bool parting_lapses(const struct hint *h)
{
	return h->parting.said ||
	       (h->parting.over_at && hint_now(h) >= h->parting.over_at - h->shared_margin - PAUSE);
}

bool parting_pauses(const struct hint *h)
{
	return h->parting.said || (h->parting.over_at && hint_now(h) >= h->parting.over_at - PAUSE);
}

void parting_say(struct hint *h)
{
	if (!h->parting.over_at || hint_now(h) < h->parting.over_at)
		return;
	h->parting.said = true;
	h->parting.until = hint_now(h) + h->config.election_timeout;
	read_index_over(&h->reads, hint_send, h);
	TRACE("hint.parted term", h->leader_term, 0, 0, 0);
}

void parting_end(struct hint *h)
{
	if (h->parting.said)
		return;
	h->parting.over_at = 0;
	h->dirty = true;
}

nsec_t parting_tick(struct hint *h, nsec_t now)
{
	if (!h->parting.said)
		return NSEC_NEVER;
	if (now < h->parting.until)
		return h->parting.until;
	TRACE("hint.gives_up term", h->leader_term, 0, 0, 0);
	h->parting.until = now + h->config.election_timeout;
	if (PLANTED(HINT_BUG_PARTED_GRANTS))
		h->parting = (struct parting){0};
	else
		voter_resign(h->voter);
	return h->parting.until;
}
