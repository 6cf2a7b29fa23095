/* The table of inodes known here: their attributes, which requests may run on them, and when they can be
 * forgotten.
 *
 * Invariants:
 * - a file stays while the kernel knows it, or it has handles, a lease, records, waiting requests, locks,
 *   a lease that is changing, or an error that nobody has been told of (but see evict.c);
 * - in PHASE_IDLE and PHASE_ASK requests run as far as file.lease allows, checked against the clock each
 *   time; in every other phase they wait, with the exceptions in file_admits(). */
#include "access-server/volume/io/remote.h"
#include "access-server/volume/names/deleg.h"

/* By then the catalog was told size and times; otherwise a record is written. */
#define TOLD_WITHIN (4 * NSEC_SEC)
#define UNLINKED_KEPT (60 * NSEC_SEC)

struct file *file_find(struct volume *v, uint64_t ino)
{
	struct file *f;

	HASH_FIND(hh, v->files, &ino, sizeof(ino), f);
	if (f && f->dormant)
		file_stir(f);
	return f;
}

static void on_attr_timer(struct volume *v, struct vol_timer *t)
{
	struct file *f = container_of(t, struct file, attr_timer);

	if (f->lease != LEASE_EXCLUSIVE || !(f->size_dirty || f->times_dirty || f->times_ahead))
		return;
	if (f->phase != PHASE_IDLE || releases_tell(f))
		timer_set(v, t, v->now + TOLD_WITHIN);
	else if (!attr_write_ahead(f))
		timer_set(v, t, v->now + TOLD_WITHIN);
}

struct file *file_get(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);

	if (f)
		return f;
	f = mem_new(sizeof(*f));
	f->v = v;
	f->ino = ino;
	f->trim_from = UINT64_MAX;
	f->attr_timer.fire = on_attr_timer;
	lease_init(f);
	repair_init(f);
	stale_init(&f->stale);
	HASH_ADD(hh, v->files, ino, sizeof(ino), f);
	table_grow_early(&f->hh);
	file_stir(f);
	return f;
}

void file_destroy(struct file *f)
{
	struct volume *v = f->v;

	holder_file_free(f);
	leaseless_file_free(f);
	while (f->handles)
		handle_close(v, f->handles);
	reads_abort(f);
	scans_abort(f);
	learns_cancel(f);
	recovery_abort(f);
	repair_stop(f);
	fill_stop(f);
	lease_fini(f);
	writer_drop(f);
	blocks_drop(f);
	file_lru_remove(f);
	timer_stop(v, &f->attr_timer);
	names_file_free(f);
	file_not_alone(f);
	locks_file_free(f);
	stale_fini(&f->stale);
	mem_free(f->asks);
	mem_free(f->behind);
	mem_free(f->refused);
	lost_forget(f);
	mem_free(f->path);
	v->errors -= f->error != 0;
	/* Leases in answers that are still on their way may have been recalled. With the file, the number of
	 * its last recall is forgotten, so it is kept here for all unknown files. */
	v->recall_unknown = MAX(v->recall_unknown, f->others_seq);
	HASH_DEL(v->files, f);
	if (!f->dormant)
		DL_DELETE2(v->astir, f, astir_prev, astir_next);
	mem_free(f);
}

/* The file is freed at the end of the entry point, because callers may still use it. */
void file_put_if_unused(struct file *f)
{
	if (f->reap || f->known || f->ahead)
		return;
	f->reap = true;
	f->reap_next = f->v->reap;
	f->v->reap = f;
}

bool file_idle(const struct file *f)
{
	return !f->waiting && !f->flushing && !f->active && !f->reads && !f->scans &&
	       !f->scan_ops && !f->records && f->phase == PHASE_IDLE && !f->recovery && !f->asks_n;
}

