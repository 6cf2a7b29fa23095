/* Files removed in a directory that one site has for itself, before the catalog knows that. */

#include "tests/sim/scenarios/scenarios.h"

/* Site 1 has the directory of names for itself, and removes b there, of which the catalog hears nothing. */
static struct client *begin(struct cluster *c)
{
	struct client *a = held_start(c);

	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_unlink(a, 1) == 0, "unlink, unheard");
	return a;
}

/* Another site looks: it waits until the catalog knows. */
void scenario_p3_removed(struct cluster *c)
{
	struct client *b;

	begin(c);
	b = stage_client(c, 2);
	stage_begin_lookup(b, 1);
	stage_expect(c, held_finish(b) == -ENOENT, "P3: what was removed elsewhere is gone");
	stage_expect(c, stage_lookup(b, 2) == 0 && stage_create(b, 1) == 0, "and no other name");
	stage_end(c);
}

/* It syncs the directory first: that takes until the catalog has heard of it. */
void scenario_p1_removed(struct cluster *c)
{
	struct client *a = begin(c), *b = stage_client(c, 2);

	held_sync_and_crash(c, a);
	stage_expect(c, stage_lookup(b, 1) == -ENOENT, "P1: what was synced is gone");
	held_end(c);
}

/* It dies: what was not synced is back. */
void scenario_p4_removed(struct cluster *c)
{
	struct client *b;

	begin(c);
	b = stage_client(c, 2);
	stage_crash(c, cluster_access_id(1), false);
	stage_expect(c, stage_lookup(b, 1) == 0, "P4: it is back");
	held_end(c);
}

#define DIRS 6

/* Site 1 empties one directory after the other. It gets the next ones for itself before the program comes to
 * them, and others can go on there all the same. */
void scenario_p3_emptied(struct cluster *c)
{
	static const char *const name[DIRS] = {"d0", "d1", "d2", "d3", "d4", "d5"};
	struct client *a, *b, *maker;
	uint64_t dir[DIRS];

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	maker = stage_client(c, 3);
	for (unsigned i = 0; i < DIRS; i++) {
		stage_expect(c, stage_call(maker, VOL_CREATE, FILE_ROOT, name[i]) == 0, "make a directory");
		dir[i] = maker->req.attr.ino;
		stage_expect(c, stage_call(maker, VOL_CREATE, dir[i], "x") == 0, "... with two links in it");
		stage_expect(c, stage_call(maker, VOL_CREATE, dir[i], "y") == 0, "... with two links in it");
	}
	stage_wait(c, 5 * NSEC_SEC);
	stage_reboot(c, cluster_access_id(3), false); /* it forgets them */
	stage_wait(c, 7 * NSEC_SEC);
	stage_expect(c, stage_list(a, FILE_ROOT) == 0, "list them");
	for (unsigned i = 0; i < 2; i++) {
		stage_expect(c, stage_look_for(a, FILES_MAX) == -ENOENT, "no such name");
		stage_expect(c, stage_call(a, VOL_LOOKUP, FILE_ROOT, name[i]) == 0, "look up");
		stage_expect(c, stage_list(a, dir[i]) == 0 && stage_call(a, VOL_UNLINK, dir[i], "x") == 0 &&
		                stage_call(a, VOL_UNLINK, dir[i], "y") == 0, "empty it");
		stage_expect(c, stage_call(a, VOL_RMDIR, FILE_ROOT, name[i]) == 0, "remove it");
		stage_wait(c, NSEC_SEC / 5);
	}
	stage_expect(c, stage_list(a, dir[2]) == 0, "the next one");
	stage_wait(c, NSEC_SEC / 5);
	stage_expect(c, stage_call(b, VOL_CREATE, dir[5], "z") == 0, "P6: others can use the last one");
	stage_expect(c, stage_call(a, VOL_RMDIR, FILE_ROOT, name[5]) == -ENOTEMPTY, "P3: it is not empty");
	stage_expect(c, stage_list(a, dir[3]) == 0, "and one more");
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	if (stage_call(a, VOL_UNLINK, dir[3], "x") != 0)
		stage_expect(c, false, "remove, unheard");
	stage_begin_call(b, VOL_LOOKUP, dir[3], "x");
	stage_expect(c, held_finish(b) == -ENOENT, "P3: what was removed elsewhere is gone");
	stage_expect(c, stage_call(b, VOL_LOOKUP, dir[3], "y") == 0, "and nothing else");
	stage_end(c);
}

/* Site 2 has both files open. Site 1 then gets the directory for itself, and removes the first. */
static void begin_open(struct cluster *c, struct client **a, struct client **b)
{
	*a = stage_start_at(c, 1);
	*b = stage_client(c, 2);
	for (uint32_t file = 1; file <= 2; file++)
		stage_expect(c, stage_open(*b, file) == 0 && stage_stat(*b, file, false) == 0, "open");
	c->hist.file[1].gone = c->hist.file[2].gone = true;
}

void held_take_files(struct cluster *c, struct client *a)
{
	for (unsigned i = 0; i < 2; i++) {
		stage_expect(c, stage_look_for(a, FILES_MAX) == -ENOENT && stage_make_other(a, i) == 0, "make");
		stage_wait(c, NSEC_SEC / 2);
	}
	stage_expect(c, stage_lookup_file(a, 1) == 0 && stage_lookup_file(a, 2) == 0, "both are there");
}

/* It knows how many names they have, and is told before they lose them. */
void scenario_p3_links(struct cluster *c)
{
	struct client *a, *b;

	begin_open(c, &a, &b);
	held_take_files(c, a);
	stage_expect(c, stage_unlink_file(a, 1) == 0, "unlink");
	stage_wait(c, NSEC_SEC / 5);
	stage_expect(c, stage_stat(b, 2, false) == 0 && b->req.attr.nlink == 1, "one name");
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_unlink_file(a, 2) == 0, "unlink the other");
	stage_expect(c, stage_stat(b, 2, false) == 0 && b->req.attr.nlink == 0, "P3: no name");
	stage_lift(c);
	stage_end(c);
}

/* It does not know any more, and has to ask. */
void scenario_p3_links_asked(struct cluster *c)
{
	struct client *a, *b;

	begin_open(c, &a, &b);
	stage_expect(c, stage_open(a, 2) == 0 && stage_write(a, 2, 0, 4, true) == 0 && stage_close(a, 2) == 0,
	             "write");
	held_take_files(c, a);
	stage_expect(c, stage_unlink_file(a, 1) == 0, "unlink");
	stage_wait(c, NSEC_SEC / 5);
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_unlink_file(a, 2) == 0, "unlink the other, unheard");
	stage_begin_stat(b, 2);
	stage_expect(c, held_finish(b) == 0 && b->req.attr.nlink == 0, "P3: no name");
	stage_end(c);
}

/* The leader vouches for neither file: one is written in site 2, and site 3 knows the other. */
void scenario_removed_beside_writer(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *writer = stage_client(c, 2);

	stage_expect(c, stage_open(writer, 1) == 0 && stage_write(writer, 1, 0, 1, true) == 0, "a write");
	stage_expect(c, stage_lookup_file(stage_client(c, 3), 2) == 0, "a look");
	held_take_files(c, a);
	stage_expect(c, stage_stat(a, 1, false) == 0, "the writer tells the size");
	c->hist.file[2].gone = true;
	stage_expect(c, stage_unlink_file(a, 2) == 0, "a file is removed beside one that is written elsewhere");
	stage_end(c);
}
