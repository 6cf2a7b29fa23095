/* The lease holder makes replicas that lag whole again (traps A5, A8).
 *
 * There are two kinds of lag:
 * - stale bits (file_blocks.stale): block by block, a copy from a clean replica, then the bit is cleared and
 *   the records kept meanwhile are sent; the replica is one of three again;
 * - servers that count for nothing (file_blocks.unsynced): these are proven first (proof.c).
 *
 * No server that is down, fenced or silent holds up the repair of another one, or a move.
 *
 * Only the holder of the exclusive lease does this, in its epoch, and it stops when it is recalled. */
#include "access-server/volume/repair/resync.h"

#define COPIES_FILE 4
#define LOOKS_MAX 4096 /* how many blocks or records are examined without a pause */
#define LOOK_ON (100 * NSEC_MSEC) /* then it continues after this time */
#define GIVE_BACK_AFTER (10 * NSEC_SEC)
/* After a core server is connected again, the leader may need this time to know it. */
#define PEER_IS_BACK NSEC_SEC
#define SETTLE_SILENT (300 * NSEC_MSEC)
#define TURN_EPOCHS 16 /* in one of so many epochs repair gets half a second before a recall is obeyed */
#define TURN (500 * NSEC_MSEC)
/* Background repair gives a file up after so many failed copies in a row, or so long without a successful
 * one. The reason may be permanent: a full disk, or a deleted file. */
#define FAILURES_MAX 16
#define SUCCESS_AFTER (20 * NSEC_SEC)

static void repair_run(struct file *f);
static bool may_run(struct file *f);

void repair_on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	repair_run(container_of(t, struct file, blocks.resync_timer));
}

/* --- files that wait for others to end a copy, or to have a server proven: first come, first served --- */

void repair_queue_join(struct repair *r)
{
	if (r->queued)
		return;
	r->queued = true;
	DL_APPEND(r->f->v->repair.queue, r);
}

static void queue_leave(struct repair *r)
{
	if (r->queued)
		DL_DELETE(r->f->v->repair.queue, r);
	r->queued = false;
}

void repair_place_free(struct volume *v)
{
	struct repair *r;
	bool runs = false;

	while (!runs && (r = v->repair.queue)) {
		queue_leave(r);
		runs = may_run(r->f);
		resync_schedule(r->f, 0);
	}
}

void repair_tick(struct volume *v)
{
	for (; v->repair.copies_ended < v->recovery.copies_ended; v->repair.copies_ended++)
		repair_place_free(v);
}

void repair_stop(struct file *f)
{
	struct repair *r = f->repair.run;

	resync_cancel(f);
	fill_pause(f);
	if (!r)
		return;
	f->repair.run = NULL;
	queue_leave(r);
	prove_end(r);
	compare_stop(r);
	while (r->copies) {
		struct copy *c = r->copies;

		DL_DELETE(r->copies, c);
		copy_free(c);
	}
	mem_free(r);
}

void repair_lease_ends(struct file *f)
{
	repair_stop(f);
	pins_stop(f);
	mend_stop(f);
	fill_stop(f);
	f->repair.repaired_at = 0;
	f->repair.only = f->repair.to_move.wanted = f->repair.found_lagging = false;
}

void repair_succeeded(struct file *f)
{
	if (!f->repair.run)
		return;
	f->repair.run->failures = 0;
	f->repair.run->success_at = f->v->now;
}

/* No program can overwrite a lost attribute record, but the holder knows what it had. Beside a new disk a
 * repairer writes nothing, so that its death leaves the file clean (trap A8). */
void repair_note_lost(const struct copy *c)
{
	struct file *f = c->f;

	copy_note_lost(c);
	if (c->no != BLOCK_ATTR || !c->bad || c->unasked || f->lease.phase != PHASE_IDLE ||
	    f->blocks.unsynced_n || !vol_session_valid(f->v))
		return;
	attr_dirty(f, true);
	if (attr_write(f))
		file_hurry(f);
}

/* --- stale blocks --- */

/* The target has the version of the source, and only needs the records since then. One that does not count is
 * sent none, but its proof compares every block again. */
static void copied(struct copy *c)
{
	struct file *f = c->f;

	lag_resynced(f, c->no, c->to, c->at);
	f->v->stats.repairs++;
	repair_succeeded(f);
	if (f->repair.run->filled == c->server[c->to] && f->repair.run->fill > 0)
		f->repair.run->fill--;
}

