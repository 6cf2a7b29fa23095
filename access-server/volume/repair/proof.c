/* Makes a server count again for a file. It counts for nothing (file_blocks.unsynced) if it is blank, or if the
 * recovery of this epoch has not sealed it.
 *
 * It is *proven* by a resync (server_resync.h). Each block that differs gets a stale bit, and the server counts
 * after the close. If more blocks differ than a close can except, some are copied first, and the server is
 * proven again. So are blocks that only one replica has, if the server is blank: it must not help a recovery to
 * do without that one. */
#include "access-server/volume/repair/resync.h"

#define PROOFS_PEER 64 /* a server that comes back may have missed writes to all files that are held */
#define BLANK_PAUSE NSEC_SEC /* between the recoveries of a file whose blocks wait for new disks */

static struct repair *repair_of(struct server_resync *s)
{
	return container_of(s, struct repair, proof);
}

void prove_end(struct repair *r)
{
	if (r->proof.server) {
		CHECK(peer_get(r->f->v, r->proof.server)->proofs > 0);
		peer_get(r->f->v, r->proof.server)->proofs--;
		repair_place_free(r->f->v);
	}
	server_resync_end(&r->proof);
	r->alone = false;
	r->needs = 0;
}

/* It may come back with a new disk before the next look, and the close must not call that complete.
 * Below LEVEL_CLOSE_NAMES_DISK only this prevents it. */
void proofs_peer_down(struct volume *v, server_id_t peer)
{
	struct file *f;

	DL_FOREACH2(v->lease.held_lru, f, lease.lru_next) {
		struct repair *r = f->repair.run;

		if (r && r->proof.server == peer) {
			prove_end(r);
			r->turn++;
			resync_schedule(f, 0);
		}
	}
}

/* The install of a block ends its exception, unless it came before the CLOSE. Then the block would stay one,
 * and no snapshot could be read there (trap S9). So it is copied once more. */
static bool copy_exceptions_anew(struct repair *r)
{
	for (unsigned k = 0; k < r->proof.n; k++) {
		server_id_t server[SLOTS];
		struct copy *c, *next;

		DL_FOREACH_SAFE(r->copies, c, next)
			if (c->no == r->proof.differs[k] && c->server[c->to] == r->proof.server)
				repair_on_copied(c, COPY_DROPPED);
		if (!file_place(r->f, r->proof.differs[k], server))
			return false;
		for (unsigned i = 0; i < SLOTS; i++)
			if (server[i] == r->proof.server && !lag_mark_lacking(r->f, r->proof.differs[k], i))
				return false;
	}
	return true;
}

/* The server cannot be proven now, so another one has its turn. */
static void prove_later(struct repair *r)
{
	repair_note_server(r->f, r->proof.server);
	r->turn++;
	prove_end(r);
	resync_schedule(r->f, LOOK_AGAIN);
}

static void on_proven(struct server_resync *proof, bool accepted)
{
	struct repair *r = repair_of(proof);
	struct file *f = r->f;
	struct block *b, *next;
	server_id_t s = r->proof.server;

	if (!accepted || !copy_exceptions_anew(r))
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
	return;

out_again:
	prove_later(r);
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
		if (server[i] != r->proof.server)
			continue;
		clean = SLOTS_ALL & ~(unsigned)stale_mask(f, no, server);
		whole = slots_whole(f, no, clean);
		if (!lag_mark_lacking(f, no, i)) {
			note_needs(r, whole); /* once these are listed, all others may be stale */
			return false;
		}
		if (!file_list_varies(f))
			r->alone |= whole != clean || (r->proof.blank && slots_count(clean) < SITES_WANTED - 1);
		if (!(whole & ~(1u << i))) /* only its previous disk had a confirmed record */
			r->alone = true;
		server_resync_differs(&r->proof, no);
		note_needs(r, whole);
	}
	return true;
}

/* Records at the gate do not count: the gate may wait for this very server. */
static bool differs(const struct repair *r, const struct resync_block *e)
{
	const struct block *b = e->ours ? block_find(r->f, e->no) : NULL;

	return !version_eq(e->there, e->here) && (!b || !b->records || file_ungated(r->f) == r->f->blocks.n ||
	                                          !version_eq(e->there, block_ungated(b)));
}

static bool is_filling(const struct repair *r)
{
	return r->fill > 0 && !peer_get(r->f->v, r->filled)->down && r->failures < MOVE_FAILURES;
}

