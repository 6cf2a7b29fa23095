/* Traps S4 to S11: every replica that a reader may ask has the pages of a snapshot. */
#include "core-server/store/store.h"
#include "hint-server/catalog/catalog.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/operators/takeover.h"
#include "tests/sim/scenarios/snapshots/shots.h"

#define THIRD cluster_core_id(3, 0)

/* Site 3 gets the empty list of pins together with the writes that follow the next snapshot. */
void scenario_s4(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct image *first = shots_snapshot(a, 1), *second;
	const struct stage_rule *list;

	shots_write(a, 1, 0, 4);
	shots_read(a, first);
	stage_wait(c, 4 * NSEC_SEC);
	list = stage_delay(c, MSG_TYPE_pins, 0, THIRD, 5 * NSEC_MSEC);
	shots_delete(a, first);
	shots_need(c, stage_await_hit(c, list, 20000, NSEC_MSEC), "the list is sent");
	node_pause(cluster_find(c, THIRD), c->w.now + NSEC_SEC / 3);
	stage_drop(c, MSG_TYPE_pins, 0, 0);
	second = shots_snapshot(a, 1);
	shots_write(a, 1, 2, 40);
	stage_wait(c, 3 * NSEC_SEC);
	shots_read(a, second);
	stage_end(c);
}

/* Three snapshots, of which site 3 has seen nothing. Block 1 ends as holes, and block 2 beyond the size. */
static void three_unseen(struct client *a, struct image *shot[3])
{
	struct cluster *c = a->c;

	stage_wait(c, NSEC_SEC / 2);
	stage_pass_by(c, 1, 3);
	stage_drop(c, MSG_TYPE_install, 0, THIRD);
	shots_write(a, 1, 2, 40);
	shot[0] = shots_snapshot(a, 1);
	shots_write(a, 1, 4, 30);
	shot[1] = shots_snapshot(a, 1);
	shot[2] = shots_snapshot(a, 1);
	shots_write(a, 1, 0, 6);
	shots_need(c, stage_punch(a, 1, BLOCK_PAGES, BLOCK_PAGES) == 0 && stage_truncate(a, 1, 32) == 0 &&
	              stage_sync(a, 1) == 0, "a punch and a truncate");
}

void scenario_s5(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct image *shot[3];

	three_unseen(a, shot);
	shots_need(c, stage_close(a, 1) == 0, "close");
	stage_lift(c);
	shots_await_repair(c, 1);
	for (unsigned site = 1; site <= 2; site++) {
		stage_replace_disk(c, cluster_core_id(site, 0));
		stage_wait(c, 5 * NSEC_SEC);
		shots_await_repair(c, 1);
	}
	for (unsigned i = 0; i < 3; i++)
		shots_read(a, shot[i]);
	stage_end(c);
}

/* A recovery gets site 3 as far as the snapshot, and dies. The next one must not take that for the newest. */
void scenario_s6(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *b = stage_client(c, 2), *d;
	struct image *shot;

	shots_need(c, stage_open(b, 1) == 0, "open");
	stage_wait(c, NSEC_SEC / 2);
	stage_pass_by(c, 1, 3);
	stage_drop(c, MSG_TYPE_install, 0, THIRD);
	shots_write(a, 1, 0, 4);
	shot = shots_snapshot(a, 1);
	shots_write(a, 1, 2, 4);
	stage_lose_site(c, 1);
	stage_lift(c);
	shots_withhold_last(c, 0);
	stage_begin_read(b, 1, 0, 8);
	stage_wait(c, 5 * NSEC_SEC);
	stage_crash(c, cluster_access_id(2), true);
	stage_crash(c, cluster_access_id(3), true);
	stage_wait(c, NSEC_SEC);
	shots_withhold_nothing();
	stage_restart(c, cluster_access_id(3));
	stage_wait(c, NSEC_SEC);
	d = stage_client(c, 3);
	shots_read_file(d, 1);
	shots_read(d, shot);
	stage_end(c);
}

/* Block 0 does not get from site 1 to the home, nor after the snapshot to site 3. */
static enum simnet_verdict misses(void *ctx, struct node *from, struct node *to, const struct msg *m,
                                       nsec_t *delay)
{
	(void)ctx, (void)delay;
	return m->type == MSG_TYPE_write && m->write.block == 0 && from->site == 1 && from->life == 1 &&
	       (to->site == 1 || (to->site == 3 && m->write.stamped)) ? SIMNET_DROP : SIMNET_PASS;
}

static bool is_local(struct cluster *c)
{
	return takeover_set(c, "/", 5 * NSEC_SEC, 0);
}

/* The same with local durability. A commit is in the home's log and in site 2, which is lost. Then the newest
 * version is the step that the home has got, and the intent has to be written over that. */