/* True if nothing but the front ends' knowledge keeps it. */
bool file_unused(const struct file *f)
{
	if (f->handles || !file_idle(f) || locks_held(f) || f->taken || file_unentered(f))
		return false;
	if (f->lease == LEASE_EXCLUSIVE || f->size_dirty || f->times_dirty)
		return false; /* lease_bound() gives the lease back in time */
	/* the next fsync has to report it (trap A9) */
	return !f->error || f->gone || f->v->errors > ERRORS_MAX;
}

void reap(struct volume *v)
{
	while (v->reap) {
		struct file *f = v->reap;

		v->reap = f->reap_next;
		f->reap = false;
		if (!f->known && !f->ahead && file_unused(f))
			file_destroy(f);
	}
}

/* True if something in the kernel uses the inode without a handle: a working directory, an O_PATH descriptor,
 * a bind mount. The kernel also remembers inodes that nobody uses. If it cannot be told to forget those, an
 * inode that was deleted long ago counts as unused, so that its space gets free. */
static bool fronts_use(const struct file *f)
{
	int rc = fronts_ask_unused(f);

	if (rc != -ENOTSUP)
		return rc > 0;
	return f->unlinked_at && f->known &&
	       (!file_regular(f) || f->v->now < f->unlinked_at + UNLINKED_KEPT);
}

/* Other sites may still have the file open and read data that is on no replica yet. So the lease is given
 * back normally. Nothing is dropped until it is certain that the file was deleted. */
bool file_give_up_orphan(struct file *f)
{
	if (f->handles || f->waiting || f->active || fronts_use(f))
		return false;
	f->gone = true;
	f->gone_seq = ++f->v->recall_seq;
	f->meta = false;
	if (f->lease == LEASE_EXCLUSIVE)
		give_back(f, LEASE_NONE);
	file_put_if_unused(f);
	return true;
}

/* The catalog does not have the file any more. */
void file_deleted(struct file *f)
{
	f->gone = true;
	if (f->handles)
		return;
	writer_drop(f);
	lease_none(f);
}

/* --- attributes --- */

/* If a map has no server in one of the file's sites, requests wait for another map. */
void file_set_map(struct file *f, struct map *map)
{
	server_id_t server[REPLICAS];

	if (map && map_place(map, f->site, f->ino, 0, server) < 0) {
		vol_log(f->v, "volume.placement",
			"file=%" PRIu64 " sites=%u,%u,%u: map %" PRIu64 " has no core server there", f->ino,
			f->site[0], f->site[1], f->site[2], map->version);
		map = NULL;
	}
	f->map = map;
}

void file_set_placement(struct file *f)
{
	f->site[0] = f->attr.site0;
	f->site[1] = f->attr.site1;
	f->site[2] = f->attr.site2;
	f->moved[0] = f->attr.moved0;
	f->moved[1] = f->attr.moved1;
	f->moved[2] = f->attr.moved2;
	if (file_regular(f))
		file_set_map(f, maps_get(f->v, f->attr.map));
}

/* Neither the type of a file nor its block size ever changes, and the cached blocks depend on both. */
static bool same_kind(const struct file *f, const struct msg_r_inode *r)
{
	if (f->attr.mode == 0)
		return true;
	if (((f->attr.mode ^ r->mode) & 0170000) == 0 && f->attr.block_shift == r->block_shift)
		return true;
	vol_log(f->v, "volume.answer",
		"file=%" PRIu64 " mode=%o shift=%u: the catalog now says mode=%o shift=%u, ignored",
		f->ino, f->attr.mode, f->attr.block_shift, r->mode, r->block_shift);
	return false;
}

/* True if `r` has an older placement than `known`. */
static bool placed_before(const struct msg_r_inode *r, const struct msg_r_inode *known)
{
	uint32_t moves = MAX(r->moved0, MAX(r->moved1, r->moved2));

	return moves < MAX(known->moved0, MAX(known->moved1, known->moved2)) || r->map < known->map;
}

/* True if the known placement is kept: while there is a lease, or an operation that began under one, and if
 * the answer is older than what is known. Answers can overtake each other, and an older one counts fewer
 * moves (trap A4). */
