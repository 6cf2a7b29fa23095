/* Traps R1 to R9: lists of quorums that change. Sites 1 and 2 are the rooms. */
#include "hint-server/quorum/hint.h"
#include "hint-server/quorum/state.h"
#include "tests/sim/scenarios/scenarios.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/scenarios/stage.h"

#define BLOCK_UNITS ((1u << FILE_BLOCK_SHIFT) / PAGE_BYTES)
#define CORE_1 cluster_core_id(1, 0)
#define CORE_2 cluster_core_id(2, 0)

/* Both rooms have the first write of client a. Then the core server of room 2 dies. */
static void begin_without_2(struct cluster *c, struct client **a, struct client **b)
{
	stage_begin(c, 1, a, 2, b);
	stage_expect(c, stage_write(*a, 1, 0, 1, true) == 0, "a write to both rooms");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, CORE_2, true);
	stage_stop_if_failed(c);
}

static void write_alone(struct client *a, uint32_t unit)
{
	stage_expect(a->c, stage_write(a, 1, unit, 1, true) == 0, "room 1 goes on alone");
}

void scenario_r1(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	stage_crash(c, cluster_core_id(1, 1), true);
	write_alone(a, 0);
	rooms_lose_data(c, 1);
	stage_restart(c, cluster_core_id(1, 1));
	stage_restart(c, CORE_2);
	rooms_expect_waits(b, 1, 0);
	stage_end(c);
}

void scenario_r2(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	stage_drop(c, MSG_TYPE_op_quorums, cluster_access_id(1), 0);
	stage_begin_write(a, 1, 0, 1, true);
	stage_wait(c, 2 * NSEC_SEC);
	rooms_lose_data(c, 1);
	stage_restart(c, CORE_2);
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "room 2 recovers alone");
	stage_end(c);
}

void scenario_r3(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	write_alone(a, 0);
	rooms_lose_data(c, 1);
	stage_restart(c, CORE_2);
	rooms_expect_waits(b, 1, 0);
	stage_end(c);
}

void scenario_r4(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	write_alone(a, 0);
	stage_wait(c, 3 * NSEC_SEC);
	stage_drop(c, MSG_TYPE_install, cluster_access_id(1), CORE_2);
	stage_restart(c, CORE_2);
	stage_wait(c, 3 * NSEC_SEC);
	rooms_lose_data(c, 1);
	rooms_expect_waits(b, 1, 0);
	stage_end(c);
}

/* The session ends because site 3 wants another file of that server. */
void scenario_r5(struct cluster *c)
{
	struct client *a, *b, *other;

	stage_begin(c, 1, &a, 2, &b);
	other = stage_client(c, 3);
	stage_expect(c, stage_make(a) == 0 && stage_open(other, c->hist.files - 1) == 0 &&
	                stage_write(a, c->hist.files - 1, 0, 1, true) == 0 &&
	                stage_write(a, 1, 0, 1, true) == 0,
	             "writes to both rooms");
	stage_wait(c, 2 * NSEC_SEC);
	stage_crash(c, CORE_2, true);
	stage_drop(c, MSG_TYPE_op_quorums, cluster_access_id(1), 0);
	stage_begin_write(a, 1, 0, 1, true);
	stage_wait(c, NSEC_SEC);
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_expect(c, stage_read(other, c->hist.files - 1, 0, 1) == 0, "the other file is taken over");
	stage_cut_hints(c, cluster_access_id(1), false);
	stage_wait(c, 4 * NSEC_SEC);
	rooms_lose_data(c, 1);
	stage_restart(c, CORE_2);
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "room 2 recovers alone");
	stage_end(c);
}

void scenario_r6(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	write_alone(a, 0);
	stage_crash(c, cluster_core_id(1, 1), true);
	write_alone(a, 1);
	stage_wait(c, 4 * NSEC_SEC);
	stage_reboot(c, cluster_access_id(1), false);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, 1) == 0 && stage_read(a, 1, 0, 2) == 0,
	             "P6: the last server has everything");
	stage_end(c);
}

/* So few blocks may differ that the recovery has to copy the others. */
void shape_r7(struct shape *s)
{
	shape_rooms(s);
	s->exceptions_max = 2;
}

