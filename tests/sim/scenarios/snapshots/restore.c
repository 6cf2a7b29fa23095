/* Traps S11 and S15 to S17: the catalog is restored from a copy with other snapshots than the disks have. */
#include "tests/sim/faults/faults.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/scenarios/snapshots/shots.h"

#define FINDING(name) (1u << RESTORE_##name)
#define PRUNED_AFTER (8 * NSEC_SEC)

void shape_shots_restore(struct shape *s)
{
	shape_shots(s);
	s->names = s->lists = s->added = false;
	s->notes = true;
}

static struct restorer *copy_now(struct cluster *c)
{
	struct restorer *r = restorer_new(c);

	stage_wait(c, NSEC_SEC);
	restorer_copy(r);
	return r;
}

static bool lose_and_restore(struct restorer *r)
{
	stage_wait(r->c, NSEC_SEC / 2);
	restorer_lose_all(r);
	stage_lift(r->c);
	return !r->c->w.failed && restorer_restore(r);
}

static void expect_findings(struct restorer *r, const struct image *i, unsigned findings)
{
	if (restorer_findings(r, i->ino) != findings)
		world_fail(&r->c->w, "P12: the report has %#x for %s, not %#x", restorer_findings(r, i->ino),
		           i->name, findings);
}

static struct image *read_snapshot(struct client *cl, uint32_t file)
{
	struct image *i = shots_snapshot(cl, file);

	shots_read(cl, i);
	return i;
}

/* The first snapshot is in the lists of pins. Of the second there are only its retained pages. */
void scenario_s15(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES - 3);
	struct restorer *r = copy_now(c);
	struct image *listed = read_snapshot(a, 1), *unlisted;

	shots_write(a, 1, 2, 20);
	stage_wait(c, 2 * NSEC_SEC);
	stage_drop(c, MSG_TYPE_pins, 0, 0);
	unlisted = read_snapshot(a, 1);
	shots_write(a, 1, 10, 20);
	shots_need(c, stage_truncate(a, 1, 20) == 0 && stage_sync(a, 1) == 0, "a truncate");
	if (lose_and_restore(r)) {
		expect_findings(r, listed, FINDING(FOUND));
		expect_findings(r, unlisted, FINDING(FOUND) | FINDING(GUESSED));
		shots_write(stage_client(c, 2), 1, 0, ALL_PAGES);
	}
	restorer_end(r);
}

/* A clone of a clone, with a snapshot from before both were truncated. */
void scenario_s15_clone(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct restorer *r = copy_now(c);
	struct image *first, *second, *shot;

	shots_write(a, shots_clone(a, 1, &first), 3, 2);
	shots_write(a, shots_clone(a, first->file, &second), 20, 2);
	shot = read_snapshot(a, second->file);
	for (uint32_t f = first->file; f <= second->file; f++) {
		shots_need(c, stage_truncate(a, f, 10) == 0, "a truncate");
		shots_write(a, f, 40, 2);
	}
	shots_write(a, 1, 0, ALL_PAGES);
	stage_wait(c, 2 * NSEC_SEC);
	if (lose_and_restore(r)) {
		expect_findings(r, first, FINDING(FOUND));
		expect_findings(r, shot, FINDING(FOUND));
		shots_read_file(stage_client(c, 2), second->file);
	}
	restorer_end(r);
}

/* The clone between the two has no block anywhere. */
void scenario_s15_blank(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct restorer *r = copy_now(c);
	struct image *last;

	shots_write(a, shots_clone(a, shots_clone(a, 1, NULL), &last), 20, 2);
	stage_wait(c, 3 * NSEC_SEC);
	if (lose_and_restore(r))
		expect_findings(r, last, FINDING(FOUND));
	restorer_end(r);
}

/* No disk can read the young clone's attribute record. */
void scenario_s15_unmarked(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct restorer *r = copy_now(c);
	struct store_block record;
	struct image *clone;

	stage_drop(c, MSG_TYPE_pins, 0, 0);
	for (uint32_t f = shots_clone(a, 1, &clone), page = 0; page < ALL_PAGES; page += 4)
		shots_write(a, f, page, 1);
	stage_wait(c, 40 * NSEC_SEC); /* for a checkpoint */
	for (struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_CORE && store_get_block(n->store, clone->ino, BLOCK_ATTR, &record))
			stage_rot_attr(c, n->id);
	restorer_lose_all(r);
	shots_need(c, restorer_try(r, false) == 0, "a dry run");
	stage_expect(c, restorer_findings(r, clone->ino) & FINDING(DAMAGED),
	             "P12: a clone without its base is damaged");
	restorer_free(r);
}

