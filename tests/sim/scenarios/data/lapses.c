/* Seeks and reads that outlive the shared lease under which they began. */
#include "tests/sim/operators/mover.h"
#include "tests/sim/scenarios/snapshots/shots.h"

#define COLLECTED (30 * NSEC_SEC)

/* In the site of the file's second replica. */
static struct client *reader_beside(struct cluster *c, uint32_t file)
{
	struct client *d = stage_client(c, c->hist.file[file].site[1]);

	d->read_only = true;
	shots_need(c, stage_open(d, file) == 0, "open");
	return d;
}

/* Returns a reader of file 1. Its seek waits, since its server's messages of that type are lost. */
static struct client *begin_seek(struct cluster *c, enum msg_type lost, struct stage_rule **rule)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d;

	shots_need(c, stage_close(a, 1) == 0 && mover_look(c), "close");
	d = reader_beside(c, 1);
	shots_need(c, stage_read(d, 1, 0, 1) == 0, "a shared lease");
	*rule = stage_drop(c, lost, d->n->id, 0);
	stage_begin_seek(d, 1, BLOCK_PAGES, BLOCK_PAGES);
	shots_need(c, stage_finish(d, 300 * NSEC_MSEC) == -ETIMEDOUT, "the seek waits");
	return d;
}

/* The replica beside that client leaves, and is collected, while its server hears nothing of it. */
static void move_unheard(struct cluster *c, const struct client *d, uint32_t file)
{
	const uint16_t from = c->hist.file[file].site[1], to = mover_spare(c, file);

	stage_cut_hints(c, d->n->id, true);
	for (unsigned i = 0; i < 30 && mover_look(c) && mover_spare(c, file) == to; i++) {
		mover_ask(c, file, from, to);
		stage_wait(c, NSEC_SEC);
	}
	shots_need(c, mover_spare(c, file) == from, "a replica moves");
	stage_wait(c, COLLECTED);
	stage_cut_hints(c, d->n->id, false);
	stage_wait(c, 3 * NSEC_SEC);
}

/* The seek has its list of blocks, and asks the server that the file has left for the pages. */
void scenario_seek_moved(struct cluster *c)
{
	struct stage_rule *reads;
	struct client *d = begin_seek(c, MSG_TYPE_read, &reads);

	move_unheard(c, d, 1);
	reads->times = 0;
	stage_expect(c, stage_finish(d, STAGE_OP_MAX) == 0, "the seek ends");
	stage_end(c);
}

/* A clone's read waits for the base, and keeps the old placement. The answer to a lookup brings a lease. */
void scenario_read_keeps_placement(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d, *e;
	const uint32_t clone = shots_clone(a, 1, NULL);
	struct stage_rule *views;

	shots_write(a, clone, BLOCK_PAGES, BLOCK_PAGES);
	shots_need(c, stage_close(a, clone) == 0 && mover_look(c), "close");
	d = reader_beside(c, clone);
	e = reader_beside(c, clone);
	views = stage_drop(c, MSG_TYPE_q_base, d->n->id, 0);
	stage_begin_read(d, clone, 0, 1);
	shots_need(c, stage_finish(d, 300 * NSEC_MSEC) == -ETIMEDOUT, "the read waits");
	move_unheard(c, d, clone);
	shots_need(c, stage_stat(e, clone, false) == 0, "a look at the file");
	stage_begin_read(e, clone, BLOCK_PAGES, 1);
	stage_wait(c, NSEC_SEC);
	views->times = 0;
	stage_expect(c, stage_finish(e, STAGE_OP_MAX) == 0 && stage_finish(d, STAGE_OP_MAX) == 0, "both end");
	stage_end(c);
}

/* The file is deleted and collected. Its old replicas refuse the seek's requests, and have no seal to show. */
void scenario_seek_deleted(struct cluster *c)
{
	struct stage_rule *lists;
	struct client *d = begin_seek(c, MSG_TYPE_list, &lists), *a = stage_client(c, c->hist.file[1].site[0]);

	stage_cut_hints(c, d->n->id, true);
	shots_need(c, stage_unlink_file(a, 1) == 0, "the file is deleted");
	c->hist.file[1].gone = true;
	stage_wait(c, COLLECTED);
	stage_cut_hints(c, d->n->id, false);
	lists->times = 0;
	stage_expect(c, stage_finish(d, STAGE_OP_MAX) != -ETIMEDOUT, "P6: the seek ends");
	stage_end(c);
}

/* A write on the same server seals the replicas against the seek's requests. */
void scenario_seek_sealed(struct cluster *c)
{
	struct stage_rule *lists;
	struct client *d = begin_seek(c, MSG_TYPE_list, &lists), *e = stage_client(c, c->hist.file[1].site[1]);

	shots_need(c, stage_open(e, 1) == 0, "open");
	stage_begin_write(e, 1, 0, 1, true);
	stage_wait(c, 100 * NSEC_MSEC);
	lists->times = 0;
	stage_expect(c, stage_finish(e, STAGE_OP_MAX) == 0, "the write ends");
	stage_expect(c, stage_finish(d, 3 * NSEC_SEC) == 0, "P6: so does the seek");
	stage_end(c);
}
