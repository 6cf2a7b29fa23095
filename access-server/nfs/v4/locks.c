/* LOCK, LOCKT, LOCKU: locks are the catalog's, as those of mounts are, and hold between all of them.
 *
 * They belong to this server's session there. A client whose server has died claims them at another one: that
 * succeeds as soon as the dead server's session has ended, unless somebody else has one of them, or had it
 * meanwhile, or has taken the file in another way (trap A9). The client is then refused like one that lost the
 * file here (writers.c). STALE tells it so: after RECLAIM_CONFLICT Linux goes on to write without the lock. */
#include "access-server/nfs/v4/compound.h"

#include <errno.h>
#include <fcntl.h>

#define CLAIM_FOR (20 * NSEC_SEC) /* at least */

/* A length of all ones: to the end, wherever that will be. */
static enum nfs4_status range_of(uint64_t offset, uint64_t length, uint64_t *end)
{
	*end = length == UINT64_MAX ? UINT64_MAX : offset + length - 1;
	return length == 0 || *end < offset ? NFS4_INVAL : NFS4_OK;
}

static bool is_write(uint32_t type)
{
	return type == NFS4_LOCK_WRITE || type == NFS4_LOCK_WRITE_WAITING;
}

/* LOCK and LOCKT begin with the same. */
static void set_lock(struct op *op)
{
	const union nfs4_args *a = &op->of->a;
	const bool test = op->of->op == NFS4_OP_lockt;
	enum nfs4_status status;

	op->req.lock.owner = op->of->owner;
	op->req.lock.pid = op->of->pid;
	op->req.lock.type = is_write(test ? a->lockt.type : a->lock.type) ? F_WRLCK : F_RDLCK;
	op->req.lock.start = test ? a->lockt.offset : a->lock.offset;
	status = range_of(op->req.lock.start, test ? a->lockt.length : a->lock.length, &op->req.lock.end);
	CHECK(status == NFS4_OK);
}

/* --- who is in the way --- */

/* Its owner is not known here, and of no use to the client. */
static void on_holder(struct op *op, int rc)
{
	struct nfs4_denied *d = &op->of->holder;

	if (rc == 0 && op->req.lock.type != F_UNLCK) {
		const uint64_t start = op->req.lock.start, end = op->req.lock.end;

		op->of->denied = true;
		d->offset = start;
		d->length = end == UINT64_MAX ? UINT64_MAX : end - start + 1;
		d->type = op->req.lock.type == F_WRLCK ? NFS4_LOCK_WRITE : NFS4_LOCK_READ;
	}
	serve_answer(op, rc);
}

static void ask_holder(struct op *op)
{
	serve_start(op, VOL_GETLK, op->v3.ino, on_holder);
	set_lock(op);
	serve_submit(op);
}

static void proc_test(struct op *op)
{
	if (v3_file(op, &op->c->args.nfs3.getattr.file))
		ask_holder(op);
}

static void tested(struct compound *co, enum nfs4_status status)
{
	co->r.lockt.denied = co->holder;
	compound_next(co, status == NFS4_OK && co->denied ? NFS4_DENIED : status);
}

void op_lockt(struct compound *co)
{
	uint64_t end;
	const enum nfs4_status status = range_of(co->a.lockt.offset, co->a.lockt.length, &end);

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->owner = state_use(co, &co->fh, co->a.lockt.owner.owner, true).owner;
	co->step.args.nfs3.getattr.file = co->fh;
	compound_step(co, NFS3_PROC_getattr, proc_test, tested);
}

/* --- LOCK --- */

static void on_lock(struct op *op, int rc)
{
	if (rc != -EAGAIN) {
		serve_answer(op, rc);
		return;
	}
	op->of->denied = true;
	ask_holder(op);
}

static void on_opened(struct op *op, int rc)
{
	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	op->of->era = op->v3.era;
	serve_start(op, VOL_SETLK, op->v3.ino, on_lock);
	op->req.handle = writers_find_to_lock(op->n, op->v3.ino, op->of->by_writer);
	if (op->of->a.lock.reclaim)
		op->req.flags = VOL_F_CLAIM | (op->of->by_writer ? 0u : VOL_F_READ_ONLY);
	set_lock(op);
	serve_submit(op);
}

/* Through a handle of the volume, which tells when the file and its locks were lost. */
static void proc_lock(struct op *op)
{
	if (v3_file(op, &op->c->args.nfs3.getattr.file))
		writers_open_to_lock(op, op->v3.ino, on_opened);
}