void scenario_r7(struct cluster *c)
{
	const uint32_t last = 2 * BLOCK_UNITS;
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	for (uint32_t unit = 0; unit <= last; unit += BLOCK_UNITS)
		write_alone(a, unit);
	stage_wait(c, 20 * NSEC_SEC); /* until a checkpoint has it in the data file */
	stage_crash(c, cluster_access_id(1), true);
	stage_crash(c, CORE_1, false);
	stage_rot(c, CORE_1, 1, last);
	stage_restart(c, CORE_1);
	stage_restart(c, CORE_2);
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "the rest of the file is served");
	stage_expect(c, stage_read(b, 1, last, 1) == -EIO, "P1: a confirmed page is lost, not rolled back");
}

/* The other room alone is no quorum, so the replica with the bad page has to take its version. */
void scenario_r7_unflushed(struct cluster *c)
{
	struct client *a, *b;
	uint64_t flushed;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "a write to both rooms");
	flushed = c->last_value;
	stage_drop(c, MSG_TYPE_write, cluster_access_id(1), CORE_2);
	stage_expect(c, stage_write(a, 1, 0, BLOCK_UNITS, false) == 0, "one that reaches only room 1");
	stage_wait(c, 100 * NSEC_MSEC);
	for (unsigned site = 1; site <= SMALL_SITES; site++)
		stage_crash(c, cluster_access_id(site), true);
	stage_lift(c);
	stage_wait(c, 40 * NSEC_SEC); /* until a checkpoint has it in the data file */
	stage_crash(c, CORE_1, false);
	stage_rot(c, CORE_1, 1, 0);
	stage_restart(c, CORE_1);
	stage_wait(c, 2 * NSEC_SEC);
	stage_restart(c, cluster_access_id(2));
	b = stage_client(c, 2);
	stage_expect(c, stage_open(b, 1) == 0 && stage_read(b, 1, 0, 1) == 0 && stage_value(b) == flushed,
	             "P1: what both rooms had is served");
	stage_end(c);
}

/* Only the operator could go on from here. */
void scenario_r8(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	write_alone(a, 0);
	rooms_lose_data(c, 1);
	node_wipe(cluster_find(c, CORE_1));
	stage_restart(c, CORE_1);
	stage_restart(c, CORE_2);
	rooms_expect_waits(b, 1, 0);
	stage_expect(c, *health_problem(c, "1 file lost"), "status says that the file is lost");
}

void scenario_r8_proven(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	node_wipe(cluster_find(c, CORE_2));
	stage_drop(c, MSG_TYPE_install, 0, CORE_2);
	stage_restart(c, CORE_2);
	stage_wait(c, 15 * NSEC_SEC);
	stage_begin_write(a, 1, BLOCK_UNITS, 1, false);
	stage_wait(c, 4 * NSEC_SEC);
	rooms_lose_data(c, 1);
	rooms_expect_waits(b, 1, 0);
	stage_end(c);
}

static uint64_t files_alone(struct cluster *c, uint16_t site)
{
	return stage_leader(c) ? catalog_files_alone(hint_catalog(stage_leader(c)->hint), site) : 0;
}

static struct {
	unsigned left; /* readings until it jumps */
	nsec_t now;
} jumping_clock;

static nsec_t read_jumping_clock(struct env *env UNUSED)
{
	if (jumping_clock.left == 0)
		return jumping_clock.now + NSEC_SEC;
	jumping_clock.left--;
	return jumping_clock.now;
}

/* Trap B19: a link check expires in the middle of a verdict. */
static void judge_links_while_checks_expire(struct cluster *c)
{
	enum { READINGS = 100 };
	static const uint16_t rooms[2] = {1, 2};
	struct node *n = stage_need_leader(c);
	const struct env real = n->env;
	bool good = false, cut = false;

	jumping_clock.now = real.now(&n->env);
	n->env.now = read_jumping_clock;
	for (unsigned readings = 0; readings < READINGS; readings++) {
		jumping_clock.left = readings;
		good = links_good(n->hint, rooms);
		jumping_clock.left = readings;
		cut |= links_cut(n->hint, rooms);
	}
	n->env.now = real.now;
	stage_expect(c, good && !cut, "R9: checks that expire do not make a good link look cut");
}

