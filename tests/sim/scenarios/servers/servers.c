/* Traps A8 and A10 to A13: disks without memory, sessions, sites, syncs; and P6. */

#include "tests/sim/scenarios/scenarios.h"

#include "common/base/iobuf_shared.h"
#include "hint-server/catalog/catalog.h"
#include "tests/sim/run.h"

/* Flushed on sites 1 and 2, site 3 is behind; the disk of site 1 is replaced, site 2 is cut off.
 * An empty disk and a late one are no majority. */
static void a8(struct cluster *c, bool rollback)
{
	struct node *core = stage_core(c, 1, 0);
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_wait(c, 300 * NSEC_MSEC);
	node_remember(core);
	stage_pass_by(c, 1, 3);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "second write");
	stage_wait(c, 500 * NSEC_MSEC); /* its heartbeats tell how far the journal is */
	stage_crash(c, cluster_access_id(1), true);
	stage_crash(c, core->id, true);
	if (rollback)
		node_restore(core);
	else
		node_wipe(core);
	for (unsigned i = 0; i < c->nodes; i++) { /* not the votes of the site */
		if (c->node[i].index != stage_core(c, 2, 0)->index)
			stage_cut(c, cluster_core_id(2, 0), c->node[i].id, true);
	}
	stage_lift(c);
	stage_restart(c, core->id);
	stage_begin_read(b, 1, 0, 1);
	stage_finish(b, 12 * NSEC_SEC);
	stage_end(c);
}

void scenario_a8_blank(struct cluster *c)
{
	a8(c, false);
}

void scenario_a8_rollback(struct cluster *c)
{
	a8(c, true);
}

/* Site 3 has a new disk, which is filled under a lease that was no recovery. Then it misses a flushed write:
 * what it was filled with does not outrank that when the writer dies. */
void scenario_a8_refilled(struct cluster *c)
{
	struct node *core = stage_core(c, 3, 0);
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 16, true) == 0, "first write");
	stage_expect(c, stage_read(b, 1, 0, 16) == 0, "B reads: the lease is given back");
	stage_replace_disk(c, core->id);
	stage_wait(c, 8 * NSEC_SEC);
	stage_cut(c, cluster_access_id(1), core->id, true);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "second write");
	stage_lose_site(c, 1);
	stage_cut(c, cluster_access_id(1), core->id, false);
	stage_expect(c, stage_read(b, 1, 0, 16) == 0, "B takes the file over");
	stage_end(c);
}

/* A write is flushed by site 1 and a disk in site 2 that has been replaced since, and site 3 lags. If the new
 * disk counted without the block, it would form a quorum with site 3 when the writer dies. */
void scenario_a8_exposed(struct cluster *c)
{
	struct node *core = stage_core(c, 2, 0);
	struct stage_rule *to_home, *to_new;
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_wait(c, 6 * NSEC_SEC); /* until its times are recorded */
	to_home = stage_drop(c, MSG_TYPE_write, 0, cluster_core_id(1, 0));
	stage_drop(c, MSG_TYPE_write, 0, cluster_core_id(3, 0));
	stage_drop(c, MSG_TYPE_q_repair, 0, 0); /* A keeps the file */
	stage_begin_write(a, 1, 0, 1, true);
	stage_wait(c, 100 * NSEC_MSEC);
	stage_crash(c, core->id, true);
	node_wipe(core);
	to_new = stage_drop(c, MSG_TYPE_write, 0, core->id);
	stage_drop(c, MSG_TYPE_install, 0, core->id);
	stage_restart(c, core->id);
	stage_wait(c, 3 * NSEC_SEC);
	to_home->times = 0;
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0, "second write");
	to_new->times = 0;
	stage_begin_write(a, 1, 16, 1, true); /* so A learns of the new disk */
	stage_wait(c, 3 * NSEC_SEC);
	stage_lose_site(c, 1);
	stage_lift(c);
	stage_begin_read(b, 1, 0, 1);
	stage_wait(c, 8 * NSEC_SEC);
	stage_restart(c, cluster_core_id(1, 0));
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "B takes the file over");
	stage_end(c);
}