static enum nfs4_status judge(const struct compound *co, enum nfs4_status status)
{
	const struct nfs_client *c = client_find(co->n, co->client);
	/* The dead server's session has ended by then. */
	const nsec_t claim_for = MAX(CLAIM_FOR, 2 * co->n->v4.session_for);

	if (status != NFS4_OK || !co->denied)
		return status;
	if (!co->a.lock.reclaim)
		return NFS4_DENIED;
	return c && co->n->env->now(co->n->env) < c->since + claim_for ? NFS4_DELAY : NFS4_STALE;
}

static void locked(struct compound *co, enum nfs4_status status)
{
	struct state *s = state_number(co->n, co->number);

	status = judge(co, status);
	if (status == NFS4_STALE && co->a.lock.reclaim)
		writers_refuse(co->n, &co->call->from, co->ino, 0,
		               co->by_writer ? LOSS_OF_WRITERS : LOSS_OF_ALL);
	if (!s && status == NFS4_OK) { /* closed meanwhile */
		state_unlock(co->n, co->ino, co->owner, false);
		status = NFS4_BAD_STATEID;
	}
	if (status == NFS4_OK) {
		s->seqid++;
		s->era = co->era;
		state_hold(co->n, s);
		co->stateid = co->r.lock.stateid = stateid_of(co->n, s);
	} else if (s && s->seqid == 0) {
		state_end(co->n, s);
	}
	if (status == NFS4_DENIED)
		co->r.lock.denied = co->holder;
	compound_next(co, status);
}

/* The state of the owner, made with its first lock. */
static enum nfs4_status find_owner(struct compound *co, struct state **out)
{
	const struct nfs4_locker *l = &co->a.lock.locker;
	const struct nfs_client *c = client_find(co->n, co->client);
	const enum nfs4_share need = is_write(co->a.lock.type) ? NFS4_SHARE_WRITE : NFS4_SHARE_READ;
	struct state *s, *open;
	enum nfs4_status status = state_find(co, &l->stateid, false, &s);

	if (status == NFS4_OK)
		status = state_is_here(co, s);
	if (status != NFS4_OK)
		return status;
	if (l->first == (s->open != 0))
		return NFS4_BAD_STATEID;
	if (co->a.lock.reclaim && c && !client_may_claim(co->n, c))
		return NFS4_NO_GRACE;
	open = s->open ? state_number(co->n, s->open) : s;
	if (!(open->access & need))
		return NFS4_OPENMODE;
	co->by_writer = (open->access & NFS4_SHARE_WRITE) != 0;
	*out = l->first ? state_get(co, &co->fh, l->owner.owner, s) : s;
	co->by_reader = state_is_good_reader(co->n, open);
	return *out ? NFS4_OK : NFS4_DELAY;
}

void op_lock(struct compound *co)
{
	struct state *s = NULL;
	uint64_t end;
	enum nfs4_status status = range_of(co->a.lock.offset, co->a.lock.length, &end);

	if (status == NFS4_OK)
		status = find_owner(co, &s);
	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->owner = s->use.owner;
	co->pid = s->pid;
	co->ino = s->use.ino;
	co->number = s->number;
	co->step.args.nfs3.getattr.file = co->fh;
	compound_step(co, NFS3_PROC_getattr, proc_lock, locked);
}

/* --- LOCKU --- */

static void proc_unlock(struct op *op)
{
	const union nfs4_args *a = &op->of->a;
	enum nfs4_status status;

	serve_start(op, VOL_SETLK, op->of->ino, serve_answer);
	op->req.lock.owner = op->of->owner;
	op->req.lock.type = F_UNLCK;
	op->req.lock.start = a->locku.offset;
	status = range_of(a->locku.offset, a->locku.length, &op->req.lock.end);
	CHECK(status == NFS4_OK);
	serve_submit(op);
}

static void unlocked(struct compound *co, enum nfs4_status status)
{
	struct state *s = state_number(co->n, co->number);

	if (status == NFS4_OK && s) {
		s->seqid++;
		co->stateid = co->r.locku.stateid = stateid_of(co->n, s);
	}
	compound_next(co, status == NFS4_OK && !s ? NFS4_BAD_STATEID : status);
}

void op_locku(struct compound *co)
{
	struct state *s;
	uint64_t end;
	enum nfs4_status status = range_of(co->a.locku.offset, co->a.locku.length, &end);

	if (status == NFS4_OK)
		status = state_find(co, &co->a.locku.stateid, false, &s);
	if (status == NFS4_OK && !s->open)
		status = NFS4_BAD_STATEID;
	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->owner = s->use.owner;
	co->ino = s->use.ino;
	co->number = s->number;
	compound_step(co, NFS3_PROC_getattr, proc_unlock, unlocked);
}
