/* Makes a server count again for a file. It counts for nothing (file_blocks.unsynced) if it is blank, or if the
 * recovery of this epoch has not sealed it.
 *
 * It is *proven*: seal, list, compare with what clean replicas say exists. Each block that differs gets a stale
 * bit; then CLOSE (complete, except for those blocks), and the server counts. If more blocks differ than a
 * CLOSE can except, some are copied first, and the server is proven again. So are blocks that only one replica
 * has, if the server is blank: it must not help a recovery to do without that one. */
#include "access-server/volume/repair/resync.h"

#define PROOFS_PEER 64 /* a server that comes back may have missed writes to all files that are held */
#define BLANK_PAUSE NSEC_SEC /* between the recoveries of a file whose blocks wait for new disks */

void prove_end(struct repair *r)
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

/* It may come back with a new disk before the next look, and the close must not call that complete. */
void proofs_peer_down(struct volume *v, server_id_t peer)
{
	struct file *f;

	DL_FOREACH2(v->lease.held_lru, f, lease.lru_next) {
		struct repair *r = f->repair.run;

		if (r && r->server == peer) {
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
	for (unsigned k = 0; k < r->excepts; k++) {
		server_id_t server[SLOTS];
		struct copy *c, *next;

		DL_FOREACH_SAFE(r->copies, c, next)
			if (c->no == r->except[k] && c->server[c->to] == r->server)
				repair_on_copied(c, COPY_AGAIN);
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
	repair_note_server(r->f, r->server);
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
		if (!file_list_varies(f))
			r->alone |= whole != clean || (r->blank && slots_count(clean) < SITES_WANTED - 1);
		if (!(whole & ~(1u << i))) /* only its previous disk had a confirmed record */
			r->alone = true;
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

	return !version_eq(has, e->version) && (!b || !b->records || file_ungated(r->f) == r->f->blocks.n ||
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
	 * with it. A new disk decides nothing, but a flush may need it as a stand-in. */
	if (f->recovery.partial && !m->seal_reply.complete && f->v->now < r->success_at + BLANK_PAUSE) {
		prove_end(r);
		r->turn++;
		resync_schedule(f, LOOK_AGAIN);
		return true;
	}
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

void prove_some(struct repair *r)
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
	if (peer_get(f->v, r->server)->proofs >= PROOFS_PEER && !repair_is_needed(f)) {
		r->server = 0;
		repair_queue_join(r);
		return;
	}
	peer_get(f->v, r->server)->proofs++;
	r->begun_at = f->v->now;
	m.dst = r->server;
	r->rpc = file_rpc(f, &m, on_prove_seal, r, 0);
}

/* A server that this process has never reached is known to be down only after some attempts. */
bool proves_absent(const struct repair *r)
{
	const struct file *f = r->f;

	if (!r->server)
		return false;
	return peer_get(f->v, r->server)->down ||
	       (!r->scan && f->blocks.unsynced_n > 1 && f->v->now > r->begun_at + SEAL_PATIENCE);
}
