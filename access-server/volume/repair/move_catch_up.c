/* The last copies of a move, after its targets are closed (trap A4).
 *
 * What a target still lacks is usually left to the repair after the move. But if the replica that leaves is the
 * only one in its site or on its machine, those that stay are no quorum, and one failure would lose the block.
 * Such blocks are copied in rounds while the file is written, and then follow its writes (move_follow.c). After
 * a short round the handover begins, and waits for the rest. If that stalls, the file does not move. */
#include "access-server/volume/repair/move_fill.h"

#define COPIES_HELD 32
#define NEAR NSEC_SEC /* the longest round, and lag of a target, after which the handover begins */
#define LOOK_SOON (20 * NSEC_MSEC)
#define HOLD_STALLED NSEC_SEC
#define HOLD_MAX (5 * NSEC_SEC)

static void begin_round(struct catch_up *u)
{
	u->target = u->copies = 0;
	u->next = 0;
}

static void step_behind(struct catch_up *u, uint64_t no)
{
	u->target += no == BLOCK_ATTR;
	u->next = no + 1;
}

/* Goes to the next block that has to be copied. False: the round has none left. */
static bool seek(struct fill *fill)
{
	struct catch_up *u = &fill->catch_up;
	struct stale_run run;
	unsigned leaves;

	while (u->target < fill->targets) {
		const struct target *t = &fill->target[u->target];

		if (!stale_next(&t->lacks, u->next, &run)) {
			step_behind(u, BLOCK_ATTR);
			continue;
		}
		u->next = MAX(u->next, run.first);
		if (run.last - run.first > LACKS_MAX)
			step_behind(u, run.last); /* the release cannot list it either */
		else if (fill_brings(fill, u->next, t->id, &leaves) &&
		         move_needs_block(fill->f, &fill->plan, u->next))
			return true;
		else
			step_behind(u, u->next);
	}
	return false;
}

/* The copy has kept all records that are newer than its source, so these will be passed on or noted. */
static void on_copied(struct copy *c, enum copy_result result)
{
	struct file *f = c->f;
	struct fill *fill = f->repair.fill;
	struct block *b = block_find(f, c->no);

	CHECK(b && fill_ready(f));
	if (result == COPY_DONE)
		fill->catch_up.copied_at = f->v->now;
	for (unsigned i = 0; i < fill->targets && result == COPY_DONE; i++)
		if (fill->target[i].id == c->into)
			stale_clear(&fill->target[i].lacks, c->no, c->no, 0);
	fill_end_copy(fill, c, result);
	block_settle(b);
	if (f->lease.phase == PHASE_SETTLE)
		file_wake(f);
	else
		resync_schedule(f, 0);
}

/* True if the round is over. */
static bool copy_round(struct fill *fill, enum priority priority, unsigned at_once)
{
	struct catch_up *u = &fill->catch_up;

	while (seek(fill)) {
		if (fill->running >= at_once || (fill->running && !copy_has_place(fill->f, u->next, priority)))
			return false;
		u->behind = fill->target[u->target].id;
		if (priority == PRIORITY_BACKGROUND && !fill_has_space(fill, u->behind, u->next))
			return false;
		if (!fill_copy(fill, u->behind, u->next, priority, on_copied)) {
			fill->failures++;
			fill->missed = true;
		}
		u->copies++;
		step_behind(u, u->next);
	}
	return fill->running == 0;
}

bool catch_up_run(struct fill *fill)
{
	struct catch_up *u = &fill->catch_up;
	struct file *f = fill->f;
	const nsec_t pause = copy_pause(f->v, 0);

	if (u->is_near || !fill->plan.shared)
		return true;
	u->round_began = u->round_began ? u->round_began : f->v->now;
	if (u->rounds >= PASSES_MAX)
		fill_note_setback(f);
	if (!copy_round(fill, PRIORITY_BACKGROUND, pause ? 0 : COPIES_FILE)) {
		if (pause)
			resync_schedule(f, pause);
		return false;
	}
	u->rounds++;
	u->is_near = !fill->missed && (u->copies <= LITTLE || u->rounds >= PASSES_MAX) &&
	             MAX(f->v->now - u->round_began, follow_lag(fill)) < NEAR;
	if (!u->is_near)
		resync_schedule(f, u->copies ? 0 : LOOK_SOON);
	fill->missed = false;
	u->round_began = 0;
	begin_round(u);
	return u->is_near;
}

static bool may_hold(const struct fill *fill)
{
	const struct catch_up *u = &fill->catch_up;
	const struct file *f = fill->f;

	return fill->failures < FAILURES_MAX &&
	       f->v->now < MIN(u->held_at + HOLD_MAX, MAX(u->held_at, u->copied_at) + HOLD_STALLED);
}

bool fill_holds_release(struct file *f)
{
	struct fill *fill = f->repair.fill;

	CHECK(f->lease.phase == PHASE_SETTLE && !f->blocks.records);
	if (!fill_ready(f) || !fill->catch_up.is_near)
		return false;
	if (f->lease.recall_id || f->blocks.unclean || move_others_lag(f)) {
		fill_drop_copies(fill);
		return false;
	}
	struct catch_up *u = &fill->catch_up;

	if (u->held_at < f->lease.settle_since) {
		u->held_at = f->v->now;
		begin_round(u);
	}
	while (may_hold(fill)) {
		if (!copy_round(fill, PRIORITY_WAITED, COPIES_HELD))
			return true;
		const bool copied = u->copies > 0;

		begin_round(u);
		if (!copied)
			return fill->passed != NULL;
	}
	fill_note_setback(f);
	fill_drop_copies(fill);
	return false;
}
