/* Tells a cut link between two data sites from the death of one (trap R9). The sessions cannot: both sites keep
 * theirs through the witness.
 *
 * Hint servers send each other a check every 100 ms, never relayed. It names the sites of which the sender
 * hears nothing, and those that it hears steadily. The link is cut if a site is deaf to the other while both
 * are heard steadily. Time is counted in checks sent, so a server that was paused accuses nobody.
 *
 * A site that dies stops being steady well before anybody is deaf to it, even for a distant witness. One that
 * starts or returns becomes steady only when it has had the time to connect to all. */
#include "hint-server/quorum/state.h"

#define CHECK_EVERY (100 * NSEC_MSEC)
#define TOLD_FOR    (300 * NSEC_MSEC)
#define MISSED_STEADY 2 /* more, and it is in doubt */
#define MISSED_DEAF   8
#define DOUBT_BRIEF   5  /* checks after a gap, */
#define DOUBT_LONG    30 /* ... and after a start or an absence */

static uint64_t bit_of(uint16_t site)
{
	return site ? (uint64_t)1 << (site - 1) : 0;
}

static struct site_link *link_of(struct hint *h, const struct hint_voter *v)
{
	return &h->node.voters.row[v - h->node.voters.row].link;
}

static void count_check(struct site_link *l)
{
	if (!l->checked)
		*l = (struct site_link){.checked = true, .doubt = DOUBT_LONG};
	l->missed = MIN(l->missed + 1, (unsigned)MISSED_DEAF);
	if (l->missed > MISSED_STEADY)
		l->doubt = MAX(l->doubt, l->missed == MISSED_DEAF ? (unsigned)DOUBT_LONG : DOUBT_BRIEF);
	else if (l->doubt > 0)
		l->doubt--;
}

static struct msg_link_check make_check(struct hint *h)
{
	struct msg_link_check check = {.young = h->node.links.sent < DOUBT_LONG};
	uint64_t heard = 0;

	FOR_EACH_VOTER(h, v) {
		struct site_link *l = link_of(h, v);
		const uint64_t site = bit_of(hint_voter_site(h, v));

		count_check(l);
		check.deaf |= site;
		heard |= v->self || l->missed < MISSED_DEAF ? site : 0;
		check.steady |= !v->self && l->doubt == 0 ? site : 0;
	}
	check.deaf &= ~heard;
	return check;
}

static void take_check(struct hint *h, const struct hint_voter *v, const struct msg_link_check *check)
{
	struct site_link *l = link_of(h, v);

	if (!l->checked)
		return;
	l->missed = 0;
	l->doubt = MAX(l->doubt, check->young ? (unsigned)DOUBT_BRIEF : 0);
	l->told_at = hint_now(h);
	l->deaf = check->deaf;
	l->steady = check->steady;
}

nsec_t link_checks_tick(struct hint *h, nsec_t now)
{
	struct site_links *all = &h->node.links;
	struct msg m = {.type = MSG_TYPE_link_check, .src = h->config.server};
	uint16_t two[2];

	if (now < all->due)
		return all->due;
	if (!catalog_policy(h->catalog).go_on || !catalog_two_sites(h->catalog, two)) {
		for (unsigned i = 0; all->due && i < h->node.voters.n; i++)
			h->node.voters.row[i].link = (struct site_link){0};
		*all = (struct site_links){0};
		return NSEC_NEVER;
	}
	all->sent = now > all->due + TOLD_FOR ? 0 : MIN(all->sent + 1, (unsigned)DOUBT_LONG);
	all->due = now + CHECK_EVERY;
	m.link_check = make_check(h);
	FOR_EACH_VOTER(h, v) {
		m.dst = v->id;
		if (v->self)
			take_check(h, v, &m.link_check);
		else
			(void)h->env->send(h->env, &m); /* one that is lost is a missed one */
	}
	return all->due;
}

void link_checks_recv(struct hint *h, const struct msg *m)
{
	take_check(h, voters_find(h, m->src), &m->link_check);
}

/* --- what follows from the recent checks, this server's own included --- */

static bool has_told(const struct hint *h, const struct hint_voter *v)
{
	return v->link.told_at && hint_now(h) - v->link.told_at < TOLD_FOR;
}

/* This server vouches for its own site, but takes nobody else's word for theirs. */
static bool is_steady(const struct hint *h, uint16_t site)
{
	FOR_EACH_VOTER(h, v)
		if (has_told(h, v) && (v->link.steady & bit_of(site) ||
		                       (v->self && h->node.links.sent == DOUBT_LONG &&
		                        hint_voter_site(h, v) == site)))
			return true;
	return false;
}

static bool is_deaf_to(const struct hint *h, uint16_t site, uint16_t other)
{
	bool any = false;

	FOR_EACH_VOTER(h, v) {
		if (!has_told(h, v) || hint_voter_site(h, v) != site)
			continue;
		if (!(v->link.deaf & bit_of(other)))
			return false;
		any = true;
	}
	return any;
}

static bool hears(const struct hint *h, uint16_t site, uint16_t other)
{
	FOR_EACH_VOTER(h, v)
		if (has_told(h, v) && !(v->link.deaf & bit_of(other)) && hint_voter_site(h, v) == site)
			return true;
	return false;
}

bool links_checked(const struct hint *h, uint16_t site)
{
	FOR_EACH_VOTER(h, v)
		if (hint_voter_site(h, v) == site)
			return true;
	return false;
}

bool links_deaf(const struct hint *h, uint16_t site)
{
	return voters_self(h)->link.deaf & bit_of(site);
}

bool links_in_doubt(const struct hint *h, uint16_t site)
{
	const struct hint_voter *self = voters_self(h);

	return hint_voter_site(h, self) != site && !(self->link.steady & bit_of(site)) &&
	       is_steady(h, site);
}

bool links_cut(const struct hint *h, const uint16_t site[2])
{
	return (is_deaf_to(h, site[0], site[1]) || is_deaf_to(h, site[1], site[0])) && is_steady(h, site[0]) &&
	       is_steady(h, site[1]);
}

bool links_good(const struct hint *h, const uint16_t site[2])
{
	return hears(h, site[0], site[1]) && hears(h, site[1], site[0]);
}
