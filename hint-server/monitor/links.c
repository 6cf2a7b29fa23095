/* Links between sites: whether their round trips are longer than usual, and whether they lose packets.
 *
 * Only loss that goes on counts. A change of route, or a sender that seeks a link's rate, loses a burst. */
#include "hint-server/monitor/state.h"

#include "common/base/mem.h"

#define RTTS_MAX 15                  /* of a pair of sites, for the median */
#define PERIOD_MS (12 * 3600 * 1000) /* the usual round trip is the least of this period and the one before */
#define SLOW_MARGIN (20 * (uint64_t)NSEC_MSEC)
#define SLOW_FOR_MS 30000
#define SLICE_MS 5000
#define LOSSY_ONE_IN 200             /* packets; half of that loss makes a slice bad */
#define HARM_WITHOUT_BBR 10
#define BAD_SLICES_BEGIN 4
#define BAD_SLICES_STAY 3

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

void link_take_loss(struct site_link *l, const struct report_link *before, const struct report_link *now)
{
	const uint64_t packets = now->packets - before->packets, lost = now->lost - before->lost;

	/* The counts begin anew with a peer that the server had forgotten, and are zero at an older level. */
	if (!before->packets || packets > UINT32_MAX || lost > UINT32_MAX)
		return;
	l->packets += packets;
	l->lost += lost;
	l->filling.packets += packets;
	l->filling.lost += lost;
	l->filling.harm += lost * (now->lacks_bbr ? HARM_WITHOUT_BBR : 1);
}

static struct loss_slice recent_loss(const struct site_link *l)
{
	struct loss_slice sum = {0};

	for (const struct loss_slice *s = l->slice; s < l->slice + LOSS_SLICES; s++)
		sum = (struct loss_slice){sum.packets + s->packets, sum.lost + s->lost, sum.harm + s->harm};
	return sum;
}

double link_loss_percent(const struct site_link *l)
{
	const struct loss_slice sum = recent_loss(l);

	return 100.0 * (double)sum.lost / (double)MAX(sum.packets, 1u);
}

static void end_slice(struct site_link *l)
{
	struct loss_slice sum;
	unsigned bad = 0;

	memmove(l->slice + 1, l->slice, sizeof(l->slice) - sizeof(l->slice[0]));
	l->slice[0] = l->filling;
	l->filling = (struct loss_slice){0};
	for (const struct loss_slice *s = l->slice; s < l->slice + LOSS_SLICES; s++)
		bad += s->harm * 2 * LOSSY_ONE_IN > s->packets;
	sum = recent_loss(l);
	l->lossy = l->lossy ? bad >= BAD_SLICES_STAY
	                    : bad >= BAD_SLICES_BEGIN && sum.harm * LOSSY_ONE_IN >= sum.packets;
}

bool link_loses_without_bbr(const struct monitor *m, const struct member *s)
{
	for (unsigned i = 0; i < s->links && s->shown.site != NO_SITE && member_heard(m, s); i++) {
		const struct member *peer = s->link[i].lacks_bbr ? member_find(m, s->link[i].peer) : NULL;

		if (peer && peer->shown.site != NO_SITE && peer->shown.site != s->shown.site &&
		    m->links.between[s->shown.site][peer->shown.site].lossy)
			return true;
	}
	return false;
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
	if (m->now - m->links.sliced < SLICE_MS)
		return;
	m->links.sliced = m->now;
	for (unsigned i = 0; i < pairs; i++)
		end_slice(&m->links.between[i / m->sites][i % m->sites]);
}
