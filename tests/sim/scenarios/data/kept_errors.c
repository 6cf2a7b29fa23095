/* Traps A9 and H13: something is lost while no program has the file open, so the host keeps the error for its
 * next fsync. The host is in site 1, and everybody else in site 3. */
#include "tests/sim/scenarios/scenarios.h"

#include "tests/sim/world/keeper.h"

#define IMAGE 1

enum visit { LOOKS, READS_AS_WRITER, WRITES };

static void cut_host(struct cluster *c, bool cut)
{
	stage_cut_hints(c, cluster_access_id(1), cut);
	stage_cut_cores(c, 1, cut);
	if (!cut)
		stage_wait(c, 2 * NSEC_SEC);
}

static void visit(struct cluster *c, enum visit how)
{
	struct client *cl = stage_client(c, 3);

	cl->read_only = how == LOOKS;
	stage_expect(c, stage_open(cl, IMAGE) == 0, "another host opens the file");
	stage_expect(c, (how == WRITES ? stage_write(cl, IMAGE, 2, 1, true) : stage_read(cl, IMAGE, 0, 1)) == 0,
	             "and uses it");
	stage_expect(c, stage_close(cl, IMAGE) == 0, "and closes it");
}

/* The host is cut off, and its guest is killed with a write that no core server has. */
static void kill_guest(struct client *host)
{
	struct cluster *c = host->n->c;

	stage_expect(c, stage_open(host, IMAGE) == 0 && stage_write(host, IMAGE, 0, 1, true) == 0, "it runs");
	cut_host(c, true);
	stage_expect(c, stage_write(host, IMAGE, 0, 1, false) == 0 && stage_close(host, IMAGE) == 0,
	             "it writes, and is killed");
}

/* The successor of the access server inherits the error, and what it stands for. */
static void restart_sometimes(struct client *host)
{
	if (world_between(&host->n->c->w, STREAM_FAULT, 0, 2) == 0)
		return;
	keeper_kill(host->n);
	stage_wait(host->n->c, NSEC_SEC);
}

/* Returns the result of the first fsync through a new handle. */
static int sync_again(struct client *host, bool writes)
{
	struct cluster *c = host->n->c;
	int rc;

	restart_sometimes(host);
	stage_expect(c, stage_open(host, IMAGE) == 0, "the host opens the file again");
	stage_expect(c, !writes || stage_write(host, IMAGE, 1, 1, false) == 0, "and writes");
	rc = stage_sync(host, IMAGE);
	stage_expect(c, stage_sync(host, IMAGE) == 0 && stage_close(host, IMAGE) == 0, "no error comes twice");
	return rc;
}

static void expect_no_error(struct client *host, const char *when)
{
	if (sync_again(host, true) != 0)
		world_fail(&host->n->c->w, "H13: a guest that returns gets an old error, %s", when);
}

void scenario_h13(struct cluster *c)
{
	struct client *host = stage_start_at(c, 1);

	kill_guest(host);
	visit(c, WRITES);
	cut_host(c, false);
	expect_no_error(host, "after a failover");

	kill_guest(host);
	visit(c, READS_AS_WRITER);
	cut_host(c, false);
	expect_no_error(host, "for a disk that it has only read elsewhere");

	kill_guest(host);
	visit(c, LOOKS);
	cut_host(c, false);
	visit(c, WRITES);
	expect_no_error(host, "if it was started elsewhere after its host was back");

	kill_guest(host);
	visit(c, WRITES);
	cut_host(c, false);
	stage_crash(c, cluster_access_id(3), true);
	stage_expect(c, stage_stat(host, IMAGE, false) == 0, "a look recovers the file");
	expect_no_error(host, "under a lease that was taken for a look");
	stage_end(c);
}

void scenario_a9_kept_error(struct cluster *c)
{
	struct client *host = stage_start_at(c, 1);

	visit(c, WRITES);
	kill_guest(host);
	visit(c, LOOKS);
	cut_host(c, false);
	if (sync_again(host, true) != -EIO)
		world_fail(&c->w, "A9: fsync hides dropped writes, though the file has had no other writer");

	kill_guest(host);
	visit(c, WRITES);
	cut_host(c, false);
	if (sync_again(host, false) != -EIO)
		world_fail(&c->w, "A9: fsync hides dropped writes from a program that only syncs");
	stage_end(c);
}

void shape_kept_change(struct shape *s)
{
	shape_creates_latest(s);
	s->rests = false;
}

/* The host removes one of the file's names under a delegation, and loses that with its session. */
void scenario_a9_kept_change(struct cluster *c)
{
	struct client *host = stage_start_at(c, 1), *other = stage_client(c, 3);

	visit(c, WRITES);
	host->read_only = true;
	stage_expect(c, stage_open(host, IMAGE) == 0, "the host opens the file");
	held_take_files(c, host);
	stage_expect(c, stage_link_other(host, IMAGE, 7) == 0, "a second name");
	stage_wait(c, NSEC_SEC / 5);
	stage_drop(c, MSG_TYPE_op_creates, host->n->id, 0);
	stage_expect(c, stage_unlink_other(host, 7) == 0, "it is removed, unheard");
	stage_expect(c, stage_close(host, IMAGE) == 0, "close");
	cut_host(c, true);
	stage_expect(c, stage_lookup_file(other, 2) == 0, "the host's session is ended");
	stage_lift(c);
	cut_host(c, false);
	host->read_only = false;
	if (sync_again(host, true) != -EIO)
		world_fail(&c->w, "A9: fsync hides that the removal of a name was lost");
	stage_end(c);
}
