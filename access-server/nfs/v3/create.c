/* CREATE, MKDIR, SYMLINK, MKNOD. The answer waits until the new name is in the catalog and what was set is
 * durable.
 *
 *   look at the directory -> is the name there? -> make it -> SETATTR, if more than the mode is asked for
 *   -> FSYNC of the directory -> answer
 *
 * An exclusive CREATE that is repeated, perhaps at another server, must find out that the file is its own. So
 * its verifier is in the file's times before the file gets its name: it is made without one, and linked. The
 * client then sets the times, and with version 3 the mode. */
#include <errno.h>

#include "access-server/nfs/shared.h"

static const struct nfs3_sattr *attr_asked(const struct op *op)
{
	const union nfs3_args *a = &op->c->args.nfs3;

	switch (op->c->rpc.proc) {
	case NFS3_PROC_mkdir: return &a->mkdir.attr;
	case NFS3_PROC_symlink: return &a->symlink.attr;
	case NFS3_PROC_mknod: return &a->mknod.node.attr;
	default: return &a->create.how.attr;
	}
}

static uint32_t mode_asked(const struct op *op)
{
	const struct nfs3_sattr *s = attr_asked(op);

	return s->set_mode ? s->mode & 07777 : 0;
}

/* --- the answer --- */

static void made(struct op *op, int rc)
{
	struct nfs3_res *res = &op->c->res.nfs3;

	res->create.wcc = wcc(op->n, op->v3.ino);
	if (rc == 0) {
		res->create.file.known = true;
		res->create.file.fh = v3_handle(op, &op->v3.found);
		res->create.attr = post_attr(op->n, op->v3.found.ino);
	}
	serve_answer(op, rc);
}

static void sync_dir(struct op *op)
{
	serve_start(op, VOL_FSYNC, op->v3.ino, made);
	serve_submit(op);
}

static void on_file_synced(struct op *op, int rc)
{
	if (rc < 0)
		made(op, rc);
	else
		sync_dir(op);
}

static void on_set(struct op *op, int rc)
{
	if (rc < 0) {
		on_file_synced(op, rc);
		return;
	}
	serve_start(op, VOL_FSYNC, op->v3.found.ino, on_file_synced);
	op->req.flags = VOL_F_SYNC;
	serve_submit(op);
}

/* What creating does not set. Who may not have what he asks for gets the file without it, as from Linux. */
static void set_rest(struct op *op)
{
	struct vol_req want = {0};
	const struct secured s = {&op->v3.found, {0}};
	uint32_t mode = 0;

	sattr_fill(&want, attr_asked(op));
	want.valid &= ~(unsigned)SETATTR_MODE;
	if (want.valid & SETATTR_UID && want.uid == op->v3.found.uid)
		want.valid &= ~(unsigned)SETATTR_UID;
	if (want.valid & SETATTR_GID && want.gid == op->v3.found.gid)
		want.valid &= ~(unsigned)SETATTR_GID;
	if (want.valid & VOL_ATTR_SIZE && (want.size == 0 || !S_ISREG(op->v3.found.mode)))
		want.valid &= ~(unsigned)VOL_ATTR_SIZE;
	if (rights_change(&op->who, &s, want.valid & ~(unsigned)VOL_ATTR_SIZE, &mode, want.uid, want.gid) < 0)
		want.valid &= ~(unsigned)(SETATTR_UID | SETATTR_GID);
	if (!want.valid || S_ISLNK(op->v3.found.mode)) {
		sync_dir(op);
		return;
	}
	serve_start(op, VOL_SETATTR, op->v3.found.ino, on_set);
	op->req.valid = want.valid;
	op->req.uid = want.uid;
	op->req.gid = want.gid;
	op->req.size = want.size;
	op->req.atime = want.atime;
	op->req.mtime = want.mtime;
	serve_submit(op);
}

/* --- files that are there --- */

static void on_cut(struct op *op, int rc)
{
	if (rc < 0) {
		made(op, rc);
		return;
	}
	serve_start(op, VOL_FSYNC, op->v3.found.ino, made);
	op->req.flags = VOL_F_SYNC;
	serve_submit(op);
}