static bool placement_stays(const struct file *f, const struct msg_r_inode *r)
{
	if (!f->have_attr)
		return false;
	return f->lease != LEASE_NONE || (f->phase != PHASE_IDLE && f->phase != PHASE_ASK) || f->reads ||
	       f->scans || f->scan_ops || placed_before(r, &f->attr);
}

/* `sizes`: size and times in `r` are up to date. Otherwise the old ones stay, and the kernel is told these
 * again: with a smaller size it would drop pages. */
static void take_attr(struct file *f, const struct msg_r_inode *r, bool sizes)
{
	struct msg_r_inode old = f->attr;
	bool stays = placement_stays(f, r);

	f->attr = *r;
	if (!sizes && f->have_attr) {
		f->attr.size = old.size;
		f->attr.pages = old.pages;
		f->attr.atime = old.atime;
		f->attr.mtime = old.mtime;
		f->attr.ctime = MAX(old.ctime, r->ctime);
	}
	if (stays) {
		f->attr.map = old.map;
		f->attr.site0 = old.site0;
		f->attr.site1 = old.site1;
		f->attr.site2 = old.site2;
		f->attr.moved0 = old.moved0;
		f->attr.moved1 = old.moved1;
		f->attr.moved2 = old.moved2;
	}
	f->have_attr = true;
	f->attr_old = false;
}

/* `change`: `r` answers a change by this server, which is made even while it holds a lease. `late`: the inode
 * was recalled after the question. */
static struct file *take(struct volume *v, const struct msg_r_inode *r, bool late, bool change)
{
	struct file *f = file_get(v, r->ino);
	bool leases = session_shared_valid(v->session) || PLANTED(VOLUME_BUG_SERVES_LAPSED);

	v->newest_ino = MAX(v->newest_ino, r->ino);
	if (!change && file_unentered(f))
		return f; /* the catalog does not know yet what is known here */
	/* An older answer that was overtaken by a change or by the answer that granted the lease. What is
	 * known here is newer, since nobody changes it without a recall. */
	if (f->holder && !change && (late || !r->meta))
		f->meta = false; /* other servers could still change size and times */
	if (f->meta && (late || (!change && !r->meta && leases)))
		return f;
	if (!same_kind(f, r))
		return f;
	take_attr(f, r, r->meta != META_SIZE_AFAR);
	if (change)
		privs_known(f);
	else
		privs_heard(f);
	/* Nobody else changes size and times under a lease. A recovery needs those that came with the
	 * lease. */
	if (f->lease == LEASE_NONE && f->phase != PHASE_RELEASE && f->phase != PHASE_RECOVER) {
		f->size = f->attr.size;
		f->pages = f->attr.pages;
		f->atime = f->attr.atime;
		f->mtime = f->attr.mtime;
		f->ctime = f->attr.ctime;
	}
	file_set_placement(f);
	/* Without a valid session the leader may forget what it granted without a recall. */
	if (late || !leases)
		return f;
	if (r->meta) {
		f->meta = true;
		f->holder = r->holder;
	}
	if (r->lease == LEASE_SHARED && f->lease == LEASE_NONE && f->phase == PHASE_IDLE &&
	    file_regular(f) && !(r->state & (INODE_STALE | INODE_HELD)) && (r->state & INODE_CLEAN)) {
		f->epoch = r->epoch;
		uses_granted(f, LEASE_SHARED, r->watched);
		lease_granted(f, LEASE_SHARED, false);
		if (f->waiting) /* for the same lease, which the leader has refused for the moment */
			timer_set(v, &f->lease_timer, v->now);
	}
	return f;
}

struct file *file_take_inode(struct volume *v, const struct msg_r_inode *r, uint64_t seq)
{
	return take(v, r, vol_recalled_since(v, r->ino, seq) || creates_entered_since(v, r->ino, seq), false);
}

struct file *file_take_change(struct volume *v, const struct msg_r_inode *r, uint64_t seq)
{
	struct file *f = take(v, r, false, true);

