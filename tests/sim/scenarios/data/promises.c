/* P5 to P8: the minority serves nothing, nothing waits for the dead, no bad page is returned, all is
 * bounded. */

#include "tests/sim/scenarios/scenarios.h"

#include "hint-server/catalog/catalog.h"
#include "tests/sim/run.h"

/* A core server loses the catalog, then the access server does: neither may go on, whoever reaches it. */
void scenario_p5(struct cluster *c)
{
	struct client *a = stage_start_written(c, 1), *b = stage_client(c, 1);

	stage_expect(c, stage_open(b, 1) == 0, "open");
	stage_cut_hints(c, cluster_core_id(1, 0), true);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_read(a, 1, 0, 1) == 0, "site 1 fenced");
	stage_cut_hints(c, cluster_core_id(1, 0), false);
	stage_wait(c, NSEC_SEC);
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_wait(c, 3 * NSEC_SEC);
	stage_begin_read(a, 1, 0, 1);
	stage_begin_write(b, 1, 0, 1, false);
	stage_expect(c, stage_finish(a, NSEC_SEC) == -ETIMEDOUT && stage_finish(b, 0) == -ETIMEDOUT,
	             "P5: I/O without a session");
	stage_end(c);
}

/* A reader goes on while its nearest replica hangs, is far away, or dies. */
void scenario_p6_reads(struct cluster *c)
{
	struct node *near;
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 3);

	near = stage_core(c, 3, 0);
	stage_expect(c, stage_open(a, 1) == 0 && stage_open(b, 1) == 0, "open");
	stage_expect(c, stage_write(a, 1, 0, 8, true) == 0 && stage_read(b, 1, 0, 1) == 0, "first read");
	for (unsigned i = 0; i < 150 && !c->w.failed; i++) {
		if (i == 10)
			node_pause(near, c->w.now + 2 * NSEC_SEC);
		if (i == 90)
			c->net.pair[near->index][b->n->index].slow = 3 * NSEC_SEC;
		if (i == 120)
			stage_crash(c, near->id, true);
		stage_begin_read(b, 1, i % 8, 1);
		stage_expect(c, stage_finish(b, NSEC_SEC) == 0, "P6: a read waits while two replicas live");
		stage_wait(c, 30 * NSEC_MSEC);
	}
	stage_end(c);
}

/* In the memory of the nearest replica a bit of every page it sends flips. */
void scenario_p7_read(struct cluster *c)
{
	struct client *b;

	stage_start_written(c, 4);
	b = stage_client(c, 3);
	stage_expect(c, stage_open(b, 1) == 0, "open");
	stage_spoil(c, MSG_TYPE_read_reply, cluster_core_id(3, 0), cluster_access_id(3));
	stage_expect(c, stage_read(b, 1, 0, 4) == 0, "read");
	stage_end(c);
}

/* A bit of a write flips before it is sent to the replica that is read next. */
void scenario_p7_write(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_spoil(c, MSG_TYPE_write, cluster_access_id(1), cluster_core_id(3, 0))->times = 2;
	stage_expect(c, stage_write(a, 1, 0, 16, true) == 0, "write");
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_read(b, 1, 0, 16) == 0, "read");
	stage_end(c);
}

/* Pages rot, then a part of each is written: what is left of them must not get a good checksum. */
void scenario_p7_merge(struct cluster *c)
{
	struct node *core = stage_core(c, 1, 0);
	struct client *a = stage_start_at(c, 1);

	stage_expect(c, stage_open(a, 0) == 0 && stage_write(a, 0, 0, 128, true) == 0, "write");
	stage_wait(c, NSEC_SEC);
	stage_expect(c, sim_disk_rot(core->disk, "data", 64) > 0, "pages rot");
	core->rotted = true;
	for (unsigned i = 0; i < 16; i++)
		stage_expect(c, stage_write(a, 0, 8 * i, 1, true) == 0, "small write");
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_read(a, 0, 0, 128) == 0, "read");
	stage_end(c);
}

/* No replica but one is heard of again: a writer who does not sync fills the buffer, and waits. */
void scenario_p8(struct cluster *c)
{
	struct client *a;
	bool waited = false;

	a = stage_start_written(c, 1);
	stage_drop(c, MSG_TYPE_write_reply, cluster_core_id(2, 0), cluster_access_id(1));
	stage_drop(c, MSG_TYPE_write_reply, cluster_core_id(3, 0), cluster_access_id(1));
	for (unsigned i = 0; i < 100 && !waited && !c->w.failed; i++) {
		stage_begin_write(a, 1, 0, 32, false);
		waited = stage_finish(a, NSEC_SEC) == -ETIMEDOUT;
	}
	stage_wait(c, 300 * NSEC_MSEC);
	stage_expect(c, waited, "P8: the writer waits");
	stage_end(c);
}

void shape_long_leases(struct shape *s)
{
	shape_three_sites(s);
	s->session_timeout = 6 * NSEC_SEC;
	s->shared_timeout = 2 * NSEC_SEC; /* an election takes less */
}

/* Two voters follow the leader, but one of them hears no term checks and confirms none. Then the leader's site
 * is cut off, with a reader in it. Whoever leads next waits until that reader's lease has run out, also if it
 * is the one that confirmed nothing, and no longer. */
