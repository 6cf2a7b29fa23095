/* The lease holder makes replicas that lag whole again (traps A5, A8).
 *
 * There are two kinds of lag:
 * - stale bits (file_blocks.stale): block by block, a copy from a clean replica, then the bit is cleared and
 *   the
 *   records kept meanwhile are sent; the replica is one of three again;
 * - servers that count for nothing (file_blocks.unsynced): blank, or not sealed by the recovery of this epoch.
 *   They
 *   are *proven*: seal, list, compare with what clean replicas say exists. Each block that differs gets a
 *   stale bit; then CLOSE (complete, except for those blocks), and the server counts. If more blocks
 *   differ than a CLOSE can except, some are copied first, and the server is proven again. So are blocks
 *   that only one replica has, if the server is blank: it must not help a recovery to do without that one.
 *
 * No server that is down, fenced or silent holds up the repair of another one, or a move.
 *
 * Only the holder of the exclusive lease does this, in its epoch, and it stops when it is recalled. */
#include "access-server/volume/blocks/block_list.h"
#include "access-server/volume/recovery/copy.h"
#include "access-server/volume/repair/work.h"

#define COPIES_FILE 4
#define LOOKS_MAX 4096 /* how many blocks or records are examined without a pause */
#define LOOK_ON (100 * NSEC_MSEC) /* then it continues after this time */
#define PROOFS_PEER 64 /* a server that comes back may have missed writes to all files that are held */
#define RETRY (300 * NSEC_MSEC)
#define LOOK_AGAIN NSEC_SEC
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
#define SEAL_PATIENCE (3 * NSEC_SEC) /* then another server has its turn */
/* A move replaces the replica that lags, once its repair has failed so often or for so long. */
#define MOVE_FAILURES 4
#define MOVE_AFTER (3 * NSEC_SEC)

struct repair {
	struct file *f;
	struct repair *prev, *next; /* in vol_repair.queue */
	bool queued;
	struct copy *copies;
	unsigned n;
	uint64_t at;             /* the stale block to try next */
	unsigned rounds;         /* how often all stale blocks were passed since a copy last began */
	unsigned shift;          /* selects the replica to copy from; another one after each failure */
	unsigned failures;       /* since the last successful copy, which ended at */
	nsec_t success_at;
	bool lost_page;          /* the latest copy failed for that */
	/* while a server is being proven: */
	server_id_t server;      /* that server, or 0 */
	nsec_t begun_at;
	bool blank;              /* it has said so */
	bool alone;              /* it lacks what only one replica has, and gets that before it counts */
	uint64_t n_before;       /* file.n when its blocks were listed; it does not have later ones */
	struct listing listing;
	bool listed;
	struct scan *scan;
	struct rpc *rpc;
	uint64_t *except;
	unsigned excepts;
	slot_sets_t needs;   /* what has these blocks, where that contains no listed quorum */
	server_id_t filled;      /* a server that gets `fill` more blocks before it is proven; 0: none */
	unsigned fill;
	unsigned turn;           /* selects the server to prove; another one after each failure */
};

static void repair_run(struct file *f);
static void repair_place_free(struct volume *v);
static bool may_run(struct file *f);
static bool is_needed(struct file *f);

void repair_on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	repair_run(container_of(t, struct file, blocks.resync_timer));
}

static void prove_end(struct repair *r)
{
	if (r->server) {
		peer_get(r->f->v, r->server)->proofs--;
		repair_place_free(r->f->v);
	}
	rpc_cancel(r->rpc);
	r->rpc = NULL;
	if (r->scan)
		scan_free(r->scan);
	r->scan = NULL;
	listing_end(&r->listing);
	r->listed = r->alone = false;
	mem_free(r->except);
	r->except = NULL;
	r->excepts = r->needs = 0;
	r->server = 0;
}

/* --- files that wait for others to end a copy, or to have a server proven: first come, first served --- */

static void queue_join(struct repair *r)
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

/* A copy or a proof has ended, so another file may begin. */
static void repair_place_free(struct volume *v)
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

/* --- stale blocks --- */

