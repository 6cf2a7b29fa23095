/* Makes a replica that is about to move whole at its new place, beside those that count. Then the
 * release of the lease moves it (hint-server/catalog/placement/op_move.c).
 *
 * The holder of the exclusive lease does this. The replica that leaves may lag, or be on a dead server, and
 * move_plan.c says which others may lag. Each core server of the new place is resynced (server_resync.h),
 * again and again until little differs. Then it is closed as complete except for these blocks. From its
 * last listing on, every block that is written is noted; the release says which these are. So three
 * replicas count for each block all the time, or two for one that was written in the last moments. Where
 * these two would be no quorum, the target has to catch up first (move_catch_up.c).
 *
 * A server that already has other blocks of the file may have closed a recovery for all of them (`closed`
 * is a property of the whole file), including those that arrive only now, and would outrank the servers
 * that have them. Therefore copies are closed in this epoch, and only blocks written in this epoch may be
 * left for later: these outrank whatever the server has (rank_cmp()). Blocks that the server already has
 * as one of the three must be whole for the same reason: if its disk is new, it is proven and repaired
 * first.
 *
 * A block that the leaving replica has missed was perhaps completed on the others without it, and with a lost
 * page of which it has the last good copy. So such blocks are left for later only after a pass that has copied
 * them all.
 *
 * A recall ends this, and so does a target without space for moves (credits.c). Whoever begins again finds
 * what was copied. */
#include "access-server/volume/repair/move_fill.h"

#include "common/topology/replica_marks.h"

#define ANSWER_PATIENCE (5 * NSEC_SEC)
#define SPACE_WAIT (10 * NSEC_MSEC)

static struct fill *fill_of(struct server_resync *s)
{
	return container_of(s, struct fill, resync);
}

static struct target *target(struct fill *fill)
{
	CHECK(fill->at < fill->targets);
	return &fill->target[fill->at];
}

/* Sets *id to the placement that server `s` is to note with the file. If it joins a site that has a replica,
 * that is the present one, and otherwise that of the coming move: with another one its blocks would not count
 * after the move. The map in it is the present one, because the next move may use an older map if this one
 * fails. */
bool fill_placement(const struct file *f, server_id_t s, uint64_t *id)
{
	uint32_t last = slots_last_move(f->blocks.moved);
	const struct fill *fill = f->repair.fill;

	for (unsigned i = 0; fill && i < fill->targets; i++) {
		const unsigned beside = slots_in_site(f->blocks.site, fill->target[i].site);

		if (fill->target[i].id != s)
			continue;
		*id = placement_id(f->inode.catalog.map,
		                   beside ? f->blocks.moved[__builtin_ctz(beside)] : last + 1);
		return true;
	}
	return false;
}

static void drop_copy(struct fill *fill, struct copy *c)
{
	space_move_end(c->f->v, c->into, c->bytes);
	DL_DELETE(fill->copies, c);
	fill->running--;
	copy_free(c);
}

void fill_drop_copies(struct fill *fill)
{
	while (fill->copies)
		drop_copy(fill, fill->copies);
}

static void drop_pass(struct fill *fill)
{
	server_resync_end(&fill->resync);
	fill->next = 0;
	fill_drop_copies(fill);
}

void fill_stop(struct file *f)
{
	struct fill *fill = f->repair.fill;

	if (!fill)
		return;
	f->repair.fill = NULL;
	f->repair.repaired_at = f->v->now; /* the targets keep their copies until this epoch ends */
	drop_pass(fill);
	follow_cancel(fill);
	for (unsigned i = 0; i < fill->targets; i++)
		stale_fini(&fill->target[i].lacks);
	stale_fini(&fill->carried);
	mem_free(fill->target);
	mem_free(fill);
}

bool fill_ready(const struct file *f)
{
	return f->repair.fill && f->repair.fill->at == f->repair.fill->targets;
}

void fill_pause(struct file *f)
{
	if (fill_ready(f))
		fill_drop_copies(f->repair.fill);
	else
		fill_stop(f);
}

/* A server that was away may have a new disk. The close that is still being sent would call that complete, and
 * one that was answered says nothing of it. So the move begins again, with its seals (trap A8). */
