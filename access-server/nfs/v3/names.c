/* Procedures on names: LOOKUP, READLINK, REMOVE, RMDIR, RENAME, LINK. A change is durable
 * when it is answered: that takes an FSYNC of the directory. */
#include <errno.h>

#include "access-server/nfs/shared.h"
#include "common/base/iobuf.h"

#define RESENT_WITHIN (300 * (uint64_t)NSEC_SEC) /* a client waits so long for a server that takes over */

static bool is_dots(struct span name)
{
	return name.len <= 2 && memcmp(name.p, "..", name.len) == 0;
}

bool name_is_good(struct op *op, struct span name)
{
	if (is_dots(name))
		serve_answer(op, name.len ? -EEXIST : -EINVAL);
	else if (memchr(name.p, '/', name.len) || memchr(name.p, 0, name.len))
		serve_answer(op, -EINVAL);
	else
		return true;
	return false;
}

/* --- LOOKUP --- */

static void lookup_done(struct op *op, int rc)
{
	struct nfs3_res *res = &op->c->res.nfs3;

	res->lookup.dir_attr = post_attr(op->n, op->v3.ino);
	if (rc == 0) {
		res->lookup.file = v3_handle(op, &op->req.attr);
		/* The catalog has an old size of what others are writing: whoever needs it asks for it. */
		res->lookup.attr = S_ISREG(op->req.attr.mode) ? post_attr(op->n, op->req.attr.ino)
		                                              : post_attr_of(op->n, &op->req.attr);
	}
	serve_answer(op, rc);
}

static void lookup_looked(struct op *op, int rc)
{
	if (rc == 0 && !S_ISDIR(op->v3.attr.mode))
		rc = -ENOTDIR;
	if (rc == 0)
		rc = rights_check(&op->who, &op->v3.dir, RIGHT_EXECUTE);
	if (rc < 0) {
		lookup_done(op, rc);
		return;
	}
	serve_start(op, VOL_LOOKUP, op->v3.ino, lookup_done);
	op->req.name = op->c->args.nfs3.lookup.name;
	if (op->v3.ino == project_root(op->origin->project) && op->origin->project && op->req.name.len == 2 &&
	    memcmp(op->req.name.p, "..", 2) == 0)
		op->req.name.len = 1; /* for this client it is the root */
	serve_submit(op);
}

void proc_lookup(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.lookup.dir, lookup_looked);
}

/* --- READLINK --- */

static void readlink_done(struct op *op, int rc)
{
	struct nfs3_res *res = &op->c->res.nfs3;

	res->readlink.attr = post_attr(op->n, op->v3.ino);
	if (rc == 0) {
		res->readlink.target = (struct span){slice_data(op->req.out), op->req.out.len};
		op->c->keep[0] = op->req.out.buf;
		op->req.out = (struct slice){0};
	}
	serve_answer(op, rc);
}

void proc_readlink(struct op *op)
{
	if (!v3_file(op, &op->c->args.nfs3.readlink.file))
		return;
	serve_start(op, VOL_READLINK, op->v3.ino, readlink_done);
	serve_submit(op);
}

/* --- REMOVE, RMDIR --- */

static void remove_answer(struct op *op, int rc)
{
	op->c->res.nfs3.remove.wcc = wcc(op->n, op->v3.ino);
	serve_answer(op, rc);
}

/* The catalog may not have heard of it yet. */
static void remove_done(struct op *op, int rc)
{
	if (rc == 0 && op->req.attr.state & INODE_ORPHAN)
		writers_deleted(op->n, op->req.attr.ino);
	else if (rc == -ENOENT && op->c->resent)
		rc = 0; /* the server that removed it died before it could say so */
	if (rc < 0) {
		remove_answer(op, rc);
		return;
	}
	serve_note_change(op);
	serve_start(op, VOL_FSYNC, op->v3.ino, remove_answer);
	serve_submit(op);
}

static void remove_now(struct op *op)
{
	const bool dir = op->c->rpc.proc == NFS3_PROC_rmdir;

	serve_start(op, dir ? VOL_RMDIR : VOL_UNLINK, op->v3.ino, remove_done);
	op->req.name = op->c->args.nfs3.remove.name;
	serve_submit(op);
}

static void remove_found(struct op *op, int rc)
{
	if (rc == 0)
		rc = rights_remove(&op->who, &(struct secured){&op->v3.attr, op->v3.dir.acl}, &op->req.attr);
	if (rc < 0)
		remove_done(op, rc);
	else
		remove_now(op);
}

static bool is_sticky_for(const struct op *op, const struct msg_r_inode *dir)
{
	return dir->mode & S_ISVTX && op->who.uid != 0;
}

static void remove_looked(struct op *op, int rc)
{
	if (rc == 0)
		rc = rights_check(&op->who, &op->v3.dir, RIGHT_WRITE | RIGHT_EXECUTE);
	if (rc < 0) {
		remove_done(op, rc);
	} else if (is_sticky_for(op, &op->v3.attr)) {
		serve_start(op, VOL_LOOKUP, op->v3.ino, remove_found);
		op->req.name = op->c->args.nfs3.remove.name;
		serve_submit(op);
	} else {
		remove_now(op);
	}
}

void proc_remove(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.remove.dir, remove_looked);
}

void proc_rmdir(struct op *op)
{
	proc_remove(op); /* the same arguments and results */
}

/* --- RENAME --- */

static void rename_done(struct op *op, int rc);

static void rename_sought(struct op *op, int rc)
{
	const uint64_t now = op->n->env->wall(op->n->env);

	op->c->resent = false;
	rename_done(op, rc == 0 && op->req.attr.ctime + RESENT_WITHIN > now ? 0 : -ENOENT);
}