void scenario_s6_log(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);

	shots_need(c, cluster_wait(c, 5 * NSEC_SEC, is_local) && stage_open(b, 1) == 0, "local durability");
	shots_write(a, 1, 0, ALL_PAGES);
	stage_wait(c, NSEC_SEC / 2);
	simnet_add_hook(&c->net, &(struct simnet_hook){misses, NULL});
	stage_drop(c, MSG_TYPE_install, 0, 0);
	shots_write(a, 1, 0, 4);
	(void)shots_snapshot(a, 1);
	for (unsigned i = 0; i < 8; i++) {
		shots_write(a, 1, 40, 1);
		stage_wait(c, NSEC_SEC / 10);
	}
	shots_write(a, 1, 2, 1);
	stage_wait(c, NSEC_SEC / 20);
	stage_crash(c, cluster_access_id(1), true);
	stage_lift(c);
	shots_withhold_last(c, 0);
	stage_begin_read(b, 1, 0, 8);
	stage_wait(c, 5 * NSEC_SEC);
	stage_lose_site(c, 2);
	stage_crash(c, cluster_access_id(3), true);
	stage_wait(c, NSEC_SEC);
	shots_withhold_nothing();
	stage_restart(c, cluster_access_id(3));
	stage_wait(c, NSEC_SEC);
	shots_read_file(stage_client(c, 3), 1);
	stage_end(c);
}

/* Site 3 misses the punch of an inherited page, which has no checksum before and after. */
void scenario_s7(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d = stage_client(c, 3);
	const uint32_t clone = shots_clone(a, 1, NULL);

	shots_write(a, clone, 0, 1);
	stage_wait(c, NSEC_SEC / 2);
	stage_pass_by(c, 1, 3);
	shots_need(c, stage_punch(a, clone, 3, 2) == 0 && stage_sync(a, clone) == 0, "a punch");
	shots_read_file(stage_client(c, 2), clone);
	stage_wait(c, 3 * NSEC_SEC);
	stage_lift(c);
	shots_await_repair(c, clone);
	shots_read_file(d, clone);
	stage_end(c);
}

/* The page that site 3 has is older than what the last snapshot sees. */
void scenario_s8(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d = stage_client(c, 3);
	struct image *shot[3];

	(void)shots_snapshot(a, 1);
	shots_write(a, 1, 0, 8);
	shots_read(a, shots_snapshot(a, 1));
	three_unseen(a, shot);
	stage_lift(c);
	shots_await_repair(c, 1);
	shots_write(a, 1, 0, 8);
	for (unsigned i = 0; i < 3; i++)
		shots_read(d, shot[i]);
	stage_end(c);
}

/* D knows where the snapshot lies from before its site's disk was replaced. The new disk gets no copy, or only
 * what the first snapshot sees. */
static void new_disk(struct cluster *c, bool steps)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d = stage_client(c, 3);
	struct image *shot;

	(void)shots_snapshot(a, 1);
	shots_write(a, 1, 0, 40);
	shot = shots_snapshot(a, 1);
	stage_wait(c, NSEC_SEC);
	shots_read(d, shot);
	if (steps)
		shots_withhold_last(c, THIRD);
	else
		stage_drop(c, MSG_TYPE_install, 0, THIRD);
	stage_replace_disk(c, THIRD);
	for (unsigned i = 0; i < 16; i++) {
		stage_wait(c, NSEC_SEC / 2);
		shots_read(d, shot);
	}
	shots_withhold_nothing();
	stage_end(c);
}

void scenario_s9(struct cluster *c)
{
	new_disk(c, false);
}

void shape_s9_overtaken(struct shape *s)
{
	shape_shots(s);
	s->exceptions_max = 2;
}

/* The new disk lacks more blocks than a close can except. Some copies are still under way when it is listed. */
void scenario_s9_overtaken(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d = stage_client(c, 3);
	struct image *shot = shots_snapshot(a, 1);

	stage_slow(c, MSG_TYPE_install, 0, THIRD, 150 * NSEC_MSEC);
	stage_delay(c, MSG_TYPE_close, 0, THIRD, 600 * NSEC_MSEC);
	stage_replace_disk(c, THIRD);
	shots_await_repair(c, 1);
	stage_lift(c);
	stage_wait(c, 3 * NSEC_SEC);
	for (unsigned site = 1; site <= 2; site++)
		stage_cut(c, d->n->id, cluster_core_id(site, 0), true);
	stage_expect(c, shots_examine(d, shot, NULL) == 0, "S9: the new disk alone serves the snapshot");
	stage_end(c);
}

void scenario_s6_exception(struct cluster *c)
{
	new_disk(c, true);
}

static void examined(struct client *cl UNUSED)
{
}