	if (vol_recalled_since(v, r->ino, seq))
		f->meta = false;
	f->recall_seq = ++v->recall_seq;
	return f;
}

struct file *file_created_with_lease(struct volume *v, const struct msg_r_inode *r, uint64_t seq)
{
	struct msg_r_inode plain = *r;
	struct file *f;

	plain.lease = LEASE_NONE;
	f = file_take_change(v, &plain, seq);
	/* If somebody wanted the file before this answer came, the lease may have been given back already
	 * (recall.c). */
	if (r->lease != LEASE_EXCLUSIVE || f->lease != LEASE_NONE || f->phase != PHASE_IDLE ||
	    v->taken_seq > seq)
		return f;
	f->epoch = r->epoch;
	f->told = VERSION_NONE;
	f->size = r->size;
	f->pages = 0;
	f->announced = USE_WRITE;
	lease_granted(f, LEASE_EXCLUSIVE, true);
	return f;
}

void file_fill_attr(struct file *f, struct msg_r_inode *out)
{
	*out = f->attr;
	if (f->lease == LEASE_NONE || !file_regular(f))
		return;
	out->size = f->size;
	out->pages = f->pages;
	out->atime = f->atime;
	out->mtime = f->mtime;
	out->ctime = MAX(f->ctime, f->attr.ctime);
}

bool file_attr_cached(struct file *f)
{
	if (f->ahead && f->have_attr && PLANTED(VOLUME_BUG_AHEAD_KEPT))
		return true;
	if (!f->have_attr || !f->meta)
		return false;
	if (!PLANTED(VOLUME_BUG_SERVES_LAPSED) && !session_shared_valid(f->v->session))
		return false;
	return !file_regular(f) || file_lease_good(f, LEASE_SHARED);
}

bool file_attr_stays(struct file *f)
{
	return file_attr_cached(f) && (f->phase == PHASE_IDLE || f->phase == PHASE_ASK) && !f->recalled;
}

nsec_t file_attr_valid(struct file *f, const struct vol_req *req)
{
	nsec_t left = session_shared_until(f->v->session) - f->v->now;

	if (!front_remembers(req) || !file_attr_stays(f))
		return 0;
	left = MAX(MIN(left, ATTR_VALID_MAX), 0);
	f->front_caches = true;
	f->attr_until = MAX(f->attr_until, f->v->now + left);
	return left;
}

void file_complete_attr(struct file *f, struct vol_req *req, int rc)
{
	if (rc == 0) {
		file_fill_attr(f, &req->attr);
		req->attr_valid = file_attr_valid(f, req);
		req->looked = file_held_afar(f) && leaseless_may(f);
	}
	vol_complete(f->v, req, rc);
}

uint64_t vol_recall_seq(struct volume *v)
{
	return v->recall_seq;
}

bool vol_recalled_since(struct volume *v, uint64_t ino, uint64_t seq)
{
	struct file *f = file_find(v, ino);

	return (f && f->recall_seq > seq) || v->recall_unknown > seq || spared_since(v, ino, seq);
}

/* A leader that was replaced, but has not noticed yet, may answer (requests/lease_read.c). Its answer
 * is correct, but the next leader does not know of the leases in it, and would not recall them. So they are
 * ignored, as if they had been recalled. */
uint64_t vol_answer_seq(const struct volume *v, const struct msg *m, uint64_t seq)
{
	bool leads = m && m->src == session_leader(v->session);

	return leads || PLANTED(VOLUME_BUG_ANY_LEADER) ? seq : 0;
}

/* --- admission --- */

bool file_lease_good(struct file *f, enum lease_mode mode)
{
	struct volume *v = f->v;

	if (f->lease < mode || f->lease == LEASE_NONE)
		return false;
	if (PLANTED(VOLUME_BUG_SERVES_LAPSED))
		return true;
	if (f->lease == LEASE_EXCLUSIVE)
		return session_valid(v->session);
	if (session_shared_valid(v->session))
		return true;
	lease_drop_shared(f);
	return false;
}

