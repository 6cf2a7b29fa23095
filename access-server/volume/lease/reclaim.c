/* A new session after the old one ended: which handles go on (trap A9).
 *
 * The server asks the catalog for all that it had, and after each refusal for less:
 *
 *   the lease in its epoch  refused: the buffer is dropped. Writers are lost if it had acknowledged changes
 *   a writer's role         refused: handles open for writing are lost, with their locks
 *   the locks of readers    refused: the handles that hold them are lost
 *
 * What is left goes on under a new lease, and nothing is served before that is known. Below LEVEL_USES there is
 * one question, and a refusal loses all handles but those of readers of a file without lease or locks. */
#include "access-server/volume/lease/machine.h"

#define ASK_AGAIN (50 * NSEC_MSEC)

/* --- what a refusal costs --- */

/* The catalog names whoever had the file last, which may be this server. */
static server_id_t taker(const struct file *f, const struct msg_r_lease *r)
{
	return r->taken_by == f->v->config.server ? 0 : r->taken_by;
}

static const char *refusal_text(const struct file *f, unsigned status, server_id_t by)
{
	if (status != STATUS_STALE)
		return by ? "taken by another after the session ended" : "refused after the session ended";
	if (f->names.in_doubt || f->names.inherited_lost)
		return "the session ended before the catalog had confirmed the new file, which is gone";
	return "deleted while this server had no session";
}

/* True if the catalog had this server as the holder, in f->lease.epoch. */
static bool has_epoch(const struct file *f)
{
	return f->lease.mode == LEASE_EXCLUSIVE || f->ledger.inherited;
}

static bool has_mapped_pages(const struct file *f, struct vol_req *list)
{
	for (struct vol_req *req = list; req; req = rs(req)->next)
		if (req->op == VOL_WRITE && req->flags & VOL_F_WRITEBACK && req->ino == f->ino)
			return true;
	return false;
}

/* True if something that a program was told is written may not be on two replicas. The mtime of a write does
 * not count: fdatasync leaves it out, too. */
static bool owes(const struct file *f)
{
	const struct volume *v = f->v;
	const struct record *r;

	DL_FOREACH2(f->blocks.unflushed, r, unext)
		if (r->owed)
			return true;
	for (struct vol_req *req = f->io.flushing; req; req = rs(req)->next)
		if (req->op == VOL_WRITE && req->flags & VOL_F_APPEND)
			return true; /* it cannot be done again */
	if (f->inode.size_dirty || f->inode.times_set || f->names.in_doubt || file_inherited_owes(f) ||
	    (f->engine.inval_cookie && f->io.mapped_grant == f->lease.grant))
		return true;
	return has_mapped_pages(f, f->engine.waiting) || has_mapped_pages(f, v->engine.fenced) ||
	       has_mapped_pages(f, f->blocks.no_room) || has_mapped_pages(f, v->blocks.unpromised);
}

/* The handles open for writing, and with `lockers` those that hold a lock. */
static void lose(struct file *f, bool lockers, const char *why, server_id_t by)
{
	struct handle *h;

	lease_log_loss(f, why, by);
	file_count_loss(f);
	DL_FOREACH(f->engine.handles, h)
		if (!h->read_only || (lockers && locks_held_through(f, h->id)))
			handle_lose(h);
	file_waiting_fail(f);
	if (lockers)
		locks_lost(f);
	else
		locks_of_writers_lost(f);
}

/* Readers go on, but no fsync may hide the loss (trap A9a). */
static void lose_buffer(struct file *f, const char *why, server_id_t by)
{
	flush_fail(f);
	handles_fail_syncs(f);
	if (!f->engine.handles && !f->repair.background)
		file_keep_error(f, LOST_WRITES);
	lose(f, false, why, by);
}

/* The epoch is over. The next lease has what a recovery found. */
static void end_epoch(struct file *f, const char *why, server_id_t by)
{
	if (owes(f))
		lose_buffer(f, why, by);
	flush_repeat(f);
	holder_attr_refuse(f);
	replay_stop(f);
	entries_drop(f, true);
	writer_drop(f);
	lease_drop(f);
	cache_invalidate(f);
	f->lease.given = GIVEN_NOT;
}