/* The copy has three snapshots. The disks have heard that the first is deleted, but not that the last is. */
void scenario_s16(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d;
	struct image *shot[3];
	struct restorer *r;

	for (unsigned i = 0; i < 3; i++) {
		shot[i] = read_snapshot(a, 1);
		shots_write(a, 1, 4 * i, 4);
		if (i == 1)
			shots_write(a, 1, 20, 4);
	}
	r = copy_now(c);
	shots_delete(a, shot[0]);
	stage_wait(c, PRUNED_AFTER);
	stage_drop(c, MSG_TYPE_pins, 0, 0);
	shots_delete(a, shot[2]);
	stage_wait(c, PRUNED_AFTER);
	shots_write(a, 1, 20, 4);
	if (lose_and_restore(r)) {
		expect_findings(r, shot[0], FINDING(DELETED));
		expect_findings(r, shot[2], 0);
		stage_replace_disk(c, stage_replica(c, 1, 1, 3));
		stage_wait(c, 5 * NSEC_SEC);
		shots_await_repair(c, 1);
		d = stage_client(c, 3);
		shots_read(d, shot[1]);
		stage_expect(c, shots_examine(d, shot[2], NULL) == -EIO, "P13: a page that is gone gives EIO");
	}
	restorer_end(r);
}

/* In the copy the origin has no name and no live page, and no disk has anything of its snapshot and clone. */
void scenario_s17(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct image *shot = read_snapshot(a, 1);
	struct image *clone = shots_try(a, &(struct image_source){.file = 1}, 1, true);
	struct restorer *r;

	shots_read(a, clone);
	c->hist.file[1].gone = true;
	shots_need(c, stage_close(a, 1) == 0 && stage_unlink_file(a, 1) == 0, "the origin is deleted");
	stage_wait(c, PRUNED_AFTER);
	r = copy_now(c);
	if (lose_and_restore(r)) {
		expect_findings(r, shot, 0);
		expect_findings(r, clone, 0);
	}
	restorer_end(r);
}

/* Or the copy has its name, and the disks have zeros where it was written after the snapshot. */
void scenario_s17_freed(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct restorer *r = copy_now(c);
	struct image *shot = read_snapshot(a, 1);

	shots_write(a, 1, BLOCK_PAGES, 4);
	c->hist.file[1].gone = true;
	shots_need(c, stage_close(a, 1) == 0 && stage_unlink_file(a, 1) == 0, "the origin is deleted");
	stage_wait(c, PRUNED_AFTER);
	if (lose_and_restore(r)) {
		expect_findings(r, shot, FINDING(FOUND));
		stage_expect(c, r->file[1].findings == FINDING(DELETED), "P12: a freed origin stays deleted");
	}
	restorer_end(r);
}

/* A clone, or with NULL a file that has only a size. It is closed. */
static uint32_t make_unwritten(struct client *cl, struct image **clone)
{
	struct cluster *c = cl->c;
	const uint32_t f = c->hist.files;

	if (clone)
		(void)shots_clone(cl, 1, clone);
	else
		shots_need(c, stage_look_for(cl, f) == -ENOENT && stage_make(cl) == 0, "a new file");
	c->hist.file[f].unit_bytes = PAGE_BYTES;
	c->hist.file[f].append = false;
	shots_need(c, (clone || stage_truncate(cl, f, ALL_PAGES) == 0) && stage_close(cl, f) == 0, "a close");
	cl = stage_client(c, 2); /* so that the catalog is told */
	shots_read_file(cl, f);
	shots_need(c, stage_close(cl, f) == 0, "a close");
	return f;
}

/* Four files are unwritten in the copy, and on no disk in the end. Two of them were written in between. */
void scenario_s17_collected(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct image *clone[2];
	struct restorer *r;
	uint32_t f[4];

	for (unsigned i = 0; i < ARRAY_LEN(f); i++)
		f[i] = make_unwritten(a, i % 2 ? &clone[i / 2] : NULL);
	stage_wait(c, PRUNED_AFTER);
	r = copy_now(c);
	for (unsigned i = 0; i < 2; i++) {
		shots_write(a, f[i], 0, 2);
		c->hist.file[f[i]].gone = true;
		shots_need(c, stage_close(a, f[i]) == 0, "a close");
	}
	shots_need(c, stage_unlink_file(a, f[0]) == 0, "the thin image is deleted");
	shots_delete(a, clone[0]);
	stage_wait(c, PRUNED_AFTER);
	if (lose_and_restore(r))
		for (unsigned i = 0; i < ARRAY_LEN(f); i++)
			if (r->file[f[i]].findings != (i < 2 ? FINDING(DAMAGED) : 0))
				world_fail(&c->w, "P12: the report has %#x for file %u",
				           r->file[f[i]].findings, f[i]);
	restorer_end(r);
}

