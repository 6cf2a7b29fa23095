/* Whether it pays to poll for the next event instead of sleeping. Pure.
 *
 * Waking a processor that has gone idle takes about as long as a fast disk needs for a page. A poll that finds
 * an event in time saves that. One that does not is wasted, and so is one in which another program got the
 * processor. When too much was wasted the loop rests from polling, for long enough that waste stays at about
 * 2 % of the time. */
#pragma once

#include "common/base/base.h"

#define POLLING_LONGEST (250 * NSEC_MSEC / 1000)

struct polling {          /* all zero at first */
	nsec_t wasted;    /* less what later polls have saved */
	nsec_t rests_until;
};

bool polling_pays(const struct polling *p, nsec_t now);
/* A poll ended at `now`. If it took POLLING_LONGEST or more, it was in vain. */
void polling_ended(struct polling *p, nsec_t began, nsec_t now);
