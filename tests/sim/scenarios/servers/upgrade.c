/* Upgrades: when the level may rise, and a leader that is told to stop. */
#include "hint-server/quorum/hint.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/scenarios/scenarios.h"
#include "tests/sim/operators/upgrader.h"

void shape_upgrade_oldest(struct shape *s)
{
	shape_default_timers(s);
	s->wan_ms_max = 5;
	s->old_programs = s->upgrade = true;
}

/* From the previous release. */
void shape_upgrade(struct shape *s)
{
	shape_upgrade_oldest(s);
	s->previous = true;
}

static void install_all_but(struct cluster *c, server_id_t id, unsigned level)
{
	for (unsigned i = 0; i < c->nodes; i++) {
		if (c->node[i].id == id)
			continue;
		upgrader_install(&c->node[i], level);
		stage_wait(c, 2 * NSEC_SEC);
	}
}

/* The order is refused while the server runs the previous release, and names it. */
static void is_refused_for(struct cluster *c, server_id_t id)
{
	server_id_t culprit = 0;
	const enum status s = upgrader_order(c, &culprit);

	stage_wait(c, NSEC_SEC); /* the checker sees what follows from a wrong answer */
	stage_expect(c, s == STATUS_NOT_PERMITTED && culprit == id, "the old server is named");
}

/* A hint server that does not lead is upgraded last. */
void scenario_upgrade_voter(struct cluster *c)
{
	struct node *last;

	stage_start(c);
	install_all_but(c, 0, WIRE_LEVEL);
	last = stage_hint(c, stage_leader(c)->site % 3 + 1);
	upgrader_install(last, shape_first_level(&c->shape));
	stage_wait(c, 6 * NSEC_SEC);
	is_refused_for(c, last->id);
	if (upgrader_finish(c))
		stage_end(c);
}

/* A core server keeps the previous release. It is cut off, the level rises, and it returns. */
void scenario_upgrade_absent(struct cluster *c)
{
	struct node *old = stage_core(c, 3, 0);
	server_id_t culprit;
	struct client *a;

	stage_start(c);
	install_all_but(c, old->id, WIRE_LEVEL);
	is_refused_for(c, old->id);
	stage_cut_hints(c, old->id, true);
	stage_wait(c, 6 * NSEC_SEC);
	stage_expect(c, upgrader_order(c, &culprit) == STATUS_OK, "an absent server is not waited for");
	stage_wait(c, NSEC_SEC);
	stage_cut_hints(c, old->id, false);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 0, 4, true) == 0,
	             "a write at the new level");
	stage_wait(c, 6 * NSEC_SEC);
	stage_expect(c, !session_valid(old->session), "the old server gets no session");
	if (upgrader_finish(c))
		stage_end(c);
}

static bool all_at(const struct cluster *c, unsigned level)
{
	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].env.levels.cluster != level)
			return false;
	return true;
}

static void write_block(struct cluster *c, unsigned unit)
{
	struct client *a = stage_client(c, 1);

	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, unit, 4, true) == 0, "a write");
	stage_expect(c, stage_close(a, 1) == 0, "close");
}

/* Each release is installed everywhere. That upgrade is finished, or not, before the next one. */
static void upgrade_twice(struct cluster *c, bool finished)
{
	server_id_t culprit;

	stage_start(c);
	write_block(c, 0);
	for (unsigned level = WIRE_LEVEL_OLDEST + 1; level < WIRE_LEVEL; level++) {
		install_all_but(c, 0, level);
		if (finished)
			stage_expect(c, upgrader_order(c, &culprit) == STATUS_OK, "that upgrade is finished");
		stage_wait(c, 2 * NSEC_SEC);
		write_block(c, 4);
	}
	install_all_but(c, 0, WIRE_LEVEL);
	stage_expect(c, all_at(c, finished ? WIRE_LEVEL - 1 : WIRE_LEVEL_OLDEST), "no order, no rise");
	write_block(c, 8);
	if (upgrader_finish(c))
		stage_end(c);
}

void scenario_upgrade_twice(struct cluster *c)
{
	upgrade_twice(c, true);
}

void scenario_upgrade_unfinished(struct cluster *c)
{
	upgrade_twice(c, false);
}

void shape_upgrade_restore(struct shape *s)
{
	shape_a19(s);
	s->old_programs = s->previous = s->upgrade = true;
}

/* The core servers keep running, and so go on sending at the new level. */
void scenario_upgrade_restore(struct cluster *c)
{
	struct restorer *r;

	stage_start(c);
	write_block(c, 0);
	stage_wait(c, NSEC_SEC);
	r = restorer_new(c);
	restorer_copy(r);
	if (upgrader_finish(c))
		restorer_lose_all(r);
	if (!c->w.failed && restorer_restore(r))
		write_block(c, 4);
	restorer_end(r);
}

/* A cluster that has never been used reaches the newest level without an order. */
void shape_new_cluster(struct shape *s)
{
	shape_upgrade(s);
	s->old_programs = false;
}

void scenario_upgrade_new(struct cluster *c)
{
	stage_start(c);
	stage_expect(c, all_at(c, WIRE_LEVEL), "every server has the newest level");
	stage_end(c);
}

/* One hint server of a new cluster has the previous release. */
void scenario_upgrade_new_mixed(struct cluster *c)
{
	struct node *old = stage_hint(c, 1 + (unsigned)(c->shape.seed % 3));

	upgrader_install(old, WIRE_LEVEL - 1);
	stage_start(c);
	stage_expect(c, all_at(c, WIRE_LEVEL - 1), "it starts at the level that all hint servers know");
	stage_end(c);
}

/* A renames all the time what B looks up, while the leader is stopped in good order. */
void scenario_leader_stops(struct cluster *c)
{
	struct node *old = stage_start_led(c);
	nsec_t longest = 0, since, end;
	struct client *a, *b;
	bool renamed = false;

	a = stage_client(c, old->site);
	b = stage_client(c, old->site % 3 + 1);
	stage_expect(c, stage_create(a, 1) == 0 && stage_lookup(b, 1) == 0, "create");
	c->net.always_resets = true;
	since = c->w.now;
	for (end = since + 4 * NSEC_SEC; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC)) {
		if (old->alive && hint_retire(old->hint))
			stage_crash(c, old->id, false);
		else if (old->alive)
			node_after(old);
		if (!b->busy)
			stage_begin_lookup(b, 1);
		longest = MAX(longest, c->w.now - since);
		if (a->busy)
			continue;
		since = c->w.now;
		stage_begin_rename(a, 1 + renamed, 2 - renamed);
		renamed = !renamed;
	}
	stage_expect(c, !old->alive, "the leader has stopped");
	stage_expect(c, longest < 500 * NSEC_MSEC, "P6: no change waits for an election or a grace period");
	stage_end(c);
}
