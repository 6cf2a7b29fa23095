/* Trap A4: replicas move to another site while the file is used. Four sites; file 1 lives in three. */

#include "access-server/volume/volume.h"
#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/aged.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/scenarios/scenarios.h"

#define FILE 1u
#define TRIES 40
#define BLOCKS 3u
#define BLOCK_UNITS 16u
#define AGAIN (300 * NSEC_MSEC)

void shape_four_sites(struct shape *s)
{
	shape_three_sites(s);
	s->sites = 4;
}

void shape_two_spare_sites(struct shape *s)
{
	shape_three_sites(s);
	s->sites = 5;
	s->old_programs = s->upgrade = s->previous = false; /* it needs LEVEL_DELETIONS */
}

/* Below LEVEL_DELETIONS a restart forgets which files were deleted. */
void shape_two_spare_sites_any_level(struct shape *s)
{
	shape_two_spare_sites(s);
	s->old_programs = s->seed / 2 % 2 == 0;
}

void shape_follow_writer(struct shape *s)
{
	shape_four_sites(s);
	s->follow_writer = 2 * NSEC_SEC;
}

struct story {
	uint16_t old, kept[2], new; /* sites: the replica moves from old to new */
	struct client *a, *b;       /* in the sites kept[0] and new; both have the file open */
};

static bool lives_in(struct cluster *c, uint16_t site)
{
	struct catalog_inode i;

	return stage_inode(c, FILE, &i) &&
	       (i.fields.site0 == site || i.fields.site1 == site || i.fields.site2 == site);
}

/* Nothing of it is stale. */
static bool whole(struct cluster *c)
{
	struct catalog_inode i;

	return stage_inode(c, FILE, &i) && !(i.fields.state & INODE_STALE);
}

/* Asks until the replica is where it is to be; false: it does not go there. */
static bool move(struct cluster *c, uint16_t from, uint16_t to)
{
	for (unsigned n = 0; n < TRIES && !lives_in(c, to) && !c->w.failed; n++) {
		mover_ask(c, FILE, from, to);
		stage_wait(c, AGAIN);
	}
	return lives_in(c, to);
}

static bool wait_whole(struct cluster *c)
{
	for (unsigned n = 0; n < 2 * TRIES && !whole(c) && !c->w.failed; n++)
		stage_wait(c, AGAIN);
	return whole(c);
}

static void begin(struct cluster *c, struct story *s)
{
	const uint16_t *site = c->hist.file[FILE].site;

	stage_start(c);
	*s = (struct story){site[0], {site[1], site[2]}, mover_spare(c, FILE), NULL, NULL};
	s->a = stage_client(c, s->kept[0]);
	s->b = stage_client(c, s->new);
	stage_expect(c, stage_open(s->a, FILE) == 0 && stage_open(s->b, FILE) == 0, "open");
	stage_expect(c, stage_write(s->a, FILE, 0, 32, true) == 0, "first write");
	stage_wait(c, 300 * NSEC_MSEC);
	stage_stop_if_failed(c);
}

/* Where the replica is to go nothing arrives: it stays where it is, and counts. */
void scenario_a4_unfilled(struct cluster *c)
{
	struct story s;

	begin(c, &s);
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(s.new, 0));
	for (unsigned n = 0; n < 10; n++) {
		mover_ask(c, FILE, s.old, s.new);
		stage_wait(c, AGAIN);
	}
	stage_expect(c, lives_in(c, s.old) && !lives_in(c, s.new), "the replica stays");
	stage_expect(c, stage_write(s.a, FILE, 0, 1, true) == 0, "second write");
	stage_lose_site(c, s.kept[0]);
	stage_expect(c, stage_read(s.b, FILE, 0, 32) == 0, "B takes the file over");
	stage_lift(c);
	stage_restart(c, cluster_core_id(s.kept[0], 0));
	stage_expect(c, move(c, s.old, s.new), "the replica moves");
	stage_expect(c, wait_whole(c), "it is whole");
	stage_crash(c, cluster_core_id(s.kept[1], 0), true);
	stage_expect(c, stage_write(s.b, FILE, 3, 1, true) == 0, "it is one of two that count");
	stage_expect(c, stage_read(s.b, FILE, 0, 32) == 0, "B reads everything");
	stage_end(c);
}

