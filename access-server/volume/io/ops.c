/* GETATTR, SETATTR, OPEN: what they need, and what they do when they may run. */
#include "access-server/volume/io/passive_stat.h"
#include "access-server/volume/io/remote.h"

#define SETATTR_CATALOG (SETATTR_MODE | SETATTR_UID | SETATTR_GID)
#define SETATTR_TIMES                                                                              \
	((unsigned)SETATTR_ATIME | (unsigned)SETATTR_MTIME | (unsigned)VOL_ATTR_ATIME_NOW |        \
	 (unsigned)VOL_ATTR_MTIME_NOW)
#define HANDLES_MAX (1u << 20)

/* Steps of a SETATTR, followed by those of a GETATTR. A SETATTR ends with a GETATTR. If that has to ask
 * again, the first steps must not be repeated, or the file would be cut once more. STEP_LEASE: the writer has
 * died, so the size is unknown until somebody takes a lease and recovers the file. */
enum { STEP_SIZE, STEP_TIMES, STEP_CATALOG, STEP_ASKED_FREE, STEP_ASKED_HELD, STEP_LEASE };

enum need op_need(const struct file *f, const struct vol_req *req)
{
	unsigned step = rs((struct vol_req *)(uintptr_t)req)->step;

	switch ((int)req->op) {
	case VOL_GETATTR:
	case VOL_CREATE:
	case VOL_LINK:
		return step == STEP_LEASE ? NEED_SHARED : NEED_NOTHING;
	case VOL_SETATTR:
		if (!file_regular(f))
			return NEED_NOTHING;
		if (step == STEP_LEASE)
			return NEED_SHARED;
		if (step <= STEP_SIZE && (req->valid & VOL_ATTR_SIZE))
			return NEED_EXCLUSIVE;
		return step <= STEP_TIMES && (req->valid & SETATTR_TIMES) ? NEED_EXCLUSIVE : NEED_NOTHING;
	case VOL_OPEN:
		return (req->flags & VOL_F_TRUNC) && file_regular(f) ? NEED_EXCLUSIVE : NEED_NOTHING;
	default:
		if (vol_op_has(req->op, TRAIT_CHANGES_DATA))
			return NEED_EXCLUSIVE;
		return vol_op_has(req->op, TRAIT_READS_DATA) ? NEED_SHARED : NEED_NOTHING;
	}
}

/* One for each operation with ROUTE_FILE. A LINK ends here, to get its attributes, and so does the
 * CREATE of a predecessor. */
static bool (*const tries[])(struct file *f, struct vol_req *req) = {
        [VOL_GETATTR] = getattr_try,
        [VOL_LINK] = getattr_try,
	[VOL_CREATE] = getattr_try,
        [VOL_SETATTR] = setattr_try,
        [VOL_OPEN] = open_try,
        [VOL_READ] = read_try,
        [VOL_WRITE] = write_try,
        [VOL_FSYNC] = fsync_try,
        [VOL_FALLOCATE] = fallocate_try,
        [VOL_SEEK] = seek_try,
        [VOL_CHANGES] = changes_try,
};

bool op_try(struct file *f, struct vol_req *req)
{
	CHECK(req->op < ARRAY_LEN(tries) && tries[req->op]);
	return tries[req->op](f, req);
}

/* A truncate is answered before the invalidation has ended: until then Linux writes no dirty pages of
 * mappings (fuse_set_nowrite), and the invalidation waits for those. */
bool truncate_in_inval(const struct file *f, const struct vol_req *req)
{
	return f->lease.phase == PHASE_INVAL && req->op == VOL_SETATTR && req->valid & VOL_ATTR_SIZE;
}

void file_complete_attr(struct file *f, struct vol_req *req, int rc)
{
	if (rc == 0) {
		file_fill_attr(f, &req->attr);
		req->attr_valid = file_attr_valid(f, req);
		req->remote = file_held_remotely(f) && leaseless_may(f);
	}
	vol_complete(f->v, req, rc);
}

/* --- GETATTR --- */

/* Takes over the answer about an inode, and calls the function kept in req_state.names[0]. */
static void on_inode(struct file *f, struct vol_req *req, const struct msg *m, ticket_t ticket)
{
	void (*then)(struct file *f, struct vol_req *req);
	int rc;

	if (m && m->type == MSG_TYPE_r_inode && m->r_inode.status == STATUS_OK && m->r_inode.ino == f->ino)
		file_take_inode(f->v, &m->r_inode, ticket);
	if (!req)
		return;
	/* Without an answer the attributes known here may be too old. */
	if (!m || m->r_status.status == STATUS_BUSY) {
		file_requeue(f, req);
		return;
	}
	if (m->type == MSG_TYPE_r_lease && m->r_lease.status == STATUS_OK && m->r_lease.ino == f->ino) {
		passive_stat_start(f, req, &m->r_lease);
		return;
	}
	memcpy(&then, rs(req)->names, sizeof(then));
	if (m->r_status.status == STATUS_OK) {
		then(f, req);
		return;
	}
	rc = vol_status_errno(m->r_status.status);
	vol_complete(f->v, req, rc == -ENOENT ? -ESTALE : rc);
}

