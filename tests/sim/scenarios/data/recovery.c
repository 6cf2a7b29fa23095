/* Traps A1, A2, A3: what recovery must do so that the past stays closed. Sites 1 to 3, file 1 (pages).
 * Access servers: A in site 1, B in site 2, C in site 3. */

#include <limits.h>

#include "hint-server/quorum/hint.h"
#include "tests/sim/scenarios/scenarios.h"

void shape_three_sites(struct shape *s)
{
	s->sites = 3;
	s->hints = 3;
	s->cores_per_site = 1;
	s->names = s->appends = s->locks = s->lone_writers = false;
	s->nameless = s->name_dirs = false;
	s->names_turn = 0;
	s->hold_after = UINT_MAX; /* where a file lies follows from its number, which the catalog gives */
	s->follow_writer = 0;
	s->added = false;
	s->rebalance_after = 0;
	s->wan_ms_max = 5;
	s->drift_ppm = 0;
	s->full_sites = 0;
}

void shape_two_cores(struct shape *s)
{
	shape_three_sites(s);
	s->cores_per_site = 2;
	s->exceptions_max = 0;
}

/* An unsynced write reaches site 1 alone. Then its writer and that core server die. */
static void write_to_one_and_die(struct cluster *c)
{
	struct client *a = stage_start_written(c, 16);

	stage_drop_writes(c, 1, 2, 3);
	stage_expect(c, stage_write(a, 1, 0, 1, false) == 0, "unsynced write");
	stage_wait(c, 200 * NSEC_MSEC);
	stage_crash(c, cluster_access_id(1), true);
	stage_crash(c, cluster_core_id(1, 0), false);
	stage_lift(c);
}

/* The first write fills the block: recovery has nothing to zero behind the size, which would be a
 * newer version by itself. A write reaches site 1 alone; its writer dies. B recovers without site 1
 * and serves the old page. B dies; the next recovery sees site 1 again: the lost write must not come
 * back. */
void scenario_a1(struct cluster *c)
{
	struct client *b, *b2;
	int rc;

	write_to_one_and_die(c);
	b = stage_client(c, 2);
	stage_expect(c, stage_open(b, 1) == 0 && stage_read(b, 1, 0, 1) == 0, "B reads");
	stage_crash(c, cluster_access_id(2), true);
	stage_restart(c, cluster_core_id(1, 0));
	stage_wait(c, 500 * NSEC_MSEC);
	stage_crash(c, cluster_core_id(3, 0), false);
	stage_restart(c, cluster_access_id(2));
	b2 = stage_client(c, 2);
	rc = stage_open(b2, 1);
	if (rc == 0)
		stage_read(b2, 1, 0, 1);
	stage_end(c);
}

/* Variant: between the two recoveries another page is written; replicas must end up equal. */
void scenario_a1_mixture(struct cluster *c)
{
	struct client *b;

	write_to_one_and_die(c);
	b = stage_client(c, 2);
	stage_expect(c, stage_open(b, 1) == 0 && stage_write(b, 1, 1, 1, true) == 0, "B writes");
	stage_restart(c, cluster_core_id(1, 0));
	stage_wait(c, 3 * NSEC_SEC);
	stage_read(b, 1, 0, 2);
	stage_end(c);
}

/* The disk of site 2 is slow: one write waits there for its sync when the seal comes, another for the
 * sync after that. Their holder is cut off from the catalog, not from the core servers. */
void scenario_a2(struct cluster *c)
{
	struct sim_disk_faults slow = {.slow_sync_permille = 1000, .slow_sync_ns = 4 * NSEC_SEC};
	struct client *a = stage_start_written(c, 32), *b = stage_client(c, 3);

	stage_expect(c, stage_open(b, 1) == 0, "C opens");
	sim_disk_set_faults(stage_core(c, 2, 0)->disk, &slow);
	stage_drop(c, MSG_TYPE_write, cluster_access_id(1), cluster_core_id(3, 0));
	stage_drop(c, 0, cluster_access_id(3), cluster_core_id(1, 0));
	stage_expect(c, stage_write(a, 1, 0, 1, false) == 0, "second write");
	stage_wait(c, 50 * NSEC_MSEC);
	stage_expect(c, stage_write(a, 1, 16, 1, false) == 0, "third write");
	stage_begin_sync(a, 1);
	stage_wait(c, 50 * NSEC_MSEC);
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_begin_read(b, 1, 16, 1);
	stage_wait(c, 4200 * NSEC_MSEC);
	sim_disk_set_faults(stage_core(c, 2, 0)->disk, &(struct sim_disk_faults){0});
	stage_finish(b, 10 * NSEC_SEC);
	stage_finish(a, 6 * NSEC_SEC);
	stage_read(b, 1, 0, 32);
	stage_end(c);
}