/* The answer to a create brings a lease. Before it arrives, the same server moves the file and releases it. */
void scenario_a4_created(struct cluster *c)
{
	struct catalog_inode i = {0};
	struct client *a, *b;
	struct node *leader;
	uint32_t file;
	uint64_t ino = 0;
	char name[12];

	leader = stage_start_led(c);
	a = stage_client(c, 1);
	b = stage_client(c, 2);
	file = c->hist.files;
	const struct span text = {(uint8_t *)name, (uint32_t)snprintf(name, sizeof(name), "f%u", file)};

	stage_delay(c, MSG_TYPE_r_inode, 0, a->n->id, 3 * NSEC_SEC);
	stage_begin_make(a);
	stage_wait(c, AGAIN);
	stage_expect(c, catalog_lookup(hint_catalog(leader->hint), FILE_ROOT, text, &ino) &&
	             catalog_inode(hint_catalog(leader->hint), ino, &i), "the catalog has the file");
	const uint16_t spare = (uint16_t)(1 + 2 + 3 + 4 - i.fields.site0 - i.fields.site1 - i.fields.site2);

	stage_expect(c, vol_move(a->n->volume, ino, i.fields.site2, spare, 0), "A moves the file");
	node_after(a->n);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, a->busy && catalog_inode(hint_catalog(leader->hint), ino, &i) &&
	             i.fields.site2 == spare, "it has moved before the answer");
	stage_lift(c);
	stage_expect(c, stage_finish_make(a) == 0 && mover_look(c), "the answer comes");
	stage_expect(c, stage_write(a, file, 0, 4, true) == 0, "write");
	stage_crash(c, a->n->id, true);
	stage_expect(c, stage_open(b, file) == 0 && stage_read(b, file, 0, 4) == 0, "B reads what was synced");
	stage_end(c);
}

/* A write comes between what the holder last heard of the new replica and the move. The release says so: nobody
 * reads there what was before. */
void scenario_a4_written(struct cluster *c)
{
	struct stage_rule *late;
	struct story s;

	begin(c, &s);
	late = stage_delay(c, MSG_TYPE_close_reply, cluster_core_id(s.new, 0), s.a->n->id, 400 * NSEC_MSEC);
	stage_expect(c, vol_move(s.a->n->volume, c->hist.file[FILE].ino, s.old, s.new, 0), "A moves the file");
	node_after(s.a->n);
	stage_await_hit(c, late, 200, 10 * NSEC_MSEC);
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(s.new, 0));
	stage_expect(c, stage_write(s.a, FILE, 0, 4, true) == 0, "second write");
	for (unsigned n = 0; n < TRIES && !lives_in(c, s.new); n++)
		stage_wait(c, AGAIN);
	stage_expect(c, lives_in(c, s.new), "the replica moves");
	stage_expect(c, stage_read(s.b, FILE, 0, 32) == 0, "B reads everything");
	stage_lift(c);
	stage_expect(c, wait_whole(c), "it is made whole");
	stage_end(c);
}

/* One of the replicas that stay missed a write: of the two that have it none may go. */
void scenario_a4_lagging(struct cluster *c)
{
	server_id_t lags;
	struct client *d;
	struct story s;

	begin(c, &s);
	lags = cluster_core_id(s.kept[1], 0);
	d = stage_client(c, s.kept[1]);
	stage_expect(c, stage_open(d, FILE) == 0, "open");
	for (uint16_t site = 1; site <= 4; site++)
		stage_cut(c, cluster_access_id(site), lags, true);
	stage_expect(c, stage_write(s.a, FILE, 0, 4, true) == 0, "second write");
	stage_wait(c, 3 * NSEC_SEC);
	for (unsigned n = 0; n < 5; n++) {
		mover_ask(c, FILE, s.old, s.new);
		stage_wait(c, AGAIN);
	}
	stage_drop(c, MSG_TYPE_install, 0, lags);
	stage_cut(c, cluster_access_id(s.kept[1]), lags, false);
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_read(d, FILE, 0, 4) == 0, "the site that lagged reads");
	stage_lift(c);
	for (uint16_t site = 1; site <= 4; site++)
		stage_cut(c, cluster_access_id(site), lags, false);
	stage_expect(c, move(c, s.old, s.new), "the replica moves once nothing lags");
	stage_expect(c, wait_whole(c), "it is whole");
	stage_end(c);
}

