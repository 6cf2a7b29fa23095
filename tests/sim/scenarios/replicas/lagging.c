/* Replicas that missed something: all of it comes to them, and what they lack is nowhere taken for a hole. */
#include "tests/sim/scenarios/scenarios.h"

#define MANY 24

/* A makes many small files whose writes site 3 misses. */
static void begin_many(struct cluster *c, struct client **a)
{
	*a = stage_start_at(c, 1);
	stage_cut(c, cluster_access_id(1), cluster_core_id(3, 0), true);
	for (unsigned n = 0; n < MANY; n++)
		stage_expect(c, stage_make(*a) == 0 && stage_write(*a, c->hist.files - 1, 0, 1, true) == 0,
		             "a file");
	stage_wait(c, 3 * NSEC_SEC);
}

/* Copies follow one another as fast as they end: nobody waits for a look at the clock while others could be
 * copied. */
void scenario_p8_repair_many(struct cluster *c)
{
	struct client *a;
	struct vol_stats s;

	begin_many(c, &a);
	vol_get_stats(a->n->volume, &s);
	stage_expect(c, s.stale_blocks >= MANY, "site 3 lags");
	stage_cut(c, cluster_access_id(1), cluster_core_id(3, 0), false);
	stage_wait(c, 3 * NSEC_SEC);
	vol_get_stats(a->n->volume, &s);
	stage_expect(c, s.stale_blocks == 0, "all of it was repaired");
	stage_end(c);
}

/* Writers in sites 2 and 3 take turns with a file, none for long. Site 1 missed some of it, and is back: it
 * gets that although nobody ever leaves the file alone. */
void scenario_p8_turns(struct cluster *c)
{
	struct client *w[2];
	nsec_t healed = 0, end;
	bool was_stale = false;

	stage_begin(c, 2, &w[0], 3, &w[1]);
	/* Jitter would shuffle the writes that follow a copy, as no connection does: it would lag again. */
	stage_distances(c, (nsec_t)(1 + c->shape.seed % 5) * NSEC_MSEC);
	stage_expect(c, stage_write(w[0], 1, 0, 16, true) == 0, "first write");
	for (unsigned s = 2; s <= 3; s++)
		stage_cut(c, cluster_access_id(s), cluster_core_id(1, 0), true);
	for (end = c->w.now + 20 * NSEC_SEC; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC)) {
		for (unsigned i = 0; i < 2; i++)
			if (!w[i]->busy)
				stage_begin_write(w[i], 1, 8 * i, 1, true);
		was_stale |= stage_lags(c, 1);
		if (!healed && was_stale && c->w.now > end - 15 * NSEC_SEC) {
			healed = c->w.now;
			for (unsigned s = 2; s <= 3; s++)
				stage_cut(c, cluster_access_id(s), cluster_core_id(1, 0), false);
		}
		if (healed && !stage_lags(c, 1))
			break;
	}
	stage_expect(c, was_stale && healed, "site 1 lags");
	stage_expect(c, !stage_lags(c, 1), "it is repaired");
	stage_finish(w[0], NSEC_SEC);
	stage_finish(w[1], NSEC_SEC);
	stage_end(c);
}

/* Site 3 misses a write, and so refuses the next one. That answer comes when the site has had both for long:
 * it tells of no lag. */
void scenario_p8_late(struct cluster *c)
{
	server_id_t slow = cluster_core_id(3, 0);
	struct stage_rule *missed, *late;
	struct client *a, *b;
	struct vol_stats s;
	nsec_t end;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "write");
	stage_wait(c, NSEC_SEC);
	stage_delay(c, MSG_TYPE_write, a->n->id, slow, 5 * NSEC_MSEC); /* some are always under way */
	missed = stage_drop(c, MSG_TYPE_write, a->n->id, slow);
	late = stage_delay(c, MSG_TYPE_write_reply, slow, a->n->id, 200 * NSEC_MSEC);
	missed->times = late->times = 1;
	for (end = c->w.now + 400 * NSEC_MSEC; c->w.now < end && !c->w.failed;) {
		stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "more writes");
		vol_get_stats(a->n->volume, &s);
		stage_expect(c, s.stale_blocks == 0, "P8: site 3 does not lag");
	}
	stage_expect(c, missed->hits && late->hits, "an answer is late");
	stage_end(c);
}

/* Site 3 took no part in a recovery. Who holds the file next asks for its blocks, to punch some, just when it
 * begins to repair: then site 3 counts for nothing any more, though it was asked, and has no stale bits. */