void scenario_p3_grace(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	struct client *a, *b;
	nsec_t led = 0, end;
	uint16_t site;

	site = leader->site;
	a = stage_client(c, site);
	b = stage_client(c, site % 3 + 1);
	stage_expect(c, stage_open(a, 1) == 0 && stage_open(b, 1) == 0, "open");
	stage_expect(c, stage_write(b, 1, 0, 1, true) == 0, "B writes");
	stage_drop(c, MSG_TYPE_term_check, leader->id, cluster_hint_id(site % 3 + 1));
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, stage_read(a, 1, 0, 1) == 0, "A reads");
	stage_wait(c, 300 * NSEC_MSEC);
	simnet_cut_site(&c->net, site, true);
	stage_begin_write(b, 1, 0, 1, true);
	end = c->w.now + 6 * NSEC_SEC;
	for (; c->w.now < end && b->busy && !c->w.failed; stage_wait(c, NSEC_MSEC)) {
		leader = stage_leader(c);
		if (!led && leader && leader->site != site)
			led = c->w.now;
		if (!a->busy)
			stage_begin_read(a, 1, 0, 1);
	}
	stage_expect(c, led && c->w.now - led < 1900 * NSEC_MSEC, "P6: B writes once A's lease has run out");
	stage_lift(c);
	stage_end(c);
}

/* B cuts the file and dies, A gets its lease, and the answer that says so is lost. The catalog goes by the
 * holder for the size, A by the catalog: neither knows it before A has recovered the file. */
void scenario_p3_granted(struct cluster *c)
{
	struct client *a, *b, *asks;

	stage_begin(c, 1, &a, 2, &b);
	asks = stage_client(c, 1);
	stage_expect(c, stage_write(b, 1, 0, 16, true) == 0 && stage_read(a, 1, 0, 16) == 0, "both know it");
	stage_expect(c, stage_truncate(b, 1, 4) == 0 && stage_sync(b, 1) == 0, "B cuts it");
	stage_crash(c, cluster_access_id(2), true);
	stage_drop(c, MSG_TYPE_r_lease, 0, cluster_access_id(1));
	stage_begin_write(a, 1, 0, 1, true);
	stage_wait(c, 3 * NSEC_SEC);
	stage_begin_stat(asks, 1);
	stage_wait(c, 300 * NSEC_MSEC);
	stage_lift(c);
	stage_expect(c, stage_finish(asks, STAGE_OP_MAX) == 0, "A is told a size");
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0, "A writes");
	stage_expect(c, stage_stat(asks, 1, false) == 0, "A asks again");
	stage_end(c);
}

/* A has recovered the file, so the catalog has an old size. A gives the file back in a moment, and the next
 * answer of that type comes only after that. Later answers have no lease, since D waits for the file. Core
 * server 3 is away, so that A keeps no shared lease. */
static struct client *about_to_release(struct cluster *c, enum msg_type answer)
{
	const server_id_t at = cluster_access_id(1);
	struct client *a, *b, *d;
	struct catalog_inode i;

	stage_begin(c, 1, &a, 2, &b);
	d = stage_client(c, 3);
	stage_expect(c, stage_open(d, 1) == 0 && stage_write(b, 1, 0, 16, true) == 0, "B writes");
	stage_crash(c, cluster_access_id(2), true);
	stage_crash(c, cluster_core_id(3, 0), true);
	stage_expect(c, stage_read(a, 1, 0, 16) == 0, "A recovers it");
	stage_expect(c, stage_chmod(d, 1, 0600) == 0 && stage_close(a, 1) == 0, "A forgets the attributes");
	stage_expect(c, stage_inode(c, 1, &i) && i.holder && i.fields.size == 0, "the size is old");
	stage_delay(c, MSG_TYPE_holder_attr, 0, at, 60 * NSEC_MSEC);
	stage_delay(c, MSG_TYPE_peer_attr, 0, at, 60 * NSEC_MSEC);
	stage_delay(c, MSG_TYPE_op_lease, cluster_access_id(3), 0, 120 * NSEC_MSEC);
	stage_delay(c, answer, 0, at, 150 * NSEC_MSEC)->times = 1;
	stage_delay(c, MSG_TYPE_recall, 0, at, 150 * NSEC_MSEC);
	stage_delay(c, MSG_TYPE_heartbeat_reply, 0, at, 150 * NSEC_MSEC);
	stage_begin_stat(stage_client(c, 3), 1);
	stage_begin_write(d, 1, 0, 1, true);
	return a;
}

void scenario_p3_overtaken(struct cluster *c)
{
	struct client *a = about_to_release(c, MSG_TYPE_r_bytes);

	stage_expect(c, stage_list(a, FILE_ROOT) == 0 && stage_stat(a, 1, false) == 0, "A lists and asks");
	stage_end(c);
}

void scenario_p3_overtaken_link(struct cluster *c)
{
	struct client *a = about_to_release(c, MSG_TYPE_r_inode);

	stage_expect(c, stage_link_other(a, 1, 2) == 0 && stage_stat(a, 1, false) == 0, "A links and asks");
	stage_end(c);
}
