/* Two rooms with two copies in each (traps F1 to F8). Each core server has a machine of its own. The writers
 * are at the witness, so that they can outlive either room. */
#include "hint-server/quorum/hint.h"
#include "tests/sim/checks/check_replicas.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/scenarios/scenarios.h"

#define WITNESS 3
#define UNITS (FILE_BYTES / PAGE_BYTES)
#define NO_PAUSE (100 * NSEC_MSEC)
#define PAUSE_MAX (2 * NSEC_SEC)
#define NARROWED_AFTER (5 * NSEC_SEC)
#define SETTLED_WITHIN (60 * NSEC_SEC)

/* Parts that fail, as bits for the first two machines of each room. */
enum { ROOM_1 = 3, ROOM_2 = 12, BOTH_ROOMS = 15 };

void shape_four(struct shape *s)
{
	shape_rooms(s);
	s->cores_per_site = s->machines[0] = s->machines[1] = 4;
	s->cores[0] = s->cores[1] = 2;
	s->four_copies = true;
	s->session_timeout = 2 * NSEC_SEC;
	s->recover_after = s->rebalance_after = NSEC_SEC;
}

/* Two to four machines in each room, and no room goes on alone. */
void shape_four_waiting(struct shape *s)
{
	shape_four(s);
	s->cores[0] += (unsigned)(s->seed % 3);
	s->cores[1] += (unsigned)(s->seed / 3 % 3);
	s->go_on = false;
}

static struct client *open_at_witness(struct cluster *c)
{
	struct client *cl = stage_client(c, WITNESS);

	stage_expect(c, stage_open(cl, 1) == 0 && stage_write(cl, 1, 0, 1, true) == 0, "the file is written");
	stage_stop_if_failed(c);
	return cl;
}

/* To all blocks in turn. */
static void commit_for(struct client *cl, nsec_t lasting, nsec_t each_within)
{
	struct cluster *c = cl->c;
	const nsec_t until = c->w.now + lasting;

	for (uint32_t n = 0; c->w.now < until; n += UNITS / 3 + 1) {
		stage_begin_write(cl, 1, n % UNITS, 1, true);
		stage_expect(c, stage_finish(cl, each_within) == 0, "P6: a flush ends in time");
		stage_stop_if_failed(c);
		stage_wait(c, 250 * NSEC_MSEC);
	}
}

static void go_on_or_idle(struct client *cl)
{
	if (cl->c->shape.seed % 2)
		stage_wait(cl->c, NARROWED_AFTER);
	else
		commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
}

static struct client *begin(struct cluster *c)
{
	struct client *cl;

	stage_distances(c, 2 * NSEC_MSEC);
	stage_start(c);
	cl = open_at_witness(c);
	commit_for(cl, NSEC_SEC, PAUSE_MAX);
	return cl;
}

/* The history's checkers judge what is read. */
static void read_all(struct client *cl)
{
	for (uint32_t unit = 0; unit < UNITS; unit++) {
		stage_expect(cl->c, stage_read(cl, 1, unit, 1) == 0, "P1: every synced byte can be read");
		stage_stop_if_failed(cl->c);
	}
}

static struct client *restart_writer(struct cluster *c)
{
	struct client *cl;

	stage_reboot(c, cluster_access_id(WITNESS), true);
	cl = open_at_witness(c);
	read_all(cl);
	return cl;
}

static void power(struct cluster *c, unsigned machines, bool on)
{
	for (unsigned k = 0; k < SLOTS; k++) {
		struct node *n = stage_core(c, 1 + k / 2, k % 2);

		if (!(machines >> k & 1) || n->alive == on)
			continue;
		if (on)
			node_start(n);
		else
			node_crash(n, true);
	}
}

static void settle(struct cluster *c)
{
	stage_wait(c, NSEC_SEC);
	stage_expect(c, cluster_wait(c, SETTLED_WITHIN, replicas_settled), "all replicas become equal");
	stage_stop_if_failed(c);
}

static void expect_none_alone(struct cluster *c)
{
	struct catalog *catalog = hint_catalog(stage_need_leader(c)->hint);

	stage_expect(c, !catalog_files_alone(catalog, 1) && !catalog_files_alone(catalog, 2),
	             "P1: no file is written in one room alone");
}

/* --- machines --- */

void scenario_four_reboots(struct cluster *c)
{
	struct client *cl = begin(c);

	for (unsigned room = 1; room <= 2; room++)
		for (unsigned i = 0; i < c->shape.cores[room - 1]; i++) {
			stage_crash(c, cluster_core_id(room, i), true);
			commit_for(cl, NARROWED_AFTER, NO_PAUSE);
			expect_none_alone(c);
			if (i == 1)
				node_wipe(stage_core(c, room, i));
			stage_restart(c, cluster_core_id(room, i));
			commit_for(cl, 3 * NSEC_SEC, NSEC_SEC);
			settle(c);
		}
	stage_end(c);
}

