/* The lease on a file's data: asked for at the first operation, kept while nobody wants it.
 *
 *   IDLE --lease_ask--> ASK --r_lease--> IDLE (lease held) or RECOVER (recovery.c) --> IDLE
 *   IDLE --recall--> INVAL --> DRAIN --> SETTLE --> RELEASE --> IDLE            (recall.c)
 *   any, exclusive --session ended--> RECLAIM --r_lease--> IDLE, or LOST       (reclaim.c)
 *
 * Invariants (P2, P3, traps A9, A10):
 * - records exist only under an exclusive lease; lease_none() finds none, or they were dropped by
 *   file_fail(), which marks the handles lost, or by reclaim.c;
 * - a shared lease that ran out once is dropped for good (vol_enter());
 * - between the end of a session and the answer to op_reclaim nothing is served. */
#include "access-server/volume/names/deleg.h"

#define ASK_AGAIN (50 * NSEC_MSEC)
#define RELEASING_MAX 200 /* about as many requests as a session can have under way */
#define LOOKED_AT_MAX 16
#define TURN_MAX (500 * NSEC_MSEC)

void lease_call_abandon(struct file *f)
{
	if (f->lease_call)
		f->lease_call->f = NULL;
	f->lease_call = NULL;
	releases_leave(f);
}

static void on_lease_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	struct file *f = container_of(t, struct file, lease_timer);

	switch (f->phase) {
	case PHASE_IDLE:
		file_run(f);
		break;
	case PHASE_RECLAIM:
		if (!f->lease_call)
			lease_reclaim(f);
		break;
	case PHASE_RECOVER:
	case PHASE_INVAL:
	case PHASE_DRAIN:
	case PHASE_SETTLE:
	case PHASE_RELEASE:
		recall_timer(f);
		break;
	case PHASE_ASK:
		recall_ask_timer(f);
		break;
	}
}

void lease_init(struct file *f)
{
	f->lease_timer.fire = on_lease_timer;
}

/* Also drops a call that is still waiting for a session. */
void lease_call_cancel(struct file *f)
{
	if (f->lease_call) {
		session_cancel(f->v->session, &f->lease_call->call);
		mem_free(f->lease_call);
	}
	f->lease_call = NULL;
	releases_leave(f);
}

void lease_fini(struct file *f)
{
	lease_call_cancel(f);
	timer_stop(f->v, &f->lease_timer);
	lease_inval_forget(f);
}

void lease_call(struct file *f, const struct msg *m, void (*done)(struct session_call *c, const struct msg *m))
{
	struct lease_call *lc = mem_new(sizeof(*lc));

	CHECK(!f->lease_call);
	f->lease_call = lc;
	lc->f = f;
	lc->seq = vol_recall_seq(f->v);
	lc->v = f->v;
	lc->call.done = done;
	session_call(f->v->session, &lc->call, m);
}

/* Returns the file of a finished call and frees the call. NULL if the file does not wait for it any more. */
struct file *lease_call_end(struct session_call *c, uint64_t *seq)
{
	struct lease_call *lc = container_of(c, struct lease_call, call);
	struct file *f = lc->f;

	vol_enter(lc->v);
	if (seq)
		*seq = lc->seq;
	if (f)
		f->lease_call = NULL;
	mem_free(lc);
	return f;
}

/* --- asking --- */

/* If the replicas were moved, operations that began under an earlier lease begin again, with the new
 * servers. */
static void placement_new(struct file *f, const struct msg_r_lease *r)
{
	if (r->site0 == f->site[0] && r->site1 == f->site[1] && r->site2 == f->site[2] &&
	    r->moved0 == f->moved[0] && r->moved1 == f->moved[1] && r->moved2 == f->moved[2])
		return;
	reads_abort(f);
	scans_abort(f);
	learns_cancel(f);
	f->behinds = 0;
}

static void take_attr(struct file *f, const struct msg_r_lease *r)
{
	placement_new(f, r);
#define X(kind, name, ...) f->attr.name = r->name;
	INODE_FIELDS(X)
#undef X
	f->have_attr = true;
	privs_known(f);
	f->size = r->size;
	f->pages = r->pages;
	f->atime = r->atime;
	f->mtime = r->mtime;
	f->ctime = r->ctime;
	f->epoch = r->epoch;
	f->told = r->told;
	if (f->epoch > f->above)
		f->above = 0;
	f->again = false;
	f->map = NULL;
	file_set_placement(f);
}

static void ask_failed(struct file *f, const struct msg *m)
{
	int rc = m ? vol_status_errno(m->r_status.status) : -EAGAIN;
	struct vol_req *req;

	if (rc != -ENOENT && rc != -ESTALE) {
		timer_set(f->v, &f->lease_timer, f->v->now + ASK_AGAIN);
	} else {
		f->repair_only = false;
		while ((req = req_pop(&f->waiting)))
			vol_complete(f->v, req, -ESTALE);
	}
	file_put_if_unused(f);
}

