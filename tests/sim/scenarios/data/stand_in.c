/* Trap A3: after a partial recovery, a flush needs a server that the recovery had to do without. */

#include "access-server/volume/volume.h"
#include "core-server/store/store.h"
#include "tests/sim/checks/check_committed.h"
#include "tests/sim/scenarios/scenarios.h"

#define LONG_ENOUGH (5 * NSEC_SEC) /* for several rounds of seals and copies */

/* B holds file 1 after a recovery without two servers, and writes a block that has only one of them. */
struct story {
	struct cluster *c;
	struct client *b;
	uint64_t block;
	struct node *stand_in, *absent; /* those two */
	struct node *fails, *stays;     /* the block's other servers */
};

static void write_first(struct story *s, uint32_t unit)
{
	stage_expect(s->c, stage_write(s->b, 1, (uint32_t)s->block * 16 + unit, 1, true) == 0, "B writes");
}

/* False: not with this seed. */
static bool recover_in_part(struct cluster *c, struct story *s)
{
	struct client *a = stage_start_at(c, 1);
	server_id_t away[2];

	*s = (struct story){.c = c, .b = stage_client(c, 2)};
	if (a3_waiting_block(c, away, &s->block) == UINT64_MAX)
		return false;
	for (unsigned site = 1; site <= 3; site++) {
		struct node *n = cluster_find(c, stage_replica(c, 1, s->block, site));

		if (n->id == away[0] || n->id == away[1]) {
			s->stand_in = n;
			s->absent = cluster_find(c, away[n->id == away[0]]);
		} else {
			s->stays = s->fails;
			s->fails = n;
		}
	}
	if (!s->stand_in)
		return false;
	for (struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_CORE && n != s->stand_in)
			core_unfill(n);
	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 0, 48, true) == 0, "first write");
	stage_expect(c, stage_open(s->b, 1) == 0, "open");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, a->n->id, true);
	stage_crash(c, away[0], false);
	stage_crash(c, away[1], false);
	write_first(s, 0);
	return true;
}

static void expect_waits(struct story *s, nsec_t t)
{
	stage_expect(s->c, stage_finish(s->b, t) == -ETIMEDOUT, "P1: one disk confirms no flush");
}

static void begin_flush(struct story *s)
{
	stage_crash(s->c, s->fails->id, true);
	stage_begin_write(s->b, 1, (uint32_t)s->block * 16 + 1, 1, true);
	expect_waits(s, NSEC_SEC);
}

static struct version version_at(const struct story *s, const struct node *n)
{
	struct store_block b;

	if (!n->serving || !store_get_block(n->store, s->c->hist.file[1].ino, s->block, &b))
		return VERSION_NONE;
	return b.version;
}

static bool has_write(const struct story *s, const struct node *n)
{
	return version_eq(version_at(s, n), version_at(s, s->stays));
}

/* The flush ends, with `second` as its other disk. Then the writer dies. */
static void end_flush(struct story *s, const struct node *second)
{
	struct cluster *c = s->c;

	stage_expect(c, stage_finish(s->b, STAGE_OP_MAX) == 0, "P6: two of three replicas are enough");
	stage_expect(c, has_write(s, second), "P1: two disks have it");
	stage_crash(c, s->b->n->id, true);
	stage_end(c);
}

void scenario_a3_flush(struct cluster *c)
{
	struct story s;

	if (!recover_in_part(c, &s))
		return;
	begin_flush(&s);
	if (c->shape.seed % 2)
		stage_replace_disk(c, s.fails->id);
	stage_restart(c, s.stand_in->id);
	stage_restart(c, s.absent->id);
	end_flush(&s, s.stand_in);
}

/* More is lost than the file survives, so nothing is compared in the end. */
void scenario_a3_flush_blank(struct cluster *c)
{
	struct vol_loss loss;
	struct story s;

	if (!recover_in_part(c, &s))
		return;
	begin_flush(&s);
	stage_replace_disk(c, s.stand_in->id);
	stage_replace_disk(c, s.absent->id);
	stage_replace_disk(c, s.fails->id);
	stage_expect(c, stage_finish(s.b, STAGE_OP_MAX) == -EIO, "P6: a write that cannot be flushed fails");
	stage_expect(c, vol_get_loss(s.b->n->volume, c->hist.file[1].ino, &loss) && strstr(loss.why, "too few"),
	             "its access server can tell why");
}

/* The leader does not learn how far that server's journal has got, so it would admit an older disk. */
static void hide_journal(struct story *s, const struct node *n)
{
	stage_drop(s->c, MSG_TYPE_op_releases, s->b->n->id, 0);
	stage_drop(s->c, MSG_TYPE_op_release, s->b->n->id, 0);
	stage_drop(s->c, MSG_TYPE_heartbeat, n->id, 0)->times = 3;
}

/* When the server that fails returns, it lacks a write that it has acknowledged. So it is out of sync too, and
 * has to take the place of the first stand-in. */
