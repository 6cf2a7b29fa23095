/* Trap A16: hint servers with a new catalog, or with a copy, over core servers that have data. A cluster with
 * the wrong catalog never heals, so those scenarios end without stage_end(). */

#include "common/base/bytes.h"
#include "core-server/replica/replica.h"
#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/scenarios/scenarios.h"
#include "tests/sim/operators/upgrader.h"

static void each(struct cluster *c, enum server_kind kind, void (*f)(struct node *n))
{
	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].kind == kind)
			f(&c->node[i]);
}

static void power_off(struct node *n)
{
	node_crash(n, true);
}

static void restart(struct cluster *c, enum server_kind kind)
{
	each(c, kind, power_off);
	each(c, kind, node_start);
}

static void start_if_down(struct node *n)
{
	if (!n->alive)
		node_start(n);
}

static bool all_valid(struct cluster *c)
{
	const struct node *leader = stage_leader(c);

	for (unsigned i = 0; i < c->nodes; i++) {
		const struct session *s = c->node[i].session;

		if (c->node[i].kind != SERVER_HINT &&
		    (!leader || !s || !session_valid(s) || session_leader(s) != leader->id))
			return false;
	}
	return true;
}

static void take_copy(struct cluster *c)
{
	each(c, SERVER_HINT, power_off);
	each(c, SERVER_HINT, node_remember);
	each(c, SERVER_HINT, node_start);
}

static void copy_catalog(struct cluster *c)
{
	take_copy(c);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, cluster_wait(c, 20 * NSEC_SEC, all_valid), "the cluster goes on after the copy");
}

/* Access servers start anew as well: they have forgotten the catalog, and use the wrong one. */
static void replace_catalog(struct cluster *c, void (*how)(struct node *n))
{
	c->wrong_catalog = true;
	c->shape.clients = 0; /* the files that they would use may be gone */
	c->shape.lists = false;
	each(c, SERVER_ACCESS, power_off);
	each(c, SERVER_HINT, power_off);
	each(c, SERVER_HINT, how);
	each(c, SERVER_HINT, node_start);
	each(c, SERVER_ACCESS, node_start);
}

static void write_new_file(struct cluster *c)
{
	struct client *a = stage_client(c, 1);

	stage_expect(c, stage_look_for(a, c->hist.files) == -ENOENT, "no such name");
	stage_expect(c, stage_make(a) == 0 && stage_write(a, c->hist.files - 1, 0, 4, true) == 0, "a new file");
}

/* Starts the cluster, copies the catalog, and writes a file that the copy lacks. */
static void start_beyond_copy(struct cluster *c)
{
	stage_start(c);
	copy_catalog(c);
	write_new_file(c);
}

static uint64_t journals(struct cluster *c)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].kind == SERVER_CORE && c->node[i].serving)
			sum += store_journal_position(c->node[i].store);
	return sum;
}

static bool cores_refused(struct cluster *c)
{
	for (unsigned i = 0; i < c->nodes; i++) {
		const struct node *n = &c->node[i];

		if (n->kind == SERVER_CORE &&
		    (!n->serving || !session_refusal(n->session) || session_valid(n->session)))
			return false;
	}
	return true;
}

/* For longer than a walk of the collector, and through a change of leader. */
static void expect_refused(struct cluster *c, enum status why)
{
	struct node *leader;
	uint64_t before;

	each(c, SERVER_CORE, start_if_down);
	stage_expect(c, cluster_wait(c, 10 * NSEC_SEC, cores_refused), "A16: every core server refuses");
	before = journals(c);
	leader = stage_leader(c);
	if (leader)
		stage_reboot(c, leader->id, true);
	stage_wait(c, 12 * NSEC_SEC);
	stage_expect(c, cores_refused(c) && journals(c) == before, "A16: they still do, and change nothing");
	stage_expect(c, stage_status_says(c, status_text(why)), "A16: the status says why");
}

/* Puts the copy back. With odd seeds the core servers restart, too. */
static void expect_copy_refused(struct cluster *c)
{
	if (c->shape.seed % 2)
		each(c, SERVER_CORE, power_off);
	replace_catalog(c, node_restore);
	expect_refused(c, STATUS_OLDER_CATALOG);
}

/* At either level, with core servers that keep running, in their first process or a later one, or restart. */
void scenario_a16_formatted(struct cluster *c)
{
	stage_start(c);
	write_new_file(c);
	if (c->shape.seed % 3 == 1) {
		restart(c, SERVER_CORE);
		stage_expect(c, cluster_wait(c, 20 * NSEC_SEC, all_valid), "the core servers are back");
	}
	if (c->shape.seed % 3 == 2)
		each(c, SERVER_CORE, power_off);
	replace_catalog(c, node_wipe);
	expect_refused(c, STATUS_OTHER_CATALOG);
}

void shape_timelines(struct shape *s)
{
	shape_default_timers(s);
	s->wan_ms_max = 5;
	s->old_programs = false;
}

/* The copy is put back the moment that one more file is synced. */
void scenario_a16_copy(struct cluster *c)
{
	start_beyond_copy(c);
	expect_copy_refused(c);
}

/* The core servers come when the copy has the same term again, and a longer log. */
void scenario_a16_grown(struct cluster *c)
{
	const struct node *core = stage_core(c, 1, 0), *leader;

	start_beyond_copy(c);
	each(c, SERVER_CORE, power_off);
	replace_catalog(c, node_restore);
	stage_wait(c, 3 * NSEC_SEC);
	for (unsigned i = 0; i < 20; i++) { /* each registration is an entry */
		restart(c, SERVER_ACCESS);
		stage_wait(c, 300 * NSEC_MSEC);
	}
	leader = stage_leader(c);
	stage_expect(c, leader && catalog_applied(hint_catalog(leader->hint)) > core->seen.applied,
	             "the log has grown");
	expect_refused(c, STATUS_OLDER_CATALOG);
}

