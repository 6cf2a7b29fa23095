/* What an end leaves behind: data without its size, a disk that forgets, a session that nobody had proven.
 * Sites 1 to 3, file 1 (pages), access servers A, B and C. */
#include "tests/sim/scenarios/scenarios.h"

static server_id_t only_to;

/* What B does to the file's first block reaches one core server. */
static enum simnet_verdict first_block(void *ctx, struct node *from, struct node *to, const struct msg *m,
                                       nsec_t *delay)
{
	(void)ctx;
	(void)delay;
	if (m->type == MSG_TYPE_write && from->id == cluster_access_id(2) && m->write.block == 0 &&
	    to->id != only_to)
		return SIMNET_DROP;
	return SIMNET_PASS;
}

/* A's data arrived, its new size did not. B recovers, finds it behind the end and cuts it off, and reads zeros
 * there. Then it makes the file longer than that, and dies together with the one server that has the cut. */
void scenario_a7_tail(struct cluster *c)
{
	struct client *a, *b, *d;

	stage_begin(c, 1, &a, 2, &b);
	only_to = cluster_core_id(1, 0);
	simnet_add_hook(&c->net, &(struct simnet_hook){first_block, NULL});
	stage_expect(c, stage_write(a, 1, 2, 1, false) == 0, "A writes");
	stage_wait(c, 50 * NSEC_MSEC);
	stage_crash(c, cluster_access_id(1), true);
	stage_expect(c, stage_read(b, 1, 2, 1) == 0 && stage_value(b) == 0, "B finds the file empty");
	stage_expect(c, stage_write(b, 1, 16, 1, false) == 0, "B writes the next block");
	stage_begin_sync(b, 1);
	stage_wait(c, 100 * NSEC_MSEC);
	stage_crash(c, cluster_access_id(2), true);
	stage_crash(c, only_to, true);
	d = stage_client(c, 3);
	stage_expect(c, stage_open(d, 1) == 0 && stage_read(d, 1, 2, 1) == 0, "C reads");
	stage_expect(c, stage_value(d) == 0, "P4: what was cut off does not come back");
	stage_end(c);
}

/* B has what A writes while site 3 misses it; then that is repaired, and the catalog is told that nothing
 * lags any more. The disk of site 3 forgets the repair before any heartbeat told of it, and is started again.
 * What it acknowledges to B from then on is less. */
void scenario_a8_forgets(struct cluster *c)
{
	server_id_t lagging = cluster_core_id(3, 0);
	struct node *n = cluster_find(c, lagging);
	struct client *a, *b, *d;

	stage_begin(c, 1, &a, 2, &b);
	d = stage_client(c, 3);
	stage_expect(c, stage_write(a, 1, 0, 32, true) == 0 && stage_open(d, 1) == 0, "first write");
	stage_cut(c, cluster_access_id(1), lagging, true);
	stage_cut(c, cluster_access_id(2), lagging, true);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "site 3 misses a write");
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "B reads: A gives the file back");
	stage_expect(c, stage_lags(c, 1), "the catalog knows that site 3 lags");
	stage_expect(c, stage_write(b, 1, 1, 1, true) == 0, "B holds it");
	stage_wait(c, 4 * NSEC_SEC); /* records of its times would tell site 3 that it lacks something */
	stage_drop(c, MSG_TYPE_heartbeat, lagging, 0);
	node_remember(n);
	stage_cut(c, cluster_access_id(2), lagging, false);
	for (unsigned i = 0; i < 3000 && stage_lags(c, 1); i++)
		stage_wait(c, NSEC_MSEC);
	stage_expect(c, !stage_lags(c, 1), "it is repaired while B holds it");
	stage_crash(c, lagging, true);
	node_restore(n);
	stage_lift(c);
	stage_restart(c, lagging);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_write(b, 1, 16, 1, true) == 0, "B writes another block");
	stage_expect(c, stage_read(d, 1, 0, 2) == 0, "C reads beside the old disk");
	stage_end(c);
}

/* A's process died and is back. B wants from it what the one before held, and dies as well. A asks what that
 * is, and gets the file to recover, under a session of which no heartbeat is ever answered. In its next
 * session nothing of that is left. */
