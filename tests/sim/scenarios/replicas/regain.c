/* Trap A8: files regain their copies although a server stays dead, or only one copy is left. */
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/guests.h"
#include "tests/sim/scenarios/scenarios.h"

#define WHOLE_MAX (60 * NSEC_SEC)
#define UNITS 48 /* three blocks */

void shape_regain(struct shape *s)
{
	shape_three_sites(s);
	s->old_programs = false;
}

void shape_regain_any(struct shape *s)
{
	s->full_sites = 0;
	s->added = false;
}

void scenario_regain(struct cluster *c)
{
	stage_start(c);
	guests_run(c, false);
}

/* Site 1 writes all files, and site 3 reads them: they are clean, and nobody holds them. */
static void write_and_give_back(struct cluster *c, struct client **a, struct client **b)
{
	stage_begin(c, 1, a, 3, b);
	c->quiet = true; /* mounts that restart get no clients */
	stage_expect(c, stage_write(*a, 1, 0, UNITS, true) == 0 && stage_close(*a, 1) == 0, "A writes");
	vol_give_back((*a)->n->volume);
	stage_wait(c, 2 * NSEC_SEC);
	stage_reboot(c, (*a)->n->id, false);
	stage_expect(c, stage_read(*b, 1, 0, UNITS) == 0 && guests_whole(c), "B reads");
	stage_stop_if_failed(c);
}

static bool is_held(struct cluster *c)
{
	struct catalog_inode i;

	return stage_inode(c, 1, &i) && i.holder;
}

static void regains(struct cluster *c)
{
	if (!cluster_wait(c, WHOLE_MAX, guests_whole))
		world_fail(&c->w, "liveness: a file that nobody wrote to does not regain its copies");
}

/* A clean file loses two disks. Its repair is slow, and is interrupted before either new disk counts. */
static void last_copy(struct cluster *c, void (*interrupt)(struct client *reader))
{
	struct client *a, *b;

	write_and_give_back(c, &a, &b);
	stage_drop(c, MSG_TYPE_close, 0, 0);
	stage_replace_disk(c, cluster_core_id(1, 0));
	stage_replace_disk(c, cluster_core_id(2, 0));
	for (unsigned round = 0; round < 3 && !c->w.failed; round++) {
		stage_expect(c, cluster_wait(c, WHOLE_MAX, is_held), "the file is being repaired");
		stage_wait(c, (nsec_t)(100 + c->shape.seed % 5 * 100) * NSEC_MSEC);
		interrupt(b);
	}
	stage_lift(c);
	regains(c);
	stage_crash(c, cluster_core_id(3, 0), true);
	a = stage_client(c, 2);
	stage_expect(c, stage_open(a, 1) == 0 && stage_read(a, 1, 0, UNITS) == 0, "it is whole without site 3");
	stage_end(c);
}

static void read_everywhere(struct client *reader)
{
	struct cluster *c = reader->c;

	for (unsigned site = 1; site <= c->shape.sites && !c->w.failed; site++) {
		struct client *cl = stage_client(c, site);

		stage_expect(c,
		             stage_open(cl, 1) == 0 && stage_read(cl, 1, 0, UNITS) == 0 &&
		                     stage_close(cl, 1) == 0,
		             "the last copy is read while it is being repaired");
	}
}

static void restart_mounts(struct client *reader)
{
	struct cluster *c = reader->c;

	for (unsigned site = 1; site <= c->shape.sites; site++) {
		if (c->shape.seed % 2) {
			keeper_kill(stage_access(c, site));
		} else {
			stage_reboot(c, cluster_access_id(site), true);
		}
	}
	stage_wait(c, 2 * c->shape.session_timeout);
}

void scenario_a8_last_copy(struct cluster *c)
{
	last_copy(c, read_everywhere);
}

void scenario_a8_last_restart(struct cluster *c)
{
	last_copy(c, restart_mounts);
}

static bool has_new_disk(struct cluster *c)
{
	struct catalog_inode i;

	return stage_inode(c, 1, &i) && i.refill;
}

/* A clean file is about to leave a dead server, when another one gets a new disk. The move is off, and no
 * recovery could do with the replica that is left. A reader waits for the file meanwhile. */
