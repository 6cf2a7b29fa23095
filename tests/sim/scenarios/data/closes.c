/* Traps A1, A3 and A8: a close must not cover a block of which its server lacks the newest version. Each site
 * has several core servers. A writes file 1 in site 1, and B is in site 2. */

#include "access-server/volume/volume.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/scenarios/snapshots/shots.h"

#define FILE 1u

struct waiting {
	uint64_t no, other; /* the block that is to wait, and one that does not */
	server_id_t away[2]; /* two of its servers, */
	server_id_t left; /* ... and the third */
};

void shape_closes(struct shape *s)
{
	shape_shots(s);
	s->cores_per_site = 2;
	s->moves = true;
}

void shape_closes_three(struct shape *s)
{
	shape_closes(s);
	s->cores_per_site = 3;
}

static server_id_t neighbour_of(struct cluster *c, server_id_t id)
{
	const unsigned site = cluster_find(c, id)->site;

	return cluster_core_id(site, id == cluster_core_id(site, 0));
}

static void find_waiting(struct cluster *c, struct waiting *w)
{
	w->no = a3_waiting_block(c, w->away, &w->other);
	w->left = 0;
	shots_need(c, w->no != UINT64_MAX, "a block that can wait alone");
	for (unsigned site = 1; site <= 3; site++) {
		const server_id_t id = stage_replica(c, FILE, w->no, site);

		if (id != w->away[0] && id != w->away[1])
			w->left = id;
	}
}

static uint32_t first_page(uint64_t block)
{
	return (uint32_t)block * BLOCK_PAGES;
}

static void pass_by(struct cluster *c, server_id_t id)
{
	stage_drop(c, MSG_TYPE_write, 0, id);
	stage_drop(c, MSG_TYPE_install, 0, id);
}

static void lose_writer_and_two(struct cluster *c, const struct waiting *w)
{
	stage_crash(c, cluster_access_id(1), true);
	stage_crash(c, w->away[0], false);
	stage_crash(c, w->away[1], false);
	stage_lift(c);
}

static void bring_back(struct cluster *c, const struct waiting *w)
{
	stage_restart(c, w->away[0]);
	stage_restart(c, w->away[1]);
}

/* The server that is left has missed the last write, and a drain of its neighbour brings it the file's other
 * blocks. The two that are away are drained as well, and come back later. */
void scenario_a3_move(struct cluster *c)
{
	struct client *a, *b;
	struct waiting w;

	stage_begin(c, 1, &a, 2, &b);
	find_waiting(c, &w);
	shots_write(a, FILE, 0, ALL_PAGES);
	stage_wait(c, 100 * NSEC_MSEC);
	pass_by(c, w.left);
	shots_write(a, FILE, first_page(w.no), 1);
	lose_writer_and_two(c, &w);
	stage_expect(c, stage_read(b, FILE, first_page(w.other), 1) == 0, "B reads a block that is there");
	stage_drain(c, w.away[0]);
	stage_drain(c, w.away[1]);
	stage_drain(c, neighbour_of(c, w.left));
	stage_wait(c, 10 * NSEC_SEC);
	bring_back(c, &w);
	stage_expect(c, stage_read(b, FILE, first_page(w.no), 1) == 0, "B reads the block that has waited");
	stage_end(c);
}

/* It has never got the block, which only a snapshot has any more, since the file was truncated. */
void scenario_a3_pinned(struct cluster *c)
{
	struct client *a, *b;
	struct image *snapshot;
	struct waiting w;

	stage_begin(c, 1, &a, 2, &b);
	find_waiting(c, &w);
	pass_by(c, w.left);
	shots_write(a, FILE, 0, ALL_PAGES);
	snapshot = shots_snapshot(a, FILE);
	stage_expect(c, stage_truncate(a, FILE, first_page(w.no)) == 0 && stage_sync(a, FILE) == 0, "truncate");
	lose_writer_and_two(c, &w);
	stage_expect(c, stage_stat(b, FILE, false) == 0, "B recovers the file");
	stage_wait(c, NSEC_SEC);
	bring_back(c, &w);
	shots_await_repair(c, FILE);
	shots_read(b, snapshot);
	stage_end(c);
}

