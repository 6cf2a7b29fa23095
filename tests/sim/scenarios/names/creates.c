/* Files made in a directory that one site has for itself, before the catalog knows them. */

#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/scenarios/scenarios.h"

void shape_creates(struct shape *s)
{
	shape_three_sites(s);
	s->session_timeout = 5 * NSEC_SEC;
	s->follow = 0; /* a new leader gives each session all of its time again */
	s->hold_after = 1;
	s->hold_rest = NSEC_MSEC;
}

/* The leader lets a server cache all names that it has used. */
void shape_creates_cached(struct shape *s)
{
	shape_creates(s);
	s->holds_max = 0;
}

/* Site 1 has the directory of names for itself, and makes b and c there, of which the catalog hears nothing. */
static struct client *begin(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);

	stage_expect(c, stage_create(a, 0) == 0, "create");
	stage_wait(c, NSEC_SEC);
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	for (unsigned name = 1; name <= 2; name++) {
		stage_expect(c, stage_lookup(a, name) == -ENOENT && stage_create(a, name) == 0,
		             "create, unheard");
		stage_wait(c, 10 * NSEC_MSEC); /* each leaves on its own */
	}
	return a;
}

struct client *held_start(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);

	for (unsigned name = 0; name <= 2; name++) {
		stage_expect(c, stage_create(a, name) == 0, "create");
		stage_wait(c, NSEC_SEC / 2);
	}
	return a;
}

int held_finish(struct client *cl)
{
	stage_wait(cl->c, NSEC_SEC / 2);
	stage_lift(cl->c);
	return stage_finish(cl, NSEC_SEC);
}

void held_sync_and_crash(struct cluster *c, struct client *a)
{
	stage_begin_sync_names(a);
	stage_wait(c, NSEC_SEC / 2);
	if (a->busy)
		stage_lift(c);
	stage_expect(c, stage_finish(a, NSEC_SEC) == 0, "sync");
	stage_crash(c, cluster_access_id(1), false);
}

void held_end(struct cluster *c)
{
	stage_lift(c);
	stage_restart(c, cluster_access_id(1));
	stage_end(c);
}

/* Another site looks: it waits until the catalog knows, and finds the file. */
void scenario_p3_held(struct cluster *c)
{
	struct client *b;

	begin(c);
	b = stage_client(c, 2);
	stage_begin_lookup(b, 2);
	stage_expect(c, held_finish(b) == 0, "P3: what was made elsewhere is found");
	stage_expect(c, stage_create(b, 2) == -EEXIST, "and not made twice");
	stage_end(c);
}

/* It dies: what was not synced is gone, and others need not wait for longer than its session. */
void scenario_p4_held(struct cluster *c)
{
	struct client *b;

	begin(c);
	b = stage_client(c, 2);
	stage_crash(c, cluster_access_id(1), false);
	stage_begin_lookup(b, 2);
	stage_expect(c, stage_finish(b, 7 * NSEC_SEC) == -ENOENT, "P6: others see the directory");
	stage_expect(c, stage_create(b, 1) == 0, "and make files there");
	held_end(c);
}

/* It syncs the directory first: that takes until the catalog has heard of it. */
void scenario_p1_held(struct cluster *c)
{
	struct client *a = begin(c), *b = stage_client(c, 2);

	held_sync_and_crash(c, a);
	stage_expect(c, stage_lookup(b, 2) == 0, "P1: what was synced is there");
	held_end(c);
}

/* Its cache ends with the shared leases, while its session and what is not entered yet go on. */
void scenario_p3_own(struct cluster *c)
{
	struct client *a = begin(c);

	stage_cut_hints(c, cluster_access_id(1), true);
	stage_wait(c, 2 * NSEC_SEC);
	stage_cut_hints(c, cluster_access_id(1), false);
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_lookup(a, 3) == -ENOENT, "no such name");
	stage_begin_create(a, 3);
	/* The names in the directory are fetched again meanwhile. */
	stage_expect(c, held_finish(a) == 0, "create one more");
	stage_expect(c, stage_lookup(a, 1) == 0, "P3: what was made here is found here");
	stage_end(c);
}

/* Its data is on core servers long before its name is in the catalog, and they ask what was deleted. */
void scenario_a15_held(struct cluster *c)
{
	uint32_t file;
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);

	stage_expect(c, stage_make(a) == 0, "make");
	stage_wait(c, NSEC_SEC);
	file = c->hist.files;
	stage_expect(c, stage_look_for(a, file) == -ENOENT, "no such name");
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_make(a) == 0 && stage_write(a, file, 0, 4, false) == 0, "make, unheard");
	stage_wait(c, 20 * NSEC_SEC);
	stage_lift(c);
	stage_expect(c, stage_sync(a, file) == 0 && stage_close(a, file) == 0, "sync");
	stage_crash(c, cluster_access_id(1), false);
	stage_expect(c, stage_open(b, file) == 0 && stage_read(b, file, 0, 4) == 0,
	             "P1: what was synced can be read");
	stage_restart(c, cluster_access_id(1));
	stage_end(c);
}