static void rename_answer(struct op *op, int rc)
{
	op->c->res.nfs3.rename.from_wcc = wcc(op->n, op->v3.ino);
	op->c->res.nfs3.rename.to_wcc = wcc(op->n, op->v3.other);
	serve_answer(op, rc);
}

static void rename_done(struct op *op, int rc)
{
	/* What has come to the new place a moment ago was moved by this call. */
	if (rc == -ENOENT && op->c->resent) {
		serve_start(op, VOL_LOOKUP, op->v3.other, rename_sought);
		op->req.name = op->c->args.nfs3.rename.to_name;
		serve_submit(op);
		return;
	}
	if (rc == 0 && op->req.replaced_state & INODE_ORPHAN)
		writers_deleted(op->n, op->req.replaced_ino);
	if (rc < 0) {
		rename_answer(op, rc);
		return;
	}
	serve_note_change(op);
	serve_start(op, VOL_FSYNC, op->v3.ino, rename_answer);
	serve_submit(op);
}

static void rename_now(struct op *op)
{
	serve_start(op, VOL_RENAME, op->v3.ino, rename_done);
	op->req.name = op->c->args.nfs3.rename.from_name;
	op->req.new_ino = op->v3.other;
	op->req.new_name = op->c->args.nfs3.rename.to_name;
	serve_submit(op);
}

/* What is replaced, if there is something. */
static void rename_target(struct op *op, int rc)
{
	if (rc == 0)
		rc = rights_remove(&op->who, &op->v3.dir, &op->req.attr);
	if (rc < 0 && rc != -ENOENT)
		rename_done(op, rc);
	else
		rename_now(op);
}

static void rename_to(struct op *op, int rc)
{
	if (rc == 0)
		rc = rights_check(&op->who, &op->v3.dir, RIGHT_WRITE | RIGHT_EXECUTE);
	if (rc < 0) {
		rename_done(op, rc);
	} else if (is_sticky_for(op, &op->v3.other_attr)) {
		serve_start(op, VOL_LOOKUP, op->v3.other, rename_target);
		op->req.name = op->c->args.nfs3.rename.to_name;
		serve_submit(op);
	} else {
		rename_now(op);
	}
}

/* A directory that goes elsewhere gets another "..": that is a change of it. */
static void rename_source(struct op *op, int rc)
{
	const struct msg_r_inode *source = &op->req.attr;

	if (rc == 0)
		rc = rights_remove(&op->who, &op->v3.dir, source);
	if (rc == 0 && S_ISDIR(source->mode) && op->v3.other != op->v3.ino)
		rc = rights_check(&op->who, &(struct secured){source, {0}}, RIGHT_WRITE);
	if (rc < 0)
		rename_done(op, rc);
	else
		v3_attrs(op, op->v3.other, &op->v3.other_attr, rename_to);
}

static void rename_from(struct op *op, int rc)
{
	if (rc == 0)
		rc = rights_check(&op->who, &op->v3.dir, RIGHT_WRITE | RIGHT_EXECUTE);
	if (rc < 0) {
		rename_done(op, rc);
	} else if (op->who.uid != 0) {
		serve_start(op, VOL_LOOKUP, op->v3.ino, rename_source);
		op->req.name = op->c->args.nfs3.rename.from_name;
		serve_submit(op);
	} else {
		v3_attrs(op, op->v3.other, &op->v3.other_attr, rename_to);
	}
}

void proc_rename(struct op *op)
{
	if (v3_file(op, &op->c->args.nfs3.rename.from_dir) &&
	    v3_inode(op, &op->c->args.nfs3.rename.to_dir, &op->v3.other) &&
	    name_is_good(op, op->c->args.nfs3.rename.to_name))
		v3_attrs(op, op->v3.ino, &op->v3.attr, rename_from);
}

/* --- LINK --- */

static void link_done(struct op *op, int rc);

static void link_sought(struct op *op, int rc)
{
	op->c->resent = false;
	link_done(op, rc == 0 && op->req.attr.ino == op->v3.other ? 0 : -EEXIST);
}

static void link_answer(struct op *op, int rc)
{
	op->c->res.nfs3.link.attr = post_attr(op->n, op->v3.other);
	op->c->res.nfs3.link.wcc = wcc(op->n, op->v3.ino);
	serve_answer(op, rc);
}

static void link_done(struct op *op, int rc)
{
	if (rc == -EEXIST && op->c->resent) { /* the name may lead there by this very call */
		serve_start(op, VOL_LOOKUP, op->v3.ino, link_sought);
		op->req.name = op->c->args.nfs3.link.name;
		serve_submit(op);
		return;
	}
	if (rc < 0) {
		link_answer(op, rc);
		return;
	}
	serve_note_change(op);
	serve_start(op, VOL_FSYNC, op->v3.ino, link_answer);
	serve_submit(op);
}

static void link_looked(struct op *op, int rc)
{
	if (rc == 0)
		rc = rights_check(&op->who, &op->v3.dir, RIGHT_WRITE | RIGHT_EXECUTE);
	if (rc < 0) {
		link_done(op, rc);
		return;
	}
	serve_start(op, VOL_LINK, op->v3.ino, link_done);
	op->req.name = op->c->args.nfs3.link.name;
	op->req.new_ino = op->v3.other;
	serve_submit(op);
}

void proc_link(struct op *op)
{
	if (v3_file(op, &op->c->args.nfs3.link.dir) &&
	    v3_inode(op, &op->c->args.nfs3.link.file, &op->v3.other) &&
	    name_is_good(op, op->c->args.nfs3.link.name))
		v3_attrs(op, op->v3.ino, &op->v3.attr, link_looked);
}
