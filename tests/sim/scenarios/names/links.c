/* Links and renames in a directory that one site has for itself, before the catalog knows of them. */

#include "hint-server/catalog/catalog.h"
#include "tests/sim/scenarios/scenarios.h"

/* Site 1 has the directory of names for itself, and renames b to d there. The catalog hears nothing of that. */
static struct client *begin(struct cluster *c)
{
	struct client *a = held_start(c);

	stage_expect(c, stage_lookup(a, 3) == -ENOENT, "no such name");
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_begin_rename(a, 1, 3);
	stage_expect(c, stage_finish(a, NSEC_SEC) == 0, "rename, unheard");
	return a;
}

void scenario_p1_moved(struct cluster *c)
{
	struct client *a = begin(c), *b = stage_client(c, 2);

	held_sync_and_crash(c, a);
	stage_expect(c, stage_lookup(b, 3) == 0 && stage_lookup(b, 1) == -ENOENT, "P1: it has the new name");
	held_end(c);
}

void scenario_p3_moved(struct cluster *c)
{
	struct client *b;

	begin(c);
	b = stage_client(c, 2);
	stage_begin_lookup(b, 1);
	stage_expect(c, held_finish(b) == -ENOENT, "P3: the old name is gone");
	stage_expect(c, stage_lookup(b, 3) == 0, "P3: the new one is there");
	stage_end(c);
}

void scenario_p4_moved(struct cluster *c)
{
	struct client *b;

	begin(c);
	b = stage_client(c, 2);
	stage_crash(c, cluster_access_id(1), false);
	stage_expect(c, stage_lookup(b, 1) == 0 && stage_lookup(b, 3) == -ENOENT, "P4: it has its old name");
	held_end(c);
}

/* The host lives on. Its next rename gives the name away that the lost one had made free. */
void scenario_p4_moved_waits(struct cluster *c)
{
	struct client *a = begin(c), *b = stage_client(c, 2);

	stage_cut_hints(c, a->n->id, true);
	stage_wait(c, 2 * NSEC_SEC);
	stage_begin_rename(a, 0, 1);
	stage_expect(c, stage_lookup(b, 1) == 0, "the first rename is lost");
	stage_lift(c);
	stage_cut_hints(c, a->n->id, false);
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == -EIO, "P4: the second one fails");
	stage_begin_rename(a, 0, 1);
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0, "a later one does not");
	stage_end(c);
}

void scenario_p1_moved_twice(struct cluster *c)
{
	struct client *a = begin(c), *also = stage_client(c, 1), *b = stage_client(c, 2);

	stage_cut_hints(c, a->n->id, true);
	stage_wait(c, c->shape.session_timeout);
	stage_begin_sync_names(a);
	stage_begin_sync_names(also);
	stage_expect(c, stage_lookup(b, 1) == 0, "the rename is lost");
	stage_lift(c);
	stage_cut_hints(c, a->n->id, false);
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == -EIO && stage_finish(also, STAGE_OP_MAX) == -EIO,
	             "P1: both report it");
	stage_begin_sync_names(a);
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0, "a later one does not");
	stage_end(c);
}

void shape_creates_latest(struct shape *s)
{
	shape_creates_cached(s);
	s->old_programs = s->upgrade = false;
}

static int sync_root(struct client *cl, nsec_t opened_at)
{
	cl->req = (struct vol_req){.op = VOL_FSYNC, .ino = FILE_ROOT, .opened_at = opened_at};
	return stage_submit(cl);
}

/* Two programs have a file and its directory open, and sync one after the other. With odd seeds the access
 * server restarts in between. */
void scenario_p1_lost_for_all(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *also = stage_client(c, 1), *b = stage_client(c, 2);
	const nsec_t opened_at = a->n->env.now(&a->n->env);

	a->read_only = also->read_only = true;
	stage_expect(c, stage_open(a, 1) == 0 && stage_open(also, 1) == 0, "open");
	held_take_files(c, a);
	stage_expect(c, stage_link_other(a, 1, 7) == 0, "a second name");
	stage_wait(c, NSEC_SEC / 5);
	stage_drop(c, MSG_TYPE_op_creates, a->n->id, 0);
	stage_expect(c, stage_unlink_other(a, 7) == 0, "it is removed, unheard");
	stage_cut_hints(c, a->n->id, true);
	stage_expect(c, stage_lookup_file(b, 2) == 0, "that is lost");
	stage_lift(c);
	stage_cut_hints(c, a->n->id, false);
	stage_expect(c, sync_root(a, opened_at) == -EIO && stage_sync(a, 1) == -EIO, "P1: one hears of it");
	if (c->shape.seed % 2)
		keeper_kill(a->n);
	stage_wait(c, NSEC_SEC);
	stage_expect(c, sync_root(also, opened_at) == -EIO, "P1: so does the other, from the directory");
	stage_expect(c, stage_sync(also, 1) == -EIO, "P1: and from the file");
	stage_expect(c, sync_root(a, a->n->env.now(&a->n->env)) == 0, "a new handle has lost nothing");
	stage_end(c);
}