void scenario_r9(struct cluster *c)
{
	struct client *a, *b, *winner;
	uint32_t second;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_make(b) == 0, "a second file");
	second = c->hist.files - 1;
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_write(b, second, 0, 1, true) == 0,
	             "writes");
	stage_wait(c, 5 * NSEC_SEC);
	judge_links_while_checks_expire(c);
	shapes_cut_link(c, 1, 2, true);
	stage_begin_write(a, 1, 0, 1, true);
	stage_begin_write(b, second, 0, 1, true);
	stage_wait(c, 4 * NSEC_SEC);
	stage_expect(c, a->busy != b->busy, "R9: exactly one room goes on");
	winner = a->busy ? b : a;
	for (unsigned flap = 0; flap < 6 && !c->w.failed; flap++) {
		shapes_cut_link(c, 1, 2, flap % 2);
		stage_wait(c, 2 * NSEC_SEC);
		stage_expect(c, stage_write(winner, winner == a ? 1 : second, flap, 1, true) == 0,
		             "it stays the same");
		stage_expect(c, files_alone(c, winner == a ? 2 : 1) == 0,
		             "R9: no file depends on the other room");
		stage_expect(c, session_outvoted((winner == a ? b : a)->n->session) &&
		                !session_outvoted(winner->n->session), "both rooms know the verdict");
	}
	stage_end(c);
}

/* --- an accepted loss. The history knows of none, so these runs end before the lost write is missed --- */

void shape_rooms_accept(struct shape *s)
{
	shape_rooms(s);
	s->recover_after = 600 * NSEC_SEC;
}

void shape_rooms_accept_stuck(struct shape *s)
{
	shape_rooms_accept(s);
	s->upgrade = s->previous = false; /* it needs LEVEL_CONSENT_KEPT */
}

static void burn_room_1(struct cluster *c)
{
	rooms_lose_data(c, 1);
	stage_restart(c, CORE_2);
	stage_wait(c, 8 * NSEC_SEC);
	stage_expect(c, files_alone(c, 1) == 1, "the file depends on room 1");
}

static void accept_and_see_it_end(struct cluster *c, struct client *b)
{
	struct node *leader = stage_need_leader(c);
	const char *why = hint_accept_loss(leader->hint, c->hist.file[1].ino);

	node_after(leader);
	stage_expect(c, !why, "the loss is accepted");
	stage_wait(c, 100 * NSEC_MSEC);
	stage_lift(c);
	stage_wait(c, 30 * NSEC_SEC);
	stage_expect(c, files_alone(c, 1) == 0, "nothing waits for room 1, although nobody has used the file");
	stage_expect(c, stage_write(b, 1, 0, 1, true) == 0 && stage_read(b, 1, 0, 1) == 0, "room 2 goes on");
}

void scenario_rooms_accept(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	write_alone(a, 0);
	stage_wait(c, 3 * NSEC_SEC);
	burn_room_1(c);
	accept_and_see_it_end(c, b);
}

/* The guest keeps the file. The consent must not serve for a later recovery by the room that was given up. */
void scenario_rooms_accept_used(struct cluster *c)
{
	struct client *a, *b;
	struct node *leader;

	begin_without_2(c, &a, &b);
	write_alone(a, 0);
	stage_wait(c, 3 * NSEC_SEC);
	burn_room_1(c);
	stage_begin_write(b, 1, 0, 1, true);
	stage_wait(c, NSEC_SEC);
	leader = stage_need_leader(c);
	stage_expect(c, !hint_accept_loss(leader->hint, c->hist.file[1].ino), "the loss is accepted");
	node_after(leader);
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "room 2 goes on");
	stage_wait(c, 5 * NSEC_SEC);
	stage_expect(c, stage_write(b, 1, 1, 1, true) == 0, "and writes alone");
	rooms_lose_data(c, 2);
	stage_restart(c, CORE_1);
	stage_restart(c, cluster_access_id(1));
	stage_wait(c, 8 * NSEC_SEC);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, 1) == 0, "open");
	rooms_expect_waits(a, 1, 1);
	stage_end(c);
}

/* The holder cannot flush, so its session is ended for the consent. If it reclaimed the file, the guest would
 * go on waiting, and the consent would stay for a recovery months later. */
