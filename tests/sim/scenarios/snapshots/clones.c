/* Traps S19 to S22, S25 and S26: what shows through a clone, and what has changed. */
#include "hint-server/catalog/catalog.h"
#include "tests/sim/scenarios/snapshots/shots.h"

/* Each change has its edges in two blocks, and the holder evicts every block that it may. */
static void change_evicted_edges(struct cluster *c, uint32_t clone)
{
	const uint32_t before_boundary = BLOCK_PAGES * PAGE_BYTES / 512 - 1;
	struct client *b;

	c->shape.evicts = true;
	stage_reboot(c, cluster_access_id(2), true);
	stage_wait(c, NSEC_SEC);
	b = stage_client(c, 2);
	shots_write(b, clone, before_boundary, 2);
	stage_wait(c, NSEC_SEC);
	shots_write(b, clone, before_boundary, 2);
	stage_wait(c, NSEC_SEC);
	shots_need(c, stage_punch(b, clone, before_boundary, 2) == 0, "a punch in two evicted blocks");
	shots_read_file(b, clone);
}

/* The units of file 0 are 512 bytes. */
void scenario_s20(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);
	uint32_t clone;

	shots_write(a, 0, 0, 200);
	clone = shots_clone(a, 0, NULL);
	shots_write(a, clone, 3, 1);
	shots_write(a, clone, 14, 20);
	shots_need(c, stage_punch(a, clone, 66, 3) == 0 && stage_truncate(a, clone, 131) == 0,
	           "a punch and a cut");
	shots_write(a, clone, 170, 1);
	shots_read_file(a, clone);
	change_evicted_edges(c, clone);
	stage_end(c);
}

void scenario_s21(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *b = stage_client(c, 2);
	uint32_t clone = shots_clone(a, 1, NULL);

	shots_need(c, stage_punch(a, clone, 3, 20) == 0, "a punch where it has no block");
	shots_read_file(a, clone);
	shots_need(c, stage_truncate(a, clone, 36) == 0, "a truncate");
	shots_write(a, clone, 44, 1);
	shots_read_file(b, clone);
	clone = shots_clone(a, 1, NULL);
	shots_need(c, stage_truncate(a, clone, 2) == 0, "a truncate that no release reports");
	shots_write(a, clone, 45, 1);
	shots_need(c, stage_sync(a, clone) == 0, "a sync");
	stage_crash(c, cluster_access_id(1), true);
	shots_read_file(b, clone);
	stage_end(c);
}

static void seek_all(struct client *cl, uint32_t file)
{
	shots_need(cl->c, cl->handle[file] || stage_open(cl, file) == 0, "open");
	for (uint32_t page = 0; page < ALL_PAGES; page += 11) {
		stage_begin_seek(cl, file, page, ALL_PAGES - page);
		shots_need(cl->c, stage_finish(cl, STAGE_OP_MAX) == 0, "a seek");
	}
	shots_need(cl->c, stage_stat(cl, file, false) == 0 && cl->req.attr.pages >= 10,
	           "S22: stat counts the base");
}

static void expect_data_at(struct client *cl, uint32_t file, uint64_t page)
{
	stage_begin_seek(cl, file, 0, ALL_PAGES);
	shots_need(cl->c, stage_finish(cl, STAGE_OP_MAX) == 0, "a seek");
	if (cl->req.seek_off != page * PAGE_BYTES)
		world_fail(&cl->c->w, "P13: SEEK_DATA finds offset %" PRIu64 ", and not page %" PRIu64,
		           cl->req.seek_off, page);
}

void scenario_s22(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);
	uint32_t clone;

	b->read_only = true;
	shots_write(a, 1, 20, 10);
	shots_read(b, shots_snapshot(a, 1));
	clone = shots_clone(a, 1, NULL);
	shots_write(a, clone, 40, 1);
	seek_all(a, clone);
	seek_all(b, clone);
	shots_need(c, stage_punch(a, clone, 16, 8) == 0, "a punch of inherited pages");
	expect_data_at(a, clone, 24);
	expect_data_at(b, clone, 24);
	shots_need(c, stage_punch(a, clone, 24, 8) == 0 && stage_sync(a, clone) == 0, "a punch of the others");
	expect_data_at(a, clone, 40);
	shots_read(b, shots_snapshot(a, clone));
	expect_data_at(b, clone, 40);
	stage_end(c);
}

static void expect_changed(struct client *cl, struct image *i, const struct image *since, unsigned pages)
{
	unsigned told = 0;

	shots_read(cl, i);
	shots_need(cl->c, shots_examine(cl, i, since) == 0, "the changes are told");
	for (unsigned page = 0; page < ALL_PAGES; page++)
		told += image_job(cl)->changed[page] != PAGE_SAME;
	if (told != pages)
		world_fail(&cl->c->w, "P13: %u pages are told as changed, and %u have", told, pages);
}

void scenario_s25(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct image *old = shots_snapshot(a, 1), *new;
	uint32_t clone;

	shots_read(a, old);
	shots_write(a, 1, 1, 2);
	shots_need(c, stage_punch(a, 1, 14, 4) == 0, "a punch");
	expect_changed(a, shots_snapshot(a, 1), old, 6);
	clone = shots_clone(a, 1, NULL);
	old = shots_snapshot(a, clone);
	shots_read(a, old);
	shots_need(c, stage_truncate(a, clone, 30) == 0, "a truncate");
	shots_write(a, clone, ALL_PAGES - 1, 1);
	new = shots_snapshot(a, clone);
	expect_changed(a, new, old, ALL_PAGES - 30);
	stage_end(c);
}