/* The only access server holds a file and does not write it, so only the leader can tell it of a new disk. */
void scenario_a8_only_holder(struct cluster *c)
{
	struct node *core = stage_core(c, 3, 0);
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 16, true) == 0, "write");
	stage_crash(c, cluster_access_id(2), true);
	stage_crash(c, cluster_access_id(3), true);
	stage_wait(c, NSEC_SEC);
	stage_replace_disk(c, core->id);
	stage_wait(c, 15 * NSEC_SEC);
	stage_crash(c, cluster_core_id(1, 0), true);
	stage_crash(c, cluster_core_id(2, 0), true);
	stage_expect(c, stage_read(a, 1, 0, 16) == 0, "the new disk has the file");
	stage_end(c);
}

/* The file is deleted after it was marked for the new disk, and before its holder has heard of that. */
void scenario_a8_deleted(struct cluster *c)
{
	struct client *a = stage_start_written(c, 16);

	stage_drop(c, MSG_TYPE_q_repair, 0, 0);
	stage_replace_disk(c, cluster_core_id(3, 0));
	stage_wait(c, 5 * NSEC_SEC);
	c->hist.file[1].gone = true;
	stage_expect(c, stage_unlink_file(a, 1) == 0 && stage_lags(c, 1), "it is deleted, and marked");
	stage_lift(c);
	stage_wait(c, 15 * NSEC_SEC);
	stage_expect(c, !stage_lags(c, 1), "A8: a deleted file that is open regains its copy");
	stage_expect(c, stage_read(a, 1, 0, 16) == 0 && stage_close(a, 1) == 0, "and is read");
	stage_end(c);
}

/* Site 3 acknowledges a write of which its heartbeats tell nobody, the lease is given back, and its disk
 * goes back to what heartbeats had told: nobody may read there. */
void scenario_a8_unheard(struct cluster *c)
{
	struct node *core = stage_core(c, 3, 0);
	struct client *a, *b, *d;

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	d = stage_client(c, 3);
	stage_expect(c, stage_open(a, 1) == 0 && stage_open(b, 1) == 0 && stage_open(d, 1) == 0, "open");
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_wait(c, 600 * NSEC_MSEC);
	node_remember(core);
	stage_cut_hints(c, core->id, true);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "second write");
	stage_wait(c, 100 * NSEC_MSEC);
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "B reads");
	stage_crash(c, core->id, true);
	node_restore(core);
	stage_cut_hints(c, core->id, false);
	stage_restart(c, core->id);
	stage_wait(c, NSEC_SEC);
	for (unsigned i = 0; i < 10; i++) {
		stage_expect(c, stage_read(d, 1, 0, 1) == 0, "read in site 3");
		stage_wait(c, 100 * NSEC_MSEC);
	}
	stage_end(c);
}

/* The same, but the writer keeps the file, as a hypervisor does for months. The disk is found out and filled
 * again. */
void scenario_a8_held(struct cluster *c)
{
	struct node *core = stage_core(c, 3, 0);
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_wait(c, 6 * NSEC_SEC); /* until its times are recorded */
	node_remember(core);
	stage_cut_hints(c, core->id, true);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "second write");
	stage_wait(c, 100 * NSEC_MSEC);
	stage_crash(c, core->id, true);
	node_restore(core);
	stage_cut_hints(c, core->id, false);
	stage_restart(c, core->id);
	stage_wait(c, 15 * NSEC_SEC);
	stage_crash(c, cluster_core_id(1, 0), true);
	stage_crash(c, cluster_core_id(2, 0), true);
	stage_expect(c, stage_read(a, 1, 0, 1) == 0, "site 3 has the second write");
	stage_end(c);
}

/* Site 3 loses the last write as its disk goes back to an old image. A store that has opened an idle journal
 * ends it with an empty record: when it can register, its journal is as long as it was. Still nobody may read
 * there. */