static void prove_compare(struct server_resync *proof)
{
	struct repair *r = repair_of(proof);
	const unsigned max = r->f->v->config.exceptions_max;
	struct resync_block e;
	bool ok = true;

	while (ok && r->proof.n <= max && server_resync_next(proof, &e)) {
		if (!differs(r, &e))
			continue;
		if (e.ours) /* before it is stale: see scan.c */
			block_learnt(block_get(r->f, e.no), e.here, e.ours->pages);
		ok = except(r, e.no);
	}
	if (r->needs) {
		quorums_add(r->f, r->needs, 0);
		prove_end(r);
		resync_schedule(r->f, RETRY);
		return;
	}
	if (ok && r->proof.n <= max && !r->alone) {
		server_resync_close(proof);
		return;
	}
	ok = ok && !is_filling(r); /* one at a time, so that the file has a second copy soon */
	if (ok) {
		r->filled = r->proof.server;
		r->fill = r->alone ? r->proof.n : r->proof.n - max / 2;
	} else if (!is_filling(r)) {
		r->turn++;
		if (r->n == 0)
			setback_repair(r->f, SETBACK_BEHIND, 0);
	}
	prove_end(r);
	resync_schedule(r->f, ok ? 0 : LOOK_AGAIN);
}

/* A verdict keeps a site fenced for long, and a flush may wait for another server (trap R10). */
static void on_fenced(struct server_resync *proof)
{
	if (proof->f->blocks.unsynced_n > 1)
		prove_later(repair_of(proof));
}

static void on_prove_seal(struct server_resync *proof)
{
	struct repair *r = repair_of(proof);
	struct file *f = r->f;

	/* The next recovery waits for a flush, which may need this server. It cannot be proven while blocks
	 * wait for it, so it counts for the unflushed ones alone (trap A3). */
	if (f->recovery.partial && f->lease.phase == PHASE_SETTLE) {
		if (lag_stand_in(f, r->proof.server, !proof->blank))
			resync_schedule(f, 0);
		prove_end(r);
		r->turn++;
		return;
	}
	if (f->recovery.log_waits && f->recovery.log_waits != LOG_WAITS_SILENT && proof->blank) {
		prove_end(r); /* a new disk knows nothing of the intent log */
		r->turn++;
		return;
	}
	/* Some blocks wait for this server, and have to be decided by rank. So the file is recovered again,
	 * with it. A new disk decides nothing, but a flush may need it as a stand-in. */
	if (f->recovery.partial && proof->blank && f->v->now < r->success_at + BLANK_PAUSE) {
		prove_end(r);
		r->turn++;
		resync_schedule(f, LOOK_AGAIN);
		return;
	}
	if (f->recovery.partial) {
		prove_end(r);
		lag_set_unclean(f, true);
		file_report(f, OUTCOME_RECOVER_AGAIN);
		return;
	}
	if (proof->blank)
		lag_note_lost_disk(f);
	/* Records at the gate were sent to nobody, and no copy brings them. */
	r->n_before = file_ungated(f);
	server_resync_list(proof);
}

void prove_some(struct repair *r)
{
	static const struct resync_owner owner = {on_prove_seal, prove_compare, on_proven, on_fenced};
	struct file *f = r->f;
	server_id_t server = 0;

	for (unsigned k = 0; k < f->blocks.unsynced_n && !server; k++) {
		const server_id_t s = f->blocks.unsynced[(r->turn + k) % f->blocks.unsynced_n];

		if (!peer_get(f->v, s)->down && (s != r->filled || r->fill == 0))
			server = s;
	}
	if (!server)
		return;
	if (peer_get(f->v, server)->proofs >= PROOFS_PEER && !repair_is_needed(f)) {
		repair_queue_join(r);
		return;
	}
	peer_get(f->v, server)->proofs++;
	r->begun_at = f->v->now;
	server_resync_begin(&r->proof, f, server, &owner);
}

/* A server that this process has never reached is known to be down only after some attempts. */
bool proves_absent(const struct repair *r)
{
	const struct file *f = r->f;

	if (!r->proof.server)
		return false;
	return peer_get(f->v, r->proof.server)->down ||
	       (r->proof.phase == RESYNC_SEAL && f->blocks.unsynced_n > 1 &&
	        f->v->now > r->begun_at + SEAL_PATIENCE);
}
