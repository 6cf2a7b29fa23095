/* The life of a call: handed over by the listener, carried out by requests to the volume, one after the other,
 * answered once.
 *
 * Nothing waits here for anything but the volume, so a file that waits holds up nobody else. A call that waits
 * for long is answered with JUKEBOX, and the client asks again: silence would make some of them give up, or
 * connect anew. Changes of names are not cut short like that, as they may have happened, nor is MOUNT, which
 * has no such answer, nor what libnfs still waits for, which takes it for an error. */
#include "access-server/nfs/shared.h"

#include <errno.h>

#define HELD_FOR (8 * NSEC_SEC)

static void free_out(struct vol_req *req)
{
	iobuf_put(req->out.buf);
	req->out = (struct slice){0};
}

static void op_free(struct op *op)
{
	free_out(&op->req);
	DL_DELETE(op->n->serve.ops, op);
	mem_free(op);
}

void serve_leave(struct op *op)
{
	CHECK(op->n->serve.under_way > 0);
	op->n->serve.under_way--;
	op_free(op);
}

void serve_end(struct op *op, enum nfs3_status status)
{
	struct nfs_call *c = op->c;

	op->waits = NULL;
	if (c->rpc.prog == NFS3_PROGRAM)
		c->res.nfs3.status = status;
	op->n->serve.stale += status == NFS3_STALE;
	op->ends(op);
	op->n->serve.under_way -= !op->of;
	c->done(c);
	op_free(op);
}

enum nfs3_status status_of(int rc)
{
	switch (-rc) {
	case 0: return NFS3_OK;
	case EPERM: return NFS3_PERM;
	case ENOENT: return NFS3_NOENT;
	case ENXIO: return NFS3_NXIO;
	case EACCES: return NFS3_ACCES;
	case EEXIST: return NFS3_EXIST;
	case EXDEV: return NFS3_XDEV;
	case ENODEV: return NFS3_NODEV;
	case ENOTDIR: return NFS3_NOTDIR;
	case EISDIR: return NFS3_ISDIR;
	case EINVAL: return NFS3_INVAL;
	case EFBIG: return NFS3_FBIG;
	case ENOSPC: return NFS3_NOSPC;
	case EROFS: return NFS3_ROFS;
	case EMLINK: return NFS3_MLINK;
	case ENAMETOOLONG: return NFS3_NAMETOOLONG;
	case ENOTEMPTY: return NFS3_NOTEMPTY;
	case EDQUOT: return NFS3_DQUOT;
	case ESTALE: return NFS3_STALE;
	case EOPNOTSUPP: return NFS3_NOTSUPP;
	case EINTR:
	case EAGAIN:
	case ENFILE:
	case ENOMEM: return NFS3_JUKEBOX;
	default: return NFS3_IO;
	}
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

struct vol_req serve_request(struct nfs *n, enum vol_op what, uint64_t ino, void (*done)(struct vol_req *req))
{
	return (struct vol_req){.op = what, .ino = ino, .front = &n->serve.front, .done = done};
}

void serve_start(struct op *op, enum vol_op what, uint64_t ino, void (*then)(struct op *op, int rc))
{
	const uint8_t *client = op->origin->from.ip;

	free_out(&op->req);
	op->req = serve_request(op->n, what, ino, on_done);
	op->req.client = client;
	op->then = then;
}

void serve_stale_from(struct op *op, uint64_t ino, uint32_t generation)
{
	op->stale_ino = ino;
	op->stale_from = generation;
}

bool serve_is_stale(const struct op *op, const struct msg_r_inode *attr)
{
	return op->stale_from && attr->ino == op->stale_ino && attr->generation >= op->stale_from;
}

void serve_note_change(struct op *op)
{
	op->changed = true;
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
	inode_lru_touch(op->n, op->req.ino);
	op->req.stale_from = op->req.ino == op->stale_ino ? op->stale_from : 0;
	op->submitted = true;
	vol_submit(op->n->v, &op->req);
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

struct op *serve_new(struct nfs *n, struct nfs_call *c, const struct step *step, void (*ends)(struct op *op))
{
	struct op *op = mem_new(sizeof(*op));

	op->n = n;
	op->c = op->origin = c;
	op->ends = ends;
	if (step) {
		op->of = step->of;
		op->origin = step->origin;
		op->open = step->open;
	} else {
		n->serve.calls++;
		n->serve.under_way++;
	}
	op->since = n->env->now(n->env);
	DL_APPEND(n->serve.ops, op);
	c->status = RPC_SUCCESS;
	find_who(op);
	return op;
}

/* --- waiting --- */

/* It did nothing, or may be done again. */
static bool may_be_cut_short(const struct op *op)
{
	return !vol_op_has(op->req.op, TRAIT_ONCE) && !op->changed;
}

static void cut_short(struct nfs *n, nsec_t before, bool failed)
{
	struct op *op, *next;

	DL_FOREACH_SAFE(n->serve.ops, op, next) {
		if (!failed && wants_no_jukebox(op->origin))
			continue;
		if (op->waits && op->since <= before) {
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

void serve_interrupt_slow(struct nfs *n, nsec_t now)
{
	cut_short(n, now - HELD_FOR, false);
}

void serve_fail_waiting(struct nfs *n)
{
	cut_short(n, n->env->now(n->env), true);
}

struct op *serve_find(const struct nfs *n, const struct nfs_call *origin)
{
	struct op *op;

	DL_FOREACH(n->serve.ops, op)
		if (op->origin == origin)
			break;
	return op;
}

void serve_abandon(struct op *op)
{
	op->left = true;
	if (op->submitted && !only_syncs(op))
		vol_interrupt(op->n->v, &op->req);
}

void serve_park(struct op *op, void (*resume)(struct op *op))
{
	op->waits = resume;
}

void serve_resume(struct op *op)
{
	void (*resume)(struct op *op) = op->waits;

	op->waits = NULL;
	resume(op);
}

/* --- start and shutdown --- */

void serve_init(struct nfs *n, bool (*has_open)(struct front *front, uint64_t ino))
{
	n->serve.front.has_open = has_open;
	vol_front_add(n->v, &n->serve.front);
}

void serve_drop_all(struct nfs *n)
{
	struct op *op, *next;

	DL_FOREACH_SAFE(n->serve.ops, op, next) {
		op->c->status = RPC_NO_CALL;
		op->ends(op);
		op->c->done(op->c);
		op_free(op);
	}
}