static void nothing(struct client *cl)
{
	(void)cl;
}

/* Only the lost catalog knew that site 3 lacks a write from before the snapshot. */
void scenario_s11_restore(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d;
	struct restorer *r = copy_now(c);
	struct image *shot;

	stage_pass_by(c, 1, 3);
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(3, 0));
	shots_write(a, 1, 0, ALL_PAGES);
	shot = read_snapshot(a, 1);
	shots_write(a, 1, 0, 1);
	restorer_lose_all(r);
	stage_drop(c, MSG_TYPE_seal, 0, 0);
	if (restorer_restore(r)) {
		d = stage_client(c, 3);
		image_examine(d, shot, NULL, nothing);
		node_after(d->n);
		stage_wait(c, 2 * NSEC_SEC);
		stage_lift(c);
		stage_expect(c, stage_finish(d, 3 * STAGE_OP_MAX) == 0, "it is read after the recovery");
	}
	restorer_end(r);
}

void shape_s11_readers(struct shape *s)
{
	shape_shots_restore(s);
	s->cores_per_site = 2;
}

/* The origin's first block is stale in site 3, and the server of site 2 that lacks this block has a new disk,
 * or answers too late for a recovery. Readers of its snapshot wait in every site, and the leader recalls it for
 * them from whoever repairs it. */
void scenario_s11_readers(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *reader[3];
	struct image *shot = read_snapshot(a, 1);
	const server_id_t behind = stage_replica(c, 1, 0, 3);
	const bool first = stage_replica(c, 1, 0, 2) == cluster_core_id(2, 0), slow = c->shape.seed % 2;
	struct restorer *r = copy_now(c);

	stage_drop(c, MSG_TYPE_write, 0, behind);
	stage_drop(c, MSG_TYPE_install, 0, behind);
	shots_write(a, 1, 0, 1);
	restorer_lose_all(r);
	if (!slow)
		stage_replace_disk(c, cluster_core_id(2, first));
	stage_wait(c, NSEC_SEC);
	stage_lift(c);
	stage_drop(c, MSG_TYPE_seal, 0, 0);
	if (restorer_restore(r)) {
		stage_distances(c, 60 * NSEC_MSEC);
		for (unsigned i = 0; i < ARRAY_LEN(reader); i++) {
			reader[i] = stage_client(c, i + 1);
			image_examine(reader[i], shot, NULL, nothing);
			node_after(reader[i]->n);
		}
		stage_wait(c, 2 * NSEC_SEC);
		stage_lift(c);
		if (slow)
			stage_delay(c, MSG_TYPE_seal_reply, cluster_core_id(2, first), 0, NSEC_SEC);
		for (unsigned i = 0; i < ARRAY_LEN(reader); i++)
			if (stage_finish(reader[i], 3 * STAGE_OP_MAX) != 0)
				world_fail(&c->w, "P8: site %u cannot read a restored snapshot", i + 1);
	}
	restorer_end(r);
}

/* --- at random --- */

void shape_restore_shots(struct shape *s)
{
	shape_restore(s);
	s->snapshots = true;
	s->holds_max = s->holds_max ? 16 : 0; /* a reader needs one for each layer */
	s->upgrade = s->previous = false;
}

static void start_clients(struct cluster *c)
{
	for (struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_ACCESS)
			clients_start(c, n);
}

/* The copy is made before all snapshots or at any moment, and everything is lost in the middle of faults. */
void scenario_restore_shots(struct cluster *c)
{
	const nsec_t before = world_between(&c->w, STREAM_OPERATOR, 0, c->shape.faults_for);
	struct restorer *r;
	struct faults f;

	stage_start(c);
	stage_wait(c, 700 * NSEC_MSEC);
	shots_need(c, cluster_wait(c, STAGE_OP_MAX, restorer_can_copy), "each catalog knows a core server");
	r = copy_now(c);
	start_clients(c);
	faults_start(&f, c, faults_draw(c, FAULT_ALL & ~(unsigned)FAULT_FULL));
	mover_start(c);
	stage_wait(c, before);
	if (c->shape.seed % 3)
		restorer_copy(r);
	stage_wait(c, c->shape.faults_for - before);
	faults_heal(&f);
	restorer_lose_all(r);
	stage_wait(c, 2 * NSEC_SEC); /* faults that have begun pass */
	if (!c->w.failed)
		(void)restorer_restore(r);
	restorer_end(r);
}
