/* A successor: the volume goes on from the ledger of a process that has ended (docs/internals/recovery.md).
 *
 * 1. vol_inherit() makes files, handles, locks and results from the rows, and sends the changes in the
 *    session's slots again. The catalog answers each as it did before.
 * 2. The front end submits the requests that were not answered, with VOL_F_RESUBMITTED. One that has a result
 *    is answered from that (io/again.c), and one whose change is in a slot waits for the answer. The others run
 *    again.
 * 3. Names are entered (names/deleg_inherit.c) and held files are resumed (lease/resume.c). Whatever needs
 *    either waits; reads and writes of other files do not.
 *
 * The leader still counts on the predecessor's shared leases, and the kernel on what it was told under them. So
 * the pages of all open files are dropped, and recalls wait until the kernel's attributes and names have
 * expired. */
#include "access-server/volume/top.h"
#include "common/wire/release.h"

#define BELIEVED_FOR (ATTR_VALID_MAX + 50 * NSEC_MSEC)

/* A change that the predecessor has sent. */
struct inherited_call {
	struct inherited_call *prev, *next;
	struct session_call call;
	struct volume *v;
	enum msg_type type;
	uint64_t request; /* 0: none waits for it */
	bool claimed;     /* the request was submitted again */
	uint64_t ino, epoch; /* op_release */
	struct span files;   /* op_releases */
	uint8_t bytes[];
};

static struct inherited_call *call_of(struct volume *v, uint64_t request)
{
	struct inherited_call *c;

	DL_SEARCH_SCALAR(v->inherit.calls, c, request, request);
	return c;
}

/* --- answers to the predecessor's changes. Leases in them may be long gone, and do not count. --- */

/* A change that was refused has had no effect, and its request runs again. Without an answer the outcome is
 * unknown, and it is not repeated (trap B5). */
static void request_answered(struct inherited_call *c, const struct msg *m)
{
	const bool inode = m && m->type == MSG_TYPE_r_inode;
	struct row_result row = {.request = c->request, .rc = m ? 0 : -EIO};
	struct result *r = result_find(c->v, c->request);

	if (!c->request || (m && m->r_status.status != STATUS_OK) || (!c->claimed && c->v->inherit.submitted))
		return;
	if (m && m->type == MSG_TYPE_r_snapshot && m->r_snapshot.refusal)
		return;
	if (inode && c->type == MSG_TYPE_op_create)
		row.ino = m->r_inode.ino;
	if (inode && c->type == MSG_TYPE_op_rename) {
		row.ino = m->r_inode.moved;
		row.off = m->r_inode.swapped;
	}
	if (r && r->row)
		row.size_before = r->row->size_before;
	if (!r)
		r = result_new(c->v, c->request, NULL);
	result_set(c->v, r, &row);
	if (c->claimed)
		(void)result_expect(c->v, c->request);
}

static void released(struct volume *v, uint64_t ino, uint64_t epoch, enum status status)
{
	struct file *f = file_find(v, ino);

	if (f)
		resume_released(f, epoch, status);
}

static void releases_answered(struct inherited_call *c, const struct msg *m)
{
	struct cursor files = {c->files.p, c->files.len, false};
	struct volume *v = c->v;
	struct msg one;
	struct file *f;

	if (m && c->ino)
		released(v, c->ino, c->epoch, (enum status)m->r_status.status);
	while (m && release_take(&files, 0, &one))
		if (one.op_release.to != LEASE_EXCLUSIVE)
			released(v, one.op_release.ino, one.op_release.epoch,
			         releases_status(m, one.op_release.ino));
	if (--v->inherit.releases == 0)
		DL_FOREACH2(v->ledger.wanted, f, ledger.next)
			file_wake(f);
}

static void on_answer(struct session_call *call, const struct msg *m)
{
	struct inherited_call *c = container_of(call, struct inherited_call, call);
	struct volume *v = c->v;

	DL_DELETE(v->inherit.calls, c);
	switch ((int)c->type) {
	case MSG_TYPE_op_release:
	case MSG_TYPE_op_releases:
		releases_answered(c, m);
		break;
	case MSG_TYPE_op_reclaim:
		v->inherit.reclaims--;
		break;
	case MSG_TYPE_op_creates:
		deleg_inherited_answer(v, m);
		break;
	case MSG_TYPE_op_hold:
		if (m && m->type == MSG_TYPE_r_hold)
			deleg_ids_unusable(v, m->r_hold.end);
		break;
	case MSG_TYPE_op_lease:
		if (m && m->type == MSG_TYPE_r_lease && m->r_lease.status == STATUS_OK &&
		    m->r_lease.granted == LEASE_EXCLUSIVE)
			resume_granted(file_get(v, m->r_lease.ino));
		break;
	case MSG_TYPE_op_quorums: /* the grant of the next epoch has the list */
	case MSG_TYPE_op_log:
	case MSG_TYPE_op_use:
	case MSG_TYPE_op_usage:
	case MSG_TYPE_op_pinned:
	case MSG_TYPE_op_move:
		break;
	default: /* of names or attributes: what was cached meanwhile may be from before it */
		request_answered(c, m);
		vol_shared_void(v);
		if (m && m->type == MSG_TYPE_r_inode && m->r_inode.status == STATUS_OK &&
		    m->r_inode.lease == LEASE_EXCLUSIVE)
			resume_granted(file_get(v, m->r_inode.ino));
		break;
	}
	mem_free(c);
}

