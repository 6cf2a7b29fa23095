/* Core servers are added: files go there when it is time, and what they left behind is deleted; trap A4
 * again. */

#include "access-server/volume/volume.h"
#include "core-server/store/store.h"
#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/faults/faults_internal.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/scenarios/scenarios.h"

#define FILE 1u
#define BLOCKS 3u
#define BLOCK_UNITS 16u
#define AGAIN (300 * NSEC_MSEC)
#define TWO_WALKS (25 * NSEC_SEC) /* over all files of a core server */

void shape_grown(struct shape *s)
{
	shape_drained(s);
	s->added = true;
	s->rebalance_after = 0; /* as always: nobody waits for that here */
}

static bool mapped(struct cluster *c, server_id_t id)
{
	struct catalog *now = stage_catalog(c);

	return now && map_find_server(catalog_map(now), id);
}

server_id_t grown_add(struct cluster *c, unsigned site)
{
	struct node *n = stage_core(c, site, 1);

	n->later = false;
	node_start(n);
	for (unsigned i = 0; i < 20 && !mapped(c, n->id); i++)
		stage_wait(c, AGAIN);
	stage_expect(c, mapped(c, n->id), "the core server is in the map");
	return n->id;
}

static void rebalance(struct cluster *c, bool start)
{
	struct node *leader = stage_leader(c);

	stage_expect(c, leader && hint_rebalance(leader->hint, start) == STATUS_OK, "the operator is heard");
	if (leader)
		node_after(leader);
}

static void wait_moved(struct cluster *c, unsigned tries)
{
	for (unsigned n = 0; n < tries && mover_left(c) && !c->w.failed; n++)
		stage_wait(c, AGAIN);
	stage_expect(c, mover_left(c) == 0, "all files go where they belong");
}

void grown_fill(struct cluster *c)
{
	rebalance(c, true);
	stage_wait(c, AGAIN);
	wait_moved(c, 100);
}

/* All blocks of the files with pages for units. */
static void write_all(struct cluster *c, struct client *cl)
{
	for (uint32_t file = 0; file < c->hist.files; file++)
		if (c->hist.file[file].unit_bytes == PAGE_BYTES)
			stage_expect(c, stage_open(cl, file) == 0 &&
			             stage_write(cl, file, 0, BLOCKS * BLOCK_UNITS, true) == 0, "first write");
}

/* A written block that belongs on `id` by the newest map, and is there, or not. */
static bool find_block(struct cluster *c, server_id_t id, unsigned site, bool there, uint32_t *file,
                       uint32_t *block)
{
	struct store *store = cluster_find(c, id)->store;
	struct store_block at;

	for (*file = 0; *file < c->hist.files; ++*file)
		for (*block = 0; *block < BLOCKS && c->hist.file[*file].unit_bytes == PAGE_BYTES; ++*block)
			if (stage_replica(c, *file, *block, site) == id &&
			    store_get_block(store, c->hist.file[*file].ino, *block, &at) == there)
				return true;
	return false;
}

/* A core server comes to each site. Nothing moves before the operator says so, or after he says stop; then each
 * gets its share, while a file is written, and a site may be lost. */
void scenario_a4_grown(struct cluster *c)
{
	server_id_t new[3];
	uint32_t file, block;
	struct client *a = stage_start_at(c, 1);

	write_all(c, a);
	for (unsigned site = 1; site <= 3; site++)
		new[site - 1] = grown_add(c, site);
	stage_wait(c, 6 * NSEC_SEC);
	for (unsigned k = 0; k < 3; k++)
		stage_expect(c, !find_block(c, new[k], k + 1, true, &file, &block),
		             "nothing goes there unasked");
	stage_expect(c, mover_left(c) != 0, "there is something to move");
	rebalance(c, true);
	for (unsigned n = 0; n < 100 && mover_left(c) && !c->w.failed; n++) {
		stage_expect(c, stage_write(a, FILE, n % 32, 1, true) == 0, "writing goes on");
		stage_wait(c, AGAIN);
	}
	wait_moved(c, 1);
	stage_wait(c, TWO_WALKS);
	for (unsigned k = 0; k < 3; k++)
		stage_expect(c, !find_block(c, new[k], k + 1, false, &file, &block), "each has its share");
	stage_crash(c, cluster_core_id(3, 0), true);
	stage_crash(c, cluster_core_id(3, 1), true);
	stage_expect(c, stage_read(a, FILE, 0, 32) == 0, "A reads everything");
	stage_expect(c, stage_write(a, FILE, 0, 2, true) == 0, "and writes");
	stage_end(c);
}