void scenario_a8_caught_up(struct cluster *c)
{
	const struct sim_disk_faults slow = {.sync_ns = 450 * NSEC_MSEC};
	struct node *core = stage_core(c, 3, 0);
	struct client *a, *d;

	stage_begin(c, 1, &a, 3, &d);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_write(a, 1, 0, 1, false) == 0, "second write");
	stage_wait(c, 50 * NSEC_MSEC);
	node_remember(core);
	sim_disk_set_faults(core->disk, &slow);
	stage_expect(c, stage_write(a, 1, 0, 1, false) == 0, "third write");
	stage_wait(c, 800 * NSEC_MSEC); /* its heartbeat tells of it, the next record is on its way */
	stage_crash(c, core->id, true);
	sim_disk_set_faults(core->disk, &(struct sim_disk_faults){0});
	node_restore(core);
	stage_cut_hints(c, core->id, true);
	stage_restart(c, core->id);
	stage_wait(c, 2 * NSEC_SEC);
	stage_cut_hints(c, core->id, false);
	stage_wait(c, 2 * NSEC_SEC);
	for (unsigned i = 0; i < 10; i++) {
		stage_expect(c, stage_read(d, 1, 0, 1) == 0, "read in site 3");
		stage_wait(c, 100 * NSEC_MSEC);
	}
	stage_end(c);
}

/* The clock of the reader runs far too slow, so it believes in its lease; its nearest core server is
 * cut off from the catalog, and knows that it may not answer. */
void scenario_a10_fenced_reads(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_read(b, 1, 0, 1) == 0, "read");
	node_set_clock_rate(b->n, -950000);
	simnet_cut_site(&c->net, 3, true);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "write without site 3");
	stage_wait(c, 3 * NSEC_SEC);
	stage_begin_read(b, 1, 0, 1);
	stage_finish(b, 3 * NSEC_SEC);
	stage_end(c);
}

/* A reader sleeps (SIGSTOP) while its nearest replica falls behind: the first thing it does when it
 * wakes is to read. */
void scenario_a10_paused(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_read(b, 1, 0, 1) == 0, "read");
	node_pause(b->n, c->w.now + 4 * NSEC_SEC);
	stage_cut_hints(c, b->n->id, true); /* no word of theirs is waiting for it */
	stage_pass_by(c, 1, 3);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "write while C sleeps");
	stage_wait(c, 4 * NSEC_SEC - 1 - (c->w.now % NSEC_SEC));
	node_resume(b->n);
	stage_begin_read(b, 1, 0, 1);
	stage_finish(b, 5 * NSEC_SEC);
	stage_end(c);
}

void shape_two_sites(struct shape *s)
{
	shape_three_sites(s);
	s->sites = 2;
	s->cores_per_site = 2;
}

/* A file with two replicas in site 1, and a block of it with the only other one on `server` in site 2. Without
 * the server that has the attributes recovery could not begin at all: that is another. */
struct lone {
	uint32_t file, block;
	server_id_t server;
};

static struct lone lone_find(struct cluster *c)
{
	struct lone l = {0};
	server_id_t attr = 0;

	for (; l.file < c->hist.files; l.file++) {
		if (c->hist.file[l.file].unit_bytes != PAGE_BYTES)
			continue;
		attr = stage_replica(c, l.file, BLOCK_ATTR, 2);
		for (l.block = 0; l.block < 2 && stage_replica(c, l.file, l.block, 2) == attr;)
			l.block++;
		l.server = stage_replica(c, l.file, l.block, 2);
		if (l.server != attr)
			break;
	}
	stage_expect(c, l.server != attr && c->hist.file[l.file].site[0] == 1, "site 1 has two replicas");
	return l;
}

/* The writer dies while the only replica of a block in the other site is away. The two in one site tell nothing
 * of it: it waits, and is no hole. */