/* UNCHECKED: the file stays as it is, but for its size. */
static void take_unchecked(struct op *op, int rc)
{
	const struct nfs3_sattr *s = attr_asked(op);

	if (rc == 0 && s->set_size && S_ISREG(op->v3.found.mode))
		rc = op->who.uid == op->v3.found.uid ? 0 : rights_check(&op->who, &op->v3.dir, RIGHT_WRITE);
	if (rc < 0 || !s->set_size || !S_ISREG(op->v3.found.mode)) {
		made(op, rc);
		return;
	}
	serve_start(op, VOL_SETATTR, op->v3.found.ino, on_cut);
	op->req.valid = VOL_ATTR_SIZE;
	op->req.size = s->size;
	op->req.flags = rights_kill_suid(&op->who) ? VOL_F_KILL_SUID : 0;
	serve_submit(op);
}

/* The same link is there: made by this call, perhaps, at a server that died before it could say so. */
static void on_target(struct op *op, int rc)
{
	const struct span want = op->c->args.nfs3.symlink.target;

	if (rc == 0 && (op->req.out.len != want.len || memcmp(slice_data(op->req.out), want.p, want.len) != 0))
		rc = -EEXIST;
	made(op, rc);
}

static void on_found(struct op *op)
{
	const struct nfs3_how *how = &op->c->args.nfs3.create.how;
	bool same = op->v3.found.atime == VERIFIER_ATIME(how->verifier) &&
	            op->v3.found.mtime == VERIFIER_MTIME(how->verifier);

	if (op->c->rpc.proc == NFS3_PROC_symlink && op->c->resent && S_ISLNK(op->v3.found.mode)) {
		serve_start(op, VOL_READLINK, op->v3.found.ino, on_target);
		serve_submit(op);
	} else if (op->c->rpc.proc != NFS3_PROC_create || how->mode == NFS3_GUARDED) {
		made(op, -EEXIST);
	} else if (how->mode == NFS3_EXCLUSIVE) {
		made(op, same ? 0 : -EEXIST);
	} else {
		v3_attrs(op, op->v3.found.ino, &op->v3.found, take_unchecked);
	}
}

/* --- new ones --- */

static void look_for(struct op *op);

static void on_made(struct op *op, int rc)
{
	if (rc == -EEXIST && !op->v3.again) { /* somebody was faster */
		op->v3.again = true;
		look_for(op);
		return;
	}
	if (rc < 0) {
		made(op, rc);
		return;
	}
	serve_note_change(op);
	op->v3.found = op->req.attr;
	if (op->req.out_handle)
		writers_adopt(op->n, &op->c->from, op->v3.found.ino, op->req.out_handle);
	set_rest(op);
}

static void make(struct op *op)
{
	const union nfs3_args *a = &op->c->args.nfs3;
	uint32_t mode = mode_asked(op);
	static const uint32_t types[] = {[NFS3_BLK] = S_IFBLK, [NFS3_CHR] = S_IFCHR, [NFS3_SOCK] = S_IFSOCK,
	                                 [NFS3_FIFO] = S_IFIFO};

	serve_start(op, VOL_CREATE, op->v3.ino, on_made);
	if (op->c->rpc.proc == NFS3_PROC_mkdir) {
		mode |= S_IFDIR;
	} else if (op->c->rpc.proc == NFS3_PROC_symlink) {
		mode = S_IFLNK | 0777;
		op->req.value = a->symlink.target;
	} else if (op->c->rpc.proc == NFS3_PROC_mknod) {
		mode |= types[a->mknod.node.type];
		op->req.rdev = device_of(a->mknod.node.major, a->mknod.node.minor);
	} else {
		mode |= S_IFREG;
	}
	op->req.name = a->create.name;
	op->req.mode = rights_new_mode(&op->who, &op->v3.attr, mode);
	op->req.uid = op->who.uid;
	op->req.gid = op->who.gid;
	op->req.flags = VOL_F_EXCL;
	serve_submit(op);
}

/* --- EXCLUSIVE --- */