/* Blocks go to a core server that was added, and come back as it is drained. What the old one still has of
 * them is good, and counts again. Between that it was told that it may go, and knew where it lies a moment
 * too late. */
void scenario_a4_counted(struct cluster *c)
{
	server_id_t old = cluster_core_id(2, 0), new;
	struct stage_rule *asked;
	uint32_t file, block;
	struct client *a = stage_start_at(c, 1);

	write_all(c, a);
	new = grown_add(c, 2);
	stage_expect(c, find_block(c, new, 2, false, &file, &block), "a block belongs on the new one");
	asked = stage_delay(c, MSG_TYPE_q_map, old, 0, 0);
	stage_delay(c, MSG_TYPE_r_bytes, 0, old, 8 * NSEC_SEC);
	rebalance(c, true);
	wait_moved(c, 60);
	stage_await_hit(c, asked, 150, AGAIN);
	stage_expect(c, asked->hits > 0, "the old one wants to know what may go");
	stage_drain(c, new);
	stage_wait(c, AGAIN);
	wait_moved(c, 20);
	stage_wait(c, 10 * NSEC_SEC);
	stage_crash(c, cluster_core_id(1, 0), true);
	stage_expect(c, stage_read(a, file, block * BLOCK_UNITS, BLOCK_UNITS) == 0, "A reads the block");
	stage_end(c);
}

void shape_grown_moved(struct shape *s)
{
	shape_grown(s);
	s->sites = 4;
}

/* A replica moved to another site, and is spread there over a core server that was added. That one counts when
 * the file is recovered with one server less. */
void scenario_a4_grown_moved(struct cluster *c)
{
	uint16_t old, kept, spare;
	struct client *a, *b;

	stage_start(c);
	old = c->hist.file[FILE].site[0];
	kept = c->hist.file[FILE].site[1];
	spare = mover_spare(c, FILE);
	a = stage_client(c, kept);
	b = stage_client(c, spare);
	write_all(c, a);
	stage_drain(c, cluster_core_id(old, 0));
	stage_wait(c, AGAIN);
	wait_moved(c, 60);
	grown_add(c, spare);
	rebalance(c, true);
	wait_moved(c, 60);
	stage_expect(c, stage_write(a, FILE, 0, 1, true) == 0, "A writes");
	stage_crash(c, a->n->id, false);
	stage_crash(c, cluster_core_id(kept, 0), true);
	stage_expect(c, stage_open(b, FILE) == 0 && stage_read(b, FILE, 0, BLOCKS * BLOCK_UNITS) == 0,
	             "B reads everything");
	stage_end(c);
}

/* A core server comes to each of two sites and dies before it hears that it is registered. What was made for
 * it meanwhile it never had, and lacks nothing of: no disk was lost with which anybody served. */
void scenario_a8_unregistered(struct cluster *c)
{
	server_id_t new[2];
	struct client *a, *b;
	uint32_t file;

	a = stage_start_at(c, 1);
	b = stage_client(c, 3);
	file = c->hist.files;
	for (unsigned i = 0; i < 2; i++) {
		stage_drop(c, MSG_TYPE_r_session, 0, cluster_core_id(i + 1, 1));
		new[i] = grown_add(c, i + 1);
	}
	stage_expect(c, stage_make(a) == 0, "a file is made");
	for (unsigned i = 0; i < 2; i++)
		stage_crash(c, new[i], false);
	stage_lift(c);
	for (unsigned i = 0; i < 2; i++)
		stage_restart(c, new[i]);
	stage_crash(c, a->n->id, false);
	stage_expect(c, stage_open(b, file) == 0 && stage_write(b, file, 0, BLOCKS * BLOCK_UNITS, true) == 0,
	             "B goes on with it");
	rebalance(c, true); /* the end waits for it */
	stage_end(c);
}

/* A replica was to go to another site by the newest map, and who moved it died. It can still go there by the
 * map that places the file, as when it follows its writer. */