/* A truncate is answered before the invalidation has ended: until then Linux writes no dirty pages of
 * mappings (fuse_set_nowrite), and the invalidation waits for those. */
bool cut_in_inval(const struct file *f, const struct vol_req *req)
{
	return f->phase == PHASE_INVAL && req->op == VOL_SETATTR && req->valid & VOL_ATTR_SIZE;
}

bool file_admits(struct file *f, const struct vol_req *req, enum need need)
{
	switch (f->phase) {
	case PHASE_IDLE:
	case PHASE_ASK:
		break;
	case PHASE_INVAL:
		/* The invalidation waits for pages that requests keep locked, so reads and writes go on.
		 * Attributes wait: this makes read(2) wait before it locks pages. */
		if (need == NEED_NOTHING)
			return req->op == VOL_FSYNC || req->op == VOL_OPEN || cut_in_inval(f, req);
		f->inval_dirty = true;
		break;
	case PHASE_DRAIN:
	case PHASE_SETTLE:
	case PHASE_RELEASE:
		return need == NEED_NOTHING && (req->op == VOL_FSYNC || req->op == VOL_OPEN);
	case PHASE_RECOVER:
		return need == NEED_NOTHING && req->op == VOL_OPEN;
	case PHASE_RECLAIM:
		return false; /* a handle that is opened now could be lost together with the others */
	}
	if (need == NEED_NOTHING)
		return true;
	if (!f->map)
		return false;
	return file_lease_good(f, need == NEED_SHARED ? LEASE_SHARED : LEASE_EXCLUSIVE);
}

/* The catalog's answer to ask_gone(). */
static void on_gone_asked(struct file *f, struct vol_req *req)
{
	bool since = rs(req)->n == f->gone_seq;

	rs(req)->n = 0;
	if (since && !(f->attr.state & INODE_ORPHAN))
		f->gone = false;
	else if (since)
		vol_complete(f->v, req, -ESTALE);
	if (!since || !f->gone)
		file_requeue(f, req);
}

/* This server has said that it does not use the deleted file. But it may have got a name since, if it was
 * created without one. Only the catalog knows. */
static void ask_gone(struct file *f, struct vol_req *req)
{
	rs(req)->n = f->gone_seq;
	inode_ask(f, req, on_gone_asked);
}

/* Tries to run a waiting request. Returns false if it has to wait longer. */
static bool run_one(struct file *f, struct vol_req *req)
{
	struct volume *v = f->v;
	enum need need;
	bool taken;

	if (req->flags & VOL_F_LENT && (f->lease != LEASE_EXCLUSIVE || !vol_session_valid(v))) {
		vol_complete(v, req, -ESTALE); /* who asked for it asks the leader now */
		return true;
	}
	if (!vol_session_valid(v)) {
		req_push(&v->fenced, req);
		return true;
	}
	if (req->handle) {
		struct handle *h = handle_find(v, req->handle);

		if (!h || h->lost) {
			vol_complete(v, req, h ? -EIO : -EBADF);
			return true;
		}
	} else if (f->gone) {
		ask_gone(f, req);
		return true;
	}
	if (!f->have_attr && req->op != VOL_GETATTR) {
		inode_ask(f, req, file_requeue);
		return true;
	}
	if (req->op == VOL_READ && afar_came_along(f, req))
		return true;
	if (req->op == VOL_READ && afar_lends(f, req)) {
		afar_ask(f, req);
		return true;
	}
	if (leaseless_try(f, req))
		return true;
	need = op_need(f, req);
	if (PLANTED(VOLUME_BUG_APPEND_EARLY) && (req->flags & VOL_F_APPEND) && !rs(req)->step++)
		req->off = f->size;
	if (!file_admits(f, req, need))
		return false;
	return uses_admit(f, req, &taken) ? op_try(f, req) : taken;
}