static void resume_call(struct volume *v, unsigned i, const struct msg *m, uint64_t tag)
{
	const struct span files = m->type == MSG_TYPE_op_releases ? m->op_releases.files : (struct span){0};
	struct inherited_call *c = mem_new(sizeof(*c) + files.len);

	c->v = v;
	c->type = m->type;
	c->request = tag;
	c->files = (struct span){c->bytes, files.len};
	if (files.len > 0)
		memcpy(c->bytes, files.p, files.len);
	if (m->type == MSG_TYPE_op_release && m->op_release.to != LEASE_EXCLUSIVE) {
		c->ino = m->op_release.ino;
		c->epoch = m->op_release.epoch;
	}
	v->inherit.releases += m->type == MSG_TYPE_op_release || m->type == MSG_TYPE_op_releases;
	v->inherit.reclaims += m->type == MSG_TYPE_op_reclaim;
	c->call.done = on_answer;
	DL_APPEND(v->inherit.calls, c);
	session_resume(v->session, i, &c->call);
}

/* Those of locks wait until their requests are here. */
static void resume_calls(struct volume *v)
{
	const struct msg_op_creates *creates = NULL;
	uint64_t tag;

	for (unsigned i = 0; i < session_inherited_calls(v->session); i++) {
		const struct msg *m = session_inherited_call(v->session, i, &tag);

		if (m->type == MSG_TYPE_op_creates)
			creates = &m->op_creates;
		if (m->type != MSG_TYPE_op_lock && m->type != MSG_TYPE_op_turn)
			resume_call(v, i, m, tag);
	}
	deleg_inherit(v, creates);
}

/* --- the rows --- */

static void inherit_rows(struct volume *v)
{
	struct ledger_rows rows = ledger_inherited(v->config.ledger, ROW_FILE);

	for (size_t i = 0; i < rows.n; i++)
		resume_inherit(file_get(v, ((struct row_file *)rows.row[i])->ino), rows.row[i]);
	entries_inherit(v);
	rows = ledger_inherited(v->config.ledger, ROW_RESULT);
	for (size_t i = 0; i < rows.n; i++)
		(void)result_new(v, ((struct row_result *)rows.row[i])->request, rows.row[i]);
	handles_inherit(v);
	gates_inherit(v);
	loss_reports_inherit(v);
	locks_inherit(v);
}

static void drop_poisoned(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);

	if (f && f->ledger.inherited)
		resume_give_up(f, "the server has crashed again while it repeated them");
}

bool vol_inherit(struct volume *v, struct front *front, nsec_t died_at, bool blame)
{
	const uint64_t poisoned = blame ? v->ledger.row->replaying : 0;
	struct file *f;

	vol_enter(v);
	v->inherit.successor = true;
	v->inherit.believed_until = died_at + BELIEVED_FOR;
	inherit_rows(v);
	drop_poisoned(v, poisoned);
	FILES_ACTIVE(v, f) {
		if (resume_must_keep(f) || handles_write(f))
			file_want(f);
		if (f->engine.handles && front) {
			front_knows(f, &(struct vol_req){.front = front});
			cache_invalidate_anyway(f);
		}
	}
	v->inherit.last_cookie = v->engine.next_cookie;
	resume_calls(v);
	vol_step(v);
	ledger_mark_replay(v, 0);
	return poisoned != 0;
}

void vol_resubmit_done(struct volume *v)
{
	vol_enter(v);
	v->inherit.submitted = true;
	results_free_unclaimed(v);
	locks_resume(v);
	vol_step(v);
}

void inherit_fini(struct volume *v)
{
	while (v->inherit.calls) {
		struct inherited_call *c = v->inherit.calls;

		session_cancel(v->session, &c->call);
		DL_DELETE(v->inherit.calls, c);
		mem_free(c);
	}
	while (v->engine.results)
		result_free(v, v->engine.results);
}

