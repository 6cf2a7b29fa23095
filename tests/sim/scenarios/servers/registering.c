/* Trap A8: servers register, and a late word of a dead process comes between. */

#include "hint-server/catalog/catalog.h"
#include "tests/sim/scenarios/scenarios.h"

/* A new disk: its first process dies before it is registered, and its request arrives after that of the second
 * one, which has the same disk, or after a power cut a disk that is newer still. The living one goes on. */
static void late_word(struct cluster *c, bool another)
{
	struct node *core = stage_core(c, 3, 0);
	struct stage_rule *late;

	stage_start(c);
	stage_crash(c, core->id, true);
	node_wipe(core);
	stage_wait(c, 3 * NSEC_SEC);
	late = stage_delay(c, MSG_TYPE_op_session, core->id, 0, (another ? 7 : 4) * NSEC_SEC);
	stage_restart(c, core->id);
	stage_wait(c, 800 * NSEC_MSEC);
	stage_expect(c, late->hits > 0, "a request is on its way");
	stage_crash(c, core->id, another);
	late->times = 0;
	if (another)
		node_wipe(core);
	stage_restart(c, core->id);
	stage_wait(c, (another ? 4 : 2) * NSEC_SEC);
	stage_expect(c, session_valid(core->session), "the second process serves");
	stage_wait(c, (another ? 6 : 4) * NSEC_SEC);
	stage_expect(c, session_valid(core->session), "it still does");
	stage_end(c);
}

/* They show the same, so the living one is taken for dead. */
void scenario_a8_late(struct cluster *c)
{
	late_word(c, false);
}

/* The late one is taken for the newest disk. */
void scenario_a8_twice(struct cluster *c)
{
	late_word(c, true);
}

/* The same, and it arrives while the newest disk is on its way to the catalog, which has given that no session
 * yet. */
void scenario_a8_overtaken(struct cluster *c)
{
	const struct sim_disk_faults slow = {.slow_sync_permille = 1000, .slow_sync_ns = 600 * NSEC_MSEC};
	struct node *core = stage_core(c, 3, 0);
	struct stage_rule *late;
	nsec_t arrives;

	stage_start(c);
	stage_crash(c, core->id, true);
	node_wipe(core);
	stage_wait(c, 3 * NSEC_SEC);
	late = stage_delay(c, MSG_TYPE_op_session, core->id, 0, 5 * NSEC_SEC);
	stage_restart(c, core->id);
	while (!late->hits)
		stage_wait(c, NSEC_MSEC);
	arrives = c->w.now + late->delay;
	late->times = 0;
	stage_crash(c, core->id, true);
	node_wipe(core);
	for (unsigned s = 1; s <= 3; s++)
		sim_disk_set_faults(stage_hint(c, s)->disk, &slow);
	stage_cut_hints(c, core->id, true);
	stage_restart(c, core->id);
	stage_wait(c, arrives - c->w.now - NSEC_SEC);
	stage_cut_hints(c, core->id, false);
	stage_wait(c, 5 * NSEC_SEC);
	stage_expect(c, session_valid(core->session), "the newest disk serves");
	stage_end(c);
}

void shape_registering(struct shape *s)
{
	shape_long_sessions(s);
	s->old_programs = s->upgrade = false;
}

static struct catalog_server registered(struct cluster *c, const struct node *core)
{
	struct catalog_server known = {0};

	stage_need_leader(c);
	stage_expect(c, catalog_server(stage_catalog(c), core->id, &known), "the server is known");
	return known;
}

/* Greetings are not simulated, and a start that is not counted waits for the level that they tell. */
static void start_greeted(struct cluster *c, struct node *core)
{
	const unsigned level = stage_need_leader(c)->env.levels.cluster;

	stage_restart(c, core->id);
	levels_learn(&core->env.levels, level);
}

/* The core server starts, and dies before it is registered. Returns when its request will arrive. */
static nsec_t start_unregistered(struct cluster *c, struct node *core, nsec_t delay)
{
	struct stage_rule *late = stage_delay(c, MSG_TYPE_op_session, core->id, 0, delay);

	start_greeted(c, core);
	stage_expect(c, stage_await_hit(c, late, 3000, NSEC_MSEC), "a request is on its way");
	late->times = 0;
	stage_crash(c, core->id, false);
	return c->w.now + delay;
}