/* True if a read should take an exclusive lease. Another site writes the file, and it is open for writing
 * here as well: probably somebody moves there, such as a virtual machine, and is about to write. Not if
 * others wanted the file back a moment ago, when it was only read here. */
bool file_takes_over(const struct file *f)
{
	return file_held_afar(f) && f->holder && f->written_afar && handles_write(f) &&
	       f->v->now >= f->reads_until;
}

static enum lease_mode lease_wanted(struct file *f)
{
	enum lease_mode want = LEASE_NONE;

	for (struct vol_req *req = f->waiting; req; req = rs(req)->next) {
		enum need need = f->have_attr ? op_need(f, req) : NEED_NOTHING;

		if (need == NEED_EXCLUSIVE)
			return LEASE_EXCLUSIVE;
		if (need == NEED_SHARED)
			want = LEASE_SHARED;
	}
	/* Far from the leader a shared lease may always have expired when it arrives. An exclusive one lasts
	 * as long as the session. */
	return want == LEASE_SHARED && (f->lapses >= LAPSES_MAX || file_takes_over(f)) ? LEASE_EXCLUSIVE
	                                                                               : want;
}

void file_run(struct file *f)
{
	enum lease_mode want;

	CHECK(!f->dormant);
	if (f->phase == PHASE_RECOVER && !f->recovery)
		recovery_start(f); /* it was waiting for the map */
	f->run_again = true;
	if (f->in_run)
		return;
	f->in_run = true;
	while (f->run_again) {
		struct vol_req *batch = NULL, *req;

		f->run_again = false;
		while ((req = req_pop(&f->waiting)))
			req_push(&batch, req);
		while ((req = req_pop(&batch)))
			if (!run_one(f, req))
				req_push(&f->waiting, req);
	}
	f->in_run = false;
	f->v->sync_check = true;
	want = lease_wanted(f);
	if (want > f->lease && f->phase == PHASE_IDLE) {
		lease_ask(f, want);
		recall_ask_timer(f); /* the shared lease may have been recalled already */
	}
	recall_start(f);
}

void file_requeue(struct file *f, struct vol_req *req)
{
	if (rs(req)->flags & REQ_INTERRUPTED)
		vol_complete(f->v, req, -EINTR);
	else
		req_push_front(&f->waiting, req);
	f->run_again = true;
}

/* Ends requests that wait on lost handles. */
void file_waiting_fail(struct file *f)
{
	struct vol_req *req, *next;

	for (req = f->waiting; req; req = next) {
		struct handle *h = req->handle ? handle_find(f->v, req->handle) : NULL;

		next = rs(req)->next;
		if (h && h->lost) {
			req_remove(req);
			vol_complete(f->v, req, -EIO);
		}
	}
}

void file_progress(struct file *f)
{
	flush_check(f);
	writer_ungate(f);
	truncate_progress(f);
	holder_attr_progress(f);
	recall_step(f);
	f->v->sync_check = true;
	file_put_if_unused(f);
}

void file_active(struct file *f, int change)
{
	CHECK(change > 0 || f->active > 0);
	f->active = (unsigned)((int)f->active + change);
	if (change < 0)
		recall_step(f);
}

/* --- files held exclusively, by last use --- */

void file_touch(struct file *f)
{
	struct volume *v = f->v;

	if (f->in_lru)
		DL_DELETE2(v->held_lru, f, lru_prev, lru_next);
	else
		v->held++;
	f->in_lru = true;
	DL_APPEND2(v->held_lru, f, lru_prev, lru_next);
}

void file_not_releasing(struct file *f)
{
	CHECK(f->v->releasing >= f->releasing);
	f->v->releasing -= f->releasing;
	f->releasing = false;
}

void file_lru_remove(struct file *f)
{
	if (!f->in_lru)
		return;
	CHECK(f->v->held > 0);
	f->in_lru = false;
	f->v->held--;
	file_not_releasing(f);
	DL_DELETE2(f->v->held_lru, f, lru_prev, lru_next);
}