void fill_peer_down(struct volume *v, server_id_t peer)
{
	struct file *f;

	DL_FOREACH2(v->lease.held_lru, f, lease.lru_next) {
		const struct fill *fill = f->repair.fill;
		bool begun = false;

		for (unsigned i = 0; fill && i < fill->targets; i++)
			begun |= fill->target[i].id == peer && fill->target[i].listed;
		if (!begun)
			continue;
		fill_stop(f);
		file_settle(f); /* records were kept for its copies */
		if (f->lease.phase == PHASE_SETTLE)
			file_wake(f); /* the release may have waited for them */
		resync_schedule(f, 0);
	}
}

/* --- the end of a target: it is complete but for what it lacks --- */

static void on_closed(struct server_resync *s, bool accepted)
{
	struct fill *fill = fill_of(s);

	CHECK(target(fill)->listed && fill->running == 0);
	drop_pass(fill);
	if (accepted) {
		fill->at++;
		fill->pass = 0;
	} else {
		fill->failures++;
	}
	resync_schedule(fill->f, 0);
}

static void close_target(struct fill *fill)
{
	for (unsigned i = 0; i < fill->resync.n; i++)
		target_lacks(target(fill), fill->resync.differs[i]);
	server_resync_close(&fill->resync);
}

/* --- which replica of a block is to go: where a site stands for several, another one for each block --- */

bool fill_brings(const struct fill *fill, uint64_t no, server_id_t to, unsigned *leaves)
{
	server_id_t then[SLOTS], now[SLOTS];

	if (map_place(fill->plan.map, fill->plan.site, fill->f->ino, no, then) < 0 ||
	    !file_place(fill->f, no, now) ||
	    slot_of_server(then, to) == SLOTS || slot_of_server(now, to) < SLOTS)
		return false;
	for (unsigned i = 0; i < SLOTS; i++)
		if (now[i] ? slot_of_server(then, now[i]) == SLOTS : i < SITES_WANTED || then[i])
			*leaves = i;
	return true;
}

void target_lacks(struct target *t, uint64_t no)
{
	if (stale_set(&t->lacks, no, no, 0) < 0)
		CHECK(false); /* with one replica in the map this cannot fail */
}

void fill_note_write(struct file *f, uint64_t no)
{
	struct fill *fill = f->repair.fill;
	unsigned leaves;

	for (unsigned i = 0; fill && i < fill->targets; i++)
		if (fill->target[i].listed && !follows(fill, i) &&
		    fill_brings(fill, no, fill->target[i].id, &leaves))
			target_lacks(&fill->target[i], no);
}

/* --- copying --- */

static void copy_more(struct fill *fill);

void fill_end_copy(struct fill *fill, struct copy *c, enum copy_result result)
{
	struct file *f = c->f;

	repair_note_lost(c);
	copy_pay(c);
	if (result == COPY_DONE)
		repair_succeeded(f);
	else
		fill->failures += result != COPY_DROPPED;
	if (result == COPY_DONE)
		fill->progress_at = f->v->now;
	fill->missed |= result != COPY_DONE;
	for (unsigned i = 0; i < fill->targets && result == COPY_DONE; i++)
		fill->target[i].installed |= fill->target[i].id == c->into;
	if (result == COPY_BAD)
		fill->cause = SETBACK_LOST_PAGE;
	drop_copy(fill, c);
}

static void on_copied(struct copy *c, enum copy_result result)
{
	struct fill *fill = c->f->repair.fill;

	fill_end_copy(fill, c, result);
	copy_more(fill);
}

/* A disk that is drained may be failing, and is not read to spare a link. */
static unsigned slots_undrained(const struct file *f, const server_id_t server[SLOTS])
{
	unsigned slots = 0;

	for (unsigned i = 0; i < SLOTS && f->v->rpc.newest; i++)
		slots |= (unsigned)(server[i] && map_find_server(f->v->rpc.newest, server[i])) << i;
	return slots;
}