/* Lets the late request arrive, and then the heartbeats. `session`: the disk must still have it; 0: any. */
static void expect_serving(struct cluster *c, const struct node *core, nsec_t arrives, session_id_t session)
{
	stage_expect(c, c->w.now < arrives, "the request is still on its way");
	stage_wait(c, arrives - c->w.now + 200 * NSEC_MSEC);
	stage_lift(c);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, session_valid(core->session), "it serves");
	if (registered(c, core).flags & CATALOG_SERVER_REFUSED)
		world_fail(&c->w, "A8: the disk of server %u serves, and counts as refused", core->id);
	if (session && registered(c, core).session != session)
		world_fail(&c->w, "A8: a late registration has ended the live session of server %u", core->id);
	stage_end(c);
}

/* A disk that has served: one of its processes dies before it is registered, and its request arrives between
 * the registration of the next one and the first heartbeat. The disk must not stay marked as one that went
 * back, and a session that has not lapsed goes on. */
static void skipped_start(struct cluster *c, bool lapses)
{
	struct node *core = stage_core(c, 3, 0);
	nsec_t arrives;

	stage_start(c);
	stage_reboot(c, core->id, false);
	stage_wait(c, 3 * NSEC_SEC);
	stage_crash(c, core->id, false);
	arrives = start_unregistered(c, core, lapses ? 3 * NSEC_SEC + c->shape.session_timeout : 2 * NSEC_SEC);
	stage_drop(c, MSG_TYPE_heartbeat, core->id, 0);
	stage_wait(c, NSEC_SEC);
	stage_restart(c, core->id);
	stage_wait(c, arrives - c->w.now - NSEC_MSEC);
	stage_expect(c, registered(c, core).start == 4, "the next process is registered");
	expect_serving(c, core, arrives, lapses ? 0 : registered(c, core).session);
}

void scenario_a8_skipped(struct cluster *c)
{
	skipped_start(c, false);
}

void scenario_a8_lapsed(struct cluster *c)
{
	skipped_start(c, true);
}

/* Two processes in a row have no space to count their starts, so they come with the same number. The second
 * one gets space and takes a write, of which only its holder tells the catalog. */
void scenario_a8_uncounted(struct cluster *c)
{
	struct node *core = stage_core(c, 3, 0);
	struct catalog_server before;
	struct client *a, *b;
	nsec_t arrives;

	stage_begin(c, 1, &a, 2, &b);
	stage_reboot(c, core->id, false);
	stage_wait(c, 3 * NSEC_SEC);
	stage_crash(c, core->id, false);
	stage_starve(core, true);
	arrives = start_unregistered(c, core, c->shape.session_timeout);
	start_greeted(c, core);
	while (!(core->serving && session_valid(core->session)) && c->w.now < arrives && !c->w.failed)
		stage_wait(c, 10 * NSEC_MSEC);
	before = registered(c, core);
	stage_expect(c, before.start == 2, "its start is not counted");
	stage_drop(c, MSG_TYPE_heartbeat, core->id, 0);
	stage_starve(core, false);
	stage_wait(c, 1500 * NSEC_MSEC);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_write(b, 1, 1, 1, true) == 0, "a handover");
	stage_expect(c, registered(c, core).start == 2 && registered(c, core).journal > before.journal,
	             "the catalog knows of the write, and not of the start");
	expect_serving(c, core, arrives, before.session);
}

/* An access server without memory is told the counter of its last process, and comes again with a higher one.
 * One process dies having said so, the next one lives, and what both said comes late: first what the living one
 * had said before it knew the counter, then the word of the dead one, which would be the newest if the catalog
 * went back to that. */
void scenario_a8_counter(struct cluster *c)
{
	struct node *n = stage_access(c, 3);
	struct stage_rule *said;

	stage_start(c);
	stage_crash(c, n->id, true);
	said = stage_delay(c, MSG_TYPE_op_session, n->id, 0, 0);
	stage_restart(c, n->id);
	while (said->hits < 1)
		stage_wait(c, NSEC_MSEC / 10);
	said->delay = 6 * NSEC_SEC;
	while (said->hits < 2)
		stage_wait(c, NSEC_MSEC / 10);
	stage_crash(c, n->id, true);
	said->delay = 3 * NSEC_SEC;
	said->times = 1;
	stage_restart(c, n->id);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, said->hits == 3 && session_valid(n->session), "the living process serves");
	stage_wait(c, 6 * NSEC_SEC);
	stage_expect(c, session_valid(n->session), "it still does");
	stage_end(c);
}
