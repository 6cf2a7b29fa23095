/* The life of a call: handed over by the listener, carried out by requests to the volume, one after the other,
 * answered once.
 *
 * Nothing waits here for anything but the volume, so a file that waits holds up nobody else. A call that waits
 * for long is answered with JUKEBOX, and the client asks again: silence would make some of them give up, or
 * connect anew. Changes of names are not cut short like that, as they may have happened, nor is MOUNT, which
 * has no such answer, nor what libnfs still waits for, which takes it for an error. */
#include "access-server/nfs/serve/serve.h"

#include <errno.h>

#define HELD_FOR (8 * NSEC_SEC)
#define LOOK_EVERY NSEC_SEC

static void free_out(struct vol_req *req)
{
	iobuf_put(req->out.buf);
	req->out = (struct slice){0};
}

static void op_free(struct op *op)
{
	free_out(&op->req);
	iobuf_put(op->acl);
	iobuf_put(op->list);
	DL_DELETE(op->n->ops, op);
	mem_free(op);
}

void serve_leave(struct op *op)
{
	CHECK(op->n->stats.under_way > 0);
	op->n->stats.under_way--;
	op_free(op);
}

void serve_end(struct op *op, enum nfs3_status status)
{
	struct nfs_call *c = op->c;

	if (c->rpc.prog == NFS3_PROGRAM)
		c->res.nfs3.status = status;
	op->n->stats.stale += status == NFS3_STALE;
	repeat_answered(op);
	op->n->stats.under_way -= !op->of;
	c->done(c);
	op_free(op);
}

/* What the client asked for by a handle that was lost is told as if the file was gone: it opens it again, or
 * fails for good. */
void serve_answer(struct op *op, int rc)
{
	if (rc == -EIO && op->req.handle && vol_handle_lost(op->n->v, op->req.handle))
		rc = -ESTALE;
	serve_end(op, status_of(rc));
}

static void on_done(struct vol_req *req)
{
	struct op *op = container_of(req, struct op, req);
	int rc = req->rc;

	op->submitted = false;
	if (rc == -EINTR && op->failed)
		rc = -EIO;
	op->then(op, rc);
}

void serve_start(struct op *op, enum vol_op what, uint64_t ino, void (*then)(struct op *op, int rc))
{
	free_out(&op->req);
	op->req = (struct vol_req){.op = what, .ino = ino, .front = &op->n->front, .done = on_done};
	op->then = then;
}

/* A change that has happened becomes durable, wherever its client is. */
static bool only_syncs(const struct op *op)
{
	return op->changed && op->req.op == VOL_FSYNC;
}

void serve_submit(struct op *op)
{
	if (op->left && !only_syncs(op)) {
		op->then(op, -EINTR);
		return;
	}
	seen_note(op->n, op->req.ino);
	op->submitted = true;
	vol_submit(op->n->v, &op->req);
}

/* --- what rights are decided by --- */

static void on_acl(struct op *op, int rc)
{
	if (rc == 0) {
		op->acl = iobuf_get(op->req.out.buf);
		op->dir.acl = (struct span){slice_data(op->req.out), op->req.out.len};
	}
	op->looked(op, rc == -ENODATA ? 0 : rc);
}

static void look_acl(struct op *op)
{
	op->dir = (struct secured){op->look_attr, {0}};
	if (op->look_attr->state & INODE_ORPHAN) {
		writers_deleted(op->n, op->look_attr->ino);
		op->looked(op, -ESTALE);
	} else if (op->who.uid == 0 || !(op->look_attr->state & INODE_ACL)) {
		op->looked(op, 0);
	} else {
		serve_start(op, VOL_GETXATTR, op->look_attr->ino, on_acl);
		op->req.name = (struct span){(const uint8_t *)ACL_NAME, strlen(ACL_NAME)};
		serve_submit(op);
	}
}

static void on_attr(struct op *op, int rc)
{
	if (rc < 0) {
		op->looked(op, rc);
		return;
	}
	*op->look_attr = op->req.attr;
	look_acl(op);
}

void serve_look(struct op *op, uint64_t ino, struct msg_r_inode *attr, void (*looked)(struct op *op, int rc))
{
	iobuf_put(op->acl);
	op->acl = NULL;
	op->looked = looked;
	op->look_attr = attr;
	if (vol_known_attr(op->n->v, ino, attr)) {
		look_acl(op);
		return;
	}
	serve_start(op, VOL_GETATTR, ino, on_attr);
	serve_submit(op);
}

bool serve_file(struct op *op, const struct nfs3_fh *fh, uint64_t *ino)
{
	uint32_t era;
	enum nfs3_status status = handle_read(op->n, fh, ino, &era);

	if (status == NFS3_OK && !writers_admit(op->n, &op->c->from, *ino, era))
		status = op->of ? compound_refusal(op->of, *ino, era) : NFS3_STALE;
	if (status != NFS3_OK)
		serve_end(op, status);
	else
		op->era = era;
	return status == NFS3_OK;
}

/* --- calls --- */

static uint32_t squashed(const struct nfs *n, uint32_t id)
{
	return n->config.squash == NFS_SQUASH_ALL || (n->config.squash == NFS_SQUASH_ROOT && id == 0) ? NOBODY
	                                                                                              : id;
}

static void find_who(struct op *op)
{
	struct rpc_cred *cred = &op->c->rpc.cred;

	if (cred->flavor != RPC_AUTH_SYS) {
		op->who = (struct who){.uid = NOBODY, .gid = NOBODY};
		return;
	}
	for (unsigned i = 0; i < cred->groups_n; i++)
		cred->groups[i] = squashed(op->n, cred->groups[i]);
	op->who = (struct who){squashed(op->n, cred->uid), squashed(op->n, cred->gid), cred->groups,
	                       cred->groups_n};
}