/* Two servers per site. One server of each of two sites answers the seal, but for this block only
 * one of them counts: the old holder still finds two others. */
void scenario_a3(struct cluster *c)
{
	server_id_t r[4], other[4];
	struct client *a, *b;

	stage_start(c);
	for (unsigned s = 1; s <= 3; s++) {
		r[s] = stage_replica(c, 1, 0, s);
		other[s] = r[s] == cluster_core_id(s, 0) ? cluster_core_id(s, 1) : cluster_core_id(s, 0);
	}
	a = stage_client(c, 1);
	b = stage_client(c, 2);
	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_expect(c, stage_open(b, 1) == 0, "B opens");
	for (unsigned s = 1; s <= 3; s++)
		stage_drop(c, MSG_TYPE_write, cluster_access_id(1), r[s]);
	stage_begin_write(a, 1, 0, 1, false);
	stage_finish(a, NSEC_SEC);
	stage_begin_sync(a, 1);
	stage_crash(c, r[1], false);
	stage_crash(c, other[2], false);
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_cut(c, cluster_access_id(2), r[3], true);
	stage_cut(c, cluster_access_id(2), other[3], true);
	stage_begin_read(b, 1, 0, 1); /* must wait: r[2] alone is no majority of the block */
	stage_finish(b, 5 * NSEC_SEC);
	stage_lift(c);
	stage_restart(c, r[1]);
	stage_finish(a, 5 * NSEC_SEC);
	stage_finish(b, 5 * NSEC_SEC);
	stage_end(c);
}

static bool one_is_left(struct cluster *c, uint64_t no, unsigned s, unsigned t, const server_id_t away[2])
{
	return away[0] != stage_replica(c, 1, no, s) || away[1] != stage_replica(c, 1, no, t);
}

uint64_t a3_waiting_block(struct cluster *c, server_id_t away[2], uint64_t *other)
{
	for (uint64_t no = 0; no < 3; no++)
		for (uint64_t o = 0; o < 3; o++)
			for (unsigned s = 1; s <= 3; s++) {
				unsigned t = s % 3 + 1;

				away[0] = stage_replica(c, 1, no, s);
				away[1] = stage_replica(c, 1, no, t);
				*other = o;
				if (one_is_left(c, o, s, t, away) && one_is_left(c, BLOCK_ATTR, s, t, away))
					return no;
			}
	return UINT64_MAX;
}

/* B reads a block that waits for its servers, so the kernel has a page locked. When they are back the file is
 * recovered once more, and nobody waits for the kernel to drop that page. */
static void read_waiting_block(struct cluster *c, bool wanted)
{
	struct client *a, *b, *d, *e;
	server_id_t away[2];
	uint64_t no, other;

	stage_start(c);
	no = a3_waiting_block(c, away, &other);
	a = stage_client(c, 1);
	b = stage_client(c, 2);
	d = stage_client(c, 2);
	e = stage_client(c, 3);
	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 0, 48, true) == 0, "first write");
	stage_expect(c, stage_open(b, 1) == 0 && stage_open(d, 1) == 0 && stage_open(e, 1) == 0, "open");
	if (no == UINT64_MAX || c->w.failed)
		return;
	stage_crash(c, cluster_access_id(1), true);
	stage_crash(c, away[0], false);
	stage_crash(c, away[1], false);
	stage_expect(c, stage_read(d, 1, (uint32_t)other * 16, 1) == 0, "B reads a block that is there");
	stage_begin_read(b, 1, (uint32_t)no * 16, 1);
	stage_expect(c, stage_finish(b, 2 * NSEC_SEC) == -ETIMEDOUT, "B waits for the other");
	if (wanted)
		stage_begin_write(e, 1, (uint32_t)other * 16, 1, true);
	stage_wait(c, 300 * NSEC_MSEC);
	stage_restart(c, away[0]);
	stage_restart(c, away[1]);
	stage_expect(c, stage_finish(b, 8 * NSEC_SEC) == 0, "P6: B reads it when its servers are back");
	stage_expect(c, !wanted || stage_finish(e, 8 * NSEC_SEC) == 0, "P6: C writes then");
	stage_end(c);
}