/* True if shared leases have expired at any time since the question was sent. */
static bool shared_lapsed(const struct volume *v, uint64_t seq)
{
	return v->shared_void_seq > seq ||
	       !(session_shared_valid(v->session) || PLANTED(VOLUME_BUG_SERVES_LAPSED));
}

/* True if this grant was recalled before it arrived, or if shared leases have expired, so that the leader may
 * have forgotten it. Recalls of earlier grants do not count: otherwise each answer could arrive after the
 * recall of the previous one, for ever. */
static bool shared_is_void(const struct file *f, uint64_t grant, uint64_t seq)
{
	const struct volume *v = f->v;

	if (PLANTED(VOLUME_BUG_OLD_RECALLS) && vol_recalled_since(f->v, f->ino, seq))
		return true;
	return grant < MAX(f->recalled_id, v->unknown_id) || shared_lapsed(v, seq);
}

/* True if a replaced leader granted it: see vol_answer_seq(). */
static bool by_replaced(const struct volume *v, uint64_t grant)
{
	return grant >> 32 < session_term(v->session) && !PLANTED(VOLUME_BUG_ANY_LEADER);
}

static void on_lease(struct session_call *c, const struct msg *m)
{
	uint64_t seq;
	struct file *f = lease_call_end(c, &seq);
	const struct msg_r_lease *r = m ? &m->r_lease : NULL;

	if (!f)
		return;
	f->phase = PHASE_IDLE;
	if (!r || m->type != MSG_TYPE_r_lease || r->status != STATUS_OK ||
	    r->granted == LEASE_NONE || r->ino != f->ino) {
		ask_failed(f, m);
		return;
	}
	if (r->granted == LEASE_SHARED && by_replaced(f->v, r->grant)) {
		ask_failed(f, m);
		return;
	}
	if (r->granted == LEASE_SHARED && shared_is_void(f, r->grant, seq)) {
		f->lapses += shared_lapsed(f->v, seq);
		file_run(f);
		file_put_if_unused(f);
		return;
	}
	stale_fini(&f->stale);
	stale_init(&f->stale);
	if (f->lease == LEASE_SHARED)
		f->lease = LEASE_NONE;
	take_attr(f, r);
	uses_granted(f, (enum lease_mode)r->granted, r->watched);
	f->stale_told = r->stale.len > 0;
	if (!r->recover)
		lost_forget(f);
	f->unclean = r->recover != RECOVER_NONE;
	f->accept = r->recover == RECOVER_ACCEPT;
	if (r->recover) {
		f->asked = r->granted;
		f->phase = PHASE_RECOVER;
		f->granted_at = f->v->now;
		if (f->recalled)
			timer_set(f->v, &f->lease_timer, f->v->now + NSEC_SEC);
		recovery_start(f);
		return;
	}
	if (!PLANTED(VOLUME_BUG_REPAIR_AHEAD) && stale_decode(&f->stale, r->stale.p, r->stale.len) < 0) {
		vol_log(f->v, "volume.stale_map", "file=%" PRIu64 " stale map unreadable: recovering", f->ino);
		f->unclean = true;
	}
	lease_granted(f, (enum lease_mode)r->granted, false);
	if (f->lease == LEASE_EXCLUSIVE && f->map && !f->repair_only)
		block_known(f, BLOCK_ATTR); /* flushes will need it soon */
	if (f->unclean)
		give_back(f, LEASE_NONE);
	file_run(f);
	file_put_if_unused(f);
}

void lease_ask(struct file *f, enum lease_mode mode)
{
	struct msg m = {.type = MSG_TYPE_op_lease};

	if (f->lease_timer.slot && f->lease_timer.due > f->v->now)
		return; /* the leader refused a moment ago */
	if (f->again)
		mode = LEASE_EXCLUSIVE; /* blocks that were decided in this epoch must not be decided again */
	f->phase = PHASE_ASK;
	f->asked = mode;
	f->asked_at = f->v->now;
	if (mode == LEASE_EXCLUSIVE)
		write_ahead(f);
	f->asked_use = uses_waiting(f);
	m.op_lease.ino = f->ino;
	m.op_lease.use = (uint8_t)f->asked_use;
	m.op_lease.mode = (uint8_t)mode;
	m.op_lease.above = mode == LEASE_EXCLUSIVE ? f->above : 0;
	m.op_lease.repair = f->repair_only && !f->waiting;
	lease_call(f, &m, on_lease);
}

/* Everything is settled. Asks for a new epoch, which brings another recovery, without giving the file
 * back. */
