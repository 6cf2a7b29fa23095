/* Two rooms, in sites 1 and 2, and a witness in site 3: who goes on, when, and what status says. */
#include "hint-server/quorum/hint.h"
#include "tests/sim/scenarios/servers/votes.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/scenarios/stage.h"

#define WAIT_MAX (2 * NSEC_SEC)
#define WITNESS_AWAY (50 * NSEC_MSEC) /* one way */

/* One core server in each room. */
void shape_rooms(struct shape *s)
{
	shape_three_sites(s);
	s->small = s->go_on = true;
	s->cores_per_site = 2;
	s->cores[0] = s->cores[1] = 1;
	s->machines[0] = s->machines[1] = s->machines[2] = 2;
	s->old_programs = false;
	s->session_timeout = 5 * NSEC_SEC;
	s->clients = 0; /* of access servers that start again */
}

/* Two and one, on three machines. */
void shape_rooms_three(struct shape *s)
{
	shape_rooms(s);
	s->cores[0] = 2;
}

/* Both in one site. */
void shape_two_disks(struct shape *s)
{
	shape_rooms_three(s);
	s->cores[1] = 0;
}

void rooms_lose_data(struct cluster *c, unsigned site)
{
	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].site == site && c->node[i].kind != SERVER_HINT)
			node_crash(&c->node[i], true);
}

void rooms_expect_waits(struct client *cl, uint32_t file, uint32_t unit)
{
	stage_expect(cl->c, stage_read(cl, file, unit, 1) == -ETIMEDOUT,
	             "the file waits for the room that has it");
}

static void power(struct cluster *c, unsigned site, bool on)
{
	for (unsigned i = 0; i < c->nodes; i++) {
		if (c->node[i].site == site && on && !c->node[i].alive)
			node_start(&c->node[i]);
		else if (c->node[i].site == site && !on)
			node_crash(&c->node[i], true);
	}
}

static bool is_healthy(struct cluster *c)
{
	return stage_leader(c) && !*health_problem(c, "");
}

static void await_health(struct cluster *c)
{
	stage_wait(c, 5 * NSEC_SEC);
	for (unsigned i = 0; i < 60 && !is_healthy(c) && !c->w.failed; i++)
		stage_wait(c, NSEC_SEC);
	stage_expect(c, is_healthy(c), health_problem(c, ""));
}

/* --- P6 --- */

static void write_on(struct client *cl, uint32_t file, nsec_t lasting)
{
	struct cluster *c = cl->c;
	const nsec_t until = c->w.now + lasting;

	for (uint32_t n = 0; c->w.now < until && !c->w.failed; n++) {
		stage_begin_write(cl, file, n % (FILE_BYTES / PAGE_BYTES), 1, true);
		stage_expect(c, stage_finish(cl, WAIT_MAX) == 0,
		             "P6: a writer in the room that is left waits 2 s at most");
		stage_wait(c, 50 * NSEC_MSEC);
	}
}

static void lose_place(struct cluster *c, const uint32_t file[2], unsigned site, bool dies)
{
	const unsigned room = site == 1 ? 2 : 1;
	struct client *cl = stage_client(c, room);

	stage_expect(c, stage_open(cl, file[room - 1]) == 0 && stage_write(cl, file[room - 1], 0, 1, true) == 0,
	             "a write to both rooms");
	world_trace(&c->w, "site %u %s", site, dies ? "dies" : "is cut off");
	simnet_cut_site(&c->net, (uint16_t)site, !dies);
	if (dies)
		power(c, site, false);
	write_on(cl, file[room - 1], 4 * NSEC_SEC);
	stage_expect(c, site == 3 || (*health_problem(c, " is away: ") && *health_problem(c, " alone")),
	             "status names the room that is away");
	simnet_cut_site(&c->net, (uint16_t)site, false);
	power(c, site, true);
	write_on(cl, file[room - 1], 3 * NSEC_SEC);
	await_health(c);
}