bool fill_copy(struct fill *fill, server_id_t to, uint64_t no, enum priority priority,
               void (*done)(struct copy *c, enum copy_result result))
{
	struct file *f = fill->f;
	unsigned order[SLOTS], n, i = 0, leaves = 0;
	server_id_t server[SLOTS];
	struct copy *c;

	n = replicas_by_nearness(f, no, order, server);
	if (!fill_brings(fill, no, to, &leaves))
		return false;
	while (i < n && order[i] == leaves)
		i++;
	if (n == 0 || (i == n && !fill->plan.fitted))
		return false;
	/* The one that leaves may be the only source, or the only one that is up. */
	if (i == n || (i > 0 && fill->plan.fitted && peer_get(f->v, server[order[i]])->down)) {
		i = 0;
		leaves = (leaves + 1) % SITES_WANTED;
	}
	c = mem_new(sizeof(*c));
	c->f = f;
	c->no = no;
	c->from = order[i];
	c->to = leaves;
	c->priority = priority;
	c->into = to;
	c->closed = f->lease.epoch;
	c->spare = (uint8_t)(file_slots(f) & ~(1u << c->from | 1u << c->to));
	c->sources = (uint8_t)(fill->failures == 0 ? slots_undrained(f, server) : 0);
	c->done = done;
	DL_APPEND(fill->copies, c);
	fill->running++;
	copy_start(c);
	space_move_begin(f->v, c->into, c->bytes);
	return true;
}

bool fill_has_space(struct fill *fill, server_id_t to, uint64_t no)
{
	struct file *f = fill->f;
	int rc = space_move_check(f->v, to, block_len(f, no));

	if (rc == 0)
		resync_schedule(f, SPACE_WAIT);
	if (rc < 0)
		fill->failures = FAILURES_MAX;
	if (rc < 0 && !peer_get(f->v, to)->down)
		fill->cause = SETBACK_NO_SPACE;
	return rc > 0;
}

/* False: the move has failed, or its project has lost one of the sites that are filled. */
static bool may_go_on(struct fill *fill)
{
	for (unsigned i = 0; i < fill->targets && file_project(fill->f->ino); i++)
		if (!map_allows_site(fill->f->v->rpc.newest, fill->f->ino, fill->target[i].site))
			fill->failures = FAILURES_MAX;
	return fill->failures < FAILURES_MAX;
}

/* Moves may always have one copy: repairs of a disk that hangs can take all places, again and again. */
static bool place_for_next(struct fill *fill)
{
	const struct peer *p, *next;

	HASH_ITER(hh, fill->f->v->rpc.peers, p, next)
		if (p->moves.running > 0)
			return copy_has_place(fill->f, fill->resync.differs[fill->next], PRIORITY_BACKGROUND);
	return true;
}

static void copy_more(struct fill *fill)
{
	struct volume *v = fill->f->v;
	bool go_on = may_go_on(fill);
	nsec_t pause = copy_pause(v, 0);

	if (fill->next < fill->resync.n && go_on && pause > 0) {
		resync_schedule(fill->f, pause);
		return;
	}
	while (fill->next < fill->resync.n && fill->running < COPIES_FILE && go_on &&
	       place_for_next(fill) && fill_has_space(fill, target(fill)->id, fill->resync.differs[fill->next]))
		if (!fill_copy(fill, target(fill)->id, fill->resync.differs[fill->next++], PRIORITY_BACKGROUND,
		               on_copied)) {
			fill->failures++;
			fill->missed = true;
		}
	if (fill->running > 0 || (fill->next < fill->resync.n && fill->failures < FAILURES_MAX))
		return; /* others copy now; fill_run() tries again */
	drop_pass(fill);
	fill->pass++;
	resync_schedule(fill->f, 0);
}

/* --- comparing --- */

/* True if a quorum has a version of this epoch. A write that is only buffered may never reach them. */
static bool is_flushed_in_epoch(struct file *f, uint64_t no, struct version newest)
{
	const struct block *b = block_find(f, no);

	return (b && b->unflushed ? b->unflushed->before : newest).epoch >= f->lease.epoch;
}