void lease_again(struct file *f)
{
	uint64_t epoch = f->epoch;

	lease_none(f);
	f->repair_only = f->taken != NULL;
	f->above = MAX(f->above, epoch + 1);
	lease_ask(f, LEASE_EXCLUSIVE);
}

/* How long a writer keeps the lease although others want it: longer than it was without. So a program that
 * waits for each fsync keeps more than half of its speed, however often others read the file. */
static nsec_t turn(const struct file *f)
{
	nsec_t since = f->asked_at - f->turn_ended < TURN_MAX ? f->turn_ended : f->asked_at;

	return f->asked == LEASE_EXCLUSIVE ? MIN(2 * (f->v->now - since), TURN_MAX) : 0;
}

/* `fresh`: the file was just created, so it has no blocks yet. */
void lease_granted(struct file *f, enum lease_mode mode, bool fresh)
{
	CHECK(!f->records && !f->blocks);
	CHECK(f->lease == LEASE_NONE && mode != LEASE_NONE);
	CHECK(!f->recovery);
	CHECK(!f->dormant);
	f->phase = PHASE_IDLE;
	f->lease = mode;
	f->grant++;
	f->holder = 0;
	f->granted_at = f->v->now;
	f->turn_until = f->v->now + turn(f);
	f->served = false;
	f->lapses = mode == LEASE_SHARED ? 0 : MIN(f->lapses, LAPSES_MAX - 1); /* then a shared one is tried */
	f->n = f->flush_asked = f->hurried = 0;
	f->safe_size = f->size;
	f->firm_n = 0;
	f->times_ahead = false;
	attr_times_recorded(f, (struct times){(int64_t)f->mtime, (int64_t)f->ctime}, true);
	f->said = false;
	f->all_known = fresh;
	timer_stop(f->v, &f->lease_timer);
	if (mode != LEASE_EXCLUSIVE)
		return;
	file_touch(f);
	if (!stale_empty(&f->stale) || f->stale_told || f->behinds || repair_was_told(f) ||
	    f->to_move.wanted || f->repair_only) /* perhaps only to give it back */
		repair_soon(f);
}

/* --- losing --- */

/* Nobody waits for the end of an invalidation any more. */
void lease_inval_forget(struct file *f)
{
	if (f->inval_cookie)
		HASH_DELETE(hh_inval, f->v->invals, f);
	f->inval_cookie = 0;
}

void lease_inval_fronts(struct file *f)
{
	struct volume *v = f->v;

	if (!f->front_caches)
		return;
	lease_inval_forget(f);
	f->front_caches = false;
	f->attr_until = 0; /* meta_recall.c need not ask for another invalidation */
	f->cache_suspect = true;
	f->inval_cookie = ++v->next_cookie;
	HASH_ADD(hh_inval, v->invals, inval_cookie, sizeof(f->inval_cookie), f);
	f->inval_waiting = fronts_invalidate(v, f->ino, 0, f->inval_cookie);
	CHECK(f->inval_waiting > 0);
}

bool lease_keeps_pages(const struct file *f, uint32_t grant)
{
	return f && f->lease != LEASE_NONE && f->grant == grant && !f->inval_cookie &&
	       (f->phase == PHASE_IDLE || f->phase == PHASE_ASK);
}

void lease_drop_shared(struct file *f)
{
	if (f->lease != LEASE_SHARED)
		return;
	f->lease = LEASE_NONE;
	lease_inval_fronts(f);
	/* This ends a recall of the lease. The invalidation may wait for a page that a read keeps locked, and
	 * that read now waits for another lease, which could not be asked for while the recall went on. */
	if (f->phase == PHASE_INVAL && !PLANTED(VOLUME_BUG_RECALL_KEPT)) {
		f->phase = PHASE_IDLE;
		f->recalled = false;
		timer_set(f->v, &f->lease_timer, f->v->now);
	}
}

void lease_drop(struct file *f)
{
	struct volume *v = f->v;

	CHECK(!f->records);
	lease_call_abandon(f);
	if (f->phase != PHASE_RECLAIM)
		f->phase = PHASE_IDLE;
	f->lease = LEASE_NONE;
	recovery_abort(f);
	repair_stop(f);
	fill_stop(f);
	learns_cancel(f);
	scans_abort(f);
	reads_abort(f);
	room_leave(f);
	blocks_drop(f);
	file_lru_remove(f);
	stale_fini(&f->stale);
	stale_init(&f->stale);
	f->stale_told = false;
	f->repaired_at = 0;
	f->behinds = 0;
	f->size_dirty = f->times_dirty = f->times_set = false;
	f->trim_from = UINT64_MAX;
	f->trim_n = f->gate = 0;
	f->recalled = f->give_back = f->repair_only = f->recovery_waits = false;
	f->unclean = f->unserved = f->to_move.wanted = f->in_doubt = false;
	holder_attr_refuse(f);
	f->n = f->flush_asked = f->hurried = 0;
	timer_stop(v, &f->lease_timer);
	timer_stop(v, &f->attr_timer);
	flush_check(f);
}

