/* Which large records leave this site only once, and by which path (docs/internals/data-path.md).
 *
 * - A record is relayed only behind a backlog, and only if the replicas other than its target contain a quorum.
 *   So no flush waits for a second hop.
 * - Over one uplink all blocks go through the same site, which is the nearer one. If they took turns, the
 *   bursts of the second hop would meet the first hop on one downlink.
 * - Where each pair of sites has a link, a block takes the direction whose queue ends sooner, which fills both.
 * - A relay that is far slower than its target, or that the writer has left behind, would hold up flushes that
 *   the target could confirm. */
#include "access-server/volume/blocks/writer.h"

#define SLOWER_MAX 3 /* as in common/schedule/backlog.h, a slower replica is not waited for */
#define FORWARDED_BYTES_MAX (64u << 20) /* on one second hop: half of what a relay keeps by default */
#define FLUSHES_WITHIN (250 * NSEC_MSEC)

static struct peer *peer_of(const struct block *b, unsigned i)
{
	return peer_get(b->f->v, b->server[i]);
}

static bool is_remote(const struct block *b, unsigned i)
{
	return b->server[i] && b->f->blocks.site[i] != b->f->v->config.site;
}

bool relay_is_spare(struct block *b, struct relay_path path)
{
	const unsigned stale = block_stale(b->f, b);
	unsigned others = ~(stale | 1u << path.target) & SLOTS_ALL;

	for (unsigned i = 0; i < SLOTS; i++)
		if (others >> i & 1 && peer_unwell(b->f->v, b->server[i]))
			others &= ~(1u << i);
	return !(stale >> path.target & 1) && others >> path.relay & 1 &&
	       slots_contain(others, file_counted(b->f));
}

/* A busy connection's queue is part of its round trip, so a longer one counts only little by little. */
static nsec_t distance_of(struct peer *p)
{
	const nsec_t rtt = peer_rtt(p->v, p->id), before = p->bulk.distance;

	return p->bulk.distance = before ? MIN(rtt, before + before / 256 + 1) : rtt;
}

static bool is_farther(const struct block *b, unsigned i, unsigned k)
{
	const nsec_t other = distance_of(peer_of(b, k));

	return distance_of(peer_of(b, i)) > other + other / 4 + 2 * NSEC_MSEC;
}

static bool may_go_first(const struct block *b, unsigned relay, unsigned target)
{
	const struct file *f = b->f;
	const uint16_t *site = f->blocks.site;
	const bool flushes =
		f->io.flushing || (f->io.synced_at && f->v->now < f->io.synced_at + FLUSHES_WITHIN);

	if (peer_of(b, target)->bulk.outrun) /* so that it catches up */
		return true;
	if (site[relay] == site[target])
		return b->server[relay] < b->server[target];
	if (f->v->env->links == LINKS_PAIRS)
		return !flushes || !is_farther(b, relay, target);
	return site[relay] < site[target] ? !is_farther(b, relay, target) : is_farther(b, target, relay);
}

bool relay_keeps_up(const struct peer *relay, const struct peer *target)
{
	const uint64_t bytes = 1u << 20;

	if (!bulk_is_measured(relay) || relay->bulk.outrun)
		return false;
	return !bulk_is_measured(target) || bulk_takes(relay, bytes) <= SLOWER_MAX * bulk_takes(target, bytes);
}

/* A relayed record could overtake an earlier one that waits in the queue of the target's own connection. */
static bool could_overtake(const struct record *r, unsigned target)
{
	for (const struct record *before = r->b->large; before != r; before = before->lnext)
		if (before->bulk.timed >> target & 1)
			return true;
	return false;
}

static bool is_usable(const struct record *r, struct relay_path *path)
{
	struct block *b = r->b;

	if (!relay_is_spare(b, *path))
		return false;
	path->route = route_get(b->f->v, b->server[path->relay], b->server[path->target]);
	return path->route && path->route->state == ROUTE_OPEN &&
	       path->route->writes.second_hop.bytes < FORWARDED_BYTES_MAX &&
	       !hop_is_late(&path->route->writes.second_hop, b->f->v->now) &&
	       relay_keeps_up(peer_of(b, path->relay), peer_of(b, path->target)) &&
	       !could_overtake(r, path->target);
}

bool relay_choose(const struct record *r, struct relay_path *out)
{
	const struct block *b = r->b;
	const struct file *f = b->f;
	nsec_t best = NSEC_NEVER;

	if (b->relayed) {
		*out = b->relayed->path;
		return is_usable(r, out);
	}
	if (f->blocks.backlog.unsettled < f->v->config.relay_backlog || f->lease.phase != PHASE_IDLE ||
	    f->lease.recalled)
		return false;
	for (unsigned n = 0; n < SLOTS * SLOTS; n++) {
		struct relay_path path = {.relay = n / SLOTS, .target = n % SLOTS};
		const struct peer *relay;

		if (path.relay == path.target || !is_remote(b, path.relay) || !is_remote(b, path.target) ||
		    !may_go_first(b, path.relay, path.target) || !is_usable(r, &path))
			continue;
		relay = peer_of(b, path.relay);
		if (bulk_takes(relay, relay->bulk.first_hop.bytes) < best) {
			best = bulk_takes(relay, relay->bulk.first_hop.bytes);
			*out = path;
		}
	}
	return best != NSEC_NEVER;
}