static void lose_link(struct cluster *c, const uint32_t file[2])
{
	struct client *cl[2] = {stage_client(c, 1), stage_client(c, 2)};

	for (unsigned i = 0; i < 2; i++)
		stage_expect(c, stage_open(cl[i], file[i]) == 0 && stage_write(cl[i], file[i], 0, 1, true) == 0,
		             "a write to both rooms");
	shapes_cut_link(c, 1, 2, true);
	for (unsigned i = 0; i < 2; i++)
		stage_begin_write(cl[i], file[i], 0, 1, true);
	stage_wait(c, WAIT_MAX);
	stage_expect(c, cl[0]->busy != cl[1]->busy, "P6: one room goes on within 2 s");
	write_on(cl[cl[0]->busy], file[cl[0]->busy], 3 * NSEC_SEC);
	shapes_cut_link(c, 1, 2, false);
	await_health(c);
}

/* Two near rooms, a distant witness, and a file for each room. */
static void start_rooms(struct cluster *c, uint32_t file[2])
{
	stage_distances(c, WITNESS_AWAY);
	c->net.latency[1][2] = c->net.latency[2][1] = NSEC_MSEC;
	stage_start(c);
	stage_expect(c, stage_make(stage_client(c, 2)) == 0, "a second file");
	file[0] = 1;
	file[1] = c->hist.files - 1;
	await_health(c);
}

void scenario_p6_rooms(struct cluster *c)
{
	uint32_t file[2];

	start_rooms(c, file);
	for (unsigned i = 0; i < 6 && !c->w.failed; i++) {
		lose_place(c, file, 1 + i % 3, i < 3);
		if (i % 3 == c->shape.seed % 3 && !c->w.failed)
			lose_link(c, file);
	}
	stage_end(c);
}

/* --- votes that change --- */

void shape_rooms_votes(struct shape *s)
{
	shape_rooms(s);
	s->spares = 6;
}

/* Anywhere in it. */
static bool status_has(struct cluster *c, const char *words)
{
	json_t *status = stage_leader(c) ? hint_status_json(stage_leader(c)->hint) : NULL;
	char *text = json_dumps(status, 0);
	const bool has = text && strstr(text, words);

	free(text);
	json_decref(status);
	return has;
}

static void replace_hint(struct cluster *c, server_id_t old, server_id_t new)
{
	voting_wish(c, old, HINT_GOAL_GONE);
	voting_wish(c, new, HINT_GOAL_VOTE);
	votes_change(c, "a hint server is replaced");
	voting_lose(cluster_find(c, old));
}

/* Room 2 is the one that a verdict stops: the leader is never there. */
static void room_without_hint(struct cluster *c)
{
	shapes_cut_link(c, 1, 2, true);
	stage_wait(c, WAIT_MAX);
	replace_hint(c, cluster_spare_id(c, 1), cluster_spare_id(c, 5));
	stage_wait(c, 15 * NSEC_SEC);
	stage_expect(c, *health_problem(c, "site1 goes on"), "the verdict stays while the link is cut");
	stage_expect(c, status_has(c, ", since the link was cut") && !status_has(c, "gone for good"),
	             "status does not advise removing what runs");
	shapes_cut_link(c, 1, 2, false);
	await_health(c);
	stage_expect(c, status_has(c, "site2 has no hint server"), "status warns of the next cut");
	voting_wish(c, cluster_spare_id(c, 4), HINT_GOAL_NO_VOTE);
	votes_change(c, "the remedy");
	stage_expect(c, !status_has(c, "has no hint server"), "one without a vote is enough");
}

/* In the end no configuration names a hint server that is left. */
void scenario_rooms_votes(struct cluster *c)
{
	uint32_t file[2];

	start_rooms(c, file);
	for (unsigned i = 0; i < 3 && !c->w.failed; i++) {
		voting_wish(c, cluster_spare_id(c, i), HINT_GOAL_NO_VOTE);
		votes_change(c, "a new hint server");
		stage_wait(c, 4 * NSEC_SEC); /* until it is heard steadily */
		replace_hint(c, cluster_hint_id(1 + i), cluster_spare_id(c, i));
		lose_link(c, file);
	}
	voting_wish(c, cluster_spare_id(c, 1), HINT_GOAL_NO_VOTE);
	voting_wish(c, cluster_spare_id(c, 2), HINT_GOAL_NO_VOTE);
	votes_change(c, "one vote is left");
	stage_expect(c, status_has(c, "One machine has the only vote"), "status says so");
	voting_wish(c, cluster_spare_id(c, 2), HINT_GOAL_VOTE);
	votes_change(c, "the witness votes again");
	stage_expect(c, !status_has(c, "the only vote"), "and not any more");
	stage_expect(c, status_has(c, "too few votes are left"), "but both votes are needed");
	room_without_hint(c);
	stage_end(c);
}