/* True for background repair while nobody wants the file. */
static bool waits(const struct file *f)
{
	return f->repair.only && !f->engine.waiting && !f->lease.recalled;
}

/* Clean replicas on connected servers, nearest first. Then those that stand in. */
static unsigned sources(struct file *f, uint64_t no, unsigned order[SLOTS], server_id_t server[SLOTS])
{
	unsigned all = replicas_by_nearness(f, no, order, server), n = 0;
	const struct block *b = f->recovery.partial ? block_find(f, no) : NULL;

	for (unsigned i = 0; b && i < SLOTS; i++)
		if ((b->stands_in & ~block_stale(f, b)) >> i & 1)
			order[all++] = i;
	for (unsigned k = 0; k < all; k++)
		if (!peer_get(f->v, server[order[k]])->down)
			order[n++] = order[k];
	return n;
}

/* Takes another source next time. Several copies from the same one may fail together, so only the first
 * failure counts. */
static void avoid_source(struct repair *r, const struct copy *c)
{
	unsigned order[SLOTS], n;
	server_id_t server[SLOTS];

	n = sources(c->f, c->no, order, server);
	if (n == 0 || order[r->shift % n] == c->from)
		r->shift++;
}

void repair_note_server(struct file *f, server_id_t s)
{
	if (!peer_get(f->v, s)->down)
		setback_repair(f, setback_of_server(f->v, s), s);
}

void repair_on_copied(struct copy *c, enum copy_result result)
{
	struct file *f = c->f;
	struct repair *r = f->repair.run;
	uint64_t no = c->no;
	unsigned to = c->to;
	const bool done = result == COPY_DONE, failed = !done && result != COPY_DROPPED;
	const bool again = c->whole && !done;
	struct block *b;

	repair_note_lost(c);
	if (waits(f))
		copy_pay(c);
	if (done) {
		copied(c);
	} else if (result == COPY_AHEAD) {
		lag_set_unclean(f, true); /* the next holder recovers the file, and decides by rank */
	}
	if (failed)
		avoid_source(r, c); /* it may lag */
	r->failures += failed;
	r->lost_page = result == COPY_BAD;
	if (r->lost_page)
		setback_repair(f, SETBACK_LOST_PAGE, 0);
	else if (failed && r->failures >= MOVE_FAILURES)
		repair_note_server(f, c->server[to]);
	DL_DELETE(r->copies, c);
	r->n--;
	copy_free(c);
	b = block_find(f, no);
	if (b && failed)
		b->copy_after = f->v->now + RETRY;
	if (b && result != COPY_DONE)
		lag_stand_down(b, to); /* another one may do */
	if (b && again)
		lag_set_bad(b, to, true);
	if (b && b->records) {
		block_send(b);
		block_settle(b);
	}
	resync_schedule(f, failed ? RETRY : 0);
}

static void on_eased(struct copy *c)
{
	resync_schedule(c->f, 0);
}

/* Each copy counts by its charge. */
static bool file_has_place(const struct repair *r)
{
	const uint64_t whole = 64;
	const struct copy *c;
	uint64_t taken = 0;

	DL_FOREACH(r->copies, c)
		taken += c->charge < c->bytes ? DIV_UP(whole * c->charge, (uint64_t)c->bytes) : whole;
	return taken + whole <= COPIES_FILE * whole;
}

static bool copying(const struct repair *r, uint64_t no)
{
	struct copy *c;

	DL_FOREACH(r->copies, c)
		if (c->no == no)
			return true;
	return false;
}

/* Those slots of `mask` whose servers are neither down nor have lately refused to serve. */
static unsigned slots_well(struct file *f, uint64_t no, unsigned mask)
{
	server_id_t server[SLOTS];

	if (!file_place(f, no, server))
		return 0;
	for (unsigned i = 0; i < SLOTS; i++)
		if (mask >> i & 1 && (!server[i] || peer_unwell(f->v, server[i])))
			mask &= ~(1u << i);
	return mask;
}