/* True if the target already has one of the three replicas of the block, but a stale one. */
static bool lags_there(struct fill *fill, uint64_t no)
{
	server_id_t now[SLOTS];
	unsigned i;

	if (!file_place(fill->f, no, now))
		return false;
	i = slot_of_server(now, target(fill)->id);
	return i < SLOTS && (stale_get(&fill->f->blocks.stale, no) >> i & 1);
}

static bool is_stray(struct fill *fill, uint64_t no)
{
	const server_id_t id = target(fill)->id;
	server_id_t then[SLOTS], now[SLOTS];

	return map_place(fill->plan.map, fill->plan.site, fill->f->ino, no, then) == 0 &&
	       slot_of_server(then, id) == SLOTS && file_place(fill->f, no, now) &&
	       slot_of_server(now, id) == SLOTS;
}

bool fill_needs_tidying(const struct file *f)
{
	const struct fill *fill = f->repair.fill;

	return fill && fill->cause == SETBACK_NO_SPACE && fill->strays &&
	       fill->plan.map->version == f->v->rpc.newest->version;
}

/* True if the file keeps its three sites or gives up four copies for them, and two sites get new servers. Both
 * must not lack a block. */
static bool moves_two(const struct fill *fill)
{
	const struct file *f = fill->f;
	bool two = false;

	for (unsigned i = 1; i < fill->targets; i++)
		two |= fill->target[i].site != fill->target[0].site;
	if (slots_are_four(f->blocks.site))
		return two && sites_distinct(fill->plan.site);
	return two && sites_distinct(f->blocks.site) && map_allows(fill->plan.map, f->ino, f->blocks.site);
}

/* True if the blocks that differ are few enough to be copied after the move, and the target has space for
 * those that it does not have at all. A file that keeps growing has to move in the end, too. */
static bool leaves_to_repair(struct fill *fill, unsigned absent)
{
	struct volume *v = fill->f->v;
	const unsigned max = v->config.exceptions_max;

	if (fill->pass >= PASSES_MAX)
		return fill->resync.n <= max;
	if (fill->resync.n > MIN(max, (unsigned)LITTLE) ||
	    (fill->resync.n > 0 && (moves_two(fill) || move_carries(fill->f, &fill->plan))))
		return false;
	return absent == 0 || space_move_defer(v, target(fill)->id, absent * file_block_bytes(fill->f));
}

/* It has no stale bit yet while a record still waits for it. */
static bool leaver_lags(struct fill *fill, uint64_t no, unsigned leaves)
{
	const struct block *b = block_find(fill->f, no);
	server_id_t now[SLOTS];

	if (!file_place(fill->f, no, now) || !now[leaves])
		return false;
	return stale_mask(fill->f, no, now) >> leaves & 1 ||
	       (b && b->records && version_cmp(b->durable[leaves], b->records->version) < 0);
}

static void compare(struct server_resync *s)
{
	struct fill *fill = fill_of(s);
	const bool copied_all = fill->pass > 0 && !fill->missed;
	unsigned old = 0, absent = 0, leaves = 0;
	struct resync_block b;
	bool lags = false, unread = false;

	fill->strays = false;
	while (server_resync_next(s, &b)) {
		/* A close would let a stale block outrank those of earlier epochs. It would also end the
		 * exception that keeps readers of snapshots from a block that a new disk lacks, or has
		 * only up to a pin (traps S6, S9). */
		if (!is_flushed_in_epoch(fill->f, b.no, b.here) ||
		    (fill->f->blocks.pinned && b.is_there && b.there.n == 0))
			lags |= lags_there(fill, b.no);
		fill->strays = fill->strays || (b.is_there && is_stray(fill, b.no));
		if (version_eq(b.here, b.there) || !fill_brings(fill, b.no, target(fill)->id, &leaves))
			continue;
		server_resync_differs(s, b.no);
		old += b.here.epoch < fill->f->lease.epoch;
		absent += version_eq(b.there, VERSION_NONE);
		unread = unread || (!copied_all && leaver_lags(fill, b.no, leaves));
	}
	if (lags) {
		resync_schedule(fill->f, NSEC_SEC);
		fill_stop(fill->f);
		return;
	}
	if (old == 0 && !unread && leaves_to_repair(fill, absent)) {
		close_target(fill);
		return;
	}
	fill->missed = false;
	server_resync_copy(s);
	copy_more(fill);
}

