#include "common/server/polling.h"

#define SAVES (POLLING_LONGEST / 5)
#define WASTED_MAX (4 * POLLING_LONGEST)
#define REST_TIMES 50
#define REST_MAX NSEC_SEC /* a process that stood still has wasted nothing */

bool polling_pays(const struct polling *p, nsec_t now)
{
	return now >= p->rests_until;
}

void polling_ended(struct polling *p, nsec_t began, nsec_t now)
{
	const nsec_t took = now - began;

	if (took < POLLING_LONGEST) {
		p->wasted = MAX(p->wasted - SAVES, 0);
		return;
	}
	p->wasted += took;
	if (p->wasted <= WASTED_MAX)
		return;
	p->wasted = WASTED_MAX;
	p->rests_until = now + MIN(REST_TIMES * took, REST_MAX);
}