/* --- who may go on --- */

void scenario_rooms_in_turn(struct cluster *c)
{
	struct client *a, *b, *other;
	uint32_t second;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_make(a) == 0, "a second file");
	second = c->hist.files - 1;
	stage_expect(c, stage_write(a, second, 0, 1, true) == 0, "a write to both rooms");
	power(c, 2, false);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "room 1 goes on alone");
	power(c, 1, false);
	power(c, 2, true);
	rooms_expect_waits(b, 1, 0);
	stage_expect(c, *health_problem(c, "site1 has to come back: 1 file"), "status names the room");
	other = stage_client(c, 2);
	stage_expect(c, stage_open(other, second) == 0 && stage_write(other, second, 1, 1, true) == 0,
	             "files that room 1 did not write alone go on in room 2");
	stage_end(c);
}

static void set_policy(struct cluster *c, bool go_on)
{
	struct node *leader = stage_leader(c);

	stage_expect(c, leader && hint_set_policy(leader->hint, go_on, 0) == STATUS_OK, "the policy changes");
	if (leader)
		node_after(leader);
	stage_wait(c, NSEC_SEC);
}

static void expect_write_waits(struct client *a, const char *what)
{
	stage_begin_write(a, 1, 0, 1, true);
	stage_expect(a->c, stage_finish(a, 8 * NSEC_SEC) == -ETIMEDOUT, what);
}

void scenario_rooms_wait(struct cluster *c)
{
	struct node *third = stage_core(c, 3, 0);
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	set_policy(c, false);
	stage_crash(c, cluster_core_id(2, 0), true);
	expect_write_waits(a, "P1: with --alone wait a flush needs both rooms");
	set_policy(c, true);
	stage_expect(c, stage_finish(a, WAIT_MAX) == 0, "it goes on when the operator says so");
	set_policy(c, false);
	expect_write_waits(a, "P1: a holder that went on alone stops when the policy changes");
	set_policy(c, true);
	stage_expect(c, stage_finish(a, WAIT_MAX) == 0, "and goes on again");
	third->later = false;
	node_start(third);
	stage_wait(c, 2 * NSEC_SEC);
	expect_write_waits(a, "P1: with three data sites a flush needs two");
	stage_end(c);
}

/* The holder's request to go on alone reaches the leader while the order to wait is being committed. */
void scenario_rooms_wait_race(struct cluster *c)
{
	struct stage_rule *asks;
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "a write to both rooms");
	stage_wait(c, 3 * NSEC_SEC);
	stage_crash(c, cluster_core_id(2, 0), true);
	stage_wait(c, 3 * NSEC_SEC);
	asks = stage_delay(c, MSG_TYPE_op_quorums, cluster_access_id(1), 0, 20 * NSEC_MSEC);
	stage_begin_write(a, 1, 0, 1, true);
	stage_expect(c, stage_await_hit(c, asks, 3000, NSEC_MSEC), "the holder asks to go on alone");
	stage_delay(c, MSG_TYPE_raft, 0, 0, 50 * NSEC_MSEC);
	set_policy(c, false);
	stage_lift(c);
	stage_expect(c, stage_finish(a, 8 * NSEC_SEC) == -ETIMEDOUT, "P1: the flush needs both rooms");
	stage_end(c);
}

/* A write that was confirmed alone still waits for the dead room's replica when the right to go on alone ends:
 * by the policy, or because that room is removed. */