void inode_ask(struct file *f, struct vol_req *req, void (*then)(struct file *f, struct vol_req *req))
{
	struct msg m = {.type = MSG_TYPE_q_inode};

	memcpy(rs(req)->names, &then, sizeof(then));
	m.q_inode.ino = f->ino;
	m.q_inode.passive = passive_stat_allowed(f, req);
	req_call(f, req, &m, on_inode);
}

void inode_prefetch(struct file *f)
{
	req_call(f, NULL, &(struct msg){.type = MSG_TYPE_q_inode, .q_inode.ino = f->ino}, on_inode);
}

/* The answer was right at some moment during the call, which is enough. If a lease came or went meanwhile,
 * the request starts again. */
static void getattr_answered(struct file *f, struct vol_req *req)
{
	bool held_then = rs(req)->step == STEP_ASKED_HELD;
	bool held_since = held_then || rs(req)->grant != f->lease.grant;
	bool unclean = file_regular(f) && !(f->inode.catalog.state & (INODE_CLEAN | INODE_HELD));

	if (f->inode.known && unclean && f->lease.mode == LEASE_NONE) {
		/* The lease that is under way may fail, and a passive stat must not ask for another then. Nor
		 * must it go by an answer from before this server's own release. */
		if (!passive_stat_allowed(f, req) || (f->lease.phase == PHASE_IDLE && !held_since))
			rs(req)->step = STEP_LEASE;
		file_requeue(f, req);
		return;
	}
	if (!f->inode.known || held_then != (f->lease.mode == LEASE_EXCLUSIVE) || file_given_up(f) ||
	    (f->lease.phase != PHASE_IDLE && f->lease.phase != PHASE_ASK && !truncate_in_inval(f, req)))
		file_requeue(f, req);
	else
		file_complete_attr(f, req, 0);
}

void passive_stats_ask_again(struct file *f)
{
	for (struct vol_req *req = f->engine.waiting; req; req = rs(req)->next)
		if (req->op == VOL_GETATTR && rs(req)->step == STEP_LEASE && passive_stat_allowed(f, req))
			rs(req)->step = STEP_ASKED_FREE;
}

bool getattr_try(struct file *f, struct vol_req *req)
{
	/* If a lease was taken for this call, its attributes are good enough. Otherwise others could take the
	 * lease away each time before the next answer. */
	bool taken = rs(req)->step == STEP_LEASE && f->inode.known && file_lease_good(f, LEASE_SHARED);

	if (taken || file_attr_cached(f)) {
		file_complete_attr(f, req, 0);
		return true;
	}
	/* A read follows, and its lease brings the attributes too, which saves a question. But a program that
	 * only checks again and again whether the file has grown takes the lease from the writer just
	 * once. */
	if ((req->flags & VOL_F_READ_FOLLOWS) && file_regular(f) && f->lease.mode == LEASE_NONE &&
	    !f->io.read_awaited && !remote_may_read(f) && !leaseless_may(f)) {
		f->io.read_awaited = true;
		rs(req)->step = STEP_LEASE;
		return false;
	}
	if (holder_known(f)) {
		remote_ask(f, req);
		return true;
	}
	rs(req)->step = f->lease.mode == LEASE_EXCLUSIVE ? STEP_ASKED_HELD : STEP_ASKED_FREE;
	rs(req)->grant = f->lease.grant;
	inode_ask(f, req, getattr_answered);
	return true;
}

/* --- SETATTR: size first, then times under the lease, then what the catalog keeps --- */

/* Only the attributes for the answer are missing. */
static void setattr_done(struct file *f, struct vol_req *req)
{
	result_note(f->v, req, 0);
	(void)getattr_try(f, req);
}

void setattr_goes_on(struct vol_req *req, bool only_cut)
{
	rs(req)->step = MAX(rs(req)->step, (uint32_t)(only_cut ? STEP_TIMES : STEP_ASKED_FREE));
}

static void on_setattr(struct file *f, struct vol_req *req, const struct msg *m, ticket_t ticket)
{
	int rc = m ? vol_status_errno(m->r_status.status) : -EIO;

	killpriv_killed(f);
	if (m && m->type == MSG_TYPE_r_inode && rc == 0)
		file_take_change(f->v, &m->r_inode, ticket);
	if (req && m && m->r_status.status == STATUS_BUSY)
		file_requeue(f, req); /* somebody has just taken the file */
	else if (req && rc == 0 && file_held_remotely(f))
		setattr_done(f, req);
	else if (req)
		file_complete_attr(f, req, rc);
}

