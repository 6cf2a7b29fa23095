/* Operations on names that go to the catalog: asking, asking again, giving up. */
#include "access-server/volume/names/name_cache.h"

#include "common/wire/catalog_requests.h"

#define BUSY_RETRY (50 * NSEC_MSEC)
/* An interrupt does not end an operation at once, because programs do not expect EINTR from stat(2) or
 * mkdir(2). After this time it does (trap B8). */
#define INTERRUPT_GRACE (500 * NSEC_MSEC)

void names_init(struct volume *v)
{
	v->names.cache = mem_new(sizeof(struct names));
}

static void op_unpin(struct name_op *op)
{
	node_unpin(op->v, op->dir);
	node_unpin(op->v, op->other);
	op->dir = op->other = NULL;
}

static void op_free(struct name_op *op)
{
	timer_stop(op->v, &op->timer);
	op_unpin(op);
	mem_free(op->records);
	mem_free(op->inos);
	DL_DELETE(names_of(op->v)->ops, op);
	mem_free(op);
}

void names_fini(struct volume *v)
{
	struct names *nm = names_of(v);
	struct names_recall *r, *next_recall;
	struct name_op *op, *next_op;

	DL_FOREACH_SAFE(nm->ops, op, next_op) {
		if (op->in_call)
			session_cancel(v->session, &op->call);
		op_free(op);
	}
	DL_FOREACH_SAFE(nm->recalls, r, next_recall) {
		timer_stop(v, &r->timer);
		DL_DELETE(nm->recalls, r);
		mem_free(r->names);
		mem_free(r);
	}
	names_ahead_free(v);
	names_free_all(v);
	mem_free(nm);
	v->names.cache = NULL;
}

static struct span copy_text(uint8_t *to, struct span from)
{
	if (from.len)
		memcpy(to, from.p, from.len);
	return (struct span){to, from.len};
}

static void on_timer(struct volume *v, struct vol_timer *t);

struct name_op *op_new(struct volume *v, struct vol_req *req,
                       void (*answer)(struct name_op *op, const struct msg *m))
{
	struct name_op *op = mem_new(sizeof(*op) + req->name.len + req->new_name.len);

	op->v = v;
	op->req = req;
	op->answer = answer;
	op->timer.fire = on_timer;
	op->name = copy_text(op->text, req->name);
	op->new_name = copy_text(op->text + req->name.len, req->new_name);
	rs(req)->names[2] = op;
	DL_APPEND(names_of(v)->ops, op);
	return op;
}

static void begin_change(struct node *n)
{
	if (n) {
		n->changing++;
		n->changes++;
	}
}

static void end_change(struct node *n)
{
	if (n) {
		n->changing--;
		n->changes++;
	}
}

bool op_fresh(const struct name_op *op, const struct node *n)
{
	struct volume *v = op->v;
	uint64_t changes = n == op->other ? op->other_changes : op->dir_changes;

	return op->voids == names_of(v)->voids && !revoked_since(v, n->ino, op->ticket) &&
	       session_shared_valid(v->session) && n->changing == 0 && n->changes == changes;
}

static void forget_whole(struct name_op *op)
{
	struct node *dirs[] = {op->dir, op->other};

	for (unsigned i = 0; i < ARRAY_LEN(dirs); i++)
		if (dirs[i]) {
			dirs[i]->whole = false;
			dirs[i]->load = NULL;
		}
}

/* The session has ended. Questions are asked again in the next one. What became of a change is unknown, and
 * it is not repeated (trap B5). */
static void session_ended(struct name_op *op)
{
	struct volume *v = op->v;
	struct vol_req *req = op->req;

	if (op->change)
		forget_whole(op);
	if (op->change || !req) {
		op_end(op, -EIO);
		return;
	}
	rs(req)->names[2] = NULL;
	op_free(op);
	req_defer(v, req);
}

static void on_reply(struct session_call *call, const struct msg *m)
{
	struct name_op *op = container_of(call, struct name_op, call);

	op->in_call = false;
	if (op->change) {
		end_change(op->dir);
		end_change(op->other);
		/* The change itself was counted twice, and must not make its own answer count as old. */
		op->dir_changes += op->dir ? 2 : 0;
		op->other_changes += op->other ? 2 : 0;
	}
	if (!m) {
		session_ended(op);
		return;
	}
	if (!op->change)
		op->ticket = ticket_of_reply(op->v, m, op->ticket);
	if (m->r_status.status == STATUS_BUSY) {
		if (!op->req || op->interrupted)
			op_end(op, -EINTR);
		else
			timer_set(op->v, &op->timer, op->v->now + BUSY_RETRY);
		return;
	}
	op->answer(op, m);
}

void op_send(struct name_op *op)
{
	struct volume *v = op->v;

	op->ticket = ticket_take(v);
	op->voids = names_of(v)->voids;
	op->dir_changes = op->dir ? op->dir->changes : 0;
	op->other_changes = op->other ? op->other->changes : 0;
	op->relisted = op->dir ? op->dir->relisted : 0;
	op->change = msg_is_change(op->ask.type);
	if (op->change) {
		begin_change(op->dir);
		begin_change(op->other);
	}
	op->in_call = true;
	op->call.done = on_reply;
	op->call.tag = op->req ? op->req->id : 0;
	session_call(v->session, &op->call, &op->ask);
}

void op_end(struct name_op *op, int rc)
{
	struct vol_req *req = op->req;

	if (req) {
		rs(req)->names[2] = NULL;
		vol_complete(op->v, req, rc);
	}
	op_free(op);
}