/* All three replicas move, one after the other, while the file is written; each old server drops what it
 * has. Then one of them comes back: what it had once counts for nothing. */
void scenario_a4_around(struct cluster *c)
{
	struct story s;
	uint16_t to, from[3];

	begin(c, &s);
	to = s.new;
	from[0] = s.old;
	from[1] = s.kept[0];
	from[2] = s.kept[1];
	for (unsigned k = 0; k < 6 && !c->w.failed; k++) {
		stage_expect(c, move(c, from[k % 3], to), "a replica moves");
		stage_expect(c, stage_write(k % 2 ? s.a : s.b, FILE, k, 2, true) == 0, "a write");
		stage_expect(c, wait_whole(c), "it is filled");
		stage_wait(c, k == 2 ? 12 * NSEC_SEC : NSEC_SEC);
		uint16_t left = from[k % 3];

		from[k % 3] = to;
		to = left;
	}
	stage_crash(c, cluster_core_id(from[0], 0), true);
	stage_expect(c, stage_write(s.a, FILE, 20, 2, true) == 0, "two that came are enough");
	stage_expect(c, stage_read(s.b, FILE, 0, 32) == 0, "B reads everything");
	stage_end(c);
}

static void cut_from_all(struct cluster *c, server_id_t id, bool cut)
{
	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->id != id)
			stage_cut(c, id, n->id, cut);
}

enum left_servers { BOTH_REFUSE, BOTH_TAKE, ONE_TAKES };

/* A writer is cut off with a flush of a block that was never written. Another one takes the file over, two
 * replicas move, and their servers delete the file with its seal. The old writer reaches these two first. */
static void reach_left_servers(struct cluster *c, enum left_servers how)
{
	struct store_file left;
	struct story s;

	begin(c, &s);
	const uint16_t last = (uint16_t)(1 + 2 + 3 + 4 + 5 - s.old - s.kept[0] - s.kept[1] - s.new);
	const struct node *was[] = {stage_core(c, s.old, 0), stage_core(c, s.kept[1], 0)};
	const server_id_t stays = cluster_core_id(s.kept[0], 0);

	stage_expect(c, stage_truncate(s.a, FILE, BLOCKS * BLOCK_UNITS) == 0 && stage_sync(s.a, FILE) == 0,
	             "the file ends with a hole");
	stage_wait(c, AGAIN);
	cut_from_all(c, s.a->n->id, true);
	stage_cut(c, s.a->n->id, stays, how != ONE_TAKES);
	stage_expect(c, stage_write(s.a, FILE, 2 * BLOCK_UNITS, 1, false) == 0, "A writes into the hole");
	c->shape.data_syncs = true; /* an fsync would also write the times, whose block is not new */
	stage_begin_sync(s.a, FILE);
	stage_wait(c, AGAIN);
	stage_cut(c, s.a->n->id, stays, true);
	stage_cut(c, s.b->n->id, stays, true);
	stage_expect(c, stage_write(s.b, FILE, 0, 1, true) == 0, "B takes the file over");
	stage_cut(c, s.b->n->id, stays, false);
	stage_expect(c, move(c, s.old, s.new) && wait_whole(c), "a replica moves");
	stage_expect(c, move(c, s.kept[1], last) && wait_whole(c), "another one moves");
	stage_wait(c, 30 * NSEC_SEC);
	for (unsigned i = 0; i < ARRAY_LEN(was); i++) {
		stage_expect(c, !store_get_file(was[i]->store, c->hist.file[FILE].ino, &left), "its copy goes");
		if (how == ONE_TAKES ? i == c->shape.seed % 2 : c->shape.seed % 2 || c->shape.old_programs)
			stage_reboot(c, was[i]->id, true);
	}
	stage_wait(c, 3 * NSEC_SEC);
	for (unsigned i = 0; i < ARRAY_LEN(was); i++) {
		if (how != BOTH_REFUSE) {
			stage_slow(c, MSG_TYPE_write, s.a->n->id, was[i]->id, 4 * NSEC_SEC);
			check_wire_forget(&c->wire, was[i]->id); /* as P2 allows */
		}
		stage_cut(c, s.a->n->id, was[i]->id, false);
	}
	stage_expect(c, stage_finish(s.a, 10 * NSEC_SEC) != 0, "P2: the old writer's flush is not confirmed");
	stage_lift(c);
	cut_from_all(c, s.a->n->id, false);
	stage_expect(c, stage_finish(s.a, STAGE_OP_MAX) == -EIO, "it fails");
	stage_end(c);
}