/* Finds a block of which two servers have no attribute record. */
static bool find_apart(struct cluster *c, struct waiting *w)
{
	for (w->no = 0; w->no < ALL_PAGES / BLOCK_PAGES; w->no++) {
		unsigned n = 0;

		for (unsigned site = 1; site <= 3; site++) {
			const server_id_t id = stage_replica(c, FILE, w->no, site);

			if (n < 2 && id != stage_replica(c, FILE, BLOCK_ATTR, site))
				w->away[n++] = id;
			else
				w->left = id;
		}
		if (n == 2)
			return true;
	}
	return false;
}

/* The block is the file's last one, and no replica can read the record with its size. */
static void lose_size(struct cluster *c, struct client *a, const struct waiting *w, server_id_t passed_by)
{
	shots_write(a, FILE, 0, first_page(w->no + 1));
	stage_wait(c, 35 * NSEC_SEC); /* a checkpoint takes the record to the data files */
	for (unsigned site = 1; site <= 3; site++)
		if (stage_replica(c, FILE, BLOCK_ATTR, site) != passed_by)
			stage_rot_attr(c, stage_replica(c, FILE, BLOCK_ATTR, site));
	lose_writer_and_two(c, w);
}

void scenario_a3_sizeless(struct cluster *c)
{
	struct client *a, *b;
	struct waiting w;

	stage_begin(c, 1, &a, 2, &b);
	shots_need(c, find_apart(c, &w), "a block apart from the attribute record");
	pass_by(c, w.left);
	lose_size(c, a, &w, w.left);
	stage_begin_read(b, FILE, first_page(w.no), 1);
	(void)stage_finish(b, 8 * NSEC_SEC);
	bring_back(c, &w);
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "B reads the block when its servers are back");
	stage_end(c);
}

/* The two come back with new disks. So all servers answer, and yet only the operator can end the wait. */
void scenario_a3_blank(struct cluster *c)
{
	struct catalog_inode inode;
	struct client *a, *b;
	struct waiting w;

	stage_begin(c, 1, &a, 2, &b);
	shots_need(c, find_apart(c, &w), "a block apart from the attribute record");
	lose_size(c, a, &w, 0);
	node_wipe(cluster_find(c, w.away[0]));
	node_wipe(cluster_find(c, w.away[1]));
	bring_back(c, &w);
	stage_begin_read(b, FILE, first_page(w.no), 1);
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == -ETIMEDOUT, "the block waits");
	stage_expect(c, stage_inode(c, FILE, &inode) && inode.fields.epoch < 20,
	             "P8: a recovery that cannot succeed pauses between its attempts");
	for (uint32_t file = 0; file < c->hist.files; file++)
		stage_accept_loss(c, file);
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "B reads the block once the loss is accepted");
	stage_end(c);
}

/* A server has missed a synced write of the last epoch. B has a further one in its buffer only, when a drain of
 * that server's neighbour closes it. Then B dies. */
void scenario_a1_buffered(struct cluster *c)
{
	struct client *a, *b, *reader;
	server_id_t lags;

	stage_begin(c, 1, &a, 2, &b);
	lags = stage_replica(c, FILE, 0, 3);
	shots_write(a, FILE, 0, BLOCK_PAGES);
	stage_wait(c, 100 * NSEC_MSEC);
	pass_by(c, lags);
	shots_write(a, FILE, 0, 1);
	stage_expect(c, stage_read(b, FILE, 0, 1) == 0, "A gives the file back");
	stage_drop(c, MSG_TYPE_write, cluster_access_id(2), 0);
	stage_expect(c, stage_write(b, FILE, 1, 1, false) == 0, "a write that gets nowhere");
	stage_drain(c, neighbour_of(c, lags));
	stage_wait(c, 10 * NSEC_SEC);
	stage_crash(c, cluster_access_id(2), true);
	stage_lift(c);
	reader = stage_client(c, 3);
	stage_expect(c, stage_open(reader, FILE) == 0 && stage_read(reader, FILE, 0, 1) == 0, "a recovery");
	stage_end(c);
}