/* The copy is from before the level was raised. */
static bool upgrade_beyond_copy(struct cluster *c)
{
	stage_start(c);
	copy_catalog(c);
	if (!upgrader_finish(c))
		return false;
	stage_wait(c, 2 * NSEC_SEC);
	write_new_file(c);
	return true;
}

void scenario_a16_level(struct cluster *c)
{
	if (upgrade_beyond_copy(c))
		expect_copy_refused(c);
}

static void start_greeted(struct node *n)
{
	node_start(n);
	levels_learn(&n->env.levels, WIRE_LEVEL); /* greetings are not simulated */
}

/* The core servers have learned the level from a hint server that was put back only afterwards. */
void scenario_a16_level_known(struct cluster *c)
{
	if (!upgrade_beyond_copy(c))
		return;
	each(c, SERVER_CORE, power_off);
	replace_catalog(c, node_restore);
	each(c, SERVER_CORE, start_greeted);
	expect_refused(c, STATUS_OLDER_CATALOG);
}

void shape_timelines_ids(struct shape *s)
{
	shape_timelines(s);
	s->hold_after = 1;
	s->hold_rest = NSEC_MSEC;
	s->session_timeout = 10 * NSEC_SEC;
	s->clients = 0;
	s->lists = false;
}

/* False: the election after the copy was slow, and the maker has discarded its ids with the directory. */
static bool make_with_id_of_copy(struct cluster *c)
{
	struct catalog_stats copied;

	write_new_file(c);
	stage_wait(c, NSEC_SEC);
	catalog_get_stats(hint_catalog(stage_hint(c, 1)->hint), &copied);
	take_copy(c);
	for (unsigned i = 0; i < 3; i++) {
		write_new_file(c);
		stage_wait(c, 100 * NSEC_MSEC);
	}
	return c->hist.file[c->hist.files - 1].ino <= copied.last_file;
}

/* A file is made after the copy, with an id that was given before it: to the copy it is deleted once its
 * maker's session has ended. A core server with a valid session asks about it, and its heartbeats are lost.
 */
void scenario_a16_collector(struct cluster *c)
{
	struct node *core = stage_core(c, 1, 0);
	struct msg forget = {.type = MSG_TYPE_forget};
	struct store_file record;
	uint8_t ino[8];

	stage_start(c);
	for (unsigned tries = 1; !make_with_id_of_copy(c) && !c->w.failed; tries++)
		stage_expect(c, tries < 5, "its id was given before");
	stage_wait(c, NSEC_SEC);
	put_u64le(ino, c->hist.file[c->hist.files - 1].ino);
	stage_drop(c, MSG_TYPE_heartbeat, core->id, 0);
	replace_catalog(c, node_restore);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, session_valid(core->session), "the core server has not heard of it");
	forget.forget.files = (struct span){ino, sizeof(ino)};
	node_recv(core, &forget);
	node_after(core);
	stage_wait(c, 2 * NSEC_SEC);
	stage_lift(c);
	expect_refused(c, STATUS_OLDER_CATALOG);
	stage_expect(c, store_get_file(core->store, get_u64le(ino), &record), "A16: nothing is deleted");
}

/* One core server hears no hint server, and so serves for the rest of its session. */
void scenario_a16_cut_off(struct cluster *c)
{
	struct node *core = stage_core(c, 1, 0);

	start_beyond_copy(c);
	stage_cut_hints(c, core->id, true);
	replace_catalog(c, node_restore);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, session_valid(core->session), "the core server has not heard of it");
	stage_expect(c, stage_make_other(stage_client(c, 1), 1) == 0 && !session_valid(core->session),
	             "A16: no file number is given out while it serves");
	stage_cut_hints(c, core->id, false);
	expect_refused(c, STATUS_OLDER_CATALOG);
}

/* What must refuse nobody: a power cut everywhere, one hint server that is rolled back, and a leader that slept
 * while it was replaced and then hears of a later state. */
void scenario_a16_innocent(struct cluster *c)
{
	struct node *core = stage_core(c, 1, 0), *old, *other;

	start_beyond_copy(c);
	for (unsigned i = 0; i < c->nodes; i++)
		power_off(&c->node[i]);
	for (unsigned i = 0; i < c->nodes; i++)
		node_start(&c->node[i]);
	stage_expect(c, cluster_wait(c, 20 * NSEC_SEC, all_valid), "all are back after the power cut");
	/* A rolled-back voter and one that still lags could elect a leader that really lacks entries. */
	stage_wait(c, 2 * NSEC_SEC);
	old = stage_leader(c);
	if (!old)
		return;
	other = stage_hint(c, old->site % 3u + 1);
	power_off(other);
	node_restore(other);
	node_start(other);
	stage_wait(c, 3 * NSEC_SEC);

	old = stage_leader(c);
	if (!old)
		return;
	stage_cut_hints(c, old->id, true);
	node_pause(old, c->w.now + 60 * NSEC_SEC);
	stage_wait(c, 3 * NSEC_SEC);
	write_new_file(c);
	stage_wait(c, NSEC_SEC);
	power_off(core);
	stage_cut_hints(c, core->id, true);
	stage_cut(c, core->id, old->id, false);
	node_start(core);
	levels_learn(&core->env.levels, WIRE_LEVEL); /* as from a greeting, which is not simulated */
	stage_wait(c, 500 * NSEC_MSEC);
	node_resume(old);
	simnet_update(&c->net);
	stage_wait(c, 3 * NSEC_SEC);
	stage_end(c);
}