void scenario_a4_unsealed(struct cluster *c)
{
	reach_left_servers(c, BOTH_REFUSE);
}

/* The servers acknowledge the data: they have no note of the deletion, or the writer has sealed them anew. The
 * record of the file's times, whose refusal would show that the copies are gone, comes later. */
void scenario_a4_forgotten(struct cluster *c)
{
	reach_left_servers(c, BOTH_TAKE);
}

/* The replica that stays has acknowledged the data, and the recovery has missed that. One of the others
 * takes the data, and the old writer's repair copies it to the third. */
void scenario_a4_copied(struct cluster *c)
{
	reach_left_servers(c, ONE_TAKES);
}

/* The first write of a block is flushed, and the second reaches only the replica that stays, which the recovery
 * misses. Both arrive late at a server that the file has left. That one takes them if the file is older than a
 * restore, for which a planted bug stands in. */
void scenario_a4_second(struct cluster *c)
{
	struct store_file left;
	struct story s;

	begin(c, &s);
	const server_id_t stays = cluster_core_id(s.kept[0], 0);
	const struct node *was = stage_core(c, s.old, 0);

	stage_expect(c, stage_truncate(s.a, FILE, BLOCKS * BLOCK_UNITS) == 0 && stage_sync(s.a, FILE) == 0,
	             "the file ends with a hole");
	stage_wait(c, AGAIN);
	c->shape.data_syncs = true;
	stage_delay(c, MSG_TYPE_write, s.a->n->id, was->id, 60 * NSEC_SEC);
	stage_expect(c, stage_write(s.a, FILE, 2 * BLOCK_UNITS, 1, false) == 0 && stage_sync(s.a, FILE) == 0,
	             "the first write is flushed");
	cut_from_all(c, s.a->n->id, true);
	stage_cut(c, s.a->n->id, stays, false);
	stage_cut(c, s.a->n->id, was->id, false);
	stage_expect(c, stage_write(s.a, FILE, 2 * BLOCK_UNITS + 8, 1, false) == 0, "the second write");
	stage_begin_sync(s.a, FILE);
	stage_wait(c, AGAIN);
	cut_from_all(c, s.a->n->id, true);
	stage_cut(c, s.b->n->id, stays, true);
	stage_expect(c, stage_write(s.b, FILE, 0, 1, true) == 0, "B takes the file over");
	stage_cut(c, s.b->n->id, stays, false);
	stage_expect(c, move(c, s.old, s.new) && wait_whole(c), "a replica moves");
	stage_wait(c, 30 * NSEC_SEC);
	stage_expect(c, !store_get_file(was->store, c->hist.file[FILE].ino, &left), "its copy goes");
	check_wire_forget(&c->wire, was->id); /* as P2 allows */
	stage_cut(c, s.a->n->id, was->id, false);
	stage_expect(c, stage_finish(s.a, 40 * NSEC_SEC) != 0, "P2: the old writer's flush is not confirmed");
	stage_lift(c);
	cut_from_all(c, s.a->n->id, false);
	stage_expect(c, stage_finish(s.a, STAGE_OP_MAX) == -EIO, "it fails");
	stage_end(c);
}

/* The holder dies before the server that a replica has left has deleted its copy. The next holder recovers the
 * file and keeps it, as a guest keeps its disk. */
