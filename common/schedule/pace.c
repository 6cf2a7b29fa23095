#include "common/schedule/pace.h"

#define RESENT_MIN 8u  /* packets between two samples, ... */
#define RESENT_SHARE 4 /* ... and one for so many that arrived */
#define LIMIT_MIN (128u << 10)
#define HOLD (300 * NSEC_MSEC)

bool pace_tick(struct pace *p, const struct pace_sample *s, nsec_t now)
{
	const struct pace before = *p;
	const uint32_t delivered = s->delivered - before.last.delivered;
	const uint32_t resent = s->resent - before.last.resent;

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
