/* FSYNC, SYNC, and all others that wait until what was written is durable (promise P1).
 *
 * A flush point is a number n of the file. It is passed when file_blocks.unflushed has nothing up to n: every
 * record up to it is on a quorum of replicas. A flush that can no longer succeed has lost its
 * handles: file_fail() answers EIO, now and to every later call (trap A9a). */
#include "access-server/volume/io/ops.h"

/* True if everything up to the request's point is flushed, or in the home's intent log, and the file is in the
 * catalog. */
static bool durable(const struct file *f, struct vol_req *req)
{
	const bool local = local_confirms(f) && !(req->flags & VOL_F_NOT_LOCAL);

	return (local ? file_confirmed(f, rs(req)->n) : file_flushed(f, rs(req)->n)) && !f->names.in_doubt &&
	       deleg_in_catalog(f->v, f->ino);
}

void flush_wait(struct file *f, struct vol_req *req, uint64_t n)
{
	CHECK(n <= f->blocks.n);
	rs(req)->n = n;
	writer_flush_asked(f, n);
	if (durable(f, req)) {
		f->io.synced_at = f->v->now;
		vol_complete(f->v, req, 0);
		return;
	}
	req_push(&f->io.flushing, req);
	local_flush_waits(f);
	file_hurry(f);
}

bool flush_takes_times(const struct file *f)
{
	return f->inode.times_dirty && (f->inode.times_set || !local_confirms(f));
}

void flush_check(struct file *f)
{
	struct vol_req *req, *next;

	/* Requests are almost always in the order of their numbers. */
	for (req = f->io.flushing; req; req = next) {
		next = rs(req)->next;
		if (!durable(f, req))
			break;
		req_remove(req);
		f->io.synced_at = f->v->now;
		vol_complete(f->v, req, 0);
	}
}

void flush_fail(struct file *f)
{
	struct vol_req *req;

	while ((req = req_pop(&f->io.flushing)))
		vol_complete(f->v, req, -EIO);
}

static void note_loss_told(struct file *f)
{
	f->io.loss_told_at = f->v->now;
	if (!file_regular(f))
		loss_report_add(f->v, f->ino);
}

/* True if the request's handle has yet to report a lost change, which the caller then does. */
static bool takes_lost_change(struct volume *v, const struct vol_req *req)
{
	struct handle *h = req->handle ? handle_find(v, req->handle) : NULL;

	if (!h || !h->change_lost)
		return req->opened_at && loss_reported_since(v, req->ino, req->opened_at);
	handle_set_change_lost(h, false);
	return true;
}

void flush_change_lost(struct file *f)
{
	for (struct handle *h = f->engine.handles; h; h = h->next)
		handle_set_change_lost(h, true);
	for (struct vol_req *req = f->io.flushing; req; req = rs(req)->next)
		(void)takes_lost_change(f->v, req);
	if (f->io.flushing)
		note_loss_told(f);
	else
		file_keep_error(f, LOST_CHANGE);
	flush_fail(f);
	file_put_if_unused(f);
}

void flush_repeat(struct file *f)
{
	while (f->io.flushing) {
		struct vol_req *last = rs(f->io.flushing)->prev;

		req_remove(last);
		file_requeue(f, last);
	}
}

bool fsync_try(struct file *f, struct vol_req *req)
{
	bool attr = f->inode.size_dirty || f->inode.unrecorded ||
	            (flush_takes_times(f) && !(req->flags & VOL_F_DSYNC));
	const struct handle *h = req->handle ? handle_find(f->v, req->handle) : NULL;
	const bool change_lost = takes_lost_change(f->v, req);

	f->v->stats.flushes++;
	if (h && h->sync_fails) {
		vol_complete(f->v, req, -EIO);
		return true;
	}
	if (f->engine.error) {
		note_loss_told(f);
		vol_complete(f->v, req, file_take_error(f));
		return true;
	}
	if (change_lost || (rs(req)->older && rs(req)->since < f->io.loss_told_at)) {
		vol_complete(f->v, req, -EIO);
		return true;
	}
	if (attr && f->lease.mode == LEASE_EXCLUSIVE && (f->lease.phase == PHASE_RELEASE || !attr_write(f)))
		return false; /* the release that is under way has them */
	flush_wait(f, req, f->blocks.n);
	return true;
}

/* --- SYNC: every file, as of now --- */

struct sync_point {
	uint64_t ino, epoch, n;
	bool dirty; /* size and times still have to be sent, or are in a release */
};

/* False if a release that is under way has them, or if their record cannot be written yet. */
static bool attr_on_way(struct file *f)
{
	return (!f->inode.size_dirty && !f->inode.times_dirty) ||
	       (f->lease.phase != PHASE_RELEASE && attr_write(f));
}

static void sync_points(struct volume *v, struct vol_req *req)
{
	struct file *f;
	unsigned n = 0, capacity = 0;
	struct sync_point *point = NULL;

	FILES_ACTIVE(v, f) {
		bool dirty;

		if (f->lease.mode != LEASE_EXCLUSIVE)
			continue;
		dirty = !attr_on_way(f);
		if (!f->blocks.unflushed && !dirty)
			continue;
		if (n == capacity) {
			capacity = capacity ? 2 * capacity : 16;
			point = mem_resize(point, capacity, sizeof(*point));
		}
		file_hurry(f);
		point[n++] = (struct sync_point){f->ino, f->lease.epoch, f->blocks.n, dirty};
	}
	rs(req)->op = point;
	rs(req)->step = n;
}

static bool point_done(struct file *f, struct sync_point *p)
{
	if (!f || f->lease.mode != LEASE_EXCLUSIVE || f->lease.epoch != p->epoch)
		return true;
	if (p->dirty && !attr_on_way(f))
		return false;
	if (p->dirty)
		p->n = f->blocks.n;
	p->dirty = false;
	return file_flushed(f, p->n);
}

static bool sync_done(struct volume *v, struct vol_req *req)
{
	struct sync_point *point = rs(req)->op;

	while (rs(req)->step > 0) {
		struct sync_point *p = &point[rs(req)->step - 1];

		if (!point_done(file_find(v, p->ino), p))
			return false;
		rs(req)->step--;
	}
	return deleg_written_back(v, rs(req)->n);
}

uint64_t sync_waits_for(const struct vol_req *req)
{
	const struct req_state *s = (const struct req_state *)(const void *)req->backend;
	const struct sync_point *point = s->op;

	return s->step > 0 ? point[s->step - 1].ino : 0;
}

/* The files that were created after the first `entered` ones are lost. */
void sync_failed(struct volume *v, uint64_t entered)
{
	struct vol_req *req, *next;

	for (req = v->io.syncing; req; req = next) {
		next = rs(req)->next;
		if (rs(req)->n <= entered)
			continue;
		req_remove(req);
		mem_free(rs(req)->op);
		rs(req)->op = NULL;
		vol_complete(v, req, -EIO);
	}
}

void sync_submit(struct volume *v, struct vol_req *req)
{
	sync_points(v, req);
	rs(req)->n = deleg_changes(v);
	req_push(&v->io.syncing, req);
}

void vol_sync_check(struct volume *v)
{
	struct vol_req *req, *next;

	for (req = v->io.syncing; req; req = next) {
		next = rs(req)->next;
		if (!sync_done(v, req))
			continue;
		req_remove(req);
		mem_free(rs(req)->op);
		rs(req)->op = NULL;
		vol_complete(v, req, 0);
	}
}