void scenario_a4_recovered(struct cluster *c)
{
	const struct node *old;
	struct store_file left;
	struct story s;

	begin(c, &s);
	old = stage_core(c, s.old, 0);
	stage_drop(c, MSG_TYPE_q_files, old->id, 0);
	stage_expect(c, move(c, s.old, s.new) && wait_whole(c), "the replica moves");
	stage_expect(c, stage_write(s.a, FILE, 0, 4, true) == 0, "second write");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, s.a->n->id, true);
	stage_expect(c, stage_write(s.b, FILE, 4, 4, true) == 0, "B takes the file over");
	stage_expect(c, store_get_file(old->store, c->hist.file[FILE].ino, &left), "the old copy is left");
	if (c->shape.seed % 2) { /* its session has lapsed when it would report the recovery */
		stage_cut_hints(c, s.b->n->id, true);
		stage_wait(c, 2 * NSEC_SEC);
		stage_cut_hints(c, s.b->n->id, false);
	}
	stage_lift(c);
	stage_wait(c, 30 * NSEC_SEC);
	stage_expect(c, !store_get_file(old->store, c->hist.file[FILE].ino, &left), "P8: the old copy goes");
	stage_end(c);
}

void shape_drained(struct shape *s)
{
	shape_three_sites(s);
	s->cores_per_site = 2;
	s->moves = true; /* the end waits for it, too */
}

static unsigned blocks_on(const struct node *core, uint64_t ino)
{
	struct store_block at;
	unsigned n = 0;

	for (uint64_t no = 0; store_next_block(core->store, ino, no, &no, &at) && no < BLOCK_LOG; no++)
		n++;
	return n;
}

/* Drains the second core server of site 2, until `other` has got a block of the aged image. Only a file of many
 * blocks is copied before its move. Returns how many it had before. */
static unsigned drain_until_copied(struct client *a, const struct node *other, uint64_t *ino)
{
	struct cluster *c = a->c;
	unsigned before;

	stage_expect(c, stage_call(a, VOL_LOOKUP, FILE_ROOT, "aged-0") == 0, "the image is there");
	*ino = a->req.attr.ino;
	stage_wait(c, NSEC_SEC);
	before = blocks_on(other, *ino);
	stage_drain(c, cluster_core_id(2, 1));
	for (unsigned n = 0; n < 30000 && blocks_on(other, *ino) == before; n++)
		stage_wait(c, NSEC_MSEC);
	stage_expect(c, blocks_on(other, *ino) > before, "a block is copied");
	return before;
}

/* The holder restarts when it has copied a block for a drain, and the drain is called off. */
void scenario_a4_drain_cut(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);
	struct aged *image = aged_new(a->n, 8u << 20);
	const struct node *other = stage_core(c, 2, 0);
	uint64_t ino;
	const unsigned before = drain_until_copied(a, other, &ino);

	keeper_kill(a->n);
	stage_expect(c, hint_drain(stage_need_leader(c)->hint, cluster_core_id(2, 1), DRAIN_UNDO) == STATUS_OK,
	             "the drain is called off");
	node_after(stage_need_leader(c));
	stage_wait(c, 50 * NSEC_SEC);
	stage_expect(c, blocks_on(other, ino) == before, "P8: the copies go");
	aged_reopen(image);
	aged_end(image);
	stage_expect(c, hint_rebalance(stage_need_leader(c)->hint, true) == STATUS_OK, "other files move back");
	node_after(stage_need_leader(c));
	stage_end(c);
}

/* A move has copied a block, and then the file is deleted. It stays open, and never moves. */
void scenario_a4_drain_deleted(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);
	struct aged *image = aged_new(a->n, 8u << 20);
	const struct node *other = stage_core(c, 2, 0);
	uint64_t ino;
	const unsigned before = drain_until_copied(a, other, &ino);

	stage_drop(c, MSG_TYPE_install_reply, other->id, 0);
	stage_expect(c, stage_call(a, VOL_UNLINK, FILE_ROOT, "aged-0") == 0, "the image is deleted");
	stage_lift(c);
	stage_wait(c, 50 * NSEC_SEC);
	stage_expect(c, blocks_on(other, ino) == before, "P8: the copies go");
	stage_expect(c, stage_call(a, VOL_CREATE, FILE_ROOT, "aged-0") == 0, "the end has a name to remove");
	aged_end(image);
	stage_end(c);
}