void scenario_a12_lone(struct cluster *c)
{
	struct client *a, *b;
	struct lone l;

	stage_begin(c, 1, &a, 2, &b);
	l = lone_find(c);
	stage_expect(c, stage_open(a, l.file) == 0 && stage_open(b, l.file) == 0, "open");
	stage_expect(c, stage_write(a, l.file, 16 * l.block, 16, true) == 0, "a write");
	stage_crash(c, l.server, true);
	stage_crash(c, cluster_access_id(1), true);
	stage_begin_read(b, l.file, 16 * l.block, 16);
	(void)stage_finish(b, 8 * NSEC_SEC);
	stage_restart(c, l.server);
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "B reads once it is back");
	stage_end(c);
}

static uint32_t lone_other(struct cluster *c, struct lone l)
{
	uint32_t block = 0;

	while (stage_replica(c, l.file, block, 2) == l.server)
		block++;
	return block;
}

/* Recovery serves the other blocks while one waits. */
void shape_two_sites_partial(struct shape *s)
{
	shape_two_sites(s);
	s->exceptions_max = 0;
}

/* The same, and B's kernel has other pages of the file. It cannot drop them while the read that waits holds one
 * locked: neither does A wait for that, who wants what can be read, nor the recovery that B's read needs. */
void scenario_p6_page(struct cluster *c)
{
	struct client *a, *b, *d;
	struct lone l;
	uint32_t other;

	stage_begin(c, 1, &a, 2, &b);
	l = lone_find(c);
	d = stage_client(c, 2);
	other = lone_other(c, l);
	stage_expect(c, stage_open(a, l.file) == 0 && stage_open(b, l.file) == 0 && stage_open(d, l.file) == 0,
	             "open");
	stage_expect(c, stage_write(a, l.file, 16 * l.block, 16, true) == 0 &&
	             stage_write(a, l.file, 16 * other, 16, true) == 0, "two writes");
	stage_crash(c, l.server, true);
	stage_crash(c, cluster_access_id(1), true);
	stage_begin_read(b, l.file, 16 * l.block, 16);
	stage_expect(c, stage_read(d, l.file, 16 * other, 16) == 0, "the other block is read");
	c->shape.clients = 0; /* each further user would cost A a recovery */
	stage_restart(c, cluster_access_id(1));
	stage_wait(c, NSEC_SEC);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, l.file) == 0, "open again");
	stage_begin_write(a, l.file, 16 * other, 1, true);
	stage_expect(c, stage_finish(a, 3 * NSEC_SEC) == 0, "P6: A writes");
	stage_expect(c, stage_read(d, l.file, 16 * other, 16) == 0 && b->busy, "B takes it back, and waits");
	stage_restart(c, l.server);
	stage_expect(c, stage_finish(b, 5 * NSEC_SEC) == 0, "P6: B reads once the server is back");
	stage_end(c);
}

/* The volume keeps the caller's buffer for so short a write. The history does not know of it. */
void write_and_damage(struct client *cl, uint32_t file, uint32_t unit, uint32_t len)
{
	struct iobuf *buf = iobuf_new_shared_reserve(PAGE_BYTES);

	memset(buf->data, 0, PAGE_BYTES);
	cl->req = (struct vol_req){.op = VOL_WRITE, .ino = cl->c->hist.file[file].ino,
	                           .handle = cl->handle[file], .off = (uint64_t)unit * PAGE_BYTES,
	                           .len = len, .data = {buf, 0, len}};
	client_submit(cl, client_rest);
	node_after(cl->n);
	stage_expect(cl->c, stage_finish(cl, NSEC_SEC) == 0, "a write is accepted");
	buf->data[0] ^= 1;
	iobuf_put(buf);
}

