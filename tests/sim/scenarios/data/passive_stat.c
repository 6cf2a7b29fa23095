/* Trap A9: a stat on a mount without a handle, while the file's writer in site 1 is absent. */
#include "tests/sim/scenarios/scenarios.h"

#include "hint-server/catalog/catalog.h"

#define DISK 1
#define SPARE 0

static void cut_writer(struct cluster *c, bool cut)
{
	stage_cut_hints(c, cluster_access_id(1), cut);
	stage_cut_cores(c, 1, cut);
}

static void expect_units(struct client *cl, uint32_t units, const char *what)
{
	if (stage_finish(cl, STAGE_OP_MAX) != 0 ||
	    cl->req.attr.size != (uint64_t)units * cl->c->hist.file[DISK].unit_bytes)
		world_fail(&cl->c->w, "A9: %s", what);
	stage_stop_if_failed(cl->c);
}

void scenario_a9_stat(struct cluster *c)
{
	struct client *writer = stage_start_written(c, 2), *ls = stage_client(c, 3),
		      *other = stage_client(c, 2);
	struct catalog_inode i;

	stage_expect(c, stage_open(writer, SPARE) == 0 && stage_write(writer, SPARE, 0, 1, true) == 0, "write");
	cut_writer(c, true);
	stage_expect(c, stage_write(writer, DISK, 2, 1, false) == 0, "a write stays in the buffer");
	stage_begin_passive_stat(ls, DISK);
	expect_units(ls, 2, "a stat does not tell the synced size");
	stage_expect(c, stage_inode(c, DISK, &i) && i.holder, "a stat leaves the session alone");

	stage_expect(c, stage_stat(other, SPARE, false) == 0, "the recovery of another file ends the session");
	stage_begin_passive_stat(ls, DISK);
	expect_units(ls, 2, "a stat does not tell the synced size after the session's end");
	cut_writer(c, false);
	if (stage_sync(writer, DISK) != 0)
		world_fail(&c->w, "A9: a stat has fenced the writer");
	stage_begin_passive_stat(ls, DISK);
	expect_units(ls, 3, "a stat tells an old size after the writer's return");
	stage_end(c);
}

/* Returns a client whose stat waits, since it reaches only the replica that lacks the synced size. */
static struct client *stat_beside_stale_replica(struct cluster *c)
{
	struct client *writer = stage_start_written(c, 2), *ls = stage_client(c, 3);

	stage_pass_by(c, 1, 3);
	stage_expect(c, stage_write(writer, DISK, 2, 3, true) == 0, "the file grows in two sites");
	cut_writer(c, true);
	for (unsigned site = 1; site <= 2; site++)
		stage_cut(c, cluster_access_id(3), stage_replica(c, DISK, BLOCK_ATTR, site), true);
	stage_begin_passive_stat(ls, DISK);
	stage_wait(c, c->shape.session_timeout + 3 * NSEC_SEC);
	return ls;
}

/* The checker of sizes judges the answer. */
void scenario_a9_stat_quorum(struct cluster *c)
{
	struct client *ls = stat_beside_stale_replica(c);

	stage_cut(c, cluster_access_id(3), stage_replica(c, DISK, BLOCK_ATTR, 2), false);
	stage_expect(c, stage_finish(ls, STAGE_OP_MAX) == 0 && ls->req.inexact, "two replicas are enough");
	stage_end(c);
}

void scenario_a9_stat_open(struct cluster *c)
{
	struct client *ls = stat_beside_stale_replica(c);

	stage_expect(c, stage_open(stage_client(c, 3), DISK) == 0 && ls->busy, "an open overtakes the stat");
	stage_cut(c, cluster_access_id(3), stage_replica(c, DISK, BLOCK_ATTR, 2), false);
	expect_units(ls, 5, "a stat beside a handle does not tell the recovered size");
	stage_expect(c, !ls->req.inexact, "its answer is exact");
	stage_end(c);
}

void scenario_a9_stat_rot(struct cluster *c)
{
	struct client *ls;

	(void)stage_start_written(c, 32);
	stage_wait(c, 35 * NSEC_SEC); /* A checkpoint takes the records to the data files. */
	stage_crash(c, cluster_access_id(1), true);
	ls = stage_client(c, 3);
	for (unsigned site = 3; site > 0; site--) {
		stage_rot_attr(c, cluster_core_id(site, 0));
		stage_begin_passive_stat(ls, DISK);
		expect_units(ls, 32, "a stat beside unreadable records does not tell the synced size");
		stage_expect(c, ls->req.inexact == (site > 1), "only the last bad record needs a recovery");
	}
	stage_end(c);
}

void shape_passive_stat(struct shape *s)
{
	shape_three_sites(s);
	s->old_programs = s->upgrade = false;
	s->recover_after = 0;
}