void scenario_a8_last_move(struct cluster *c)
{
	struct stage_rule *release;
	struct client *a, *b;
	struct node *leader;

	write_and_give_back(c, &a, &b);
	stage_crash(c, cluster_core_id(1, 0), true);
	release = stage_drop(c, MSG_TYPE_op_release, 0, 0);
	leader = stage_need_leader(c);
	stage_expect(c, hint_drain(leader->hint, cluster_core_id(1, 0), DRAIN_CONFIRMED) == STATUS_OK, "drain");
	node_after(leader);
	stage_expect(c, stage_await_hit(c, release, 400, 50 * NSEC_MSEC), "a release is to move a file");
	stage_expect(c, cluster_wait(c, WHOLE_MAX, is_held), "this one too");
	stage_wait(c, NSEC_SEC);
	stage_replace_disk(c, cluster_core_id(2, 0));
	stage_expect(c, cluster_wait(c, WHOLE_MAX, has_new_disk), "the catalog hears of the disk first");
	stage_begin_read(b, 1, 0, UNITS);
	stage_lift(c);
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "the last copy is read");
	regains(c);
	stage_end(c);
}

/* Site 1 misses a write and stays away; site 2 gets a new disk. The file has a second copy again without any
 * reader, so that in the end site 3 may go. */
void scenario_a8_third_away(struct cluster *c)
{
	struct client *a, *b;

	write_and_give_back(c, &a, &b);
	stage_crash(c, cluster_core_id(1, 0), true);
	a = stage_client(c, 2);
	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 0, 1, true) == 0, "a write without site 1");
	stage_expect(c, stage_close(a, 1) == 0 && stage_read(b, 1, 0, 1) == 0, "it is given back");
	stage_replace_disk(c, cluster_core_id(2, 0));
	stage_wait(c, 30 * NSEC_SEC);
	stage_crash(c, cluster_core_id(3, 0), true);
	stage_expect(c, stage_open(a, 1) == 0 && stage_read(a, 1, 0, UNITS) == 0,
	             "the new disk has been filled");
	stage_end(c);
}

/* One disk is dead, and another is new and slow to count. So the writer cannot flush while the leader recalls
 * its file for the new disk. If it lost its session, the file would wait for the operator. */
void scenario_b3_repair(struct cluster *c)
{
	struct client *a = stage_start_written(c, UNITS);
	const session_id_t session = session_id(a->n->session);

	stage_wait(c, 2 * NSEC_SEC);
	stage_leave_one_disk(c);
	stage_begin_write(a, 1, 0, 1, true);
	stage_expect(c, stage_finish(a, 12 * NSEC_SEC) == -ETIMEDOUT, "the write waits");
	stage_expect(c, session_id(a->n->session) == session, "B3: the writer keeps its session");
	stage_lift(c);
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0, "B3: it ends once the new disk counts");
	stage_expect(c, stage_write(a, 1, 1, 1, true) == 0, "B3: the writer goes on");
	stage_end(c);
}

/* The writer reaches no disk, and site 2 asks for the file to repair a bad page. Returns the rule that
 * counts the recalls, after the first one. */
static struct stage_rule *ask_stuck_writer(struct cluster *c, struct client *a, struct client *b)
{
	struct msg report = {.type = MSG_TYPE_bad_page, .dst = cluster_access_id(2)};
	struct node *core = stage_core(c, 2, 0);
	struct stage_rule *recalls;

	stage_expect(c, stage_open(b, 1) == 0 && stage_write(a, 1, 0, 1, true) == 0, "A holds the file");
	stage_drop(c, MSG_TYPE_write, a->n->id, 0);
	stage_drop(c, MSG_TYPE_install, a->n->id, 0);
	stage_begin_write(a, 1, 0, 1, true);
	recalls = stage_delay(c, MSG_TYPE_recall, 0, a->n->id, 0);
	report.bad_page.file = c->hist.file[1].ino;
	for (unsigned i = 0; i < 100 && !recalls->hits; i++) { /* the first may only open the connection */
		core->env.send(&core->env, &report);
		stage_wait(c, NSEC_SEC / 10);
	}
	stage_expect(c, recalls->hits > 0, "the file is recalled");
	return recalls;
}

/* A user comes when the repair's request has long been refused. */
static void scrub(struct cluster *c, unsigned site, bool writes)
{
	struct client *a = stage_start_written(c, UNITS), *b = stage_client(c, site);
	const session_id_t session = session_id(a->n->session);
	const struct stage_rule *recalls = ask_stuck_writer(c, a, b);

	stage_wait(c, 12 * NSEC_SEC);
	stage_expect(c, recalls->hits > 10, "the recall goes on");
	stage_expect(c, session_id(a->n->session) == session, "B3: the writer keeps its session");
	stage_expect(c, (writes ? stage_write(b, 1, 1, 1, true) : stage_read(b, 1, 1, 1)) == 0,
	             "B3: a user does not wait for ever");
	stage_end(c);
}