/* Drains it while the file is written; then it is gone, and so is site 3. */
static void drain_in_use(struct cluster *c, struct node *leader, struct client *a, server_id_t leaves)
{
	stage_expect(c, leader && hint_drain(leader->hint, leaves, true) == STATUS_OK, "it can be drained");
	node_after(leader);
	for (unsigned n = 0; n < 100 && (n < 4 || mover_left(c)) && !c->w.failed; n++) {
		stage_expect(c, stage_write(a, FILE, n % 32, 1, true) == 0, "writing goes on");
		stage_wait(c, AGAIN);
	}
	stage_expect(c, mover_left(c) == 0, "all files have left it");
	stage_wait(c, 12 * NSEC_SEC);
	if (cluster_find(c, leaves)->alive)
		stage_crash(c, leaves, true);
	stage_crash(c, cluster_core_id(3, 0), true);
	stage_crash(c, cluster_core_id(3, 1), true);
	stage_expect(c, stage_read(a, FILE, 0, 32) == 0, "A reads everything");
	stage_expect(c, stage_write(a, FILE, 0, 2, true) == 0, "and writes");
	stage_end(c);
}

/* A core server is drained while its files are written. What it has goes to the other one of its site; then
 * a site is lost, and it is gone itself. */
void scenario_a4_drain(struct cluster *c)
{
	server_id_t leaves = cluster_core_id(2, 1);
	struct node *leader;
	struct client *a;

	stage_start(c);
	leader = stage_leader(c);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, FILE) == 0 && stage_write(a, FILE, 0, 32, true) == 0, "first write");
	drain_in_use(c, leader, a, leaves);
}

/* A core server is drained that is dead. What was written since lacks a replica until its file has left. */
void scenario_a4_drain_dead(struct cluster *c)
{
	struct node *leader;
	struct client *a;
	server_id_t dead;

	stage_start(c);
	leader = stage_leader(c);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, FILE) == 0 && stage_write(a, FILE, 0, 32, true) == 0, "first write");
	dead = stage_replica(c, FILE, 0, 2);
	stage_crash(c, dead, true);
	stage_expect(c, stage_write(a, FILE, 0, 32, true) == 0, "a write that it misses");
	stage_wait(c, 3 * NSEC_SEC);
	drain_in_use(c, leader, a, dead);
}

void shape_drained_today(struct shape *s)
{
	shape_drained(s);
	s->old_programs = s->upgrade = s->previous = false;
}

/* The same while another site has an earlier change of the map pending. That step cannot be taken first, since
 * it waits for the dead replica's repair. */
void scenario_a4_drain_behind(struct cluster *c)
{
	struct node *leader;
	struct client *a;
	server_id_t dead;

	stage_start(c);
	leader = stage_leader(c);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, FILE) == 0 && stage_write(a, FILE, 0, 32, true) == 0, "first write");
	dead = stage_replica(c, FILE, 0, 2);
	stage_crash(c, dead, true);
	stage_expect(c, stage_write(a, FILE, 0, 32, true) == 0, "a write that it misses");
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, leader && hint_drain(leader->hint, stage_replica(c, FILE, 0, 1), true) == STATUS_OK,
	             "a server of another site is drained");
	node_after(leader);
	stage_wait(c, AGAIN);
	drain_in_use(c, leader, a, dead);
}

/* Files without a name stay where they are, and the server is needed for them. One that gets a name after the
 * others have left goes as well. */