void scenario_p3_behind(struct cluster *c)
{
	server_id_t behind = cluster_core_id(3, 0);
	struct client *a, *b, *d;

	stage_begin(c, 1, &a, 2, &b);
	d = stage_client(c, 3);
	stage_expect(c, stage_open(d, 1) == 0 && stage_write(b, 1, 0, 32, true) == 0, "B writes");
	stage_crash(c, behind, false);
	stage_crash(c, cluster_access_id(2), true);
	stage_drop(c, MSG_TYPE_seal, cluster_access_id(1), behind);
	stage_expect(c, stage_read(a, 1, 0, 32) == 0, "A recovers");
	stage_restart(c, behind);
	stage_wait(c, 2 * NSEC_SEC);
	stage_delay(c, MSG_TYPE_list_reply, behind, d->n->id, 1200 * NSEC_MSEC);
	for (unsigned site = 1; site <= 2; site++)
		stage_delay(c, MSG_TYPE_list_reply, cluster_core_id(site, 0), d->n->id, 2 * NSEC_SEC);
	stage_expect(c, stage_punch(d, 1, 0, 16) == 0, "C punches");
	stage_expect(c, stage_read(d, 1, 0, 32) == 0, "C reads");
	stage_end(c);
}

void shape_one_repair(struct shape *s)
{
	shape_three_sites(s);
	s->repairs_max = 1;
}

/* Each mount repairs one file at a time. As many as there are mounts lag in site 3, where no copy can be
 * stored; one more lags in site 2. */
void scenario_p1_repair(struct cluster *c)
{
	struct stage_rule *write, *copy;
	struct client *a, *b;
	uint32_t n;

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	n = c->hist.files;
	for (uint32_t k = n; k < n + 4; k++)
		stage_expect(c, stage_make(a) == 0 && stage_write(a, k, 0, 1, true) == 0, "a file");
	stage_wait(c, NSEC_SEC);
	stage_spoil(c, MSG_TYPE_install, 0, cluster_core_id(3, 0));
	write = stage_drop(c, MSG_TYPE_write, cluster_access_id(1), cluster_core_id(3, 0));
	for (uint32_t k = n; k < n + 3; k++)
		stage_expect(c, stage_write(a, k, 0, 1, true) == 0, "write");
	stage_wait(c, 4 * NSEC_SEC); /* the last record of their times is written, too */
	write->times = 0;
	stage_pass_by(c, 1, 2);
	stage_expect(c, stage_write(a, n + 3, 0, 1, true) == 0, "write");
	stage_wait(c, 2 * NSEC_SEC);
	for (uint32_t k = n; k < n + 4; k++)
		stage_expect(c, stage_open(b, k) == 0 && stage_read(b, k, 0, 1) == 0, "read elsewhere");
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(2, 0));
	stage_wait(c, 8 * NSEC_SEC); /* each mount has one */
	stage_lift(c);
	stage_spoil(c, MSG_TYPE_install, 0, cluster_core_id(3, 0));
	copy = stage_delay(c, MSG_TYPE_install_reply, cluster_core_id(2, 0), 0, 0);
	stage_wait(c, 20 * NSEC_SEC);
	stage_expect(c, copy->hits > 0, "P1: a file that can be repaired is repaired");
	stage_end(c);
}

/* Site 1 has a new disk, which the holder makes whole but for the last word: that its copies were stored. The
 * next holder begins where that one ended. */
void scenario_p1_refilled(struct cluster *c)
{
	struct node *core = stage_core(c, 1, 0);
	struct stage_rule *copied;
	struct client *a, *b;
	struct vol_stats s;

	stage_begin(c, 2, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 32, true) == 0, "write");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, core->id, true);
	node_wipe(core);
	copied = stage_drop(c, MSG_TYPE_install_reply, core->id, 0);
	stage_restart(c, core->id);
	for (unsigned i = 0; i < 1000 && copied->hits < 3; i++)
		stage_wait(c, 10 * NSEC_MSEC);
	stage_expect(c, copied->hits > 0, "it is copied to");
	stage_expect(c, stage_write(b, 1, 40, 1, true) == 0, "the next holder");
	vol_get_stats(b->n->volume, &s);
	stage_expect(c, s.stale_blocks > 0, "knows of its lag");
	stage_lift(c);
	stage_wait(c, 6 * NSEC_SEC);
	vol_get_stats(b->n->volume, &s);
	stage_expect(c, s.stale_blocks == 0, "P1: and ends the repair");
	stage_end(c);
}

/* Site 3 lacks the second block, and is about to get it. Returns the holder. */
static struct client *begin_repair(struct cluster *c)
{
	struct client *a = stage_start_written(c, 16), *d = stage_client(c, 3);
	struct stage_rule *installs;