void scenario_f6(struct cluster *c)
{
	struct client *cl = begin(c);

	stage_crash(c, stage_replica(c, 1, 0, 1), true);
	stage_crash(c, stage_replica(c, 1, 0, 2), true);
	commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
	expect_none_alone(c);
	if (c->shape.cores[0] == 2 || c->shape.cores[1] == 2) /* see trap R6 for larger rooms */
		cl = restart_writer(c);
	read_all(cl);
	expect_none_alone(c);
	stage_end(c);
}

/* The writer dies with the second failure. With an odd seed it has not written since the first. */
void scenario_four_pairs(struct cluster *c)
{
	static const unsigned parts[] = {1, 2, 4, 8, ROOM_1, ROOM_2};
	struct client *cl = begin(c);

	for (unsigned n = 0; n < ARRAY_LEN(parts) * ARRAY_LEN(parts); n++) {
		const unsigned first = parts[n / ARRAY_LEN(parts)], second = parts[n % ARRAY_LEN(parts)];

		if (first & second || (first | second) == BOTH_ROOMS)
			continue;
		world_trace(&c->w, "machines %x fail, and then %x", first, second);
		stage_expect(c, stage_write(cl, 1, 1, 1, true) == 0, "the writer has the lease");
		stage_wait(c, NSEC_SEC);
		power(c, first, false);
		go_on_or_idle(cl);
		power(c, second, false);
		cl = restart_writer(c);
		power(c, BOTH_ROOMS, true);
		settle(c);
	}
	stage_end(c);
}

/* --- a room that is left alone --- */

/* Nobody opens the file until both disks have been replaced, one after the other. */
void scenario_four_unattended(struct cluster *c)
{
	const unsigned room = 1 + c->shape.seed % 2;

	(void)begin(c);
	power(c, room == 1 ? ROOM_2 : ROOM_1, false);
	stage_crash(c, cluster_access_id(WITNESS), true);
	for (unsigned i = 0; i < 2; i++) {
		stage_wait(c, SETTLED_WITHIN / 2);
		stage_replace_disk(c, cluster_core_id(room, i));
	}
	stage_restart(c, cluster_access_id(WITNESS));
	read_all(open_at_witness(c));
	stage_end(c);
}

/* Also for three copies, of which room 1 has two. The new disk is there before anybody misses the old one. */
void scenario_alone_new_disk(struct cluster *c)
{
	struct client *cl = begin(c);

	power(c, ROOM_2, false);
	commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
	stage_replace_disk(c, cluster_core_id(1, c->shape.seed % 2));
	stage_wait(c, NARROWED_AFTER);
	commit_for(cl, NARROWED_AFTER, 3 * PAUSE_MAX);
	read_all(cl);
	stage_end(c);
}

/* Flushes wait for a new disk in the room that is alone. The other room is back, but a verdict keeps it fenced,
 * so its servers refuse every seal and copy. That must not hold up the new disk (trap R10). */
void scenario_new_disk_fenced(struct cluster *c)
{
	struct client *cl = begin(c);

	stage_distances(c, (nsec_t)(10 + c->shape.seed % 5 * 5) * NSEC_MSEC);
	power(c, ROOM_2, false);
	commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
	if (c->shape.seed % 2) /* after a recovery the other room has to be sealed; otherwise it gets copies */
		stage_reboot(c, cluster_access_id(WITNESS), true);
	cl = stage_client(c, 1);
	stage_expect(c, stage_open(cl, 1) == 0, "a host in the room opens the file");
	commit_for(cl, NARROWED_AFTER, STAGE_OP_MAX);
	shapes_cut_link(c, 1, 2, true);
	power(c, ROOM_2, true);
	commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
	stage_expect(c, catalog_policy(stage_catalog(c)).verdict == 1, "the room wins the verdict");
	shapes_cut_link(c, 1, 2, false);
	commit_for(cl, NSEC_SEC, PAUSE_MAX);
	/* With an even seed the file changes hands, so that a new lease finds both replicas stale. */
	if (c->shape.seed % 2 == 0)
		read_all(open_at_witness(c));
	stage_replace_disk(c, cluster_core_id(1, 1));
	stage_wait(c, c->shape.seed % 2 ? 0 : 300 * NSEC_MSEC);
	commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
	read_all(cl);
	stage_end(c);
}

void shape_four_large(struct shape *s)
{
	shape_four(s);
	s->cores[0] = 3 + s->seed % 2;
}