void scenario_rooms_revoked(struct cluster *c)
{
	struct client *a, *b;
	struct node *leader;
	nsec_t until;

	stage_begin(c, 2, &a, 3, &b);
	rooms_lose_data(c, 1);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "room 2 goes on alone");
	stage_expect(c, stage_write(a, 1, FILE_BYTES / PAGE_BYTES - 1, 1, true) == 0, "in another block too");
	leader = stage_leader(c);
	stage_expect(c, leader && (c->shape.seed % 2 ? hint_drain_site(leader->hint, 1, DRAIN_CONFIRMED)
	                                             : hint_set_policy(leader->hint, false, 0)) == STATUS_OK,
	             "the operator's order");
	if (c->w.failed)
		return;
	node_after(leader);
	stage_wait(c, NSEC_SEC / 2);
	until = c->w.now + WAIT_MAX;
	stage_expect(c, stage_read(b, 1, 0, 1) == 0 && c->w.now < until, "P6: another server reads the file");
	if (c->shape.seed % 2)
		stage_expect(c, stage_write(b, 1, 0, 1, true) == 0, "and writes it");
	stage_end(c);
}

static void expect_calm(struct cluster *c, nsec_t lasting)
{
	for (const nsec_t until = c->w.now + lasting; c->w.now < until && !c->w.failed;) {
		const struct node *leader = stage_leader(c);

		stage_expect(c, !leader || !catalog_policy(hint_catalog(leader->hint)).verdict,
		             "no room is stopped");
		stage_expect(c, !leader || !catalog_files_alone(hint_catalog(leader->hint), 1),
		             "none goes on alone");
		stage_wait(c, 50 * NSEC_MSEC);
	}
}

void scenario_rooms_calm(struct cluster *c)
{
	const struct sim_disk_faults slow = {.tear_bytes = 512, .slow_sync_permille = 1000,
	                                     .slow_sync_ns = NSEC_SEC};
	struct client *a, *b;

	stage_distances(c, WITNESS_AWAY);
	c->net.latency[1][2] = c->net.latency[2][1] = NSEC_MSEC;
	stage_begin(c, 1, &a, 2, &b);
	for (unsigned i = 0; i < 9; i++) {
		struct node *hint = stage_hint(c, 1 + i % 3);

		expect_calm(c, 7 * NSEC_SEC);
		if (i < 6)
			node_pause(hint, c->w.now + (i < 3 ? 850 * NSEC_MSEC : 2 * NSEC_SEC));
		else
			node_crash(hint, true);
		expect_calm(c, 2 * NSEC_SEC);
		power(c, hint->site, true);
	}
	expect_calm(c, 7 * NSEC_SEC);
	sim_disk_set_faults(stage_core(c, 2, 0)->disk, &slow);
	stage_begin_write(a, 1, 0, 1, true);
	expect_calm(c, 5 * NSEC_SEC);
	stage_end(c);
}

/* The second of two disks dies under the writer, and is drained. */
static void drain_dead_disk(struct client *a)
{
	const server_id_t dead = cluster_core_id(1, 1);
	struct cluster *c = a->c;
	struct node *leader;

	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "a write to both disks");
	stage_crash(c, dead, true);
	expect_write_waits(a, "P1: a flush needs both copies, whoever answers");
	leader = stage_need_leader(c);
	stage_expect(c, hint_drain(leader->hint, dead, DRAIN_SAFE) == STATUS_NO_SPACE &&
	                hint_drain(leader->hint, dead, DRAIN_CONFIRMED) == STATUS_OK, "only a confirmed drain");
	stage_stop_if_failed(c);
	node_after(leader);
	stage_expect(c, stage_finish(a, 3 * NSEC_SEC) == 0, "the flush goes on with one copy");
}

void scenario_drain_dead(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	drain_dead_disk(a);
	await_health(c);
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "the file is whole");
	stage_end(c);
}

void shape_drain_undone(struct shape *s)
{
	shape_two_disks(s);
	s->upgrade = s->previous = false; /* it needs LEVEL_DRAIN_UNDONE */
}

void scenario_drain_undone(struct cluster *c)
{
	struct client *a, *b;
	struct node *leader;

	stage_begin(c, 1, &a, 2, &b);
	stage_drop(c, MSG_TYPE_q_repair, 0, 0); /* other files have their turn to move first */
	drain_dead_disk(a);
	leader = stage_need_leader(c);
	stage_expect(c, hint_drain(leader->hint, cluster_core_id(1, 1), DRAIN_UNDO) == STATUS_OK, "the undo");
	node_after(leader);
	stage_wait(c, NSEC_SEC);
	expect_write_waits(a, "P1: after the undo a flush needs both copies again");
	stage_restart(c, cluster_core_id(1, 1));
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0, "it ends when the disk is back");
	stage_end(c);
}