static void ask_for_rest(struct file *f)
{
	if (f->lease.phase == PHASE_RECLAIM && (locks_held(f) || handles_write(f))) {
		lease_reclaim(f);
		return;
	}
	lease_none(f);
	file_wake(f);
}

/* If the catalog has taken the release with the newest size, nothing is lost. */
static void see_release(struct file *f, const struct msg_r_lease *r)
{
	const bool predecessors = f->ledger.inherited && f->lease.mode == LEASE_NONE;

	if (r->told.epoch != f->lease.epoch ||
	    r->told.n < (predecessors ? f->ledger.row->released_n : f->blocks.n))
		return;
	if (predecessors && !f->ledger.row->releasing)
		return;
	report_was_taken(f);
	if (predecessors || (!f->ledger.inherited && !f->blocks.unflushed)) {
		entries_drop(f, false);
		file_sizes_lost(f);
	}
}

static void refused(struct file *f, const struct msg_r_lease *r)
{
	const server_id_t by = taker(f, r);
	const char *why = refusal_text(f, r->status, by);

	if (has_epoch(f) && f->lease.given == GIVEN_PERHAPS)
		see_release(f, r);
	if (has_epoch(f))
		end_epoch(f, why, by);
	else
		lose(f, f->lease.role == RECLAIM_READER, why, by);
	cache_invalidate(f);
	ask_for_rest(f);
}

/* Without a valid session nothing is served, and the next one begins with a reclaim. */
bool reclaim_sealed(struct file *f)
{
	if (!uses_known(f->v) || (f->lease.phase != PHASE_RECLAIM && session_valid(f->v->session)))
		return false;
	end_epoch(f, "a core server is sealed at a higher epoch", 0);
	ask_for_rest(f);
	return true;
}

/* --- asking --- */

/* The answer to a successor's op_lease may have been lost with the session. The catalog grants this reclaim
 * only if this server was the holder until then. */
static bool tries_next_epoch(struct file *f)
{
	if (!f->ledger.inherited || f->lease.mode != LEASE_NONE || f->lease.given != GIVEN_NOT ||
	    f->lease.next_tried)
		return false;
	f->lease.next_tried = true;
	f->lease.epoch += 2;
	lease_reclaim(f);
	return true;
}

static void on_reclaim(struct session_call *c, const struct msg *m)
{
	ticket_t ticket;
	struct file *f = lease_call_end(c, &ticket);
	struct block *b, *next;

	if (!f || !m)
		return; /* the next session asks again */
	if (m->type == MSG_TYPE_r_lease && m->r_lease.settings)
		group_told(f, m->r_lease.settings, m->r_lease.group, m->r_lease.lag_ms);
	if (m->r_status.status == STATUS_BUSY || m->r_status.status == STATUS_NOT_LEADER) {
		timer_set(f->v, &f->lease.timer, f->v->now + ASK_AGAIN);
		return;
	}
	if (m->r_status.status == STATUS_LOST && tries_next_epoch(f))
		return;
	if (m->type == MSG_TYPE_r_lease && m->r_lease.status == STATUS_LOST && f->lease.role != RECLAIM_ANY) {
		refused(f, &m->r_lease);
		return;
	}
	if (m->r_status.status == STATUS_LOST && f->lease.given == GIVEN_PERHAPS) {
		f->lease.given = GIVEN_BACK;
		lease_reclaim(f);
		return;
	}
	if (m->type == MSG_TYPE_r_lease && m->r_lease.status == STATUS_OK && f->lease.given == GIVEN_BACK) {
		f->lease.release_to = LEASE_NONE;
		killpriv_unknown(f);
		lease_released(f, STATUS_OK, ticket);
		return;
	}
	if (m->type != MSG_TYPE_r_lease || m->r_lease.status != STATUS_OK ||
	    (has_epoch(f) &&
	     (m->r_lease.epoch != f->lease.epoch || m->r_lease.granted != LEASE_EXCLUSIVE))) {
		const server_id_t by = m->type == MSG_TYPE_r_lease ? taker(f, &m->r_lease) : 0;

		if (m->type == MSG_TYPE_r_lease)
			see_release(f, &m->r_lease);
		lease_lost(f, refusal_text(f, m->r_status.status, by), by);
		locks_reclaimed(f);
		return;
	}
	lease_set_phase(f, PHASE_IDLE);
	f->lease.next_tried = false;
	if (f->lease.mode == LEASE_EXCLUSIVE) {
		quorums_from_catalog(f, m->r_lease.quorums);
		file_settle(f);
	}
	deleg_doubt_ends(f);
	if (f->lease.role != RECLAIM_ANY)
		uses_forget(f);
	killpriv_unknown(f); /* while there was no session, others could change these */
	HASH_ITER(hh, f->blocks.table, b, next)
		if (b->records)
			block_send(b);
	if (!stale_empty(&f->blocks.stale) || f->blocks.unsynced_n || f->repair.only ||
	    f->lease.recovery_untold || f->lease.stale_reported || f->repair.to_move.wanted)
		resync_schedule(f, NSEC_SEC);
	if (f->lease.mode == LEASE_EXCLUSIVE && f->blocks.unclean &&
	    (!f->recovery.partial || f->lease.given_up))
		lease_release(f, LEASE_NONE); /* it was given up, and that release has ended with the session */
	locks_reclaimed(f);
	file_wake(f);
}