static void begin_flush_and_forget(struct story *s)
{
	stage_wait(s->c, 3 * NSEC_SEC);
	node_remember(s->fails);
	hide_journal(s, s->fails);
	check_committed_excuse(s->c); /* only the holder can notice what this disk loses */
	write_first(s, 2);
	begin_flush(s);
	node_restore(s->fails);
}

/* Only the stand-in stays so full. */
void shape_stand_in_full(struct shape *s)
{
	shape_two_cores(s);
	s->disk_left = 8 * PAGE_BYTES;
	s->full_sites = 1u << 1 | 1u << 2 | 1u << 3;
}

static void return_full(struct story *s)
{
	struct stage_rule *copies = stage_delay(s->c, MSG_TYPE_install_reply, s->stand_in->id, 0, 0);

	stage_restart(s->c, s->stand_in->id);
	expect_waits(s, LONG_ENOUGH);
	stage_expect(s->c, copies->hits > 0, "the stand-in refuses its copy");
}

void scenario_a3_flush_full(struct cluster *c)
{
	struct story s;

	if (!recover_in_part(c, &s))
		return;
	begin_flush(&s);
	return_full(&s);
	core_unfill(s.stand_in);
	end_flush(&s, s.stand_in);
}

void scenario_a3_flush_full_other(struct cluster *c)
{
	struct story s;

	if (!recover_in_part(c, &s))
		return;
	begin_flush_and_forget(&s);
	return_full(&s);
	stage_restart(c, s.fails->id);
	end_flush(&s, s.fails);
}

/* It dies while its copy is under way, or with even seeds when that has arrived and the answer has not. */
static void return_and_die(struct story *s)
{
	struct cluster *c = s->c;
	const server_id_t id = s->stand_in->id;
	struct stage_rule *copies = c->shape.seed % 2 ? stage_drop(c, MSG_TYPE_install, 0, id)
	                                              : stage_drop(c, MSG_TYPE_install_reply, id, 0);

	stage_restart(c, s->stand_in->id);
	stage_expect(c, stage_await_hit(c, copies, 500, 10 * NSEC_MSEC), "it stands in");
	stage_wait(c, 50 * NSEC_MSEC);
	stage_crash(c, s->stand_in->id, true);
	copies->times = 0;
	expect_waits(s, LONG_ENOUGH);
}

void scenario_a3_flush_dead(struct cluster *c)
{
	struct story s;

	if (!recover_in_part(c, &s))
		return;
	begin_flush(&s);
	return_and_die(&s);
	stage_restart(c, s.stand_in->id);
	end_flush(&s, s.stand_in);
}

void scenario_a3_flush_dead_other(struct cluster *c)
{
	struct story s;

	if (!recover_in_part(c, &s))
		return;
	begin_flush_and_forget(&s);
	return_and_die(&s);
	stage_restart(c, s.fails->id);
	end_flush(&s, s.fails);
}

static void roll_back(struct story *s)
{
	stage_crash(s->c, s->stand_in->id, true);
	node_restore(s->stand_in);
	stage_restart(s->c, s->stand_in->id);
}

/* Nobody notices, since the copy was not answered. It has to be made again. */
void scenario_a3_flush_rolled_back(struct cluster *c)
{
	struct stage_rule *copies, *answers, *beats;
	struct story s;

	if (!recover_in_part(c, &s))
		return;
	begin_flush(&s);
	copies = stage_drop(c, MSG_TYPE_install, 0, s.stand_in->id);
	answers = stage_drop(c, MSG_TYPE_install_reply, s.stand_in->id, 0);
	stage_restart(c, s.stand_in->id);
	stage_expect(c, stage_await_hit(c, copies, 5000, NSEC_MSEC), "it stands in");
	node_remember(s.stand_in);
	beats = stage_drop(c, MSG_TYPE_heartbeat, s.stand_in->id, 0);
	copies->times = 0;
	for (unsigned i = 0; i < 1000 && !has_write(&s, s.stand_in); i++)
		stage_wait(c, NSEC_MSEC);
	stage_expect(c, has_write(&s, s.stand_in), "it has its copy");
	roll_back(&s);
	answers->times = beats->times = 0;
	end_flush(&s, s.stand_in);
}

/* The leader notices, and the disk is formatted. The flush waits for the server that has failed. */
void scenario_a3_flush_refused(struct cluster *c)
{
	struct stage_rule *answers;
	struct story s;

	if (!recover_in_part(c, &s))
		return;
	node_remember(s.stand_in);
	begin_flush(&s);
	answers = stage_drop(c, MSG_TYPE_install_reply, s.stand_in->id, 0);
	stage_restart(c, s.stand_in->id);
	expect_waits(&s, 3 * NSEC_SEC);
	stage_expect(c, has_write(&s, s.stand_in), "it has its copy");
	roll_back(&s);
	answers->times = 0;
	expect_waits(&s, 3 * LONG_ENOUGH);
	stage_expect(c, s.stand_in->refused, "its disk is refused");
	stage_restart(c, s.fails->id);
	end_flush(&s, s.fails);
}
