/* Size and times of closed files, which the catalog is told in place of a record on each replica. */

#include "tests/sim/scenarios/scenarios.h"

/* Site 1 makes a file, writes and closes it; a moment later the catalog is told, which the rule counts. */
static struct stage_rule *begin(struct cluster *c, struct client **a, struct client **b, uint32_t *file)
{
	struct stage_rule *told;

	*a = stage_start_at(c, 1);
	*b = stage_client(c, 2);
	stage_expect(c, stage_make(*a) == 0, "make");
	*file = c->hist.files - 1;
	told = stage_delay(c, MSG_TYPE_op_releases, cluster_access_id(1), 0, 0);
	stage_expect(c, stage_write(*a, *file, 0, 4, false) == 0 && stage_close(*a, *file) == 0, "write");
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, told->hits > 0, "the catalog is told");
	return told;
}

/* It dies, and others see what it had. A sync had nothing to do any more but to leave a note for a restore. */
void scenario_p1_told(struct cluster *c)
{
	struct client *a, *b;
	struct stage_rule *written;
	uint32_t file;

	begin(c, &a, &b, &file);
	written = stage_delay(c, MSG_TYPE_write, cluster_access_id(1), 0, 0);
	stage_expect(c, stage_open(a, file) == 0 && stage_sync(a, file) == 0, "sync");
	stage_expect(c, (written->hits == 0) == c->shape.old_programs, "a record is written for its note only");
	stage_crash(c, cluster_access_id(1), false);
	stage_expect(c, stage_open(b, file) == 0 && stage_read(b, file, 3, 1) == 0 && stage_value(b) != 0,
	             "P1: what was synced can be read");
	stage_restart(c, cluster_access_id(1));
	stage_end(c);
}

/* It writes more, and syncs that: the record that it writes then is newer than what the catalog was told. */
void scenario_p1_told_more(struct cluster *c)
{
	struct client *a, *b;
	uint32_t file;

	begin(c, &a, &b, &file);
	stage_expect(c, stage_open(a, file) == 0 && stage_write(a, file, 4, 4, false) == 0 &&
	                stage_sync(a, file) == 0, "write and sync");
	stage_crash(c, cluster_access_id(1), false);
	stage_expect(c, stage_open(b, file) == 0 && stage_read(b, file, 7, 1) == 0 && stage_value(b) != 0,
	             "P1: what was synced can be read");
	stage_restart(c, cluster_access_id(1));
	stage_end(c);
}

/* Later levels write a record when a file grows without a write. */
void shape_told_late(struct shape *s)
{
	shape_three_sites(s);
	s->old_programs = true;
}

/* The file grows without a write, twice. What is told first gets lost on its way until the second was told. */
void scenario_p1_told_late(struct cluster *c)
{
	struct client *a, *b;
	struct stage_rule *told;
	uint32_t file;

	begin(c, &a, &b, &file);
	told = stage_drop(c, MSG_TYPE_op_releases, cluster_access_id(1), 0);
	told->times = 4; /* it is repeated each 300 ms */
	stage_expect(c, stage_truncate(a, file, 8) == 0, "grow");
	for (unsigned ms = 0; told->hits == 0 && ms < 5000; ms++)
		stage_wait(c, NSEC_MSEC);
	stage_expect(c, stage_truncate(a, file, 16) == 0, "grow again");
	stage_wait(c, 1050 * NSEC_MSEC);
	stage_expect(c, told->hits == 4, "the first is still to come");
	stage_expect(c, stage_open(a, file) == 0 && stage_sync(a, file) == 0, "sync");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, cluster_access_id(1), false);
	stage_expect(c, stage_stat(b, file, false) == 0, "stat");
	stage_expect(c, b->req.attr.size == 16 * (uint64_t)c->hist.file[file].unit_bytes,
	             "P1: the size that was synced");
	stage_restart(c, cluster_access_id(1));
	stage_end(c);
}
