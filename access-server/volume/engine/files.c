/* The table of inodes known here, and the requests that wait on each.
 *
 * Invariant: a file stays while the kernel knows it, or it has handles, a lease, records, waiting requests,
 * locks, a lease that is changing, or an error that nobody has been told of (but see evict.c). */
#include "access-server/volume/state.h"

struct file *file_find(struct volume *v, uint64_t ino)
{
	struct file *f;

	HASH_FIND(hh, v->engine.files, &ino, sizeof(ino), f);
	if (f && f->engine.idle)
		file_activate(f);
	return f;
}

struct file *file_get(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);

	if (f)
		return f;
	f = mem_new(sizeof(*f));
	f->v = v;
	f->ino = ino;
	f->engine.cache_suspect = v->inherit.successor; /* the kernel may have pages from a predecessor */
	file_init(f);
	HASH_ADD(hh, v->engine.files, ino, sizeof(ino), f);
	table_grow_early(&f->hh);
	file_activate(f);
	return f;
}

void file_free(struct file *f)
{
	struct volume *v = f->v;

	while (f->engine.handles)
		handle_close(v, f->engine.handles);
	cache_inval_forget(f);
	(void)file_take_error(f);
	revoke_file_free(f);
	woken_forget(f);
	HASH_DEL(v->engine.files, f);
	if (!f->engine.idle)
		DL_DELETE2(v->engine.active, f, engine.active_prev, engine.active_next);
	mem_free(f);
}

/* The file is freed at the end of the entry point, because callers may still use it. */
void file_put_if_unused(struct file *f)
{
	if (f->engine.reap || f->engine.known || f->names.statahead)
		return;
	f->engine.reap = true;
	f->engine.reap_next = f->v->engine.reap;
	f->v->engine.reap = f;
}

struct file *reap_next(struct volume *v)
{
	struct file *f = v->engine.reap;

	if (f) {
		v->engine.reap = f->engine.reap_next;
		f->engine.reap = false;
	}
	return f;
}

void file_op_begins(struct file *f)
{
	f->engine.ops++;
}

void file_op_ends(struct file *f)
{
	CHECK(f->engine.ops > 0);
	f->engine.ops--;
}

bool file_quiescent(const struct file *f)
{
	return !f->engine.waiting && !f->io.flushing && !f->engine.ops && !f->io.reads && !f->blocks.scans &&
	       !f->io.scan_ops && !f->blocks.records && f->lease.phase == PHASE_IDLE && !f->recovery.run &&
	       !f->io.asks_n && !f->ledger.inherited;
}

bool file_lease_good(const struct file *f, enum lease_mode mode)
{
	struct volume *v = f->v;

	if (f->lease.mode < mode || f->lease.mode == LEASE_NONE)
		return false;
	return f->lease.mode == LEASE_EXCLUSIVE ? session_valid(v->session) : session_shared_valid(v->session);
}

bool file_lease_in_doubt(const struct file *f)
{
	return f->lease.phase == PHASE_RECLAIM || !vol_session_valid(f->v);
}

void file_enqueue(struct file *f, struct vol_req *req)
{
	rs(req)->f = f;
	req_push(&f->engine.waiting, req);
	file_wake(f);
}

void file_requeue(struct file *f, struct vol_req *req)
{
	if (rs(req)->flags & REQ_INTERRUPTED)
		vol_complete(f->v, req, -EINTR);
	else
		req_push_front(&f->engine.waiting, req);
	file_wake(f);
}

void file_try_waiting(struct file *f, bool (*run)(struct file *f, struct vol_req *req))
{
	struct vol_req *batch = NULL, *req;

	while ((req = req_pop(&f->engine.waiting)))
		req_push(&batch, req);
	while ((req = req_pop(&batch)))
		if (!run(f, req))
			req_push(&f->engine.waiting, req);
}

/* Ends requests that wait on lost handles. */
void file_waiting_fail(struct file *f)
{
	struct vol_req *req, *next;

	for (req = f->engine.waiting; req; req = next) {
		struct handle *h = req->handle ? handle_find(f->v, req->handle) : NULL;

		next = rs(req)->next;
		if (h && h->lost) {
			req_remove(req);
			vol_complete(f->v, req, -EIO);
		}
	}
}

void file_waiting_end(struct file *f, int rc)
{
	struct vol_req *req;

	while ((req = req_pop(&f->engine.waiting)))
		vol_complete(f->v, req, rc);
}

bool file_given_up(const struct file *f)
{
	return f->lease.given_up && f->lease.recalled && f->lease.mode == LEASE_EXCLUSIVE;
}
