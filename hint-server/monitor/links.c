/* Round trips between sites, and whether they are longer than usual. */
#include "hint-server/monitor/state.h"

#include "common/base/mem.h"

#define RTTS_MAX 15                  /* of a pair of sites, for the median */
#define PERIOD_MS (12 * 3600 * 1000) /* the usual round trip is the least of this period and the one before */
#define SLOW_MARGIN (20 * (uint64_t)NSEC_MSEC)
#define SLOW_FOR_MS 30000

struct rtts {
	unsigned n;
	uint64_t ns[RTTS_MAX]; /* ascending */
};

static void rtts_add(struct rtts *r, uint64_t ns)
{
	unsigned i = r->n;

	if (r->n == RTTS_MAX)
		return;
	for (r->n++; i > 0 && r->ns[i - 1] > ns; i--)
		r->ns[i] = r->ns[i - 1];
	r->ns[i] = ns;
}

/* Only the end that sends the pings has a current round trip (net_conn_uv.c). */
static bool pings(const struct member *s, const struct member *peer)
{
	return s->shown.kind == SERVER_ACCESS ||
	       (peer->shown.kind != SERVER_ACCESS && s->shown.id < peer->shown.id);
}

static uint64_t least_known(uint64_t a, uint64_t b)
{
	return a && b ? MIN(a, b) : a | b;
}

uint64_t link_usual_ns(const struct site_link *l)
{
	return least_known(l->least_ns[0], l->least_ns[1]);
}

bool link_is_slow(const struct monitor *m, const struct site_link *l)
{
	return l->slow_since && m->now - l->slow_since >= SLOW_FOR_MS;
}

static void take_rtt(const struct monitor *m, struct site_link *l, uint64_t ns, bool new_period)
{
	l->rtt_ns = ns;
	if (new_period)
		l->least_ns[0] = l->least_ns[1];
	l->least_ns[1] = least_known(new_period ? 0 : l->least_ns[1], ns);
	if (ns <= 2 * link_usual_ns(l) + SLOW_MARGIN)
		l->slow_since = 0;
	else if (!l->slow_since)
		l->slow_since = m->now;
}

void links_tick(struct monitor *m)
{
	const bool new_period = m->now / PERIOD_MS != m->links.period;
	const unsigned pairs = m->sites * m->sites;
	struct rtts *rtts = mem_new_array(pairs + 1, sizeof(*rtts));

	FOR_EACH_MEMBER(m, s) {
		for (unsigned i = 0; i < s->links && s->shown.site != NO_SITE && member_heard(m, s); i++) {
			const struct member *peer = s->link[i].rtt_ns ? member_find(m, s->link[i].peer) : NULL;

			if (!peer || peer->shown.site == NO_SITE || !pings(s, peer))
				continue;
			rtts_add(&rtts[s->shown.site * m->sites + peer->shown.site], s->link[i].rtt_ns);
			rtts_add(&rtts[peer->shown.site * m->sites + s->shown.site], s->link[i].rtt_ns);
		}
	}
	for (unsigned i = 0; i < pairs; i++)
		take_rtt(m, &m->links.between[i / m->sites][i % m->sites], rtts[i].ns[rtts[i].n / 2],
		         new_period);
	m->links.period = m->now / PERIOD_MS;
	mem_free(rtts);
}