/* The near replica lacks a block when it lists. The reader learns of its repair before that list arrives. */
void scenario_s10_repaired(struct cluster *c)
{
	struct client *a = stage_start_written(c, BLOCK_PAGES), *d = stage_client(c, 3);
	struct stage_rule *repairs = stage_drop(c, MSG_TYPE_q_repair, 0, 0), *views, *list;
	struct image *shot;

	stage_cut(c, a->n->id, THIRD, true);
	shots_write(a, 1, BLOCK_PAGES, BLOCK_PAGES);
	shot = shots_snapshot(a, 1);
	for (unsigned site = 1; site <= 2; site++)
		stage_drop(c, MSG_TYPE_changes, 0, cluster_core_id(site, 0));
	image_examine(d, shot, NULL, examined);
	stage_wait(c, 2 * NSEC_SEC); /* its second attempt asks for the stale map, too */
	views = stage_drop(c, MSG_TYPE_q_base, d->n->id, 0);
	list = stage_delay(c, MSG_TYPE_changes_reply, THIRD, 0, 2800 * NSEC_MSEC);
	shots_need(c, stage_await_hit(c, list, 300, 10 * NSEC_MSEC), "the near replica lists its pages");
	stage_drop(c, MSG_TYPE_changes, 0, THIRD);
	repairs->times = 0;
	stage_wait(c, 2 * NSEC_SEC);
	views->times = 0;
	stage_wait(c, NSEC_SEC);
	stage_lift(c);
	stage_expect(c, stage_finish(d, STAGE_OP_MAX) == 0, "S10: the snapshot is examined");
	stage_end(c);
}

void scenario_s10(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *d;
	struct image *shot = shots_snapshot(a, 1);
	uint16_t from, to;

	shots_write(a, 1, 0, 20);
	shots_need(c, stage_close(a, 1) == 0 && mover_look(c), "close");
	d = stage_client(c, c->hist.file[1].site[1]);
	shots_read(d, shot);
	for (unsigned slot = 0; slot < SITES_WANTED; slot++) {
		from = c->hist.file[1].site[slot];
		to = mover_spare(c, 1);
		for (unsigned i = 0; i < 30 && mover_look(c) && mover_spare(c, 1) == to; i++) {
			mover_ask(c, 1, from, to);
			stage_wait(c, NSEC_SEC);
		}
		shots_need(c, mover_spare(c, 1) == from, "a replica moves");
		for (unsigned i = 0; i < 8; i++) {
			shots_read(d, shot);
			stage_wait(c, 2 * NSEC_SEC);
		}
	}
	stage_end(c);
}

static bool retains(struct cluster *c, uint16_t site)
{
	struct store_block at;

	return store_get_block(stage_core(c, site, 0)->store, c->hist.file[1].ino, 0, &at) && at.retained;
}

/* A move has copied retained pages when it is given up. The last snapshot goes, and then it begins again. */
void scenario_s4_move(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct image *shot = shots_snapshot(a, 1);
	struct stage_rule *last_step;
	uint16_t from, to;

	shots_write(a, 1, 0, 20);
	shots_need(c, stage_close(a, 1) == 0 && mover_look(c), "close");
	stage_wait(c, 200 * NSEC_MSEC); /* the copy may come from the replica that the sync left behind */
	from = c->hist.file[1].site[1];
	to = mover_spare(c, 1);
	stage_drop(c, MSG_TYPE_q_files, cluster_core_id(to, 0), 0);
	last_step = stage_drop(c, MSG_TYPE_close, 0, cluster_core_id(to, 0));
	for (unsigned i = 0; i < 30 && !last_step->hits; i++) {
		mover_ask(c, 1, from, to);
		stage_wait(c, NSEC_SEC);
	}
	shots_need(c, last_step->hits && retains(c, to), "all is copied");
	shots_delete(a, shot);
	stage_wait(c, 30 * NSEC_SEC);
	last_step->times = 0;
	for (unsigned i = 0; i < 30 && mover_look(c) && mover_spare(c, 1) == to; i++) {
		mover_ask(c, 1, from, to);
		stage_wait(c, NSEC_SEC);
	}
	shots_need(c, mover_spare(c, 1) == from, "the replica moves");
	for (unsigned i = 0; i < 60 && retains(c, to); i++)
		stage_wait(c, NSEC_SEC);
	if (retains(c, to))
		world_fail(&c->w, "P13: the new replica retains pages that nobody needs");
	stage_end(c);
}

/* Site 3 lags and is read from, also after a recovery that did not reach it was given up. */
void scenario_s11(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *b = stage_client(c, 2);
	struct image *shot[3];

	shots_need(c, stage_open(b, 1) == 0, "open");
	three_unseen(a, shot);
	shots_read(stage_client(c, 3), shot[0]);
	stage_crash(c, cluster_access_id(1), true);
	stage_drop(c, MSG_TYPE_install, 0, 0);
	stage_drop(c, MSG_TYPE_seal, cluster_access_id(2), 0);
	stage_begin_read(b, 1, 0, 8);
	stage_wait(c, 4 * NSEC_SEC);
	stage_drop(c, MSG_TYPE_seal, 0, 0);
	stage_restart(c, cluster_access_id(1));
	stage_wait(c, NSEC_SEC);
	a = stage_client(c, 1);
	shots_need(c, stage_open(a, 1) == 0, "open");
	stage_begin_write(a, 1, 0, 1, true);
	stage_wait(c, 15 * NSEC_SEC);
	shots_read(stage_client(c, 3), shot[1]);
	stage_end(c);
}