/* The file changes hands and is searched for holes, while the machine is dead and while its new disk fills. */
void scenario_four_large_room(struct cluster *c)
{
	struct client *cl[2] = {begin(c), stage_client(c, 1)};
	const server_id_t lost = stage_replica(c, 1, c->shape.seed / 2 % 3, 1);

	stage_expect(c, stage_open(cl[1], 1) == 0, "a second host opens the file");
	power(c, ROOM_2, false);
	commit_for(cl[0], NARROWED_AFTER, PAUSE_MAX);
	stage_crash(c, lost, true);
	for (unsigned turn = 0; turn < 6; turn++) {
		if (turn == 3)
			stage_replace_disk(c, lost);
		commit_for(cl[turn % 2], 3 * NSEC_SEC, 3 * PAUSE_MAX);
		stage_begin_seek(cl[turn % 2], 1, 0, UNITS);
		stage_expect(c, stage_finish(cl[turn % 2], PAUSE_MAX) != -ETIMEDOUT, "a seek ends");
		stage_stop_if_failed(c);
		read_all(cl[turn % 2]);
	}
	stage_end(c);
}

/* One machine of the room has confirmed flushes alone. It may be lost once the other one has caught up. */
void scenario_four_regain(struct cluster *c)
{
	struct client *cl = begin(c);

	power(c, ROOM_2 | 1, false);
	commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
	power(c, 1, true);
	go_on_or_idle(cl);
	stage_replace_disk(c, cluster_core_id(1, 1));
	(void)restart_writer(c);
	stage_end(c);
}

/* --- changes of the shape --- */

static void set_copies(struct cluster *c, uint8_t copies)
{
	struct node *leader = stage_need_leader(c);

	stage_expect(c, hint_set_copies(leader->hint, copies) == STATUS_OK, "the policy changes");
	node_after(leader);
}

static void move_under(struct client *cl)
{
	unsigned seconds = 0;

	do
		commit_for(cl, NSEC_SEC, PAUSE_MAX);
	while (mover_left(cl->c) && ++seconds < 30);
	stage_expect(cl->c, !mover_left(cl->c), "all files move while one is written");
	settle(cl->c);
}

/* No file moves while a server is down, so its own map and the newest one differ for long (trap F5). */
void scenario_four_switch(struct cluster *c)
{
	struct client *cl = begin(c), *reader;
	const server_id_t away = stage_replica(c, 1, 0, 1);

	for (uint8_t copies = SITES_WANTED; copies <= SLOTS; copies++) {
		stage_crash(c, away, true);
		set_copies(c, copies);
		commit_for(cl, NSEC_SEC, PAUSE_MAX);
		reader = stage_client(c, 2);
		stage_expect(c, stage_open(reader, 1) == 0, "the other room opens the file");
		read_all(reader);
		commit_for(cl, NSEC_SEC, PAUSE_MAX);
		stage_restart(c, away);
		move_under(cl);
	}
	stage_wait(c, SETTLED_WITHIN); /* for the collector (trap F4) */
	stage_end(c);
}

/* No flush ever depends on one site, on the way to three sites and back. */
void scenario_four_third_site(struct cluster *c)
{
	struct client *cl = begin(c);
	struct node *third = stage_core(c, WITNESS, 0), *leader;

	third->later = false;
	node_start(third);
	commit_for(cl, NSEC_SEC, PAUSE_MAX);
	for (unsigned sites = SITES_WANTED; sites >= 2; sites--) {
		leader = stage_need_leader(c);
		if (hint_drain(leader->hint, third->id, sites == 2 ? DRAIN_CONFIRMED : DRAIN_UNDO) == STATUS_OK)
			node_after(leader);
		for (unsigned n = 0; n < 500; n++) {
			stage_expect(c, stage_write(cl, 1, n * 7 % UNITS, 1, true) == 0, "the writer goes on");
			expect_none_alone(c);
			stage_stop_if_failed(c);
		}
		move_under(cl);
		stage_expect(c, map_safety(catalog_map(stage_catalog(c))).sites == sites, "the shape changes");
	}
	stage_end(c);
}

/* The third site never becomes complete, as if filling it took days. */
void scenario_four_third_fire(struct cluster *c)
{
	struct client *cl = begin(c);
	struct node *third = stage_core(c, WITNESS, 0), *leader;

	(void)stage_drop(c, MSG_TYPE_close, 0, third->id);
	third->later = false;
	node_start(third);
	commit_for(cl, NSEC_SEC, PAUSE_MAX);
	leader = stage_need_leader(c);
	if (hint_drain(leader->hint, third->id, DRAIN_UNDO) == STATUS_OK)
		node_after(leader);
	commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
	stage_expect(c, mover_left(c) != 0, "files are still to move");
	power(c, c->shape.seed % 2 ? ROOM_1 : ROOM_2, false);
	commit_for(cl, NARROWED_AFTER, PAUSE_MAX);
	(void)restart_writer(c);
	stage_end(c);
}