void scenario_rooms_accept_stuck(struct cluster *c)
{
	struct client *a, *b;
	struct node *leader;
	uint64_t epoch;

	begin_without_2(c, &a, &b);
	if (c->shape.seed % 2) { /* B's lease begins with a recovery */
		write_alone(a, 0);
		stage_crash(c, cluster_access_id(1), true);
	}
	write_alone(b, 0);
	stage_wait(c, 3 * NSEC_SEC);
	stage_crash(c, CORE_1, true);
	stage_restart(c, CORE_2);
	stage_begin_write(b, 1, 0, 1, true);
	stage_wait(c, 8 * NSEC_SEC);
	stage_drop(c, MSG_TYPE_q_repair, 0, 0);
	leader = stage_need_leader(c);
	stage_expect(c, !hint_accept_loss(leader->hint, c->hist.file[1].ino), "the loss is accepted");
	node_after(leader);
	stage_wait(c, 15 * NSEC_SEC);
	stage_lift(c);
	stage_wait(c, 30 * NSEC_SEC);
	stage_expect(c, !b->busy, "the guest waits no longer");
	stage_expect(c, catalog_accepted(stage_catalog(c), c->hist.file[1].ino, &epoch) && epoch != 0,
	             "P1: a recovery has used the consent up");
}

/* B's release is clean, and ends a recovery. But that was before the loss. */
void scenario_rooms_accept_idle(struct cluster *c)
{
	struct client *a, *b;

	begin_without_2(c, &a, &b);
	write_alone(a, 0);
	stage_crash(c, cluster_access_id(1), true);
	write_alone(b, 0);
	stage_wait(c, 3 * NSEC_SEC);
	stage_crash(c, CORE_1, true);
	stage_restart(c, CORE_2);
	stage_wait(c, 8 * NSEC_SEC);
	accept_and_see_it_end(c, b);
}

/* A reader recovers the file, and has to give it to a guest before it has removed the quorum of room 1. */
void scenario_rooms_accept_recalled(struct cluster *c)
{
	struct client *a, *b, *guest;
	struct stage_rule *closes;

	begin_without_2(c, &a, &b);
	guest = stage_client(c, b->n->site == 2 ? 3 : 2);
	stage_expect(c, stage_open(guest, 1) == 0, "open");
	write_alone(a, 0);
	stage_wait(c, 3 * NSEC_SEC);
	burn_room_1(c);
	stage_drop(c, MSG_TYPE_q_repair, 0, 0);
	closes = stage_delay(c, MSG_TYPE_close, 0, CORE_2, 100 * NSEC_MSEC);
	stage_accept_loss(c, 1);
	stage_begin_stat(b, 1);
	stage_expect(c, stage_await_hit(c, closes, 2000, 10 * NSEC_MSEC), "the recovery is about to end");
	stage_expect(c, stage_write(guest, 1, 0, 1, true) == 0, "the guest goes on in room 2");
	stage_expect(c, files_alone(c, 1) == 0, "nothing waits for room 1");
}

/* The consent arrives while the file is held for that. Its release is clean, and has repaired nothing. */
void scenario_rooms_accept_held(struct cluster *c)
{
	struct catalog_inode i;
	struct client *a, *b, *d;

	begin_without_2(c, &a, &b);
	write_alone(a, 0);
	d = stage_client(c, 3);
	stage_expect(c, stage_close(a, 1) == 0 && stage_open(d, 1) == 0 && stage_read(d, 1, 0, 1) == 0,
	             "it is given back");
	burn_room_1(c);
	stage_drop(c, MSG_TYPE_op_release, 0, 0);
	stage_drop(c, MSG_TYPE_op_releases, 0, 0);
	c->shape.moves = true;
	stage_expect(c, hint_drain_site(stage_need_leader(c)->hint, 1, DRAIN_CONFIRMED) == STATUS_OK,
	             "room 1 is given up");
	node_after(stage_need_leader(c));
	for (unsigned n = 0; n < 600 && !(stage_inode(c, 1, &i) && i.holder); n++)
		stage_wait(c, 100 * NSEC_MSEC);
	stage_expect(c, stage_inode(c, 1, &i) && i.holder && !i.recovering, "it is held in the background");
	accept_and_see_it_end(c, b);
}