void lease_none(struct file *f)
{
	bool reclaiming = f->phase == PHASE_RECLAIM && !PLANTED(VOLUME_BUG_QUEUE_KEPT);

	f->phase = PHASE_IDLE;
	lease_drop(f);
	if (reclaiming) /* the reclaim has ended: a core server showed a higher seal before the answer came */
		locks_reclaimed(f);
	file_put_if_unused(f);
}

/* Trap A9: if acknowledged data cannot be made durable any more, no later success may hide that. Every handle
 * gives -EIO until it is closed; if none is open, the next fsync does. Handles that only read and hold no
 * lock go on; below LEVEL_USES only if the file had neither a lease nor a lock. */
void file_fail(struct file *f)
{
	struct volume *v = f->v;
	bool dropped = f->records > 0 || f->size_dirty || f->in_doubt;
	bool held = f->lease == LEASE_EXCLUSIVE || locks_held(f);
	struct handle *h;
	struct vol_req *req;

	f->size_dirty = f->times_dirty = false;
	holder_attr_refuse(f); /* what they wait for is not going to be durable */
	writer_drop(f);
	f->trim_n = TRIM_DROPPED;
	if (!PLANTED(VOLUME_BUG_RETRY_FLUSH)) {
		f->losses++;
		v->losses++;
		DL_FOREACH(f->handles, h) {
			h->sync_fails |= held && uses_known(v);
			if (h->lost ||
			    (h->read_only && (uses_known(v) ? !locks_held_through(f, h->id) : !held)))
				continue;
			v->stats.lost_handles++;
			h->lost = true;
		}
		if (dropped && !f->handles && !f->taken) {
			v->errors += f->error == 0;
			f->error = -EIO;
		}
	}
	while ((req = req_pop(&f->flushing)))
		vol_complete(v, req, -EIO);
	file_waiting_fail(f);
}

void lease_log_loss(struct file *f, const char *why, server_id_t by)
{
	bool told = !f->taken || f->handles; /* otherwise nobody here used the file */

	if (told && by)
		vol_log(f->v, "volume.lost",
		        "file=%" PRIu64 " epoch=%" PRIu64
		        ": lease lost to access server %u, open handles fail until closed: %s",
		        f->ino, f->epoch, by, why);
	else if (told)
		vol_log(f->v, "volume.lost",
		        "file=%" PRIu64 " epoch=%" PRIu64
		        ": lease lost, open handles fail until closed: %s",
		        f->ino, f->epoch, why);
	if (told)
		loss_note(f, why, by);
}

void lease_lost(struct file *f, const char *why, server_id_t by)
{
	lease_log_loss(f, why, by);
	file_fail(f);
	locks_lost(f);
	lease_none(f);
	lease_inval_fronts(f);
	file_run(f);
}

void lease_sealed(struct file *f, uint64_t seal)
{
	f->above = MAX(f->above, seal);
	if (f->phase == PHASE_RECOVER) {
		recovery_failed(f);
		return;
	}
	if (f->lease == LEASE_EXCLUSIVE) {
		if (!reclaim_sealed(f))
			lease_lost(f, "a core server is sealed at a higher epoch", 0);
		return;
	}
	lease_drop_shared(f);
	reads_abort(f);
	scans_abort(f);
	file_run(f);
}

/* --- before the session runs out --- */

/* No heartbeat was answered for a long time, and the session may end soon. The kernel has to drop all pages
 * now: requests are still served, so none of them keeps a page locked for long (trap A11). Cached attributes
 * expire by themselves, and pages of dormant files go when they are opened. */
void lease_fencing(struct volume *v)
{
	struct file *f;

	v->fence_told = true;
	FILES_ASTIR(v, f)
		if (f->phase == PHASE_IDLE && file_regular(f))
			lease_inval_fronts(f);
}

/* --- not too many --- */

void lease_bound(struct volume *v)
{
	struct file *f = v->held_lru, *next;

	for (unsigned looked = 0; v->held - v->releasing > v->config.held_max && v->releasing < RELEASING_MAX &&
	                          f && looked < LOOKED_AT_MAX; looked++, f = next) {
		next = f->lru_next;
		if (f->releasing || !file_idle(f) || creates_find(v, f->ino))
			continue;
		file_touch(f); /* moves it behind those that have not been looked at */
		f->releasing = true;
		v->releasing++;
		give_back(f, LEASE_NONE);
	}
}