static struct op *op_new(struct nfs *n, struct nfs_call *c)
{
	struct op *op = mem_new(sizeof(*op));

	op->n = n;
	op->c = c;
	op->since = n->env->now(n->env);
	DL_APPEND(n->ops, op);
	c->status = RPC_SUCCESS;
	find_who(op);
	return op;
}

static void enter(struct op *op, void (*proc)(struct op *op))
{
	if (caller_enters(op))
		proc(op);
	else
		op->waits = proc;
}

void serve_step(struct nfs *n, struct compound *of, struct nfs_call *c, bool allowed,
                void (*proc)(struct op *op))
{
	struct op *op = op_new(n, c);

	op->of = of;
	op->allowed = allowed;
	enter(op, proc);
}

void nfs_call(struct nfs *n, struct nfs_call *c)
{
	static void (*const procs[NFS3_PROC_MAX])(struct op *op) = {
#define P(name, number, args, ok, no) [number] = proc_##name,
		NFS3_PROCS(P)
#undef P
	};
	struct op *op;

	n->stats.calls++;
	n->stats.under_way++;
	if (nfs_call_is_4(c)) {
		compound_begin(n, c);
		return;
	}
	op = op_new(n, c);
	if (c->rpc.prog == MOUNT3_PROGRAM)
		proc_mount(op);
	else if (!procs[c->rpc.proc])
		serve_end(op, NFS3_OK); /* NULL */
	else if (!repeat_begins(op))
		enter(op, procs[c->rpc.proc]);
}

/* --- waiting --- */

/* It did nothing, or may be done again. */
static bool may_be_cut_short(const struct op *op)
{
	switch (op->req.op) {
	case VOL_CREATE:
	case VOL_LINK:
	case VOL_UNLINK:
	case VOL_RMDIR:
	case VOL_RENAME:
	case VOL_CLOSE:
	case VOL_SETATTR:
		return false;
	case VOL_LOOKUP:
	case VOL_GETATTR:
	case VOL_READLINK:
	case VOL_OPEN:
	case VOL_READ:
	case VOL_WRITE:
	case VOL_FSYNC:
	case VOL_FLUSH:
	case VOL_READDIR:
	case VOL_STATFS:
	case VOL_GETXATTR:
	case VOL_LISTXATTR:
	case VOL_SETXATTR:
	case VOL_REMOVEXATTR:
	case VOL_GETLK:
	case VOL_SETLK:
	case VOL_FALLOCATE:
	case VOL_SEEK:
	case VOL_SYNC:
		break;
	}
	return !op->changed;
}

static void cut_short(struct nfs *n, nsec_t before, bool failed)
{
	struct op *op, *next;

	DL_FOREACH_SAFE(n->ops, op, next) {
		if (!failed && wants_no_jukebox(op->of ? compound_call(op->of) : op->c))
			continue;
		if (op->waits && op->since <= before) {
			op->waits = NULL;
			serve_answer(op, failed ? -EIO : -EINTR);
			continue;
		}
		if (!op->submitted || op->hurried || op->since > before || !may_be_cut_short(op))
			continue;
		if (op->c->rpc.prog == MOUNT3_PROGRAM && !failed)
			continue;
		op->hurried = true;
		op->failed = failed;
		vol_interrupt(n->v, &op->req);
	}
}

void nfs_left(struct nfs *n, struct nfs_call *c)
{
	struct op *op;

	DL_FOREACH(n->ops, op) {
		if (op->c != c && (!op->of || compound_call(op->of) != c))
			continue;
		if (op->of)
			compound_left(op->of);
		op->left = true;
		if (op->submitted && !only_syncs(op))
			vol_interrupt(n->v, &op->req);
		return;
	}
}

void nfs_fail_waiting(struct nfs *n)
{
	cut_short(n, n->env->now(n->env), true);
}

nsec_t nfs_tick(struct nfs *n, nsec_t now)
{
	if (now < n->look_at)
		return n->look_at;
	n->look_at = now + LOOK_EVERY;
	cut_short(n, now - HELD_FOR, false);
	writers_tick(n, now);
	callers_tick(n, now);
	clients_tick(n, now);
	return n->look_at;
}

/* --- start and end --- */

uint64_t nfs_verifier(const struct nfs *n)
{
	return (PLANTED(NFS_BUG_VERIFIER) ? 0 : n->boot) + vol_losses(n->v);
}

struct nfs *nfs_new(struct env *env, struct volume *v, const struct session *session,
                    const struct nfs_config *c)
{
	struct nfs *n = mem_new(sizeof(*n));

	n->env = env;
	n->v = v;
	n->session = session;
	n->config = *c;
	n->config.shared_for = c->shared_for ? c->shared_for : 300 * NSEC_SEC;
	n->boot = env->random(env);
	n->clients = clients_new();
	vol_front_add(v, &n->front);
	return n;
}

void nfs_free(struct nfs *n)
{
	struct op *op, *next;

	DL_FOREACH_SAFE(n->ops, op, next) {
		op->c->status = RPC_NO_CALL;
		repeat_answered(op);
		op->c->done(op->c);
		op_free(op);
	}
	repeats_free(n);
	clients_free(n);
	callers_free(n);
	writers_free(n);
	behind_free(n);
	seen_free(n);
	mem_free(n);
}

void nfs_get_stats(const struct nfs *n, struct nfs_stats *out)
{
	*out = n->stats;
	out->open_files = writers_count(n);
}