static bool write_waits_in(const struct file *f, uint64_t no)
{
	const uint64_t bytes = file_block_bytes(f);

	for (struct vol_req *req = f->v->blocks.unpromised; req; req = rs(req)->next) {
		const uint64_t off = req->flags & VOL_F_APPEND ? f->inode.current.size : req->off;

		if (rs(req)->f == f && off / bytes <= no && no * bytes < off + req->data.len)
			return true;
	}
	return false;
}

/* True if a write to the block cannot be flushed before a stale replica is repaired. One that refuses it for a
 * bad page has no stale bit while another one has. */
static bool lacks_quorum(struct file *f, const struct block *b)
{
	if (!b || (!b->unflushed && !write_waits_in(f, b->no)))
		return false;
	const unsigned behind = block_stale(f, b) | (b->want_stale & ~(unsigned)b->no_space);

	return !slots_contain(slots_well(f, b->no, file_slots(f) & ~behind), file_counted(f));
}

static bool copy_one(struct repair *r, uint64_t no, unsigned to, enum priority priority)
{
	struct file *f = r->f;
	unsigned order[SLOTS], n;
	server_id_t server[SLOTS];
	struct copy *c;
	struct block *b = block_find(f, no);
	const unsigned stands_in = b ? b->stands_in : 0;

	if (copying(r, no) || (n = sources(f, no, order, server)) == 0)
		return false;
	if (peer_get(f->v, server[to])->down || (!stands_in && recovery_block_waits(f, no)) ||
	    (lag_unsynced(f, server[to]) && server[to] != r->filled && !(stands_in >> to & 1)))
		return false;
	/* Failures end a background repair, but must not end the move that would make space for it. */
	if ((!f->repair.only || f->repair.fill) && !space_copy_may_try(f->v, server[to])) {
		repair_note_server(f, server[to]);
		if (b)
			lag_stand_down(b, to);
		return false;
	}
	c = mem_new(sizeof(*c));
	c->f = f;
	c->no = no;
	c->from = order[r->shift % n];
	c->to = to;
	c->priority = priority;
	c->whole = b && (b->bad >> to & 1);
	if (c->whole)
		lag_set_bad(b, to, false);
	c->spare = (uint8_t)(file_slots(f) & ~(1u << c->from | 1u << to));
	c->sources = (uint8_t)(r->failures == 0 ? file_slots(f) & ~(1u << to) : 0);
	c->may_lose = true;
	c->completes_quorum = lacks_quorum(f, b);
	c->done = repair_on_copied;
	c->eased = on_eased;
	DL_APPEND(r->copies, c);
	r->n++;
	copy_start(c);
	return true;
}

static bool copy_to_first(struct repair *r, uint64_t no, unsigned mask, enum priority priority)
{
	for (unsigned to = 0; to < SLOTS; to++)
		if ((mask >> to & 1) && copy_one(r, no, to, priority))
			return true;
	return false;
}

/* To one of the stale replicas in `mask`. A block has one copy at a time, so a server that refuses comes
 * last. Otherwise each attempt would fail there (trap R10). */
static bool copy_any(struct repair *r, uint64_t no, unsigned mask, enum priority priority)
{
	const unsigned first = slots_count(mask) > 1 ? slots_well(r->f, no, mask) : mask;

	return copy_to_first(r, no, first, priority) || copy_to_first(r, no, mask & ~first, priority);
}

static void copy_first(struct repair *r, uint64_t no)
{
	const struct block *b = block_find(r->f, no);
	uint8_t mask = stale_get(&r->f->blocks.stale, no);

	if (mask && r->copies && lacks_quorum(r->f, b))
		for (struct copy *c = r->copies; c; c = c->next)
			forward_cancel(c);
	if (mask && file_has_place(r) && copy_has_place(r->f, no, PRIORITY_WAITED) &&
	    !(b && r->f->v->now < b->copy_after))
		copy_any(r, no, mask, PRIORITY_WAITED);
}

/* Copies the blocks that somebody waits for: a flush may need a second replica of new data, and a write may
 * need space on one. There may be millions of other stale blocks. */
