/* While only the link between two data sites is cut, one of them goes on, the same for all files (trap R9). The
 * other one's heartbeats renew nothing, so its files are free after a session's length.
 *
 * The verdict is lifted when the link has been good for a while, or when the site that won has died. */
#include "hint-server/quorum/state.h"

#define GOOD_FOR   (10 * NSEC_SEC)
#define DEAD_AFTER (3 * NSEC_SEC) /* heartbeats have found their way through the witness by then */
#define APPLIED_WITHIN (500 * NSEC_MSEC)

static bool is_dead(const struct hint *h, uint16_t site)
{
	return evidence_site_silent(h, site, DEAD_AFTER);
}

/* The only site that lives, or the only one that files depend on, or this server's, or the configured one. */
static uint16_t choose(struct hint *h, const uint16_t two[2])
{
	const bool dead[2] = {is_dead(h, two[0]), is_dead(h, two[1])};
	const bool needed[2] = {catalog_files_alone(h->catalog, two[0]) > 0,
	                        catalog_files_alone(h->catalog, two[1]) > 0};
	const uint16_t own = hint_voter_site(h, voters_self(h));

	if (dead[0] || dead[1])
		return dead[0] && dead[1] ? 0 : two[dead[0]];
	if (needed[0] != needed[1])
		return two[needed[1]];
	if (own == two[0] || own == two[1])
		return own;
	return two[catalog_policy(h->catalog).prefer == two[1]];
}

/* True if a server in one site says that it has no connection to a core server in the other. */
static bool is_unreached(struct hint *h, const uint16_t two[2])
{
	const struct sess *s, *next;

	HASH_ITER(hh, h->leader->sessions.table, s, next) {
		const struct map_server *core = map_find_server(catalog_map(h->catalog), s->stats.unreached);
		struct catalog_server from;

		if (core && evidence_alive(h, s) && catalog_server(h->catalog, s->server, &from) &&
		    from.site == two[core->site == two[0]])
			return true;
	}
	return false;
}

/* A site's last hint server may have been removed since the verdict. Then no checks cross the link. */
static bool link_is_good(struct hint *h, const uint16_t two[2])
{
	if (links_checked(h, two[0]) && links_checked(h, two[1]))
		return links_good(h, two);
	return !is_unreached(h, two);
}

bool verdict_ends_soon(struct hint *h)
{
	uint16_t two[2];

	return catalog_policy(h->catalog).verdict && catalog_two_sites(h->catalog, two) && link_is_good(h, two);
}

void verdict_tick(struct hint *h, nsec_t now)
{
	const uint16_t verdict = catalog_policy(h->catalog).verdict;
	struct verdict *v = &h->leader->jobs.verdict;
	struct msg op = {.type = MSG_TYPE_op_side, .op_side = {.slot = 0xffff, .site = verdict}};
	uint16_t two[2];

	if (!h->node.links.due || !h->leader->ready || now < v->not_before ||
	    !catalog_two_sites(h->catalog, two))
		return;
	if (!verdict || !v->bad_at || !link_is_good(h, two))
		v->bad_at = now;
	if (!verdict && links_cut(h, two))
		op.op_side.site = choose(h, two);
	else if (verdict && (now >= v->bad_at + GOOD_FOR || is_dead(h, verdict)))
		op.op_side.site = 0;
	if (op.op_side.site == verdict)
		return;
	v->not_before = now + APPLIED_WITHIN;
	propose_own(h, &op);
}
