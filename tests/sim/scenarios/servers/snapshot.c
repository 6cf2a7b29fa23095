/* A voter comes back and needs a snapshot of the catalog, which goes on changing. */
#include "hint-server/quorum/hint.h"
#include "tests/sim/scenarios/scenarios.h"

#define MISSED 250
#define ON_ITS_WAY (12 * NSEC_SEC) /* raft asks for another snapshot before */
#define COPIED (6 * NSEC_SEC)      /* longer than a session lasts without a heartbeat's answer */
#define PAUSE (50 * NSEC_MSEC)     /* the log holds what is made meanwhile */
#define CAUGHT_UP 64               /* entries that it may lag behind by while more come */

static void make_and_remove(struct client *cl)
{
	stage_expect(cl->c, stage_create(cl, 0) == 0 && stage_unlink(cl, 0) == 0, "a name");
}

/* One voter misses more than the others keep in their logs: that one, and a client in the leader's site. */
static struct node *begin(struct cluster *c, struct client **a)
{
	struct node *leader = stage_start_led(c), *away;

	away = stage_hint(c, leader->site % 3 + 1);
	*a = stage_client(c, leader->site);
	stage_crash(c, away->id, false);
	for (unsigned i = 0; i < MISSED && !c->w.failed; i++)
		make_and_remove(*a);
	return away;
}

static bool caught_up(struct cluster *c, const struct node *away)
{
	struct node *leader = stage_leader(c);
	struct hint_status ours, its;

	if (!leader)
		return false;
	hint_get_status(leader->hint, &ours);
	hint_get_status(away->hint, &its);
	return its.applied + CAUGHT_UP >= ours.applied;
}

/* Names are made all the time, and many more than a log keeps until the snapshot is there: the entries behind
 * it are kept for who gets it, or the next one would come too late as well. */
void scenario_snapshot_busy(struct cluster *c)
{
	struct client *a;
	struct node *away = begin(c, &a);
	nsec_t end;

	stage_delay(c, MSG_TYPE_snapshot_chunk, 0, away->id, ON_ITS_WAY);
	stage_restart(c, away->id);
	for (end = c->w.now + 3 * ON_ITS_WAY; c->w.now < end && !c->w.failed; stage_wait(c, PAUSE))
		make_and_remove(a);
	stage_expect(c, caught_up(c, away), "it has caught up");
	stage_end(c);
}

/* The leader's copy of the catalog takes long, and much more is applied meanwhile than fits into one commit:
 * nobody waits for the copy. An audit that has just begun takes as long, and comes first. */
void scenario_snapshot_slow(struct cluster *c)
{
	struct client *a;
	struct node *away = begin(c, &a);
	nsec_t end, began, longest = 0;

	for (unsigned site = 1; site <= 3; site++) {
		struct node *n = stage_hint(c, site);

		if (n != away)
			n->kv.copy_takes = COPIED;
	}
	stage_restart(c, away->id);
	for (end = c->w.now + 3 * COPIED; c->w.now < end && !c->w.failed; stage_wait(c, PAUSE)) {
		began = c->w.now;
		make_and_remove(a);
		longest = MAX(longest, c->w.now - began);
	}
	stage_expect(c, longest < NSEC_SEC, "names are made all the time");
	stage_expect(c, caught_up(c, away), "it has caught up");
	stage_end(c);
}