void scenario_a4_again(struct cluster *c)
{
	struct client *a;
	uint16_t from, to;
	uint64_t map;

	a = stage_start_at(c, 1);
	write_all(c, a);
	from = c->hist.file[FILE].site[2];
	to = mover_spare(c, FILE);
	(void)grown_add(c, to);
	map = catalog_map(stage_catalog(c))->version;
	stage_drop(c, MSG_TYPE_close, 0, cluster_core_id(to, 0));
	stage_drop(c, MSG_TYPE_close, 0, cluster_core_id(to, 1));
	stage_expect(c, vol_move(a->n->volume, c->hist.file[FILE].ino, from, to, map), "A begins to move it");
	node_after(a->n);
	stage_wait(c, NSEC_SEC);
	stage_lift(c);
	stage_reboot(c, a->n->id, false);
	stage_wait(c, 3 * NSEC_SEC);
	for (unsigned n = 0; n < 40 && mover_spare(c, FILE) == to && !c->w.failed; n++) {
		mover_ask(c, FILE, from, to);
		stage_wait(c, AGAIN);
		(void)mover_look(c);
	}
	stage_expect(c, mover_spare(c, FILE) != to, "it goes there");
	rebalance(c, true); /* the end waits for it */
	stage_end(c);
}

/* A disk goes back to when it was new, and nobody needs what the session of its dead process has: it counts as
 * another one, and serves again. */
void scenario_a8_newborn(struct cluster *c)
{
	struct node *core;

	stage_start(c);
	core = stage_core(c, 3, 1);
	stage_drop(c, MSG_TYPE_r_session, 0, core->id);
	(void)grown_add(c, 3);
	node_remember(core);
	stage_lift(c);
	stage_wait(c, 3 * NSEC_SEC);
	stage_reboot(c, core->id, false);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, session_valid(core->session), "its second process serves");
	stage_crash(c, core->id, true);
	node_restore(core);
	stage_restart(c, core->id);
	stage_wait(c, 12 * NSEC_SEC);
	stage_expect(c, session_valid(core->session), "and so does the third");
	rebalance(c, true); /* the end waits for it */
	stage_end(c);
}

void shape_new(struct shape *s)
{
	shape_two_cores(s);
	s->rebalance_after = NSEC_SEC; /* a core server may come right behind the first file */
}

static void comes(struct faults *f, unsigned site, unsigned core)
{
	struct node *n = cluster_find(f->c, cluster_core_id(site, core));

	n->later = false;
	node_start(n);
}

/* A new cluster is used while the core servers of one site are still being started. A file keeps the sites that
 * it is made with: with two replicas in one of them it would wait whenever that one is away. */
void scenario_p6_first(struct cluster *c)
{
	struct faults f = {.c = c};
	struct client *a;

	for (unsigned i = 0; i < 2; i++) {
		stage_core(c, 3, i)->later = true;
		faults_later(&f, 3 * NSEC_SEC, comes, 3, i);
	}
	stage_start(c);
	stage_wait(c, 3 * NSEC_SEC);
	a = stage_client(c, 3);
	stage_expect(c, stage_open(a, FILE) == 0, "open");
	for (unsigned site = 1; site <= 2; site++) {
		for (unsigned i = 0; i < 2; i++)
			stage_crash(c, cluster_core_id(site, i), true);
		stage_expect(c, stage_write(a, FILE, 0, 4, true) == 0, "P6: a write while one site is away");
		for (unsigned i = 0; i < 2; i++)
			stage_restart(c, cluster_core_id(site, i));
		stage_wait(c, 5 * NSEC_SEC);
	}
	stage_end(c);
}

void shape_late_site(struct shape *s)
{
	shape_new(s);
	s->cores_per_site = 1;
}

/* The third core server starts long after the election. The first files are made meanwhile. */
void scenario_late_site(struct cluster *c)
{
	struct node *late = stage_core(c, 3, 0);
	struct client *maker;

	late->later = true;
	cluster_start(c);
	stage_wait(c, 15 * NSEC_SEC);
	maker = client_new(c, stage_access(c, 1), CLIENT_MAKER);
	c->calm = true;
	client_wake(maker, 0);
	stage_wait(c, 30 * NSEC_SEC);
	stage_expect(c, maker->busy == c->shape.old_programs,
	             "the first create waits only at a level that needs three core servers");
	late->later = false;
	node_start(late);
	stage_wait(c, 10 * NSEC_SEC);
	stage_expect(c, maker->finished, "the files are made");
	stage_end(c);
}

/* A disk takes nothing more, as if it were full, while a guest writes. Another disk in its site is the remedy,
 * so the blocks that are stale there must not hold the move up. */
void scenario_a4_grown_stale(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);

	write_all(c, a);
	stage_drop(c, MSG_TYPE_write, 0, cluster_core_id(3, 0));
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(3, 0));
	write_all(c, a);
	stage_wait(c, 5 * NSEC_SEC);
	(void)grown_add(c, 3);
	grown_fill(c);
	stage_lift(c);
	stage_end(c);
}