	stage_drop(c, MSG_TYPE_q_repair, 0, 0);
	stage_cut(c, a->n->id, cluster_core_id(3, 0), true);
	stage_expect(c, stage_write(a, 1, 16, 16, true) == 0 && stage_close(a, 1) == 0,
	             "site 3 misses a block");
	installs = stage_delay(c, MSG_TYPE_install, 0, cluster_core_id(3, 0), 40 * NSEC_MSEC);
	stage_expect(c, stage_open(d, 1) == 0 && stage_write(d, 1, 32, 1, true) == 0, "the file is held there");
	stage_expect(c, stage_await_hit(c, installs, 1000, 5 * NSEC_MSEC), "the repair is under way");
	return d;
}

/* Its lists arrive after the acknowledgement of that. */
static struct client *begin_overtaken(struct cluster *c)
{
	struct client *d = begin_repair(c);

	for (unsigned site = 1; site <= 3; site++)
		stage_delay(c, MSG_TYPE_list_reply, cluster_core_id(site, 0), 0,
		            (site == 3 ? 80 : 160) * NSEC_MSEC);
	return d;
}

void scenario_list_overtaken(struct cluster *c)
{
	struct client *d = begin_overtaken(c);

	stage_expect(c, stage_write(d, 1, 0, 1, true) == 0, "a write asks for the versions of both blocks");
	stage_lift(c);
	stage_expect(c, stage_read(d, 1, 16, 16) == 0 && stage_read(stage_client(c, 2), 1, 16, 16) == 0,
	             "the repaired block is read");
	stage_end(c);
}

void scenario_scan_overtaken(struct cluster *c)
{
	struct client *d = begin_overtaken(c);

	stage_expect(c, stage_truncate(d, 1, 0) == 0, "a truncate asks which blocks there are");
	stage_lift(c);
	stage_expect(c, stage_truncate(d, 1, 32) == 0 && stage_read(d, 1, 16, 16) == 0,
	             "what was cut off is read");
	stage_end(c);
}

/* Site 3 answers a seek's scan before it has the block, and site 1 never. Returns the rule that keeps site 2
 * from answering. No copy reaches that site. The scan begins again after half a second. */
static struct stage_rule *begin_long_scan(struct cluster *c, struct client *d)
{
	struct stage_rule *lists = stage_drop(c, MSG_TYPE_list_reply, cluster_core_id(2, 0), 0);

	stage_drop(c, MSG_TYPE_list_reply, cluster_core_id(1, 0), 0);
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(2, 0));
	stage_begin_seek(d, 1, 16, 16);
	stage_expect(c, stage_finish(d, 100 * NSEC_MSEC) == -ETIMEDOUT, "a seek waits for a second list");
	return lists;
}

void scenario_scan_lost_twice(struct cluster *c)
{
	struct client *d = begin_repair(c), *writer = stage_client(c, 3);
	struct stage_rule *lists;

	stage_expect(c, stage_open(writer, 1) == 0, "open");
	lists = begin_long_scan(c, d);
	stage_replace_disk(c, cluster_core_id(2, 0));
	lists->times = 0;
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_write(writer, 1, 32, 1, true) == 0, "a write finds the new disk");
	stage_expect(c, stage_finish(d, STAGE_OP_MAX) == 0, "which gives that list");
	stage_end(c);
}

void scenario_scan_rots(struct cluster *c)
{
	struct client *d = begin_repair(c);
	struct stage_rule *lists = begin_long_scan(c, d);
	struct msg report = {.type = MSG_TYPE_bad_page, .dst = d->n->id};
	struct node *core = stage_core(c, 2, 0);

	report.bad_page.file = c->hist.file[1].ino;
	report.bad_page.block = 1;
	core->env.send(&core->env, &report);
	lists->times = 0;
	stage_expect(c, stage_finish(d, STAGE_OP_MAX) == 0, "site 2 gives that list");
	stage_end(c);
}

/* Only site 1 answers a scan, while it is stale. Its repair must let the scan end. */
void scenario_scan_repaired(struct cluster *c)
{
	const server_id_t host = cluster_access_id(1);
	struct client *a, *b;

	stage_begin(c, 2, &a, 1, &b);
	stage_expect(c, stage_write(a, 1, 0, 32, true) == 0, "the first write");
	stage_pass_by(c, 1, 1);
	stage_expect(c, stage_write(b, 1, 0, 1, true) == 0, "a write that site 1 misses");
	stage_wait(c, 5 * NSEC_SEC);
	for (unsigned site = 2; site <= 3; site++)
		stage_drop(c, MSG_TYPE_list, host, cluster_core_id(site, 0));
	stage_expect(c, stage_truncate(b, 1, 2) == -ETIMEDOUT, "a stale replica does not end a scan");
	stage_lift(c);
	for (unsigned site = 2; site <= 3; site++)
		stage_drop(c, MSG_TYPE_list, host, cluster_core_id(site, 0));
	stage_expect(c, stage_finish(b, STAGE_OP_MAX) == 0, "P6: the scan ends after the repair");
	stage_end(c);
}