/* A file with a snapshot is deleted while its reader is cut off. Only its pinned pages stay. */
void scenario_s19_returns(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d = stage_client(c, 3);
	struct image *shot = shots_snapshot(a, 1);

	shots_write(a, 1, 0, BLOCK_PAGES);
	d->read_only = true;
	shots_need(c, stage_close(a, 1) == 0, "close");
	shots_read_file(d, 1);
	stage_cut_hints(c, d->n->id, true);
	shots_need(c, stage_unlink_file(a, 1) == 0, "the file is deleted");
	c->hist.file[1].gone = true;
	stage_wait(c, 30 * NSEC_SEC);
	stage_cut_hints(c, d->n->id, false);
	stage_expect(c, stage_read(d, 1, 0, 1) == -ESTALE, "S19: a reader finds the file gone");
	shots_delete(a, shot);
	stage_wait(c, 10 * NSEC_SEC);
	stage_expect(c, stage_read(d, 1, 0, 1) == -ESTALE, "S19: also after its last pin");
	stage_end(c);
}

/* The access server that frees the other pages restarts. */
void scenario_s19_repairer(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct stage_rule *asks = stage_drop(c, MSG_TYPE_q_repair, 0, 0), *frees;
	struct catalog_inode i;

	(void)shots_snapshot(a, 1);
	shots_write(a, 1, 0, BLOCK_PAGES);
	shots_need(c, stage_close(a, 1) == 0 && stage_unlink_file(a, 1) == 0, "the file is deleted");
	c->hist.file[1].gone = true;
	stage_wait(c, 500 * NSEC_MSEC);
	frees = stage_drop(c, MSG_TYPE_write, 0, 0);
	asks->times = 0;
	shots_need(c, stage_await_hit(c, frees, 3000, 10 * NSEC_MSEC), "its pages are being freed");
	for (unsigned site = 1; site <= 3; site++)
		keeper_kill(stage_access(c, site));
	stage_lift(c);
	stage_wait(c, 30 * NSEC_SEC);
	stage_expect(c, stage_inode(c, 1, &i) && !i.pins_due, "P8: the successor ends that work");
	stage_end(c);
}

/* The returning reader's own access server frees them. With odd seeds it restarts meanwhile. */
void scenario_s19_own(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d = stage_client(c, 3);
	struct stage_rule *frees;

	(void)shots_snapshot(a, 1);
	shots_write(a, 1, 0, BLOCK_PAGES);
	d->read_only = true;
	shots_need(c, stage_close(a, 1) == 0, "close");
	shots_read_file(d, 1);
	stage_drop(c, MSG_TYPE_q_repair, cluster_access_id(1), 0);
	stage_drop(c, MSG_TYPE_q_repair, cluster_access_id(2), 0);
	stage_cut_hints(c, d->n->id, true);
	shots_need(c, stage_unlink_file(a, 1) == 0, "the file is deleted");
	c->hist.file[1].gone = true;
	stage_wait(c, 30 * NSEC_SEC);
	frees = stage_drop(c, MSG_TYPE_write, d->n->id, 0);
	stage_cut_hints(c, d->n->id, false);
	shots_need(c, stage_await_hit(c, frees, 6000, 10 * NSEC_MSEC), "its pages are being freed");
	if (c->shape.seed % 2)
		keeper_kill(d->n);
	stage_lift(c);
	/* As with O_DIRECT, no question about the size comes first. */
	d->req = (struct vol_req){.op = VOL_READ, .ino = c->hist.file[1].ino, .handle = d->handle[1], .len = 1};
	stage_expect(c, stage_submit(d) == -ESTALE, "S19: the reader finds the file gone");
	stage_end(c);
}

static uint64_t first_answered; /* a base's blocks below this one are not */

static enum simnet_verdict withhold_base(void *ctx UNUSED, struct node *from UNUSED, struct node *to UNUSED,
                                         const struct msg *m, nsec_t *delay UNUSED)
{
	const bool of_base = m->type == MSG_TYPE_read_reply && m->read_reply.at;

	return of_base && m->read_reply.block < first_answered ? SIMNET_DROP : SIMNET_PASS;
}

/* A read spans two blocks. One is answered after the lease has expired, and the other under the next lease,
 * which has the same epoch. */
void scenario_s26(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d = stage_client(c, 3), *e = stage_client(c, 3);
	const uint32_t clone = shots_clone(a, 1, NULL);
	struct stage_rule *beats;

	shots_need(c, stage_open(d, clone) == 0 && stage_open(e, clone) == 0, "open");
	first_answered = 2;
	simnet_add_hook(&c->net, &(struct simnet_hook){withhold_base, NULL});
	stage_begin_read(d, clone, BLOCK_PAGES - 1, 2);
	shots_need(c, stage_finish(d, 200 * NSEC_MSEC) == -ETIMEDOUT, "the read waits for the base");
	beats = stage_drop(c, MSG_TYPE_heartbeat_reply, 0, d->n->id);
	stage_wait(c, 700 * NSEC_MSEC);
	beats->times = 0;
	first_answered = 1;
	stage_wait(c, 3 * NSEC_SEC);
	shots_need(c, stage_read(e, clone, 2 * BLOCK_PAGES, 1) == 0, "another read gets a new lease");
	first_answered = 0;
	stage_expect(c, stage_finish(d, STAGE_OP_MAX) == 0, "the first read ends");
	stage_end(c);
}