static void copy_needed(struct repair *r)
{
	struct file *f = r->f;
	uint64_t bytes = file_block_bytes(f);
	const struct record *w = f->blocks.unflushed;
	const struct block *stuck = f->lease.phase == PHASE_SETTLE ? writer_stuck_block(f) : NULL;

	if (stuck)
		copy_first(r, stuck->no);
	for (unsigned looked = 0; w && looked < LOOKS_MAX; looked++, w = w->unext)
		copy_first(r, w->b->no);
	for (struct vol_req *req = f->v->blocks.unpromised; req; req = rs(req)->next) {
		uint64_t off = req->flags & VOL_F_APPEND ? f->inode.current.size : req->off;

		for (uint64_t no = off / bytes; rs(req)->f == f && no * bytes < off + req->data.len; no++)
			copy_first(r, no);
	}
}

/* Copies the others in turn, so that blocks that cannot be copied do not hold up the rest. False: too many
 * copies are under way. */
static bool copy_next(struct repair *r)
{
	struct file *f = r->f;
	enum priority priority =
	    f->lease.phase != PHASE_IDLE || f->engine.waiting ? PRIORITY_WAITED : PRIORITY_BACKGROUND;
	struct stale_run run;

	for (unsigned looked = 0; file_has_place(r) && r->rounds < 2 && looked < LOOKS_MAX; looked++) {
		if (!stale_next(&f->blocks.stale, r->at, &run)) {
			r->at = 0;
			r->rounds++;
			continue;
		}
		if (!copy_has_place(f, run.first, priority))
			return false;
		if (copy_any(r, run.first, run.mask, priority))
			r->rounds = 0;
		r->at = run.first + 1;
		r->rounds += run.first == BLOCK_ATTR;
	}
	return true;
}

/* Starts copies. True: some are under way, or there are more blocks to examine. */
static bool copy_some(struct repair *r)
{
	struct file *f = r->f;
	bool place, all;
	nsec_t pause = waits(f) ? copy_pause(f->v, 1) : 0;

	if (pause > 0 && !stale_empty(&f->blocks.stale)) {
		r->success_at = f->v->now;
		resync_schedule(f, pause);
		return true;
	}
	copy_needed(r);
	/* Other copies would only slow these down, and the handover ends them anyway. */
	if (f->lease.phase == PHASE_SETTLE && r->n > 0 && r->failures == 0 && r->fill == 0)
		return true;
	place = copy_next(r);
	all = r->rounds >= 2;
	if (all)
		r->rounds = 0;
	else if (place && file_has_place(r) && (r->n > 0 || f->repair.only))
		resync_schedule(f, LOOK_ON); /* otherwise nothing can be copied now, and nobody waits for it */
	if (r->n == 0 && !place)
		repair_queue_join(r);
	return r->n > 0 || (place && !all && !f->repair.fill);
}

/* --- one look --- */

/* True if a flush may depend on repair: a record cannot reach a quorum, or one of the replicas that are left is
 * silent. */
static bool flush_needs_repair(struct file *f)
{
	const bool silent = f->v->now >= f->lease.settle_since + SETTLE_SILENT;

	for (struct record *r = f->blocks.unflushed; r; r = r->unext) {
		const unsigned stale = block_stale(f, r->b) & file_slots(f);

		if (stale && (silent || !slots_contain(~stale, file_counted(f))))
			return true;
	}
	return false;
}

/* True if repair may delay a recall. When sites take turns with a file, no holder has it long enough to
 * repair it. */
static bool in_turn(const struct file *f)
{
	return f->lease.epoch % TURN_EPOCHS == 0 && !f->repair.only && f->v->now < f->lease.granted_at + TURN;
}

nsec_t repair_turn(const struct file *f)
{
	const struct repair *r = f->repair.run;
	bool due = f->blocks.resync_timer.slot && f->blocks.resync_timer.due <= f->v->now;

	if (f->lease.mode != LEASE_EXCLUSIVE || !in_turn(f))
		return 0;
	return due || (r && (r->n || r->proof.server || r->queued)) ? f->lease.granted_at + TURN : 0;
}

void repair_soon(struct file *f)
{
	resync_schedule(f, f->repair.only || in_turn(f) ? 0 : NSEC_SEC);
}

bool repair_is_needed(struct file *f)
{
	return f->lease.phase != PHASE_IDLE || f->engine.waiting || in_turn(f) || flush_needs_repair(f) ||
	       space_waits(f);
}

