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
 *   leads --lease_drain_begin()--> leases run out --lease_drain_say()--> parted --another leads--> follows
 *     ^                             |                               |                        ^
 *     +---- nobody can take over ---+                               +--- nobody took over ---+ */
#include "common/base/trace.h"
#include "hint-server/quorum/leases/private.h"

/* So long before that moment this leader begins nothing new, so that changes under way come to their end. */
#define PAUSE (20 * NSEC_MSEC)

nsec_t lease_drain_begin(struct hint *h)
{
	struct lease_drain *d = &h->leader->leases.drain;
	nsec_t now = hint_now(h);

	CHECK(!d->said); /* that is final */
	d->over_at = MAX(now + h->node.shared_timeout + h->node.shared_margin, h->leader->leases.grace_until);
	return d->over_at;
}

/* Ends as long before that moment as always: clocks differ, and kernels have to drop their pages (trap A11). */
nsec_t lease_drain_promise(const struct hint *h, nsec_t arrived)
{
	const struct lease_drain *d = &h->leader->leases.drain;
	nsec_t left = d->over_at - h->node.shared_margin - arrived;

	if (!d->over_at)
		return h->node.shared_timeout;
	return MAX(MIN(left, h->node.shared_timeout), 0);
}

bool lease_drain_lapses(const struct hint *h)
{
	const struct lease_drain *d = &h->leader->leases.drain;

	return d->said || (d->over_at && hint_now(h) >= d->over_at - h->node.shared_margin - PAUSE);
}

bool lease_drain_pauses(const struct hint *h)
{
	const struct lease_drain *d = &h->leader->leases.drain;

	return d->said || (d->over_at && hint_now(h) >= d->over_at - PAUSE);
}

/* Once only: a full leader tries at every tick, and each answer brings a tick. */
void lease_drain_say(struct hint *h)
{
	struct lease_drain *d = &h->leader->leases.drain;

	if (!d->over_at || hint_now(h) < d->over_at || d->said)
		return;
	d->said = true;
	d->until = hint_now(h) + h->config.election_timeout;
	leader_announce_drained(h);
	TRACE("hint.parted term", h->leader->term, 0, 0, 0);
}

void lease_drain_end(struct hint *h)
{
	if (h->leader->leases.drain.said)
		return;
	h->leader->leases.drain.over_at = 0;
	hint_retry(h, RETRY_ALL);
}

nsec_t lease_drain_tick(struct hint *h, nsec_t now)
{
	struct lease_drain *d = &h->leader->leases.drain;

	if (!d->said)
		return NSEC_NEVER;
	if (now < d->until)
		return d->until;
	TRACE("hint.gives_up term", h->leader->term, 0, 0, 0);
	d->until = now + h->config.election_timeout;
	voter_resign(h->voter);
	return d->until;
}