/* A program writes a new file and renames it over the old one, without an fsync. The data does not reach core
 * servers before the site dies, though the catalog hears everything. */
void scenario_p4_replaced(struct cluster *c)
{
	struct client *a, *b;
	uint32_t file;

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	held_take_files(c, a);
	file = c->hist.files;
	stage_expect(c, stage_look_for(a, file) == -ENOENT && stage_make(a) == 0, "make");
	stage_expect(c, stage_sync(a, file) == 0, "its name is in the catalog");
	stage_drop(c, MSG_TYPE_write, cluster_access_id(1), 0);
	stage_expect(c, stage_write(a, file, 0, 4, false) == 0 && stage_rename_file(a, file, 1) == 0,
	             "write, and replace the old one");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, cluster_access_id(1), false);
	stage_expect(c, stage_lookup_file(b, 1) == 0, "there is a file");
	stage_expect(c, b->req.attr.ino == c->hist.file[1].ino, "P4: the old one, not an empty one");
	c->hist.file[file].gone = true;
	held_end(c);
}

/* The same in a directory that another site changes just before, so that neither name is cached. */
void scenario_p4_replaced_shared(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);
	const uint32_t file = c->hist.files;

	stage_expect(c, stage_look_for(a, file) == -ENOENT && stage_make(a) == 0, "make");
	stage_expect(c, stage_sync(a, file) == 0, "its name is in the catalog");
	stage_expect(c, stage_make_other(b, 0) == 0, "another site makes a file");
	stage_drop(c, MSG_TYPE_write, cluster_access_id(1), 0);
	stage_expect(c, stage_write(a, file, 0, 4, false) == 0, "write");
	(void)stage_rename_file(a, file, 1);
	stage_crash(c, cluster_access_id(1), false);
	stage_expect(c, stage_lookup_file(b, 1) == 0 && b->req.attr.ino == c->hist.file[1].ino,
	             "P4: the old one, not an empty one");
	stage_end(c);
}

/* Site 2 has a file open. Site 1 then gets the directory for itself. */
static void begin_open(struct cluster *c, struct client **a, struct client **b)
{
	*a = stage_start_at(c, 1);
	*b = stage_client(c, 2);
	stage_expect(c, stage_open(*b, 1) == 0 && stage_stat(*b, 1, false) == 0, "open");
	stage_expect(c, stage_open(*a, 1) == 0 && stage_write(*a, 1, 0, 4, true) == 0, "write elsewhere");
	stage_expect(c, stage_close(*a, 1) == 0, "so that site 2 has to ask again");
	held_take_files(c, *a);
	stage_expect(c, stage_link_other(*a, 1, 7) == 0, "a second name");
	stage_wait(c, NSEC_SEC / 5);
}

static void links_are(struct cluster *c, struct client *b, unsigned links)
{
	stage_begin_stat(b, 1);
	stage_expect(c, held_finish(b) == 0, "stat");
	stage_expect(c, b->req.attr.nlink == links, "P3: the number of names");
}

/* Its mode is changed, of which the catalog hears nothing. */
void scenario_p3_mode(struct cluster *c)
{
	struct client *a, *b;

	begin_open(c, &a, &b);
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_chmod(a, 1, 0751) == 0, "chmod, unheard");
	links_are(c, b, 2);
	stage_expect(c, (b->req.attr.mode & 07777) == 0751, "P3: the mode");
	stage_end(c);
}

/* It gets one more name, of which the catalog hears nothing. */
void scenario_p3_linked(struct cluster *c)
{
	struct client *a, *b;

	begin_open(c, &a, &b);
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_link_other(a, 1, 8) == 0, "link, unheard");
	links_are(c, b, 3);
	stage_end(c);
}

/* It loses one. */
void scenario_p3_linked_less(struct cluster *c)
{
	struct client *a, *b;

	begin_open(c, &a, &b);
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_unlink_other(a, 7) == 0, "unlink, unheard");
	links_are(c, b, 1);
	stage_end(c);
}

/* It got its last name in another directory, so the leader would ask nobody before it tells of the file. When
 * site 1 begins to remove files, its own directory takes that place. */
void scenario_p3_homed(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);
	struct catalog_inode i;
	uint64_t other;

	stage_expect(c, stage_open(b, 1) == 0 && stage_call(b, VOL_CREATE, c->root, "d2") == 0, "a directory");
	other = b->req.attr.ino;
	b->req = (struct vol_req){.op = VOL_LINK, .ino = other, .name = {(const uint8_t *)"link", 4},
	                          .new_ino = c->hist.file[1].ino};
	stage_expect(c, stage_submit(b) == 0, "a second name there");
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_inode(c, 1, &i) && i.parent == other, "that is its directory now");
	held_take_files(c, a);
	stage_expect(c, stage_unlink_file(a, 2) == 0, "another file is removed");
	c->hist.file[2].gone = true;
	stage_wait(c, NSEC_SEC / 5);
	stage_expect(c, stage_inode(c, 1, &i) && i.parent == c->root, "the held one takes its place");
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_link_other(a, 1, 8) == 0, "link, unheard");
	links_are(c, b, 3);
	stage_end(c);
}