/* A server of site 2 that has two blocks of the file, and the first of them. */
static server_id_t find_two_blocks(struct cluster *c, uint64_t *first)
{
	const server_id_t of_1 = stage_replica(c, FILE, 1, 2);

	*first = of_1 == stage_replica(c, FILE, 2, 2) ? 1 : 0;
	return stage_replica(c, FILE, *first, 2);
}

/* The target of a move gets a new disk while its close is unanswered. A repair then gives it the same seal. */
void scenario_a8_target_closing(struct cluster *c)
{
	struct stage_rule *closes;
	struct client *a, *b;
	server_id_t target;
	uint64_t no;

	stage_begin(c, 1, &a, 2, &b);
	target = find_two_blocks(c, &no);
	shots_write(a, FILE, 0, ALL_PAGES);
	stage_wait(c, 100 * NSEC_MSEC);
	shots_write(b, FILE, first_page(no), 1);
	closes = stage_drop(c, MSG_TYPE_close, 0, target);
	stage_drain(c, neighbour_of(c, target));
	shots_need(c, stage_await_hit(c, closes, 2000, 10 * NSEC_MSEC), "the move closes its target");
	stage_crash(c, target, true);
	shots_write(b, FILE, first_page(no), 1);
	stage_wait(c, 2 * NSEC_SEC);
	stage_drop(c, MSG_TYPE_q_repair, 0, 0); /* or the leader recalls the file for the new disk */
	node_wipe(cluster_find(c, target));
	stage_restart(c, target);
	stage_wait(c, 2 * NSEC_SEC);
	stage_drop(c, MSG_TYPE_install, 0, target); /* the rest of the repair is slow */
	closes->times = 0;
	stage_wait(c, 3 * NSEC_SEC);
	stage_lift(c);
	shots_read_file(b, FILE);
	stage_end(c);
}

/* From LEVEL_MOVE_REFUSED on, the catalog refuses such a move as well. */
void shape_closes_spare(struct shape *s)
{
	shape_closes(s);
	s->sites = 4;
	s->old_programs = s->previous = true;
	shape_begin_below(s, LEVEL_MOVE_REFUSED);
}

/* A replica moves to another site. The first server there gets a new disk after its close, while the second one
 * does not answer. */
void scenario_a8_target_closed(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	const uint16_t to = mover_look(c) ? mover_spare(c, FILE) : 0;
	struct stage_rule *seals;
	struct store_file rec;
	struct node *first;

	shots_need(c, to != 0, "a site without the file");
	first = stage_core(c, to, 0);
	seals = stage_drop(c, MSG_TYPE_seal, 0, cluster_core_id(to, 1));
	shots_need(c, vol_move(a->n->volume, c->hist.file[FILE].ino, c->hist.file[FILE].site[2], to, 0),
	           "a move");
	node_after(a->n);
	shots_need(c, stage_await_hit(c, seals, 2000, 10 * NSEC_MSEC), "the first target is closed");
	stage_replace_disk(c, first->id);
	stage_wait(c, 3 * NSEC_SEC);
	stage_lift(c);
	stage_wait(c, 20 * NSEC_SEC);
	shots_need(c, mover_look(c) && c->hist.file[FILE].site[2] == to, "the file moves");
	stage_expect(c, store_get_file(first->store, c->hist.file[FILE].ino, &rec) && rec.complete,
	             "P1: a file that has moved is whole at its new place");
	stage_end(c);
}