/* B holds the file after such a recovery. Its write is damaged in memory, so it gives the lease up. */
void scenario_p6_given_up(struct cluster *c)
{
	struct client *a, *b;
	struct catalog_inode before, after;
	struct stage_rule *releases;
	struct lone l;
	uint32_t other;

	stage_begin(c, 1, &a, 2, &b);
	l = lone_find(c);
	other = lone_other(c, l);
	stage_expect(c, stage_open(a, l.file) == 0 && stage_open(b, l.file) == 0, "open");
	stage_expect(c, stage_write(a, l.file, 16 * l.block, 16, true) == 0, "a write");
	stage_expect(c, stage_open(b, 0) == 0 && stage_write(b, 0, 0, 1, true) == 0, "B holds another file");
	stage_crash(c, l.server, true);
	stage_crash(c, a->n->id, true);
	stage_expect(c, stage_write(b, l.file, 16 * other, 16, true) == 0, "the other block is written");
	stage_drop(c, MSG_TYPE_write, b->n->id, 0);
	stage_expect(c, stage_inode(c, l.file, &before), "its epoch");
	releases = stage_drop(c, MSG_TYPE_op_release, b->n->id, 0);
	write_and_damage(b, l.file, 16 * other, 512);
	stage_expect(c, stage_await_hit(c, releases, 200, 50 * NSEC_MSEC), "the lease is given up");
	stage_cut_hints(c, b->n->id, true);
	c->shape.clients = 0; /* they would take the file */
	stage_restart(c, cluster_access_id(1));
	stage_wait(c, NSEC_SEC);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, 0) == 0, "open again");
	stage_begin_read(a, 0, 0, 1); /* this ends B's session */
	stage_wait(c, 3 * c->shape.session_timeout);
	stage_lift(c);
	stage_cut_hints(c, b->n->id, false);
	b = stage_client(c, 2);
	stage_expect(c, stage_open(b, l.file) == 0 && stage_read(b, l.file, 16 * other, 16) == 0,
	             "P6: the other block is read after the reclaim");
	stage_expect(c, stage_inode(c, l.file, &after) && after.fields.epoch > before.fields.epoch,
	             "L6: only after a recovery");
	stage_end(c);
}

/* A write extends the file and is damaged in memory. The release is late: first it waits for the repair's turn,
 * which every 16th epoch has, and then for the leader. */
void scenario_p3_given_up(struct cluster *c)
{
	struct client *a, *b, *here, *there;
	struct catalog_inode i = {0};

	stage_begin(c, 1, &a, 2, &b);
	there = stage_client(c, 3);
	stage_drop(c, MSG_TYPE_write, 0, cluster_core_id(3, 0));
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(3, 0));
	for (unsigned n = 0; n < 40 && (i.fields.epoch == 0 || i.fields.epoch % 16 != 0); n++) {
		struct client *was = a;

		a = b;
		b = was;
		stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_inode(c, 1, &i), "its turn");
	}
	here = stage_client(c, a->n->site);
	stage_drop(c, MSG_TYPE_op_release, a->n->id, 0);
	stage_drop(c, MSG_TYPE_write, a->n->id, 0);
	write_and_damage(a, 1, 8, 512);
	for (unsigned n = 0; n < 5000 && vol_losses(a->n->volume) == 0; n++)
		stage_wait(c, NSEC_MSEC);
	stage_expect(c, vol_losses(a->n->volume) > 0, "the lease is given up");
	stage_begin_stat(here, 1);
	stage_begin_stat(there, 1);
	stage_wait(c, NSEC_SEC);
	stage_lift(c);
	stage_expect(c, stage_finish(here, STAGE_OP_MAX) == 0 && here->req.attr.size == PAGE_BYTES,
	             "P3: the holder's host is not told the size that was dropped");
	stage_expect(c, stage_finish(there, STAGE_OP_MAX) == 0 && there->req.attr.size == PAGE_BYTES,
	             "P3: nor is another one");
	stage_end(c);
}

/* Two sites: two replicas in one of them are not enough; that site burns. */
void scenario_a12(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_cut(c, cluster_access_id(1), cluster_core_id(2, 0), true);
	stage_cut(c, cluster_access_id(1), cluster_core_id(2, 1), true);
	stage_begin_write(a, 1, 0, 1, true);
	stage_expect(c, stage_finish(a, 3 * NSEC_SEC) == -ETIMEDOUT,
	             "P1: a flush succeeds with one of two sites");
	stage_end(c);
}

