/* A writer dies beside a full disk (trap B18). */
#include "tests/sim/clients/importer.h"
#include "tests/sim/scenarios/replicas/unattended.h"

#define MIB ((uint64_t)1 << 20)

void shape_b18_recovery(struct shape *s)
{
	shape_three_sites(s);
	s->exceptions_max = 16;
	s->recover_after = 600 * NSEC_SEC;
	s->clients = 0; /* of access servers that start again */
	s->old_programs = false;
}

/* The disk of site 1 is full when a writer dies. Its last write to one file has reached only site 2, and has
 * to be copied to site 3. Of another file, site 1 lacks more blocks than a close can name. */
void scenario_b18_recovery(struct cluster *c)
{
	const uint32_t units = 16;
	struct client *a, *b;

	sim_disk_set_bytes(stage_core(c, 1, 0)->disk, 6 * MIB);
	a = stage_start_written(c, 1);
	importer_start(stage_access(c, 1), (uint64_t[2]){FILE_ROOT, FILE_ROOT}, 1);
	importer_fill(IMPORTER_BLOCKS);
	stage_wait(c, 5 * NSEC_SEC);
	stage_drop_writes(c, 1, 1, 1);
	stage_drop_writes(c, 1, 3, 3);
	stage_begin_write(a, 1, units, units, true);
	stage_wait(c, 300 * NSEC_MSEC);
	importer_crash();
	stage_lift(c);
	b = stage_client(c, 2);
	if (stage_open(b, 1) != 0 || stage_read(b, 1, units, 1) != 0)
		world_fail(&c->w, "liveness: a recovery copies only to the full disk");
	stage_stop_if_failed(c);
	importer_end(stage_access(c, 2));
	stage_end(c);
}

void shape_b18_only_source(struct shape *s)
{
	shape_b18_recovery(s);
	s->cores_per_site = 2;
	s->exceptions_max = s->seed % 2 ? 0 : 16;
	s->recover_after = s->rebalance_after = NSEC_SEC;
}

/* The last write has reached only site 3. Site 2 is down, and site 1 is full, so it cannot be copied. A further
 * disk lets it be read. Returns the reader. */
static struct client *recover_from_only_source(struct cluster *c, uint32_t units)
{
	struct client *a, *b;

	for (unsigned site = 1; site <= 3; site++)
		stage_core(c, site, 1)->later = true;
	sim_disk_set_bytes(stage_core(c, 1, 0)->disk, 6 * MIB);
	a = stage_start_at(c, 3);
	importer_start(stage_access(c, 1), (uint64_t[2]){FILE_ROOT, FILE_ROOT}, 1);
	importer_fill(IMPORTER_BLOCKS);
	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 0, 1, true) == 0, "the file is written");
	stage_drop_writes(c, 3, 1, 2);
	stage_begin_write(a, 1, units, units - 1, true); /* a recovery writes zeros behind it */
	stage_wait(c, 300 * NSEC_MSEC);
	node_crash(stage_core(c, 2, 0), true);
	importer_crash();
	stage_wait(c, 15 * NSEC_SEC); /* the recovery of its file uses up the reserve */
	stage_reboot(c, stage_access(c, 3)->id, true);
	stage_lift(c);
	b = stage_client(c, 3);
	stage_expect(c, stage_open(b, 1) == 0, "the file is opened");
	stage_begin_read(b, 1, units, 1);
	stage_expect(c, stage_finish(b, 30 * NSEC_SEC) == -ETIMEDOUT, "the reader waits");
	must(c, stage_has_problem(c, "stall-recovery"), "status tells that the recovery lacks space");

	stage_core(c, 1, 1)->later = false;
	node_start(stage_core(c, 1, 1));
	must(c, stage_finish(b, STAGE_OP_MAX) == 0 && stage_value(b) != 0, "a further disk ends the recovery");
	return b;
}

/* From then on the other two sites must not recover without site 3. */
void scenario_b18_only_source(struct cluster *c)
{
	const uint32_t units = 16;
	struct client *a;

	(void)recover_from_only_source(c, units);
	a = stage_client(c, 2);
	stage_expect(c, stage_open(a, 1) == 0, "another host opens the file");
	stage_begin_read(a, 1, units, 1);
	must(c, stage_finish(a, 2 * NSEC_SEC) == 0, "the first one can give it back");
	stage_wait(c, 45 * NSEC_SEC);
	must(c, stage_has_problem(c, "stall-unreached") && !stage_has_problem(c, "stall-no-space"),
	     "status asks for the server that the move needs, and for no further disk");
	importer_end(stage_access(c, 2));

	stage_lose_site(c, 3);
	node_start(stage_core(c, 2, 0));
	a = stage_client(c, 1);
	if (stage_open(a, 1) == 0)
		(void)stage_read(a, 1, units, 1); /* it waits; the history would show an older value */
	stage_end(c);
}

/* Site 3 alone has flushed the records of the recovery. It must not confirm a program's change alone.
 * A write would wait for space before it has a record, so this is a hole. */
void scenario_b18_write_after(struct cluster *c)
{
	const uint32_t units = 16;
	struct client *a = recover_from_only_source(c, units);

	stage_expect(c, stage_punch(a, 1, units, 1) == 0, "a hole is punched");
	stage_begin_sync(a, 1);
	must(c, stage_finish(a, 10 * NSEC_SEC) == -ETIMEDOUT, "P1: a sync waits for a second site");
	node_start(stage_core(c, 2, 0));
	must(c, stage_finish(a, STAGE_OP_MAX) == 0, "it ends when site 2 is back");
	importer_end(stage_access(c, 2));
	stage_end(c);
}