void scenario_a4_nameless(struct cluster *c)
{
	struct node *leader;
	struct client *a;
	uint32_t file;
	bool pardoned;

	stage_start(c);
	leader = stage_leader(c);
	a = stage_client(c, 1);
	file = c->hist.files;
	stage_expect(c, stage_make_nameless(a) == 0, "make");
	stage_expect(c, stage_write(a, file, 0, 32, true) == 0, "write");
	stage_expect(c, leader && hint_drain(leader->hint, cluster_core_id(2, 1), true) == STATUS_OK, "drain");
	node_after(leader);
	for (unsigned n = 0; n < 100 && (n < 4 || mover_left(c)) && !c->w.failed; n++)
		stage_wait(c, AGAIN);
	stage_wait(c, 12 * NSEC_SEC);
	leader = stage_leader(c);
	stage_expect(c,
	             leader && hint_forget(leader->hint, cluster_core_id(2, 1), &pardoned) == STATUS_NOT_EMPTY,
	             "P1: the server does not count as empty");
	stage_expect(c, stage_link(a, file) == 0, "it gets a name");
	stage_expect(c, mover_left(c) != 0, "and has to leave");
	stage_end(c);
}

/* A block of the file that lies on `id`, or, if not `on`, on another server of that site; BLOCKS: none does. */
static uint32_t block_of(struct cluster *c, uint32_t file, server_id_t id, uint16_t site, bool on)
{
	uint32_t block = 0;

	while (block < BLOCKS && (stage_replica(c, file, block, site) == id) != on)
		block++;
	return block;
}

/* A core server is drained while the other one of its site has a new disk, which the file's holder does not
 * know of. What comes to that disk makes it no replica of the blocks that it lost. */
void scenario_a4_new_disk(struct cluster *c)
{
	server_id_t stays = cluster_core_id(2, 0), leaves = cluster_core_id(2, 1);
	uint32_t file = 0, lost = BLOCKS, comes = BLOCKS;
	struct stage_rule *begun, *closed;
	struct node *leader;
	struct client *a, *b;
	uint64_t map;

	a = stage_start_at(c, 1);
	b = stage_client(c, 3);
	for (; file < 10 && (lost == BLOCKS || comes == BLOCKS); file++) { /* numbers of one digit */
		if (file == c->hist.files)
			stage_expect(c, stage_make(a) == 0 && stage_close(a, file) == 0, "make");
		if (c->hist.file[file].unit_bytes != PAGE_BYTES)
			continue;
		lost = block_of(c, file, stays, 2, true);
		comes = block_of(c, file, stays, 2, false);
	}
	stage_expect(c, lost < BLOCKS && comes < BLOCKS, "both servers have some of a file");
	file--;
	stage_expect(c, stage_open(a, file) == 0 && stage_open(b, file) == 0, "open");
	stage_expect(c, stage_write(a, file, lost * BLOCK_UNITS, 4, true) == 0, "first write");
	stage_expect(c, stage_read(b, file, 0, 1) == 0, "B reads: the lease is given back");
	stage_expect(c, stage_write(a, file, comes * BLOCK_UNITS, 1, true) == 0, "A has it again");
	stage_wait(c, 300 * NSEC_MSEC);
	leader = stage_leader(c);
	stage_drop(c, MSG_TYPE_q_repair, 0, 0);
	stage_expect(c, leader && hint_drain(leader->hint, leaves, true) == STATUS_OK, "it can be drained");
	node_after(leader);
	stage_wait(c, 300 * NSEC_MSEC);
	map = catalog_map(hint_catalog(leader->hint))->version;
	begun = stage_drop(c, MSG_TYPE_seal, a->n->id, stays);
	(void)vol_move(a->n->volume, c->hist.file[file].ino, 2, 2, map);
	node_after(a->n);
	stage_expect(c, stage_await_hit(c, begun, 200, 100 * NSEC_MSEC), "A begins to move the file");
	stage_replace_disk(c, stays);
	stage_wait(c, 3 * NSEC_SEC);
	begun->times = 0;
	closed = stage_delay(c, MSG_TYPE_close_reply, stays, a->n->id, 0);
	stage_expect(c, stage_await_hit(c, closed, 200, 100 * NSEC_MSEC),
	             "the new disk is told that it is whole");
	stage_lift(c);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_read(b, file, lost * BLOCK_UNITS, BLOCK_UNITS) == 0, "B reads what it lost");
	stage_end(c);
}