/* The target has the version of the source, and only needs the records since then. False: the block has to be
 * copied once more. */
static bool copied(struct copy *c)
{
	struct file *f = c->f;
	struct block *b = block_find(f, c->no);

	/* A server that does not count is not sent any records. So after a write the block has to be copied
	 * again. */
	if (b && lag_unsynced(f, c->server[c->to]) && version_cmp(c->at, block_ungated(b)) < 0)
		return false;
	lag_resynced(f, c->no, c->to, c->at);
	f->v->stats.repairs++;
	repair_succeeded(f);
	if (f->repair.run->filled == c->server[c->to] && f->repair.run->fill > 0)
		f->repair.run->fill--;
	return true;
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

/* A server that is down is a problem of its own. */
static void note_server(struct file *f, server_id_t s)
{
	if (!peer_get(f->v, s)->down)
		setback_repair(f, setback_of_server(f->v, s), s);
}

static void on_copied(struct copy *c, enum copy_result result)
{
	struct file *f = c->f;
	struct repair *r = f->repair.run;
	uint64_t no = c->no;
	unsigned to = c->to;
	bool again = c->whole && result != COPY_DONE, done = false;
	struct block *b;

	copy_note_lost(c);
	if (waits(f))
		copy_pay(c);
	if (result == COPY_DONE) {
		done = copied(c);
	} else if (result == COPY_AHEAD) {
		lag_set_unclean(f, true); /* the next holder recovers the file, and decides by rank */
	}
	if (!done)
		avoid_source(r, c); /* it may lag */
	r->failures += result != COPY_DONE;
	r->lost_page = result == COPY_BAD;
	if (r->lost_page)
		setback_repair(f, SETBACK_LOST_PAGE, 0);
	else if (!done && r->failures >= MOVE_FAILURES)
		note_server(f, c->server[to]);
	DL_DELETE(r->copies, c);
	r->n--;
	copy_free(c);
	b = block_find(f, no);
	if (b && !done)
		b->copy_after = f->v->now + RETRY;
	if (b && result != COPY_DONE)
		lag_stand_down(b, to); /* another one may do */
	if (b && again)
		lag_set_bad(b, to, true);
	if (b && b->records) {
		block_send(b);
		block_settle(b);
	}
	resync_schedule(f, done ? 0 : RETRY);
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
	if (!f->repair.only && !space_copy_may_try(f->v, server[to])) {
		note_server(f, server[to]);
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
	c->may_lose = true;
	c->done = on_copied;
	c->eased = on_eased;
	DL_APPEND(r->copies, c);
	r->n++;
	copy_start(c);
	return true;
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
	for (unsigned looked = 0; w && file_has_place(r) && looked < LOOKS_MAX; looked++, w = w->unext)
		copy_first(r, w->b->no);
	for (struct vol_req *req = f->v->blocks.unpromised; req && file_has_place(r); req = rs(req)->next) {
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
		queue_join(r);
	return r->n > 0 || (place && !all && !f->repair.fill);
}

/* --- servers that count for nothing --- */

/* The install of a block ends its exception, unless it came before the CLOSE. Then the block would stay one,
 * and no snapshot could be read there (trap S9). So it is copied once more. */
static bool copy_exceptions_anew(struct repair *r)
{
	for (unsigned k = 0; k < r->excepts; k++) {
		server_id_t server[SLOTS];
		struct copy *c, *next;

		DL_FOREACH_SAFE(r->copies, c, next)
			if (c->no == r->except[k] && c->server[c->to] == r->server)
				on_copied(c, COPY_AGAIN);
		if (!file_place(r->f, r->except[k], server))
			return false;
		for (unsigned i = 0; i < SLOTS; i++)
			if (server[i] == r->server && !lag_mark_lacking(r->f, r->except[k], i))
				return false;
	}
	return true;
}

/* The server cannot be proven now, so another one has its turn. */
static void prove_later(struct repair *r)
{
	note_server(r->f, r->server);
	r->turn++;
	prove_end(r);
	resync_schedule(r->f, LOOK_AGAIN);
}

static bool on_proven(struct rpc *rpc, const struct msg *m)
{
	struct repair *r = rpc->ctx;
	struct file *f = r->f;
	struct block *b, *next;
	server_id_t s = r->server;

	if (m->close_reply.status == STATUS_BUSY || m->close_reply.status == STATUS_FENCED)
		return false;
	r->rpc = NULL;
	rpc_cancel(rpc);
	if (m->close_reply.status != STATUS_OK || !copy_exceptions_anew(r))
		goto out_again;
	/* The server did not get what was written after its blocks were listed. */
	HASH_ITER(hh, f->blocks.table, b, next)
		for (unsigned i = 0; i < SLOTS; i++)
			if (b->server[i] == s && b->version.epoch == f->lease.epoch &&
			    b->version.n > r->n_before && !lag_mark_lacking(f, b->no, i))
				goto out_again;
	lag_remove_unsynced(f, s);
	prove_end(r);
	resync_schedule(f, 0);
	file_settle(f); /* records that it got by a copy may have waited only for this */
	return true;

out_again:
	prove_later(r);
	return true;
}

/* A server that counts takes part in recoveries, although it lacks its exceptions. So each recovery has to meet
 * the replicas that have them (trap R8). */
static void note_needs(struct repair *r, unsigned slots)
{
	if (file_list_varies(r->f) && slots && !slots_contain(slots, file_listed(r->f)))
		r->needs |= slot_set(slots);
}

/* Those of the `clean` slots that have all flushed records of a block. These may have been flushed with the
 * server's previous disk, and a replica that is not stale may not have them yet. */
static unsigned slots_whole(struct file *f, uint64_t no, unsigned clean)
{
	const struct block *b = block_find(f, no);
	const struct record *newest = NULL;
	const uint64_t confirmed = no == BLOCK_LOG ? f->blocks.log.confirmed : 0; /* perhaps by it alone */

	for (const struct record *w = b ? b->records : NULL; w && (w->flushed || w->n <= confirmed);
	     w = w->next)
		newest = w;
	return newest ? record_slots(newest) : clean;
}

/* Adds a block to the exceptions. False: another replica of it is stale, and has to catch up first. */
static bool except(struct repair *r, uint64_t no)
{
	struct file *f = r->f;
	server_id_t server[SLOTS];
	unsigned clean, whole;

	if (!file_place(f, no, server))
		return false;
	for (unsigned i = 0; i < SLOTS; i++) {
		if (server[i] != r->server)
			continue;
		clean = SLOTS_ALL & ~(unsigned)stale_mask(f, no, server);
		whole = slots_whole(f, no, clean);
		if (!lag_mark_lacking(f, no, i)) {
			note_needs(r, whole); /* once these are listed, all others may be stale */
			return false;
		}
		if (no == BLOCK_LOG && clean && !whole)
			return false;
		if (!file_list_varies(f))
			r->alone |= whole != clean || (r->blank && slots_count(clean) < SITES_WANTED - 1);
		r->except = mem_resize(r->except, r->excepts + 1, sizeof(*r->except));
		r->except[r->excepts++] = no;
		note_needs(r, whole);
	}
	return true;
}

static void prove_close(struct repair *r)
{
	struct file *f = r->f;
	struct msg m = {.type = MSG_TYPE_close, .dst = r->server};
	uint8_t *bytes = mem_new_array(r->excepts + 1, 8);

	for (unsigned i = 0; i < r->excepts; i++)
		put_u64le(bytes + 8 * i, r->except[i]);
	m.close.complete = 1;
	m.close.exceptions = (struct span){bytes, r->excepts * 8};
	r->rpc = file_rpc(f, &m, on_proven, r, 0);
	mem_free(bytes);
}

/* Records at the gate do not count: the gate may wait for this very server. */
static bool differs(const struct repair *r, const struct scan_entry *e)
{
	const struct version has = listing_version(&r->listing, e->no);
	const struct block *b = block_find(r->f, e->no);

	return !version_eq(has, e->version) &&
	       (!b || !b->records || file_ungated(r->f) == r->f->blocks.n ||
	        !version_eq(has, block_ungated(b)));
}

static bool is_filling(const struct repair *r)
{
	return r->fill > 0 && !peer_get(r->f->v, r->filled)->down && r->failures < MOVE_FAILURES;
}

/* Goes through both lists in ascending order, so that the exceptions are ascending, too. */
static void prove_compare(struct repair *r)
{
	struct scan *s = r->scan;
	const struct listing *l = &r->listing;
	unsigned i = 0, j = 0, max = r->f->v->config.exceptions_max;
	bool ok = true;

	while (ok && r->excepts <= max && (i < s->n || j < l->n)) {
		uint64_t no = i < s->n ? s->entry[i].no : UINT64_MAX;

		if (j < l->n && (i == s->n || l->list[j].no < no)) {
			/* The server has a record that no other server has. */
			ok = version_eq(l->list[j].version, VERSION_NONE) || except(r, l->list[j].no);
			j++;
			continue;
		}
		if (differs(r, &s->entry[i])) {
			/* Before it is stale: see scan.c. */
			block_learnt(block_get(r->f, no), s->entry[i].version, s->entry[i].pages);
			ok = except(r, no);
		}
		j += j < l->n && l->list[j].no == no;
		i++;
	}
	if (r->needs) {
		quorums_add(r->f, r->needs, 0);
		prove_end(r);
		resync_schedule(r->f, RETRY);
		return;
	}
	if (ok && r->excepts <= max && !r->alone) {
		prove_close(r);
		return;
	}
	ok = ok && !is_filling(r); /* one at a time, so that the file has a second copy soon */
	if (ok) {
		r->filled = r->server;
		r->fill = r->alone ? r->excepts : r->excepts - max / 2;
	} else if (!is_filling(r)) {
		r->turn++;
		if (r->n == 0)
			setback_repair(r->f, SETBACK_BEHIND, 0);
	}
	prove_end(r);
	resync_schedule(r->f, ok ? 0 : LOOK_AGAIN);
}

static void on_prove_scan(struct scan *s)
{
	struct repair *r = s->ctx;

	if (r->listed)
		prove_compare(r);
}

static void on_prove_listed(struct listing *l)
{
	struct repair *r = l->ctx;

	r->listed = true;
	if (r->scan->finished)
		prove_compare(r);
}

static bool on_prove_seal(struct rpc *rpc, const struct msg *m)
{
	struct repair *r = rpc->ctx;
	struct file *f = r->f;

	/* A verdict keeps a site fenced for long, and a flush may wait for another server (trap R10). */
	if (m->seal_reply.status == STATUS_FENCED && f->blocks.unsynced_n > 1) {
		prove_later(r);
		return true;
	}
	if (m->seal_reply.status != STATUS_OK)
		return false;
	r->rpc = NULL;
	rpc_cancel(rpc);
	/* The next recovery waits for a flush, which may need this server. It cannot be proven while blocks
	 * wait for it, so it counts for the unflushed ones alone (trap A3). */
	if (f->recovery.partial && f->lease.phase == PHASE_SETTLE) {
		if (lag_stand_in(f, r->server, m->seal_reply.complete))
			resync_schedule(f, 0);
		prove_end(r);
		r->turn++;
		return true;
	}
	if (f->recovery.log_waits && f->recovery.log_waits != LOG_WAITS_SILENT && !m->seal_reply.complete) {
		prove_end(r); /* a new disk knows nothing of the intent log */
		r->turn++;
		return true;
	}
	/* Some blocks wait for this server, and have to be decided by rank. So the file is recovered again,
	 * with it. */
	if (f->recovery.partial) {
		prove_end(r);
		lag_set_unclean(f, true);
		file_report(f, OUTCOME_RECOVER_AGAIN);
		return true;
	}
	r->blank = !m->seal_reply.complete;
	if (r->blank)
		lag_note_lost_disk(f);
	/* Records at the gate were sent to nobody, and no copy brings them. */
	r->n_before = file_ungated(f);
	r->scan = scan_start(f, 0, BLOCK_ATTR, on_prove_scan, r);
	listing_start(&r->listing, f, r->server, on_prove_listed, r);
	return true;
}

static void prove_some(struct repair *r)
{
	struct file *f = r->f;
	struct msg m = {.type = MSG_TYPE_seal};

	for (unsigned k = 0; k < f->blocks.unsynced_n && !r->server; k++) {
		const server_id_t s = f->blocks.unsynced[(r->turn + k) % f->blocks.unsynced_n];

		if (!peer_get(f->v, s)->down && (s != r->filled || r->fill == 0))
			r->server = s;
	}
	if (!r->server)
		return;
	if (peer_get(f->v, r->server)->proofs >= PROOFS_PEER && !is_needed(f)) {
		r->server = 0;
		queue_join(r);
		return;
	}
	peer_get(f->v, r->server)->proofs++;
	r->begun_at = f->v->now;
	m.dst = r->server;
	r->rpc = file_rpc(f, &m, on_prove_seal, r, 0);
}

/* True if the server that is being proven is down, or has not sealed while others wait for their turn. A server
 * that this process has never reached is known to be down only after some attempts. */
static bool proves_absent(const struct repair *r)
{
	const struct file *f = r->f;

	if (!r->server)
		return false;
	return peer_get(f->v, r->server)->down ||
	       (!r->scan && f->blocks.unsynced_n > 1 && f->v->now > r->begun_at + SEAL_PATIENCE);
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
	return due || (r && (r->n || r->server || r->queued)) ? f->lease.granted_at + TURN : 0;
}

void repair_soon(struct file *f)
{
	resync_schedule(f, f->repair.only || in_turn(f) ? 0 : NSEC_SEC);
}

/* True if somebody waits for the repair. */
static bool is_needed(struct file *f)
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

static void repair_run(struct file *f)
{
	struct repair *r = f->repair.run;

	if (!may_run(f))
		return;
	if (!r) {
		r = f->repair.run = mem_new(sizeof(*r));
		r->f = f;
		r->success_at = f->v->now;
	}
	if (hopeless(r)) {
		if (r->copies && !r->lost_page)
			note_server(f, r->copies->server[r->copies->to]);
		fill_note_setback(f);
		file_report(f, OUTCOME_RELEASE);
		return;
	}
	bad_pages_take(f);
	if (!lag_spread_runs(f)) {
		lag_set_unclean(f, true);
		file_report(f, OUTCOME_RECOVER_AGAIN);
		return;
	}
	if (r->server && !r->scan && f->v->now > r->begun_at + SEAL_PATIENCE)
		note_server(f, r->server);
	else if (r->copies && r->failures > 0 && f->v->now > r->success_at + MOVE_AFTER && !r->lost_page)
		note_server(f, r->copies->server[r->copies->to]);
	if (proves_absent(r)) {
		prove_end(r);
		r->turn++;
	}
	if (f->blocks.unsynced_n && !r->server)
		prove_some(r);
	if (f->repair.run != r || !may_run(f))
		return;
	if (copy_some(r) || r->server || r->queued) {
		resync_schedule(f, LOOK_AGAIN);
		if (move_overtakes(r))
			(void)move_go(f);
		return;
	}
	r->turn += r->fill > 0;
	r->fill = 0; /* the missing blocks cannot be copied now, so the server is proven without them */
	if (f->lease.recalled && f->lease.phase == PHASE_IDLE) { /* its turn is over */
		repair_stop(f);
		file_wake(f);
		return;
	}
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

/* An earlier holder may have begun to rebuild what lags, on a server that this recovery has sealed. */
void repair_note_recovered(struct file *f)
{
	f->repair.found_lagging = f->blocks.unsynced_n || !stale_empty(&f->blocks.stale);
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
	DL_FOREACH2(v->lease.held_lru, f, lease.lru_next) {
		unreadable_forget(f); /* the server may have these pages */
		if (!stale_empty(&f->blocks.stale) || f->blocks.unsynced_n)
			resync_schedule(f, 100 * NSEC_MSEC);
	}
}