/* True if the server already has some blocks of the file. */
static bool serves_already(struct fill *fill)
{
	return slots_in_site(fill->f->blocks.site, target(fill)->site) &&
	       map_find_server(fill->f->blocks.map, target(fill)->id);
}

static void on_sealed(struct server_resync *s)
{
	struct fill *fill = fill_of(s);
	struct file *f = fill->f;
	struct target *t = target(fill);

	if (s->blank && serves_already(fill)) {
		server_id_t blank = t->id;

		fill_stop(f);
		lag_note_blank(f, blank);
		return;
	}
	stale_fini(&t->lacks);
	stale_init(&t->lacks);
	t->listed = true;
	server_resync_list(s);
}

static void target_begin(struct fill *fill)
{
	static const struct resync_owner owner = {on_sealed, compare, on_closed, NULL};
	struct file *f = fill->f;

	CHECK(fill->running == 0);
	if (fill->pass == 0 && fill->failures == 0)
		fill->progress_at = f->v->now;
	server_resync_begin(&fill->resync, f, target(fill)->id, &owner);
	space_move_prepare(f->v, target(fill)->id);
}

/* --- */

static struct fill *begin(struct file *f, const struct move_plan *plan)
{
	const struct map *map = plan->map;
	struct fill *fill = mem_new(sizeof(*fill));

	fill->f = f;
	fill->plan = *plan;
	fill->target = mem_new_array(map->servers, sizeof(*fill->target));
	for (unsigned i = 0; i < map->servers; i++) {
		if (!move_fills(f, plan, &map->server[i]))
			continue;
		fill->target[fill->targets] = (struct target){.id = map->server[i].id,
		                                              .site = map->server[i].site};
		stale_init(&fill->target[fill->targets++].lacks);
	}
	return fill;
}

void fill_note_setback(struct file *f)
{
	struct fill *fill = f->repair.fill;
	const server_id_t to = !fill ? 0 : fill->at < fill->targets ? target(fill)->id : fill->catch_up.behind;

	if (to && fill->cause == SETBACK_LOST_PAGE)
		setback_move(f, fill->cause, 0);
	else if (to)
		setback_move(f, fill->cause ? fill->cause : setback_of_server(f->v, to), to);
}

enum fill_state fill_run(struct file *f)
{
	struct fill *fill = f->repair.fill;
	struct move_plan plan;

	if (!fill) {
		if (!move_plan(f, &plan))
			return FILL_RUNS;
		if (plan.k == SITES_WANTED)
			return FILL_FAILED;
		fill = f->repair.fill = begin(f, &plan);
	}
	if (!may_go_on(fill)) {
		fill_note_setback(f);
		return FILL_FAILED;
	}
	if ((fill->resync.rpc || fill->failures > 0) && f->v->now > fill->progress_at + ANSWER_PATIENCE)
		fill_note_setback(f);
	if (fill->at == fill->targets)
		return catch_up_run(fill) ? FILL_READY : FILL_RUNS;
	if (fill->resync.phase == RESYNC_COPY && fill->next < fill->resync.n)
		copy_more(fill);
	else if (fill->resync.phase == RESYNC_IDLE)
		target_begin(fill);
	return FILL_RUNS;
}

/* The sets of slots that may lack a block after a fitting move. A file that its project's list drives out of a
 * site may lose two replicas at once, and so may one that has three sites before and after, or that gives up
 * four copies for them. It must not depend on the one that stays (P1). */
static slot_sets_t may_lack(const struct file *f, const struct move_plan *p)
{
	const unsigned slots = slots_used(p->site);
	const slot_sets_t usual = quorums_usual((struct map_layout){p->map, p->site});
	const bool keeps_three = (sites_distinct(f->blocks.site) || slots_are_four(f->blocks.site)) &&
	                         sites_distinct(p->site);
	const bool strict = (keeps_three || !map_allows(p->map, f->ino, f->blocks.site)) &&
	                    slots_in_site(p->site, p->site[0]) != slots;
	slot_sets_t allowed = 0;

	FOR_EACH_SLOT_SET(lacking, slot_subsets(slots))
		if (strict ? slots_contain(slots & ~lacking, usual) : lacking != slots)
			allowed |= slot_set(lacking);
	return allowed;
}

