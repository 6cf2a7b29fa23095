/* Leadership goes to the site that changes most. Its changes are then made a round trip sooner.
 *
 * The leader counts the changes that came through the hint servers of each site, second by second. If one site
 * sent more than two thirds of all, and sent some at all, through `follow` seconds, a voter there takes over,
 * provided that it is heard and has room. This uses raft's own transfer, so nothing is lost and nothing waits
 * for a timeout, and shared leases have run out before (lease_drain.c). But caches are filled anew, and for two
 * or three round trips there is no leader. So questions do not count, and a new leader counts from the
 * beginning: two sites that take turns rarely move it. */
#include "common/wire/catalog_requests.h"
#include "hint-server/quorum/state.h"

#define WINDOW NSEC_SEC
/* Fewer changes a second than this are not worth a move. A single program that creates one file after
 * another makes more, even at two round trips of 50 ms each. The more distant the leader, the fewer requests
 * there are, and the more a move helps. */
#define SOME 8

void placement_begin(struct hint *h)
{
	h->leader->jobs.placement = (struct placement){.window_ends = hint_now(h) + WINDOW};
}

void placement_count(struct hint *h, const struct msg *m)
{
	struct placement *f = &h->leader->jobs.placement;
	server_id_t via;
	unsigned i = 0;

	if (!msg_is_change(m->type) || repairs_asks(h, m))
		return;
	via = voters_find(h, m->via) ? m->via : h->config.server;
	while (f->asked[i].via && f->asked[i].via != via)
		if (++i == ARRAY_LEN(f->asked))
			return; /* the members have changed in this window */
	f->asked[i].via = via;
	f->asked[i].changes++;
	f->all++;
}

static uint64_t asked_in(const struct hint *h, uint16_t site)
{
	const struct placement *f = &h->leader->jobs.placement;
	uint64_t n = 0;

	for (unsigned i = 0; i < ARRAY_LEN(f->asked) && f->asked[i].via; i++) {
		const struct hint_voter *v = voters_find(h, f->asked[i].via);

		if (v && hint_voter_site(h, v) == site)
			n += f->asked[i].changes;
	}
	return n;
}

/* The site with more than two thirds of the requests of this window; 0: none. */
static uint16_t busiest(const struct hint *h)
{
	if (h->leader->jobs.placement.all < SOME)
		return 0;
	FOR_EACH_VOTER(h, v) {
		uint16_t site = hint_voter_site(h, v);

		if (site && 3 * asked_in(h, site) > 2 * h->leader->jobs.placement.all)
			return site;
	}
	return 0;
}

void placement_give_up(struct hint *h)
{
	if (h->leader->leases.drain.over_at || h->jobs.retire.until)
		return;
	h->leader->jobs.placement.to = ANY_SITE;
	hint_wake(h, lease_drain_begin(h));
}

nsec_t placement_tick(struct hint *h, nsec_t now)
{
	struct placement *f = &h->leader->jobs.placement;
	uint16_t site;

	if (f->to && now < h->leader->leases.drain.over_at)
		return h->leader->leases.drain.over_at;
	if (f->to) {
		leader_transfer(h, f->to == ANY_SITE ? 0 : f->to, RESERVE_ENOUGH);
		lease_drain_end(h);
		f->to = 0;
	}
	if (h->config.follow == NSEC_NEVER || h->leader->leases.drain.said)
		return NSEC_NEVER;
	if (now < f->window_ends)
		return f->all ? f->window_ends : NSEC_NEVER;
	site = busiest(h);
	if (site != f->site || site == 0)
		f->since = now;
	f->site = site;
	f->all = 0;
	memset(f->asked, 0, sizeof(f->asked));
	f->window_ends = now + WINDOW;
	if (!site || site == hint_voter_site(h, voters_self(h)) ||
	    now - f->since + WINDOW < h->config.follow ||
	    !hint_list_arrived(voter_members(h->voter)) ||
	    copies_needed(h) || verdict_ends_soon(h)) /* another leader would begin these anew */
		return NSEC_NEVER; /* until there are requests */
	f->since = now; /* if nobody there can lead, it is not tried again at once */
	f->to = site;
	return lease_drain_begin(h);
}