/* The host is cut off with a new file, and with odd seeds restarts. Nobody else has had that file. */
void scenario_p5_unentered(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);
	struct vol_loss loss;
	uint32_t file;

	stage_expect(c, stage_make(a) == 0, "make");
	stage_wait(c, NSEC_SEC);
	file = c->hist.files;
	stage_expect(c, stage_look_for(a, file) == -ENOENT, "no such name");
	stage_drop(c, MSG_TYPE_op_creates, a->n->id, 0);
	stage_expect(c, stage_make(a) == 0 && stage_write(a, file, 0, 4, false) == 0, "make, unheard");
	c->hist.file[file].gone = true;
	stage_cut_hints(c, a->n->id, true);
	if (c->shape.seed % 2)
		keeper_kill(a->n);
	stage_expect(c, stage_lookup_file(b, file) == -ENOENT, "its session ends");
	stage_lift(c);
	stage_cut_hints(c, a->n->id, false);
	stage_expect(c, stage_write(a, file, 0, 4, false) == -EIO, "P1: the handle fails");
	stage_expect(c, vol_get_loss(a->n->volume, c->hist.file[file].ino, &loss), "the loss is recorded");
	stage_stop_if_failed(c);
	stage_expect(c, !loss.by && strstr(loss.why, "new file"), "no other host is blamed");
	stage_end(c);
}

/* A write that waits for space is tried again in every tick, and the flush of its file is looked at with it. */
void scenario_p8_unentered(struct cluster *c)
{
	struct client *a, *b;
	uint32_t file;

	stage_start(c);
	stage_drop(c, MSG_TYPE_space, cluster_access_id(1), 0);
	stage_reboot(c, cluster_access_id(1), true); /* it has no promises any more */
	a = stage_client(c, 1);
	b = stage_client(c, 1);
	stage_expect(c, stage_make(a) == 0, "make");
	stage_wait(c, NSEC_SEC);
	file = c->hist.files;
	stage_expect(c, stage_look_for(a, file) == -ENOENT, "no such name");
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_make(a) == 0 && stage_open(b, file) == 0, "make, unheard");
	stage_begin_sync(a, file);
	stage_begin_write(b, file, 0, 1, false);
	stage_wait(c, NSEC_SEC);
	stage_expect(c, a->busy && b->busy, "the flush and the write wait");
	stage_lift(c);
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0 && stage_finish(b, STAGE_OP_MAX) == 0, "both end");
	stage_end(c);
}

/* True if the new file has a number for which that server's disk counts from the start. */
static bool makes_whole_file(struct client *a, server_id_t core)
{
	struct cluster *c = a->c;
	const uint32_t file = c->hist.files;
	const struct node *leader;
	struct catalog_server s;

	stage_expect(c, stage_look_for(a, file) == -ENOENT, "no such name");
	stage_expect(c, stage_make(a) == 0 && stage_write(a, file, 0, 1, true) == 0, "a new file");
	stage_wait(c, 500 * NSEC_MSEC);
	leader = stage_leader(c);
	return leader && catalog_server(hint_catalog(leader->hint), core, &s) && s.complete_from > 0 &&
	       c->hist.file[file].ino > s.complete_from;
}

/* Site 1 has unused inode numbers when a disk is replaced. With odd seeds it has the directory all the time,
 * and learns of the disk from its next write. */
void scenario_a8_ids(struct cluster *c)
{
	struct node *core = stage_core(c, 3, 0);
	const bool busy = c->shape.seed % 2;
	struct client *a = stage_start_at(c, 1);

	(void)makes_whole_file(a, core->id);
	stage_replace_disk(c, core->id);
	for (unsigned i = 0; i < 24; i++) {
		stage_expect(c, !busy || stage_make_other(a, i) == 0, "an empty file");
		stage_wait(c, 500 * NSEC_MSEC);
	}
	stage_expect(c, makes_whole_file(a, core->id) || busy, "A8: the first new file is whole");
	stage_expect(c, makes_whole_file(a, core->id), "A8: the second new file is whole");
	stage_end(c);
}

void shape_held(struct shape *s)
{
	shape_creates(s);
	s->held_max = 50;
	s->wan_ms_max = 50;
}

/* It makes far more files than it may keep, faster than any can be given back. */
void scenario_p8_held(struct cluster *c)
{
	struct vol_stats stats = {0};
	struct client *a = stage_start_at(c, 1);

	for (unsigned i = 0; i < 2000 && !c->w.failed; i++) {
		stage_expect(c, stage_look_for(a, FILES_MAX) == -ENOENT, "no such name");
		stage_expect(c, stage_make_other(a, i) == 0, "make");
		vol_get_stats(a->n->volume, &stats);
		stage_expect(c, stats.held < 150, "P8: files that are not used any more go back");
	}
	stage_end(c);
}
