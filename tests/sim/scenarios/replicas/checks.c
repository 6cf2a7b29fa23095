/* What the checkers themselves have to heed. */

#include "tests/sim/checks/check_replicas.h"
#include "tests/sim/scenarios/scenarios.h"

/* Who has just been elected may still take a file to be where it was. */
void scenario_checks_leader(struct cluster *c)
{
	struct node *old = stage_start_led(c), *new = NULL;

	stage_expect(c, cluster_wait(c, 10 * NSEC_SEC, replicas_settled), "replicas are equal");
	stage_crash(c, old->id, false);
	for (unsigned n = 0; n < 10000 && !new && !c->w.failed; n++) {
		stage_wait(c, NSEC_MSEC);
		new = stage_leader(c);
	}
	stage_expect(c, new && !replicas_settled(c), "a new leader is not asked at once");
	stage_expect(c, cluster_wait(c, 10 * NSEC_SEC, replicas_settled), "but soon");
	stage_restart(c, old->id);
	stage_end(c);
}
