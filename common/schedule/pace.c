#include "common/schedule/pace.h"

#define RESENT_MIN 8u  /* packets between two samples, ... */
#define RESENT_SHARE 4 /* ... and one for so many that arrived */
#define LIMIT_MIN (128u << 10)
#define HOLD (300 * NSEC_MSEC)
#define STALL (200 * NSEC_MSEC) /* without a delivery: TCP's shortest timeout */

/* The repetitions since the last sample, but for those that an outage explains. In an overflow packets
 * still arrive, and there is a limit before TCP stalls. */
static uint32_t count_resent(struct pace *p, const struct pace_sample *s)
{
	const uint32_t resent = s->resent - p->last.resent;
	uint32_t excused;

	if (!p->last.at || !s->on_way) {
		p->moved_at = s->at;
		p->excused = 0;
	} else if (resent && !p->limit && s->at - p->moved_at > STALL) {
		p->excused = p->last.on_way;
	}
	if (s->delivered != p->last.delivered)
		p->moved_at = s->at;
	excused = MIN(resent, p->excused);
	p->excused -= excused;
	return resent - excused;
}

bool pace_tick(struct pace *p, const struct pace_sample *s, nsec_t now)
{
	const struct pace before = *p;
	const uint32_t delivered = s->delivered - before.last.delivered;
	const uint32_t resent = count_resent(p, s);

	p->last = *s;
	if (before.last.at && s->at > before.last.at && resent >= MAX(RESENT_MIN, delivered / RESENT_SHARE)) {
		double rate = (double)delivered * s->packet_bytes * NSEC_SEC / (double)(s->at - before.last.at);

		/* If about as much arrives as the limit allows, TCP only repeats what was lost earlier. A new
		 * limit is below the rate, so that the queue shrinks. */
		if (!p->limit || rate < p->limit * 0.75)
			p->limit = (uint32_t)MIN(MAX(rate * 7 / 8, LIMIT_MIN), UINT32_MAX);
		p->until = now + HOLD;
	} else if (now >= p->until) {
		p->limit = 0;
	}
	return p->limit != before.limit;
}