static void setattr_catalog(struct file *f, struct vol_req *req, unsigned valid)
{
	struct msg m = {.type = MSG_TYPE_op_setattr}, reply;
	uint64_t wall = f->v->env->wall(f->v->env);

	m.op_setattr.ino = f->ino;
	m.op_setattr.valid = valid | SETATTR_CTIME;
	m.op_setattr.mode = req->mode;
	m.op_setattr.uid = req->uid;
	m.op_setattr.gid = req->gid;
	m.op_setattr.atime = req->valid & VOL_ATTR_ATIME_NOW ? wall : req->atime;
	m.op_setattr.mtime = req->valid & VOL_ATTR_MTIME_NOW ? wall : req->mtime;
	m.op_setattr.ctime = wall;
	if (deleg_setattr(f, &m.op_setattr, &reply))
		on_setattr(f, req, &reply, ticket_take(f->v));
	else
		req_call(f, req, &m, on_setattr);
}

bool setattr_try(struct file *f, struct vol_req *req)
{
	struct req_state *s = rs(req);
	unsigned catalog = req->valid & SETATTR_CATALOG;

	if (s->step > STEP_CATALOG)
		return getattr_try(f, req); /* only the attributes for the answer are missing */
	if (s->step == STEP_SIZE && (req->valid & VOL_ATTR_SIZE)) {
		if (!file_regular(f)) {
			vol_complete(f->v, req, -EISDIR);
			return true;
		}
		return truncate_try(f, req);
	}
	if (s->step <= STEP_TIMES && (req->valid & SETATTR_TIMES)) {
		if (file_regular(f) && !block_known(f, BLOCK_ATTR))
			return false;
		if (file_regular(f))
			attr_set_times(f, req);
		else
			catalog |= (req->valid & (SETATTR_ATIME | VOL_ATTR_ATIME_NOW) ? SETATTR_ATIME : 0u) |
			           (req->valid & (SETATTR_MTIME | VOL_ATTR_MTIME_NOW) ? SETATTR_MTIME : 0u);
	}
	s->step = STEP_CATALOG;
	if (catalog & (SETATTR_UID | SETATTR_GID) && req->flags & VOL_F_KILL_SUID)
		catalog |= SETATTR_KILL_SUID | SETATTR_KILL_CAPS;
	if (catalog)
		setattr_catalog(f, req, catalog);
	else
		setattr_done(f, req);
	return true;
}

/* The file was cut, or that failed. Does the rest of a SETATTR or OPEN. */
void setattr_after_truncate(struct file *f, struct vol_req *req, int rc)
{
	if (rc < 0 || req->flags & VOL_F_REPLAY) {
		vol_complete(f->v, req, rc);
		return;
	}
	result_note_cut(f->v, req);
	if (req->op == VOL_OPEN) {
		handle_open(f->v, f, req);
		vol_complete(f->v, req, 0);
		return;
	}
	rs(req)->step = STEP_TIMES;
	setattr_try(f, req);
}

/* --- OPEN --- */

/* True if the file was deleted and this server does not use it, as others were told. */
static bool is_gone(const struct file *f)
{
	bool used = f->engine.handles || f->names.unlinked_at || fronts_forget_unused(f);

	return f->lease.gone || ((f->inode.catalog.state & INODE_ORPHAN) && !used);
}

bool open_try(struct file *f, struct vol_req *req)
{
	bool keep;

	if (is_gone(f)) {
		vol_complete(f->v, req, -ESTALE);
		return true;
	}
	if ((req->flags & VOL_F_TRUNC) && file_regular(f))
		return truncate_try(f, req);
	keep = !f->engine.cache_suspect && f->lease.phase == PHASE_IDLE && f->lease.mode != LEASE_NONE &&
	       file_lease_good(f, LEASE_SHARED);
	if (f->lease.announced == USE_LOOK && !(req->flags & VOL_F_READ_ONLY))
		keep = false; /* its first read has to come here (uses.c) */
	if (HASH_COUNT(f->v->engine.handles) >= HANDLES_MAX) {
		vol_complete(f->v, req, -ENFILE);
		return true;
	}
	if (!(req->flags & VOL_F_READ_ONLY) && f->engine.handles && !handles_write(f) &&
	    f->lease.mode != LEASE_EXCLUSIVE)
		file_report(f, OUTCOME_REOPENED);
	cache_opened(f, req);
	req->keep_cache = keep;
	handle_open(f->v, f, req);
	vol_complete(f->v, req, 0);
	return true;
}