void scenario_a3_locked(struct cluster *c)
{
	read_waiting_block(c, false);
}

void scenario_a3_wanted(struct cluster *c)
{
	read_waiting_block(c, true);
}

/* The only server of the block that is there has a hole where the other two have flushed data. */
void scenario_a3_seek(struct cluster *c)
{
	server_id_t away[2];
	struct client *a, *b;
	uint64_t no, other;

	stage_begin(c, 1, &a, 2, &b);
	no = a3_waiting_block(c, away, &other);
	if (no == UINT64_MAX)
		return;
	stage_expect(c, stage_write(a, 1, 0, 48, false) == 0 && stage_punch(a, 1, (uint32_t)no * 16, 1) == 0 &&
	                stage_sync(a, 1) == 0, "a hole");
	stage_wait(c, 100 * NSEC_MSEC);
	for (unsigned s = 1; s <= 3; s++)
		if (stage_replica(c, 1, no, s) != away[0] && stage_replica(c, 1, no, s) != away[1])
			stage_drop(c, MSG_TYPE_write, cluster_access_id(1), stage_replica(c, 1, no, s));
	stage_expect(c, stage_write(a, 1, (uint32_t)no * 16, 1, true) == 0, "it is filled");
	stage_crash(c, cluster_access_id(1), true);
	stage_crash(c, away[0], false);
	stage_crash(c, away[1], false);
	stage_begin_seek(b, 1, (uint32_t)no * 16, 1);
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "B looks for data");
	stage_end(c);
}

/* The only server of the block that is there has missed the last write. It must not decide alone: the other two
 * come back with what was flushed. */
void scenario_a3_lagging(struct cluster *c)
{
	server_id_t away[2], left = 0;
	struct client *a, *b;
	uint64_t no, other;

	stage_start(c);
	no = a3_waiting_block(c, away, &other);
	a = stage_client(c, 1);
	b = stage_client(c, 2);
	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 0, 48, true) == 0, "first write");
	stage_expect(c, stage_open(b, 1) == 0, "open");
	if (no == UINT64_MAX || c->w.failed)
		return;
	for (unsigned s = 1; s <= 3; s++)
		if (stage_replica(c, 1, no, s) != away[0] && stage_replica(c, 1, no, s) != away[1])
			left = stage_replica(c, 1, no, s);
	stage_drop(c, MSG_TYPE_write, cluster_access_id(1), left);
	stage_expect(c, stage_write(a, 1, (uint32_t)no * 16, 1, true) == 0, "second write");
	stage_crash(c, cluster_access_id(1), true);
	stage_crash(c, away[0], false);
	stage_crash(c, away[1], false);
	stage_expect(c, stage_read(b, 1, (uint32_t)other * 16, 1) == 0, "B reads a block that is there");
	stage_restart(c, away[0]);
	stage_restart(c, away[1]);
	stage_expect(c, stage_read(b, 1, (uint32_t)no * 16, 1) == 0, "... and the other once it is back");
	stage_end(c);
}

void shape_few_exceptions(struct shape *s)
{
	shape_two_cores(s);
	s->exceptions_max = 2;
}

/* A CLOSE has room for two exceptions, and more blocks than that differ: a new disk is filled step by
 * step before it counts, and a server that lagged is brought near enough before the file is served. */
void scenario_close_refill(struct cluster *c)
{
	struct client *a = stage_start_written(c, 48), *b = stage_client(c, 3);

	stage_wait(c, 300 * NSEC_MSEC);
	for (unsigned i = 0; i < 2; i++)
		stage_replace_disk(c, cluster_core_id(2, i));
	stage_wait(c, 5 * NSEC_SEC);
	for (unsigned i = 0; i < 2; i++)
		stage_drop(c, MSG_TYPE_write, cluster_access_id(1), cluster_core_id(3, i));
	for (unsigned i = 0; i < 2; i++)
		stage_drop(c, MSG_TYPE_install, cluster_access_id(1), cluster_core_id(3, i));
	stage_expect(c, stage_write(a, 1, 0, 48, true) == 0, "second write");
	stage_crash(c, cluster_access_id(1), true);
	stage_lift(c);
	stage_expect(c, stage_open(b, 1) == 0 && stage_read(b, 1, 0, 48) == 0, "C reads");
	stage_end(c);
}