/* --- requests --- */

bool vol_will_resubmit(struct volume *v, uint64_t id)
{
	struct inherited_call *c = call_of(v, id);

	CHECK(id);
	if (c)
		c->claimed = true;
	return result_expect(v, id);
}

bool inherit_claims(struct volume *v, struct vol_req *req)
{
	(void)vol_will_resubmit(v, req->id);
	result_claim(v, req);
	return !req->result && locks_claim(v, req);
}

void vol_reply_sent(struct volume *v, struct vol_req *req)
{
	if (req->flags & VOL_F_RESUBMITTED) {
		struct inherited_call *c = call_of(v, req->id);

		if (c)
			c->request = 0;
		req->result = result_find(v, req->id);
	}
	if (req->result)
		result_free(v, req->result);
	req->result = NULL;
}

static bool any_owed(const struct volume *v)
{
	for (const struct file *f = v->ledger.wanted; f; f = f->ledger.next)
		if (resume_must_keep(f))
			return true;
	return false;
}

static bool waits_for_names(struct volume *v, const struct vol_req *req)
{
	const bool one_inode = req->op == VOL_GETXATTR || vol_op_route(req->op) != ROUTE_NAMES;
	const struct file *f = file_find(v, req->ino);

	if (req->op == VOL_CLOSE || req->flags & VOL_F_REPLAY)
		return false;
	return req->op == VOL_SYNC || !one_inode || (f && f->names.inherited);
}

static bool is_in_slot(struct volume *v, const struct vol_req *req)
{
	return req->flags & VOL_F_RESUBMITTED && call_of(v, req->id);
}

static bool must_wait(struct volume *v, const struct vol_req *req)
{
	return is_in_slot(v, req) || (req->op == VOL_SYNC && any_owed(v)) ||
	       (v->names.inherited && waits_for_names(v, req));
}

bool inherit_gates_first(struct volume *v, struct vol_req *req)
{
	return project_sees(v->config.project, req->ino) && !is_in_slot(v, req) && !result_before(req) &&
	       local_holds_back(v, req);
}

bool inherit_takes(struct volume *v, struct vol_req *req)
{
	if (must_wait(v, req)) {
		if (!inherit_gates_first(v, req))
			req_push(&v->inherit.waiting, req);
		return true;
	}
	if (req->flags & VOL_F_RESUBMITTED)
		result_claim(v, req);
	if (!result_before(req))
		return false;
	again_submit(v, req);
	return true;
}

void inherit_tick(struct volume *v)
{
	struct vol_req *req, *next;

	resume_tick(v);
	for (req = v->inherit.waiting; req; req = next) {
		next = rs(req)->next;
		if (must_wait(v, req))
			continue;
		req_remove(req);
		req_defer(v, req);
	}
}

/* --- what the leader repeats until it is answered --- */

static bool has_requests(const struct file *f)
{
	for (struct vol_req *req = f->v->engine.fenced; req; req = rs(req)->next)
		if (req->ino == f->ino)
			return true;
	return f->engine.waiting != NULL;
}

bool inherit_defers_recall(struct volume *v, uint64_t ino, unsigned what)
{
	struct file *f = v->inherit.successor && what != RECALL_META ? file_find(v, ino) : NULL;

	if (f)
		file_want(f);
	if (v->now < v->inherit.believed_until || (what & RECALL_DIR && v->names.inherited))
		return true;
	if (f && f->ledger.inherited) /* as ever, a recovery that takes too long is given up */
		return f->lease.phase != PHASE_RECOVER || resume_must_keep(f);
	/* The kernel still drops the pages. That could wait for a read, and the read for this recall: also by
	 * way of the session, since the leader answers no heartbeat while a recall is overdue. */
	return f && f->engine.inval_cookie && f->engine.inval_cookie <= v->inherit.last_cookie &&
	       f->lease.mode == LEASE_NONE && !has_requests(f);
}

/* A new file may be open here although its number is still in an answer (trap A15). */
bool inherit_defers_orphans(struct volume *v)
{
	const struct inherited_call *c;

	if (!v->inherit.successor)
		return false;
	DL_FOREACH(v->inherit.calls, c)
		if (c->type == MSG_TYPE_op_create && c->request)
			return true;
	for (struct vol_req *req = v->engine.fenced; req; req = rs(req)->next)
		if (req->op == VOL_CREATE && req->flags & VOL_F_RESUBMITTED)
			return true;
	return !v->inherit.submitted || v->inherit.waiting;
}