/* A recall stops repair, except during its turn, or if the recall or a write depends on it. */
static bool may_run(struct file *f)
{
	if (f->lease.mode != LEASE_EXCLUSIVE || !f->blocks.map)
		return false;
	if (f->lease.phase == PHASE_SETTLE)
		return flush_needs_repair(f) || writer_stuck_block(f);
	if (f->lease.phase == PHASE_INVAL)
		return f->recovery.partial; /* the kernel may wait for a page in a block that waits */
	return f->lease.phase == PHASE_IDLE && (!f->lease.recalled || in_turn(f) || space_waits(f));
}

/* Never while the file is being given back: then a flush waits for the repair. Copies have timers of their
 * own, and those that replay many snapshots from a slow disk take long. */
static bool hopeless(const struct repair *r)
{
	const struct volume *v = r->f->v;
	const bool goes_on = r->n > 0 && r->failures == 0;

	return r->f->repair.only && r->f->lease.phase != PHASE_SETTLE &&
	       (r->failures >= FAILURES_MAX || (v->now > r->success_at + SUCCESS_AFTER && !goes_on));
}

/* The replica that lags may be the one that is to leave, on a server that is connected but takes nothing. */
static bool move_overtakes(const struct repair *r)
{
	const struct file *f = r->f;

	return f->repair.fill || r->failures >= MOVE_FAILURES || f->v->now > r->success_at + MOVE_AFTER;
}

/* True if there is a newer map, for which the holder before the recovery may have copied blocks. */
static bool move_was_cut(const struct file *f)
{
	return f->lease.recovery_untold && f->v->rpc.newest_wanted > f->blocks.map->version;
}

/* Core servers delete blocks that belong elsewhere now, but hardly from a file that was sealed and is still
 * held in the same epoch (collect_moved.c). So it is given back once nobody uses it. */
static void end_repair(struct file *f)
{
	if (f->repair.repaired_at && f->v->now >= f->repair.repaired_at + GIVE_BACK_AFTER &&
	    file_quiescent(f)) {
		file_report(f, OUTCOME_DOWNGRADE);
		return;
	}
	if (!f->repair.repaired_at && (f->lease.stale_reported || f->repair.found_lagging || move_was_cut(f)))
		f->repair.repaired_at = f->v->now;
	file_report(f, OUTCOME_IN_SYNC);
	if (f->repair.repaired_at)
		resync_schedule(f, GIVE_BACK_AFTER);
}

/* A background recovery went on alone, and the list still has the quorums of those who are away. No release
 * removes them, so the file would seem to depend on these servers until somebody uses it. */
static bool list_narrows(const struct file *f)
{
	return f->quorums.granted && f->quorums.list & ~f->quorums.granted && !f->blocks.unclean;
}

/* The operator's consent to a loss holds for every recovery until a clean release. A guest keeps its file for
 * months, and a later recovery by the servers that were given up would drop all that it has written. But the
 * consent is still needed to go on alone while their quorums are listed. */
static bool ends_consent(struct file *f)
{
	if (!f->recovery.accepted || f->repair.only || f->ledger.inherited || f->lease.phase != PHASE_IDLE ||
	    f->lease.recalled)
		return false;
	return (f->quorums.granted ? !list_narrows(f) : lag_leaves(f, f->blocks.usual)) &&
	       lag_release_is_clean(f);
}

/* True if a handover waits for a block whose only current replicas were on lost disks. No repair can end that,
 * and only a release tells the catalog, which has to know before the operator can accept the loss. */
static bool waits_for_lost_block(struct file *f)
{
	const struct record *r;

	if (f->lease.phase != PHASE_SETTLE || !f->blocks.disk_lost || f->recovery.partial ||
	    f->v->now < f->lease.settle_since + MOVE_AFTER)
		return false;
	DL_FOREACH2(f->blocks.unflushed, r, unext)
		if (block_stale(f, r->b) == SLOTS_ALL)
			return true;
	return lag_lacks_replica(f);
}

static bool gives_up(struct repair *r)
{
	if (hopeless(r)) {
		if (r->copies && !r->lost_page)
			repair_note_server(r->f, r->copies->server[r->copies->to]);
		fill_note_setback(r->f);
		file_report(r->f, OUTCOME_RELEASE);
		return true;
	}
	if (!waits_for_lost_block(r->f))
		return false;
	file_report(r->f, OUTCOME_UNWRITABLE);
	return true;
}