static void on_linked(struct op *op, int rc)
{
	if (rc == -EEXIST && !op->v3.again) {
		op->v3.again = true;
		look_for(op);
		return;
	}
	serve_note_change(op);
	made(op, rc);
}

static void on_marked_durable(struct op *op, int rc)
{
	if (rc < 0) {
		made(op, rc);
		return;
	}
	serve_start(op, VOL_LINK, op->v3.ino, on_linked);
	op->req.name = op->c->args.nfs3.create.name;
	op->req.new_ino = op->v3.found.ino;
	serve_submit(op);
}

static void on_marked(struct op *op, int rc)
{
	if (rc < 0) {
		made(op, rc);
		return;
	}
	serve_start(op, VOL_FSYNC, op->v3.found.ino, on_marked_durable);
	op->req.flags = VOL_F_SYNC;
	serve_submit(op);
}

static void on_nameless(struct op *op, int rc)
{
	const uint64_t verifier = op->c->args.nfs3.create.how.verifier;

	if (rc < 0) {
		made(op, rc);
		return;
	}
	op->v3.found = op->req.attr;
	writers_adopt(op->n, &op->c->from, op->v3.found.ino, op->req.out_handle);
	serve_start(op, VOL_SETATTR, op->v3.found.ino, on_marked);
	op->req.valid = SETATTR_ATIME | SETATTR_MTIME;
	op->req.atime = VERIFIER_ATIME(verifier);
	op->req.mtime = VERIFIER_MTIME(verifier);
	serve_submit(op);
}

static void make_exclusive(struct op *op)
{
	serve_start(op, VOL_CREATE, op->v3.ino, on_nameless);
	op->req.mode = rights_new_mode(&op->who, &op->v3.attr, S_IFREG | mode_asked(op));
	op->req.uid = op->who.uid;
	op->req.gid = op->who.gid;
	serve_submit(op);
}

/* --- the way there --- */

static void on_looked_for(struct op *op, int rc)
{
	if (rc == 0) {
		op->v3.found = op->req.attr;
		on_found(op);
		return;
	}
	if (rc == -ENOENT)
		rc = rights_check(&op->who, &(struct secured){&op->v3.attr, op->v3.dir.acl},
		                  RIGHT_WRITE | RIGHT_EXECUTE);
	if (rc < 0)
		made(op, rc);
	else if (op->c->rpc.proc == NFS3_PROC_create && op->c->args.nfs3.create.how.mode == NFS3_EXCLUSIVE)
		make_exclusive(op);
	else
		make(op);
}

static void look_for(struct op *op)
{
	serve_start(op, VOL_LOOKUP, op->v3.ino, on_looked_for);
	op->req.name = op->c->args.nfs3.create.name;
	serve_submit(op);
}

static void dir_looked(struct op *op, int rc)
{
	if (rc == 0 && !S_ISDIR(op->v3.attr.mode))
		rc = -ENOTDIR;
	if (rc == 0)
		rc = rights_check(&op->who, &op->v3.dir, RIGHT_EXECUTE);
	if (rc < 0)
		made(op, rc);
	else
		look_for(op);
}

/* The arguments of all four begin with directory and name, and they have the same results. */
void proc_create(struct op *op)
{
	if (v3_file(op, &op->c->args.nfs3.create.dir) &&
	    name_is_good(op, op->c->args.nfs3.create.name))
		v3_attrs(op, op->v3.ino, &op->v3.attr, dir_looked);
}

void proc_mkdir(struct op *op)
{
	proc_create(op);
}

void proc_symlink(struct op *op)
{
	proc_create(op);
}

void proc_mknod(struct op *op)
{
	const uint32_t type = op->c->args.nfs3.mknod.node.type;
	const bool device = type == NFS3_BLK || type == NFS3_CHR;

	if (!device && type != NFS3_SOCK && type != NFS3_FIFO)
		serve_end(op, NFS3_BADTYPE);
	else if (device && op->who.uid != 0) /* as mknod(2) */
		serve_end(op, NFS3_PERM);
	else
		proc_create(op);
}