/* A user comes while that request waits. The writer's deadline runs from then on, not from the refusal. */
void scenario_b3_behind(struct cluster *c)
{
	struct client *a = stage_start_written(c, UNITS), *b = stage_client(c, 3);

	(void)ask_stuck_writer(c, a, b);
	stage_begin_read(b, 1, 1, 1);
	stage_expect(c, stage_finish(b, 2 * c->shape.session_timeout + NSEC_SEC) == 0,
	             "B3: a user waits only for the deadline and the session");
	stage_end(c);
}

void scenario_b3_scrub(struct cluster *c)
{
	scrub(c, 3, false);
}

void scenario_b3_scrub_here(struct cluster *c)
{
	scrub(c, 2, true);
}

/* Site 3 lags and site 2 is slow, so a recall's flush begins a copy. Then site 2 answers first. */
void scenario_b14_recall(struct cluster *c)
{
	struct client *a = stage_start_written(c, UNITS), *b = stage_client(c, 2);
	struct stage_rule *installs = stage_drop(c, MSG_TYPE_install, a->n->id, 0);

	stage_drop_writes(c, 1, 3, 3);
	stage_expect(c, stage_open(b, 1) == 0 && stage_write(a, 1, 0, 1, true) == 0, "A writes without site 3");
	stage_wait(c, 5 * NSEC_SEC);
	stage_delay(c, MSG_TYPE_write_reply, cluster_core_id(2, 0), a->n->id, NSEC_SEC);
	stage_begin_write(a, 1, 0, 1, true);
	stage_begin_read(b, 1, 1, 1);
	stage_wait(c, NSEC_SEC / 5);
	installs->hits = 0;
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0 && installs->hits > 0, "the flush overtakes a copy");
	stage_expect(c, stage_finish(b, 2 * NSEC_SEC) == 0, "B14: the reader does not wait for that copy");
	stage_end(c);
}

/* Sites 1 and 2 have a write, and site 3 has just fallen silent. Then site 2 finds a bad page in that block,
 * and the file is recalled before that is repaired. */
void scenario_b3_flushed(struct cluster *c)
{
	struct client *a = stage_start_written(c, UNITS), *b = stage_client(c, 2);
	struct stage_rule *installs = stage_drop(c, MSG_TYPE_install, a->n->id, 0);
	struct msg report = {.type = MSG_TYPE_bad_page, .dst = a->n->id};
	struct node *core = stage_core(c, 2, 0);

	stage_expect(c, stage_open(b, 1) == 0 && stage_write(a, 1, 0, 1, true) == 0, "A holds the file");
	stage_wait(c, NSEC_SEC / 10);
	stage_drop_writes(c, 1, 3, 3);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "A writes without site 3");
	report.bad_page.file = c->hist.file[1].ino;
	core->env.send(&core->env, &report);
	stage_wait(c, NSEC_SEC / 50);
	stage_begin_read(b, 1, 1, 1);
	stage_wait(c, NSEC_SEC / 5);
	installs->times = 0;
	stage_expect(c, stage_finish(b, NSEC_SEC) == 0, "B3: the writer repairs, and gives the file back");
	stage_end(c);
}

/* Site 1 misses a recovery and a write, and site 2 gets a new disk that no copy reaches. Then the writer dies
 * while only these two are there. Site 3 alone has the write, so the file has to wait for it. */
void scenario_a8_alone(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, cluster_core_id(1, 0), true);
	stage_crash(c, a->n->id, true);
	stage_expect(c, stage_close(b, 1) == 0 && stage_open(b, 1) == 0 && stage_write(b, 1, 0, 1, true) == 0,
	             "second write, without site 1");
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(2, 0));
	stage_replace_disk(c, cluster_core_id(2, 0));
	stage_begin_write(b, 1, 16, 1, false);
	stage_wait(c, 8 * NSEC_SEC);
	stage_crash(c, b->n->id, true);
	stage_crash(c, cluster_core_id(3, 0), true);
	stage_restart(c, cluster_core_id(1, 0));
	stage_lift(c);
	a = stage_client(c, 3);
	stage_expect(c, stage_open(a, 1) == 0, "open");
	stage_begin_read(a, 1, 0, 1);
	(void)stage_finish(a, 10 * NSEC_SEC);
	stage_end(c);
}