/* With a server missing in two sites some blocks would wait, more than a CLOSE can name: the file
 * waits as a whole, and is there when one of the servers comes back. */
void scenario_close_partial(struct cluster *c)
{
	struct client *b;

	stage_start_written(c, 48);
	b = stage_client(c, 3);
	stage_wait(c, 300 * NSEC_MSEC);
	stage_lose_site(c, 1);
	stage_crash(c, cluster_core_id(2, 0), true);
	stage_expect(c, stage_open(b, 1) == 0, "C opens");
	stage_begin_read(b, 1, 0, 48);
	stage_expect(c, stage_finish(b, 8 * NSEC_SEC) == -ETIMEDOUT, "it waits");
	stage_restart(c, cluster_core_id(2, 0));
	stage_expect(c, stage_finish(b, 3 * NSEC_SEC) == 0, "it goes on");
	stage_end(c);
}

/* B takes over the file of a dead writer, and its recovery fails: no core server gets its CLOSE. While the
 * lease goes back B knows the size of before; C, who asks meanwhile, is told the true one. */
void scenario_p3_unrecovered(struct cluster *c)
{
	struct client *a, *b, *d;

	stage_begin(c, 1, &a, 2, &b);
	d = stage_client(c, 3);
	stage_expect(c, stage_open(d, 1) == 0, "open");
	stage_expect(c, stage_write(a, 1, 0, 16, true) == 0, "A writes");
	stage_wait(c, 300 * NSEC_MSEC);
	stage_crash(c, cluster_access_id(1), true);
	stage_drop(c, MSG_TYPE_close, cluster_access_id(2), 0);
	stage_delay(c, MSG_TYPE_op_release, cluster_access_id(2), 0, 2 * NSEC_SEC);
	stage_begin_read(b, 1, 0, 1);
	stage_wait(c, 4 * NSEC_SEC);
	stage_begin_stat(d, 1);
	stage_wait(c, 5 * NSEC_SEC);
	stage_lift(c);
	stage_expect(c, stage_finish(d, 10 * NSEC_SEC) == 0, "C is told the size");
	stage_finish(b, 10 * NSEC_SEC);
	stage_end(c);
}

void shape_absent(struct shape *s)
{
	shape_three_sites(s);
	s->recover_after = 0;
}

/* A is cut off with buffered writes in two files. C needs one of them, so A's session ends. The other one
 * nobody needs: A comes back and flushes it, and its program has only waited. */
void scenario_absent(struct cluster *c)
{
	server_id_t access = cluster_access_id(1);
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_open(a, 2) == 0 && stage_open(b, 2) == 0, "open");
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_write(a, 2, 0, 1, true) == 0, "A writes");
	stage_cut_hints(c, access, true);
	stage_expect(c, stage_write(a, 1, 1, 1, false) == 0, "A writes on");
	stage_expect(c, stage_write(b, 2, 1, 1, true) == 0, "C takes the other file");
	stage_wait(c, 5 * NSEC_SEC);
	stage_cut_hints(c, access, false);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, stage_sync(a, 1) == 0, "A has only waited");
	stage_expect(c, stage_write(a, 2, 2, 1, false) == -EIO, "A9: what was taken is lost");
	stage_end(c);
}

/* The writer dies, and with it the disks of sites 1 and 2. Site 3 has everything, which nobody can know: B, who
 * reads there, waits. */
static void two_disks_lost(struct cluster *c, struct client **b)
{
	struct client *a;

	stage_begin(c, 1, &a, 3, b);
	stage_expect(c, stage_write(a, 1, 0, 32, true) == 0, "A writes");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, cluster_access_id(1), true);
	for (uint16_t site = 1; site <= 2; site++)
		stage_replace_disk(c, cluster_core_id(site, 0));
	stage_begin_read(*b, 1, 0, 32);
	stage_expect(c, stage_finish(*b, 8 * NSEC_SEC) == -ETIMEDOUT, "it waits");
	stage_stop_if_failed(c);
}

/* The operator says that it is recovered from what is left. Then it has its replicas again: site 3 is lost,
 * too. */