void lease_reclaim(struct file *f)
{
	struct msg m = {.type = MSG_TYPE_op_reclaim};

	/* The predecessor's could arrive later, and undo what follows this one. */
	if (f->v->inherit.reclaims > 0) {
		timer_set(f->v, &f->lease.timer, f->v->now + ASK_AGAIN);
		return;
	}
	m.op_reclaim.ino = f->ino;
	/* The lease may have been given back before the session ended, while locks remain: then only these
	 * are reclaimed. If the answer to the release is missing, the lease is tried first, as the release
	 * may not have been taken. */
	m.op_reclaim.epoch = has_epoch(f) && f->lease.given != GIVEN_BACK ? f->lease.epoch : 0;
	if (!uses_known(f->v) || f->lease.given == GIVEN_BACK)
		f->lease.role = RECLAIM_ANY;
	else
		f->lease.role = handles_write(f) ? RECLAIM_WRITER : RECLAIM_READER;
	m.op_reclaim.role = (uint8_t)f->lease.role;
	m.op_reclaim.old_session = f->lease.reclaim_session;
	m.op_reclaim.locks = locks_encode(f);
	lease_call(f, &m, on_reclaim);
}

static void file_session_ended(struct file *f, session_id_t old)
{
	/* A file that was not held has lost nothing. But if it is open for writing, the same virtual machine
	 * may have been started elsewhere, and the old one must not write beside it. So the catalog is asked
	 * whether anybody has written. That costs a log entry per file. The price: a file to which two sites
	 * append has to be opened again after a long interruption. */
	bool ask = locks_held(f) || handles_write(f);

	/* The file was not fully recovered, so nothing was served in this epoch. The next lease recovers
	 * it. */
	if (f->lease.phase == PHASE_RECOVER || f->lease.unserved) {
		lease_rewind(f);
		if (!ask)
			file_wake(f);
	}
	if (!has_epoch(f) && !ask && f->lease.phase != PHASE_RECLAIM)
		return; /* a question that is under way ends by itself */
	lease_call_cancel(f); /* a release that arrives after the reclaim would give back what was reclaimed */
	if (f->lease.phase != PHASE_RECLAIM) {
		f->lease.reclaim_session = old;
		f->lease.given =
			f->lease.phase == PHASE_RELEASE || (f->ledger.inherited && f->ledger.row->releasing)
				? GIVEN_PERHAPS
				: GIVEN_NOT;
	}
	lease_set_phase(f, PHASE_RECLAIM);
	f->lease.recalled = false;
	file_not_releasing(f);
	timer_stop(f->v, &f->lease.timer);
	lease_reclaim(f);
}

void lease_session_ended(struct volume *v, session_id_t old)
{
	struct file *f;

	/* Reclaims are sent in this order. Files that are open here come first. */
	v->lease.sessions_ended++;
	locks_session_ended(v);
	for (unsigned all = 0; all < 2; all++) {
		FILES_ACTIVE(v, f) {
			if ((!all && !f->engine.handles) || f->lease.ended == v->lease.sessions_ended)
				continue;
			f->lease.ended = v->lease.sessions_ended;
			file_session_ended(f, old);
		}
	}
}