/* The caller is gone. The answer still updates the cache. */
static void give_up(struct name_op *op)
{
	struct vol_req *req = op->req;

	op->req = NULL;
	rs(req)->names[2] = NULL;
	rs(req)->flags |= REQ_INTERRUPTED;
	vol_complete(op->v, req, -EINTR);
	if (op->in_call)
		return;
	if (op->sync.done)
		return; /* on_synced() ends the operation */
	op_free(op);
}

static void on_timer(struct volume *v, struct vol_timer *t)
{
	struct name_op *op = container_of(t, struct name_op, timer);

	(void)v;
	if (op->interrupted)
		give_up(op);
	else if (!op->in_call)
		op_send(op);
}

bool names_interrupt(struct volume *v, struct vol_req *req)
{
	struct name_op *op = rs(req)->names[2];

	if (!op || op->v != v || op->req != req)
		return false;
	op->interrupted = true;
	timer_set(v, &op->timer, v->now + (op->in_call ? INTERRUPT_GRACE : 0));
	return true;
}

void names_touch(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);

	if (!f)
		return;
	f->names.meta = false;
	file_not_alone(f);
	revoke_changed(f);
}

void names_fill_attr(struct vol_req *req, struct file *f)
{
	file_fill_attr(f, &req->attr);
	req->attr_valid = file_attr_valid(f, req);
}

#define CONTENDED (5 * NSEC_SEC)

void names_note_contended(struct volume *v, uint64_t ino)
{
	struct names *nm = names_of(v);

	nm->contended[ino % NAMES_CONTENDED].ino = ino;
	nm->contended[ino % NAMES_CONTENDED].at = v->now;
}

bool names_contended(struct volume *v, uint64_t ino, nsec_t lately)
{
	const struct names *nm = names_of(v);

	return nm->contended[ino % NAMES_CONTENDED].ino == ino &&
	       v->now - nm->contended[ino % NAMES_CONTENDED].at < lately;
}

/* How long the kernel may use the directory's entries. To drop one, the kernel needs the directory's lock,
 * which a change from here may hold. So if others change the directory, its entries get no validity for a
 * while, and need not be dropped. */
nsec_t names_entry_valid(struct volume *v, const struct node *dir)
{
	nsec_t left;

	if (!node_usable(v, dir) || names_contended(v, dir->ino, CONTENDED))
		return 0;
	left = session_shared_until(v->session) - v->env->now(v->env);
	return MAX((nsec_t)0, MIN(left, ATTR_VALID_MAX));
}

void names_tell_entry(struct volume *v, struct vol_req *req, struct item *i)
{
	req->entry_valid = names_note_told(v, req, i);
}

nsec_t names_note_told(struct volume *v, const struct vol_req *req, struct item *i)
{
	nsec_t valid = front_remembers(req) ? names_entry_valid(v, i->node) : 0;

	i->believed_until = MAX(i->believed_until, v->now + valid);
	i->node->believed_until = MAX(i->node->believed_until, i->believed_until);
	if (valid > 0)
		item_lead(v, i);
	return valid;
}

bool node_usable(struct volume *v, const struct node *n)
{
	return n->leased && n->changing == 0 && session_shared_valid(v->session);
}

/* This must not fail for lack of memory. */
void names_give_bytes(struct vol_req *req, struct span bytes)
{
	if (!bytes.len)
		return;
	req->out = (struct slice){iobuf_new_reserve(bytes.len), 0, bytes.len};
	memcpy(req->out.buf->data, bytes.p, bytes.len);
}

bool names_may_be_ours(struct volume *v, uint64_t ino)
{
	const struct name_op *op;

	DL_FOREACH(names_of(v)->ops, op)
		if (op->after && file_order(ino) > op->after)
			return true;
	return false;
}

/* One for each operation with ROUTE_NAMES. */
static void (*const submits[])(struct volume *v, struct vol_req *req) = {
        [VOL_LOOKUP] = names_lookup,
        [VOL_READLINK] = names_readlink,
        [VOL_CREATE] = names_create,
        [VOL_LINK] = names_link,
        [VOL_UNLINK] = names_unlink,
        [VOL_RMDIR] = names_unlink,
        [VOL_RENAME] = names_rename,
        [VOL_READDIR] = names_readdir,
        [VOL_STATFS] = names_statfs,
        [VOL_GETXATTR] = names_getxattr,
        [VOL_LISTXATTR] = names_listxattr,
        [VOL_SETXATTR] = names_setxattr,
        [VOL_REMOVEXATTR] = names_setxattr,
        [VOL_SNAPSHOT] = names_snapshot,
        [VOL_ORIGIN] = names_origin,
        [VOL_FENCE] = names_fence,
        [VOL_SCHEDULES] = names_schedules,
        [VOL_DISCARD] = names_discard,
        [VOL_LAST_KNOWN] = names_last_known,
};

void names_submit(struct volume *v, struct vol_req *req)
{
	CHECK(req->op < ARRAY_LEN(submits) && submits[req->op]);
	if (req->name.len > NAME_BYTES_MAX || req->new_name.len > NAME_BYTES_MAX)
		vol_complete(v, req, -ENAMETOOLONG);
	else if ((req->op == VOL_LINK || req->op == VOL_RENAME) &&
	         file_project(req->ino) != file_project(req->new_ino))
		vol_complete(v, req, -EXDEV);
	else if (deleg_builds_on_lost(v, req))
		vol_complete(v, req, -EIO);
	else
		submits[req->op](v, req);
}