void scenario_a8_accept(struct cluster *c)
{
	struct client *b, *d;

	two_disks_lost(c, &b);
	d = stage_client(c, 2);
	for (uint32_t file = 0; file < c->hist.files; file++)
		stage_accept_loss(c, file);
	stage_expect(c, stage_finish(b, 10 * NSEC_SEC) == 0, "B reads everything");
	stage_wait(c, 10 * NSEC_SEC);
	stage_crash(c, cluster_core_id(3, 0), true);
	stage_expect(c, stage_open(d, 1) == 0 && stage_read(d, 1, 0, 32) == 0, "so does D, without site 3");
	stage_expect(c, stage_write(d, 1, 0, 2, true) == 0, "and writes");
	stage_end(c);
}

/* The same, but site 3 goes away just then. Two new disks are no file: it waits for what is left. */
void scenario_a8_accept_late(struct cluster *c)
{
	struct client *b;

	two_disks_lost(c, &b);
	for (uint32_t file = 0; file < c->hist.files; file++)
		stage_accept_loss(c, file);
	stage_crash(c, cluster_core_id(3, 0), true);
	stage_expect(c, stage_finish(b, 10 * NSEC_SEC) == -ETIMEDOUT, "it waits for site 3");
	stage_restart(c, cluster_core_id(3, 0));
	stage_expect(c, stage_finish(b, 10 * NSEC_SEC) == 0, "B reads everything");
	stage_end(c);
}

/* As in a large image, more blocks differ than a close can except. A new disk soon has a session. */
void shape_accept_again(struct shape *s)
{
	shape_three_sites(s);
	s->exceptions_max = 2;
	s->session_timeout = 2 * s->shared_timeout;
}

/* One of the new disks is replaced once more, while a copy to it is late. The next recovery finds the highest
 * ranks on the other new disk. */
void scenario_a8_accept_again(struct cluster *c)
{
	const server_id_t target = cluster_core_id(1, 0);
	struct stage_rule *first;
	struct client *b, *d;

	two_disks_lost(c, &b);
	first = stage_drop(c, MSG_TYPE_install, 0, target);
	first->times = 1;
	stage_accept_loss(c, 1);
	stage_expect(c, stage_await_hit(c, first, 1000, 10 * NSEC_MSEC), "the recovery copies");
	stage_wait(c, 200 * NSEC_MSEC);
	stage_replace_disk(c, target);
	stage_lift(c);
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "B reads everything");
	stage_restart(c, cluster_access_id(1));
	for (uint32_t file = 0; file < c->hist.files; file++)
		if (file != 1)
			stage_accept_loss(c, file);
	d = stage_client(c, 1);
	stage_expect(c, stage_open(d, 1) == 0 && stage_read(d, 1, 0, 32) == 0, "so does D, beside that disk");
	stage_end(c);
}

/* A block is written that some replicas miss, then another one. That write tells what all replicas have, which
 * is not the missed one: recovery has to find it. */
static void recover_few(struct cluster *c, unsigned missing_from, unsigned missing_to, bool synced)
{
	struct client *a, *b, *d;

	stage_begin(c, 1, &a, 2, &b);
	d = stage_client(c, 3);
	stage_expect(c, stage_open(d, 1) == 0, "open");
	stage_expect(c, stage_write(a, 1, 0, 48, true) == 0, "first write");
	stage_wait(c, 300 * NSEC_MSEC);
	stage_expect(c, stage_write(a, 1, 32, 16, true) == 0, "it tells that all replicas have the first");
	stage_wait(c, 300 * NSEC_MSEC);
	stage_drop_writes(c, 1, missing_from, missing_to);
	stage_expect(c, stage_write(a, 1, 0, 1, synced) == 0, "second write");
	stage_wait(c, 10 * NSEC_MSEC);
	stage_lift(c);
	stage_expect(c, stage_write(a, 1, 16, 1, synced) == 0, "third write, to another block");
	stage_wait(c, 10 * NSEC_MSEC);
	stage_crash(c, cluster_access_id(1), true);
	if (synced)
		stage_crash(c, cluster_core_id(1, 0), false);
	stage_expect(c, stage_read(d, 1, 0, 48) == 0, "C reads");
	stage_expect(c, stage_read(b, 1, 0, 48) == 0, "B reads");
	stage_end(c);
}

/* Site 3 misses it, and site 1 is gone. */
void scenario_a1_few(struct cluster *c)
{
	recover_few(c, 3, 3, true);
}

/* Site 3 alone has it: the others left it out of their lists, and are asked which version they have. */
void scenario_a1_few_lost(struct cluster *c)
{
	recover_few(c, 1, 2, false);
}