/* A virtual machine goes on in another site: its file's home follows, though nobody lets go of it. */
void scenario_follow_writer(struct cluster *c)
{
	struct catalog_inode i;
	struct story s;
	bool home = false;

	begin(c, &s);
	for (unsigned n = 0; n < 60 && !home && !c->w.failed; n++) {
		stage_expect(c, stage_write(s.b, FILE, n % 32, 1, n % 4 == 0) == 0, "B writes");
		stage_wait(c, 100 * NSEC_MSEC);
		home = stage_inode(c, FILE, &i) && i.fields.site0 == s.new;
	}
	stage_expect(c, home, "the home follows the writer");
	for (unsigned n = 0; n < 40 && !whole(c) && !c->w.failed; n++) {
		stage_expect(c, stage_write(s.b, FILE, n % 32, 1, true) == 0, "B goes on");
		stage_wait(c, 200 * NSEC_MSEC);
	}
	stage_expect(c, whole(c), "it is filled while it is written");
	stage_crash(c, cluster_core_id(s.kept[0], 0), true);
	stage_expect(c, stage_read(s.b, FILE, 0, 32) == 0, "B reads everything");
	stage_end(c);
}

void shape_follow_full(struct shape *s)
{
	shape_follow_writer(s);
	s->disk_left = 160u << 10; /* less than the file can have */
	s->full_sites = UINT32_MAX;
}

/* A move fails, and nobody asks for the file afterwards. The target keeps its part until that epoch ends. */
void scenario_move_given_up(struct cluster *c)
{
	struct store_file left;
	struct node *target;
	uint16_t old, new;
	struct client *a;

	stage_start(c);
	old = c->hist.file[FILE].site[0];
	new = mover_spare(c, FILE);
	for (uint16_t s = 1; s <= c->shape.sites; s++)
		if (s != new)
			core_unfill(stage_core(c, s, 0));
	target = stage_core(c, new, 0);
	a = stage_client(c, old);
	stage_expect(c, stage_open(a, FILE) == 0, "open");
	for (unsigned n = 0; n < BLOCKS; n++)
		stage_expect(c, stage_write(a, FILE, n * BLOCK_UNITS, BLOCK_UNITS, true) == 0, "write");
	stage_expect(c, vol_move(a->n->volume, c->hist.file[FILE].ino, old, new, 0), "the holder moves it");
	node_after(a->n);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, !lives_in(c, new) && store_get_file(target->store, c->hist.file[FILE].ino, &left),
	             "it fails, and the target knows the file");
	stage_wait(c, 30 * NSEC_SEC);
	stage_expect(c, !store_get_file(target->store, c->hist.file[FILE].ino, &left),
	             "P8: what a failed move has left goes");
	stage_end(c);
}

/* Of the three replicas two have space, and the writer's site has none. No replica moves there until it has
 * space, whoever asks. */
void scenario_follow_full(struct cluster *c)
{
	const uint16_t *site = c->hist.file[FILE].site;
	uint16_t old, new;
	struct client *b;

	stage_start(c);
	old = site[0];
	new = mover_spare(c, FILE);
	core_unfill(stage_core(c, old, 0));
	core_unfill(stage_core(c, site[1], 0));
	b = stage_client(c, new);
	stage_expect(c, stage_open(b, FILE) == 0, "open");
	for (unsigned n = 0; n < 12 && !c->w.failed; n++) {
		stage_expect(c, stage_write(b, FILE, n % 4, 1, true) == 0, "P8: two replicas have space");
		stage_wait(c, 500 * NSEC_MSEC);
	}
	stage_expect(c, !lives_in(c, new), "the home does not follow to a full disk");
	/* So far the file would fit there, if that space were not promised to the writer. */
	core_unfill(stage_core(c, site[2], 0));
	for (unsigned n = 0; n < BLOCKS; n++)
		stage_expect(c, stage_write(b, FILE, n * BLOCK_UNITS, BLOCK_UNITS, true) == 0, "write");
	stage_expect(c, !move(c, old, new), "P8: nor does an operator move it there");
	for (uint16_t s = 1; s <= c->shape.sites; s++)
		core_unfill(stage_core(c, s, 0));
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, move(c, old, new), "it moves when there is space");
	stage_expect(c, stage_write(b, FILE, 0, 16, true) == 0, "a write when there is space again");
	stage_end(c);
}