/* If several replicas are in one site, their numbers on the new server differ from block to block. False:
 * there are too many blocks to list, or no replica of one would be up to date. */
static bool lacks_one_by_one(const struct file *f, const struct stale_run *run, server_id_t id,
                             struct stale_map *stale)
{
	const struct fill *fill = f->repair.fill;
	const slot_sets_t allowed = may_lack(f, &fill->plan);
	server_id_t server[SLOTS];

	if (run->last - run->first > LACKS_MAX)
		return false;
	for (uint64_t no = run->first;; no++) {
		bool placed = map_place(fill->plan.map, fill->plan.site, f->ino, no, server) == 0;
		unsigned i = placed ? slot_of_server(server, id) : SLOTS;

		if (i < SLOTS && (fill->plan.fitted ? stale_add(stale, no, no, i, allowed)
		                                       : stale_set(stale, no, no, i)) < 0)
			return false;
		if (move_weakens(f, &fill->plan, stale, no))
			return false;
		if (no == run->last)
			return true;
	}
}

static bool lacks(const struct file *f, const struct target *t, struct stale_map *stale)
{
	struct stale_run run;
	bool told = true;

	for (uint64_t at = 0; told && stale_next(&t->lacks, at, &run); at = run.last + 1) {
		if (f->repair.fill->plan.shared)
			told = lacks_one_by_one(f, &run, t->id, stale);
		else if (stale_set(stale, run.first, run.last, f->repair.fill->plan.k) < 0)
			CHECK(false); /* cannot fail, since no other replica is stale */
		if (run.last == BLOCK_ATTR)
			break;
	}
	return told;
}

/* The release marks the whole site of a server that is out of sync, also if only that server leaves. So this is
 * decided before. */
void fill_confirm(struct file *f)
{
	if (fill_ready(f) && move_others_lag(f))
		fill_stop(f);
	if (!fill_ready(f))
		return;
	struct fill *fill = f->repair.fill;

	follow_cancel(fill);
	stale_fini(&fill->carried);
	if (move_carries(f, &fill->plan) && !move_carry_marks(f, &fill->plan, &fill->carried))
		fill_stop(f);
}

/* The catalog judges by the same estimate, and would leave the file unclean. */
static bool leaves_replica(const struct fill *fill, const struct stale_map *stale)
{
	const struct replica_marks marks = marks_of_map(fill->plan.site, stale);

	return stale_empty(&fill->carried) ||
	       !(marks_current_sets(&marks, fill->plan.map, NULL, NULL) & slot_set(0));
}

/* f->blocks.stale itself does not change: if the session ends before the answer, the file stays where it is. */
bool fill_release(const struct file *f, struct msg_op_release *m, struct stale_map *stale)
{
	const struct fill *fill = f->repair.fill;
	bool told = true;

	if (!fill_ready(f) || f->blocks.unclean)
		return false;
	CHECK(fill->resync.phase == RESYNC_IDLE && fill->running == 0 && !fill->passed);
	/* A new place begins without the gaps that replicas had at the old one. But a catalog that may accept
	 * the release without its move has to hear of the gaps of both places (trap A4). */
	if (fill->plan.fitted) {
		stale_fini(stale);
		stale_copy(stale, &fill->carried);
	} else if (f->repair.to_move.from != f->repair.to_move.to &&
	           f->v->env->levels.cluster >= LEVEL_MOVE_REFUSED) {
		stale_clear(stale, 0, BLOCK_ATTR, fill->plan.k);
	}
	for (unsigned i = 0; i < fill->targets && told; i++)
		told = lacks(f, &fill->target[i], stale);
	if (!told || !leaves_replica(fill, stale)) {
		stale_fini(stale); /* too many gaps: nothing moves this time */
		stale_copy(stale, &f->blocks.stale);
		return false;
	}
	m->from = f->repair.to_move.from;
	m->move_to = f->repair.to_move.to;
	m->map = fill->plan.map->version;
	return true;
}