void scenario_a9_unproven(struct cluster *c)
{
	server_id_t access = cluster_access_id(1);
	struct stage_rule *recalled, *granted;
	struct client *a, *b, *d;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "A writes");
	stage_crash(c, access, false);
	stage_drop(c, MSG_TYPE_r_session, 0, access);
	stage_restart(c, access);
	stage_wait(c, 2 * NSEC_SEC); /* all have noticed */
	recalled = stage_delay(c, MSG_TYPE_recall, 0, access, 0);
	stage_begin_write(b, 1, 1, 1, true);
	stage_await_hit(c, recalled, 3000, NSEC_MSEC);
	stage_wait(c, 20 * NSEC_MSEC);
	stage_crash(c, cluster_access_id(2), false);
	stage_lift(c);
	stage_drop(c, MSG_TYPE_heartbeat_reply, 0, access);
	granted = stage_delay(c, MSG_TYPE_r_lease, 0, access, 0);
	stage_await_hit(c, granted, 12000, NSEC_MSEC); /* B's session ends first */
	stage_expect(c, granted->hits > 0, "A is granted what it does not know");
	stage_wait(c, 20 * NSEC_MSEC);
	stage_cut_hints(c, access, true);
	d = stage_client(c, 3);
	stage_expect(c, stage_open(d, 1) == 0 && stage_write(d, 1, 2, 1, true) == 0, "C writes");
	stage_lift(c);
	stage_cut_hints(c, access, false);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, 1) == 0 && stage_read(a, 1, 2, 1) == 0, "A reads in its next session");
	stage_expect(c, stage_write(a, 1, 3, 1, true) == 0, "A writes in it");
	stage_end(c);
}

static struct msg late;          /* the last recall that A was sent */
static struct node *late_from;
static bool held_up;             /* recalls to A */

static enum simnet_verdict hold_recall(void *ctx, struct node *from, struct node *to,
                                       const struct msg *m, nsec_t *delay)
{
	(void)ctx;
	(void)delay;
	if (!held_up || m->type != MSG_TYPE_recall || to->id != cluster_access_id(1))
		return SIMNET_PASS;
	late = *m;
	late_from = from;
	return SIMNET_DROP;
}

/* B wants the file that A writes, and dies. C takes another one of A's, so that A's session ends. The recall
 * for B reaches A then, before the next session: in that one the file is to be given back, and reclaimed as
 * well. */
void scenario_a9_late_release(struct cluster *c)
{
	server_id_t access = cluster_access_id(1);
	struct stage_rule *answered;
	struct client *a, *b, *d;

	stage_begin(c, 1, &a, 2, &b);
	d = stage_client(c, 3);
	late_from = NULL;
	held_up = true;
	simnet_add_hook(&c->net, &(struct simnet_hook){hold_recall, NULL});
	stage_expect(c, stage_open(a, 2) == 0 && stage_open(d, 2) == 0, "open another");
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_write(a, 2, 0, 1, true) == 0, "A writes");
	stage_drop(c, MSG_TYPE_heartbeat, access, 0);
	stage_begin_write(b, 1, 1, 1, true);
	for (unsigned i = 0; i < 300 && !late_from; i++)
		stage_wait(c, NSEC_MSEC);
	held_up = false;
	stage_crash(c, cluster_access_id(2), false);
	stage_drop(c, MSG_TYPE_recall, 0, access);
	stage_restart(c, cluster_access_id(2)); /* that ends its last session */
	while (!session_id(stage_access(c, 2)->session))
		stage_wait(c, NSEC_MSEC / 10);
	stage_crash(c, cluster_access_id(2), false);
	stage_expect(c, late_from && stage_write(d, 2, 1, 1, true) == 0, "C writes");
	stage_lift(c);
	answered = stage_delay(c, MSG_TYPE_heartbeat_reply, 0, access, 0);
	stage_await_hit(c, answered, 3000, NSEC_MSEC);
	stage_wait(c, 20 * NSEC_MSEC);
	simnet_send(&c->net, late_from, &late);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, stage_write(a, 1, 2, 1, false) == 0, "A writes in its next session");
	stage_expect(c, stage_open(d, 1) == 0 && stage_read(d, 1, 2, 1) == 0, "C reads that");
	stage_expect(c, stage_write(a, 1, 3, 1, true) == 0, "A goes on");
	stage_end(c);
}