static void sync_slowly(struct cluster *c, nsec_t t)
{
	struct sim_disk_faults d = {.slow_sync_permille = t ? 1000 : 0, .slow_sync_ns = t, .tear_bytes = 512};

	for (unsigned s = 1; s <= 3; s++)
		sim_disk_set_faults(stage_core(c, s, 0)->disk, &d);
}

/* Power goes everywhere in the middle of large overwrites, none of which is synced yet. */
void scenario_a13(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);

	stage_expect(c, stage_open(a, 1) == 0, "open");
	for (unsigned round = 0; round < 4; round++) {
		stage_expect(c, stage_write(a, 1, 0, 32, true) == 0, "flushed write");
		sync_slowly(c, 200 * NSEC_MSEC);
		stage_begin_write(a, 1, 0, 32, true);
		stage_wait(c, world_between(&c->w, STREAM_FAULT, NSEC_MSEC, 50 * NSEC_MSEC));
		for (unsigned i = 0; i < c->nodes; i++)
			node_crash(&c->node[i], true);
		sync_slowly(c, 0);
		for (unsigned i = 0; i < c->nodes; i++)
			node_start(&c->node[i]);
		a = stage_client(c, 1);
		stage_expect(c, stage_open(a, 1) == 0 && stage_read(a, 1, 0, 32) == 0,
		             "P1: what was flushed can be read");
	}
	stage_end(c);
}

/* An fsync fails in site 2: what it should have covered is gone there, whatever a second one says.
 * Then site 1 burns. */
void scenario_a13_sync(struct cluster *c)
{
	struct client *a = stage_start_written(c, 1), *b = stage_client(c, 3);

	stage_wait(c, 300 * NSEC_MSEC);
	stage_pass_by(c, 1, 3);
	sim_disk_fail_next_sync(stage_core(c, 2, 0)->disk);
	stage_begin_write(a, 1, 0, 1, true);
	stage_finish(a, 200 * NSEC_MSEC);
	stage_lose_site(c, 1);
	stage_reboot(c, cluster_core_id(2, 0), true);
	stage_lift(c);
	if (stage_open(b, 1) == 0)
		stage_read(b, 1, 0, 1);
	stage_end(c);
}

/* P6: a holder flushes again and again while another site dies, hangs, or is cut off. */
void scenario_p6(struct cluster *c)
{
	struct client *a = stage_start_written(c, 1);

	for (unsigned i = 0; i < 220 && !c->w.failed; i++) {
		if (i == 10)
			stage_crash(c, cluster_core_id(2, 0), true);
		if (i == 40)
			stage_restart(c, cluster_core_id(2, 0));
		if (i == 60)
			node_pause(stage_core(c, 3, 0), c->w.now + 2 * NSEC_SEC);
		if (i == 180) /* long enough after: the other two have what it missed */
			simnet_cut_site(&c->net, 2, true);
		stage_expect(c, stage_write(a, 1, i % 8, 1, false) == 0, "write");
		stage_begin_sync(a, 1);
		stage_expect(c, stage_finish(a, NSEC_SEC) == 0, "P6: a flush waits while a majority lives");
		stage_wait(c, 30 * NSEC_MSEC);
	}
	stage_end(c);
}

/* Nor are disks full. */
void shape_calm(struct shape *s)
{
	s->disk_left = 0;
	s->full_sites = 0;
}

void scenario_calm(struct cluster *c)
{
	if (!run_until_made(c))
		return;
	for (unsigned i = 0; i < c->nodes; i++) {
		if (c->node[i].kind == SERVER_ACCESS)
			clients_start(c, &c->node[i]);
	}
	stage_wait(c, 5 * NSEC_SEC);
	if (run_heal(c))
		run_converge(c);
}
