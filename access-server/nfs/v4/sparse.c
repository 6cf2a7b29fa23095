/* What 4.2 has for holes: SEEK, ALLOCATE, DEALLOCATE. A change is durable when it is answered, as there is no
 * verifier that could tell the client that it was lost. */
#include "access-server/nfs/v4/compound.h"

#include <errno.h>

static int may(struct op *op, unsigned right)
{
	int rc = v3_still_admitted(op);

	if (rc == 0 && !S_ISREG(op->v3.attr.mode))
		rc = S_ISDIR(op->v3.attr.mode) ? -EISDIR : -EINVAL;
	if (rc == 0 && !op->open.allows && op->who.uid != op->v3.attr.uid)
		rc = rights_check(&op->who, &op->v3.dir, right);
	return rc;
}

/* --- SEEK --- */

/* Nothing of the kind is no error, unless there is no file so far out. The end of the file is a hole. */
static void on_sought(struct op *op, int rc)
{
	__typeof__(op->of->r.seek) *r = &op->of->r.seek;
	const bool none = rc == -ENXIO && op->of->a.seek.offset < op->v3.attr.size;
	const bool hole = rc == 0 && !(op->req.flags & VOL_F_SEEK_DATA);

	r->offset = op->req.seek_off;
	r->eof = none || (hole && r->offset == op->v3.attr.size);
	serve_answer(op, none ? 0 : rc);
}

static void seek_looked(struct op *op, int rc)
{
	if (rc == 0)
		rc = may(op, RIGHT_READ);
	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	serve_start(op, VOL_SEEK, op->v3.ino, on_sought);
	op->req.off = op->of->a.seek.offset;
	op->req.flags = op->of->a.seek.what == 0 ? VOL_F_SEEK_DATA : 0;
	serve_submit(op);
}

static void proc_seek(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.getattr.file, seek_looked);
}

void op_seek(struct compound *co)
{
	enum nfs4_status status = state_allows(co, &co->a.seek.stateid, NFS4_SHARE_READ, &co->opened);

	if (status == NFS4_OK && co->a.seek.what > 1)
		status = NFS4_UNION_NOTSUPP;
	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->step.args.nfs3.getattr.file = co->fh;
	compound_step(co, NFS3_PROC_getattr, proc_seek, compound_next);
}

/* --- ALLOCATE, DEALLOCATE --- */

static void on_changed(struct op *op, int rc)
{
	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	serve_note_change(op);
	writers_wrote(op->n, &op->c->from, op->v3.ino);
	serve_start(op, VOL_FSYNC, op->v3.ino, serve_answer);
	op->req.handle = writers_find(op->n, op->v3.ino);
	op->req.flags = VOL_F_SYNC;
	serve_submit(op);
}

static void change_opened(struct op *op, int rc)
{
	const bool punch = op->of->op == NFS4_OP_deallocate;

	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	serve_start(op, VOL_FALLOCATE, op->v3.ino, on_changed);
	op->req.handle = writers_find(op->n, op->v3.ino);
	op->req.off = op->of->a.allocate.offset; /* the arguments of both are the same */
	op->req.len = op->of->a.allocate.length;
	op->req.flags = (punch ? VOL_F_PUNCH | VOL_F_KEEP_SIZE : 0u) |
	                (rights_kill_suid(&op->who) ? VOL_F_KILL_SUID : 0u);
	serve_submit(op);
}

static void change_looked(struct op *op, int rc)
{
	if (rc == 0)
		rc = may(op, RIGHT_WRITE);
	if (rc < 0)
		serve_answer(op, rc);
	else
		writers_open(op, op->v3.ino, change_opened);
}

static void proc_change(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.getattr.file, change_looked);
}

void op_allocate(struct compound *co)
{
	const struct nfs4_stateid *id = &co->a.allocate.stateid;
	const enum nfs4_status status = state_allows(co, id, NFS4_SHARE_WRITE, &co->opened);

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->step.args.nfs3.getattr.file = co->fh;
	compound_step(co, NFS3_PROC_getattr, proc_change, marker_changed);
}

void op_deallocate(struct compound *co)
{
	op_allocate(co);
}