/* Nothing is being copied or proven. */
static void look_while_idle(struct repair *r)
{
	struct file *f = r->f;

	r->turn += r->fill > 0;
	r->fill = 0; /* the missing blocks cannot be copied now, so the server is proven without them */
	if (f->lease.recalled && f->lease.phase == PHASE_IDLE) { /* its turn is over */
		repair_stop(f);
		file_wake(f);
		return;
	}
	if (compare_run(r))
		return;
	if (f->repair.only && (pins_busy(f) || f->repair.mend)) {
		resync_schedule(f, LOOK_AGAIN);
		return;
	}
	if (move_go(f))
		return;
	if (f->repair.to_move.wanted && move_others_lag(f))
		setback_move(f, SETBACK_BEHIND, 0);
	if (!stale_empty(&f->blocks.stale) || f->blocks.unsynced_n) {
		resync_schedule(f, LOOK_AGAIN);
		if (slots_are_four(f->blocks.site) && f->quorums.list)
			quorums_step(f); /* those that are in sync now may allow a better list */
		if (!f->repair.only || list_narrows(f))
			return;
	} else {
		repair_stop(f);
		if (!f->repair.only)
			end_repair(f);
	}
	/* Held only for this: either all is repaired, or nothing more can be done now. */
	if (f->repair.only)
		file_report(f, OUTCOME_RELEASE);
}

static void repair_run(struct file *f)
{
	struct repair *r = f->repair.run;

	if (!may_run(f))
		return;
	if (ends_consent(f)) {
		file_report(f, OUTCOME_RELEASE);
		return;
	}
	if (!r) {
		r = f->repair.run = mem_new(sizeof(*r));
		r->f = f;
		r->success_at = f->v->now;
	}
	if (gives_up(r))
		return;
	bad_pages_take(f);
	compare_check_sync(r);
	/* A proof has found a complete server, and nobody to compare it with: only ranks can tell. */
	if (!lag_spread_runs(f) ||
	    (r->proof.phase == RESYNC_LIST && !r->proof.blank && scan_is_stuck(r->proof.scan))) {
		lag_set_unclean(f, true);
		file_report(f, OUTCOME_RECOVER_AGAIN);
		return;
	}
	if (r->proof.phase == RESYNC_LIST && scan_is_stuck(r->proof.scan))
		setback_repair(f, SETBACK_BEHIND, 0);
	else if (r->proof.phase == RESYNC_SEAL && f->v->now > r->begun_at + SEAL_PATIENCE)
		repair_note_server(f, r->proof.server);
	else if (r->copies && r->failures > 0 && f->v->now > r->success_at + MOVE_AFTER && !r->lost_page)
		repair_note_server(f, r->copies->server[r->copies->to]);
	if (proves_absent(r)) {
		prove_end(r);
		r->turn++;
	}
	if (f->blocks.unsynced_n && !r->proof.server)
		prove_some(r);
	if (f->repair.run != r || !may_run(f))
		return;
	if (copy_some(r) || r->proof.server || r->queued) {
		resync_schedule(f, LOOK_AGAIN);
		if (move_overtakes(r))
			(void)move_go(f);
		return;
	}
	look_while_idle(r);
}

/* An earlier holder may have begun to rebuild what lags, on a server that this recovery has sealed. */
void repair_note_recovered(struct file *f)
{
	f->repair.found_lagging = f->blocks.unsynced_n || !stale_empty(&f->blocks.stale);
	if (f->recovery.refused_n > 0)
		setback_repair(f, SETBACK_LOST_PAGE, 0);
}

/* The next exclusive holder repairs it, or the background repair does. */
void repair_note_blank(struct file *f)
{
	f->repair.wanted = true;
	if (f->lease.phase == PHASE_IDLE)
		resync_schedule(f, NSEC_SEC);
}

void repair_peer_up(struct volume *v, server_id_t peer UNUSED)
{
	struct file *f;

	timer_set_sooner(v, &v->repair.poll, v->now + PEER_IS_BACK);
	unreadable_edges_forget(v);
	DL_FOREACH2(v->lease.held_lru, f, lease.lru_next) {
		unreadable_forget(f); /* the server may have these pages */
		if (!stale_empty(&f->blocks.stale) || f->blocks.unsynced_n)
			resync_schedule(f, 100 * NSEC_MSEC);
	}
}
