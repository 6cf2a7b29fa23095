/* What befalls the guest of vm.h in a random run: its home is lost now and then, it starts again in any site,
 * other sites read its disks, and an operator changes the setting and takes over. */
#pragma once

#include "tests/sim/scenarios/local/steps.h"

#define STORY_TURN (10 * NSEC_MSEC)

struct story {
	struct cluster *c;
	bool aimed;               /* the home is lost mostly while it alone has commits */
	nsec_t lag;
	unsigned takeover_s;
	bool takes_over;
	unsigned home;            /* the site that is being lost; 0: none */
	nsec_t dies_at, back_at;  /* ... NSEC_NEVER: it is only cut off */
	unsigned calls;
	nsec_t called_at;         /* when the guest last got on */
	nsec_t patience;          /* then it is started elsewhere */
};

void story_begin(struct story *s, struct cluster *c, bool aimed); /* draws the setting */
void story_turn(struct story *s);                                 /* after each STORY_TURN */
void story_watch_guest(struct story *s);                          /* only the starts of that */
