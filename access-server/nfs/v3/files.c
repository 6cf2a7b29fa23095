/* Procedures on a file: its data, its attributes, and what the whole volume is like. */
#include <errno.h>

#include "access-server/nfs/shared.h"
#include "common/base/iobuf.h"

#define LINK_MAX_TOLD 65000
#define NAME_BYTES 255

/* --- GETATTR, ACCESS --- */

static void getattr_looked(struct op *op, int rc)
{
	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	op->c->res.nfs3.getattr.attr = attr_of(op->n, &op->v3.attr);
	serve_end(op, NFS3_OK);
}

void proc_getattr(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.getattr.file, getattr_looked);
}

static uint32_t access_of(const struct op *op, uint32_t asked)
{
	static const struct {
		uint32_t access;
		unsigned file, dir; /* enum rights; 0: does not apply */
	} row[] = {
		{NFS3_ACCESS_READ, RIGHT_READ, RIGHT_READ},
		{NFS3_ACCESS_LOOKUP, 0, RIGHT_EXECUTE},
		{NFS3_ACCESS_MODIFY, RIGHT_WRITE, RIGHT_WRITE | RIGHT_EXECUTE},
		{NFS3_ACCESS_EXTEND, RIGHT_WRITE, RIGHT_WRITE | RIGHT_EXECUTE},
		{NFS3_ACCESS_DELETE, 0, RIGHT_WRITE | RIGHT_EXECUTE},
		{NFS3_ACCESS_EXECUTE, RIGHT_EXECUTE, 0},
	};
	uint32_t granted = 0;

	for (unsigned i = 0; i < ARRAY_LEN(row); i++) {
		unsigned want = S_ISDIR(op->v3.attr.mode) ? row[i].dir : row[i].file;

		if (asked & row[i].access && want && rights_check(&op->who, &op->v3.dir, want) == 0)
			granted |= row[i].access;
	}
	return granted;
}

static void access_looked(struct op *op, int rc)
{
	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	op->c->res.nfs3.access.attr = post_attr_of(op->n, &op->v3.attr);
	op->c->res.nfs3.access.access = access_of(op, op->c->args.nfs3.access.access);
	serve_end(op, NFS3_OK);
}

void proc_access(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.access.file, access_looked);
}

/* --- SETATTR --- */

static void setattr_end(struct op *op, int rc)
{
	op->c->res.nfs3.setattr.wcc = wcc(op->n, op->v3.ino);
	serve_answer(op, rc);
}

/* The answer waits until the change is durable. */
static void setattr_done(struct op *op, int rc)
{
	if (rc < 0) {
		setattr_end(op, rc);
		return;
	}
	serve_note_change(op);
	serve_start(op, VOL_FSYNC, op->v3.ino, setattr_end);
	op->req.handle = S_ISREG(op->v3.attr.mode) ? writers_find(op->n, op->v3.ino) : 0;
	op->req.flags = VOL_F_SYNC;
	serve_submit(op);
}

static bool guard_holds(const struct op *op)
{
	const struct nfs3_guard *g = &op->c->args.nfs3.setattr.guard;
	const struct nfs3_attr now = attr_of(op->n, &op->v3.attr);

	return !g->check || (g->ctime.sec == now.ctime.sec && g->ctime.nsec == now.ctime.nsec);
}

/* Who has opened a file may cut it, whatever its mode says since. Version 3 knows no open: there its owner
 * may. */
static int setattr_allowed(struct op *op, struct vol_req *want)
{
	unsigned valid = want->valid;

	if (op->open.allows || op->who.uid == op->v3.attr.uid)
		valid &= ~(unsigned)VOL_ATTR_SIZE;
	return rights_change(&op->who, &op->v3.dir, valid, &want->mode, want->uid, want->gid);
}

static void setattr_looked(struct op *op, int rc)
{
	struct vol_req want = {0};

	sattr_fill(&want, &op->c->args.nfs3.setattr.attr);
	if (rc == 0)
		rc = v3_still_admitted(op);
	if (rc == 0)
		rc = setattr_allowed(op, &want);
	if (rc < 0 || !guard_holds(op) || !want.valid) {
		op->c->res.nfs3.setattr.wcc = wcc(op->n, op->v3.ino);
		serve_end(op, rc < 0 ? status_of(rc) : guard_holds(op) ? NFS3_OK : NFS3_NOT_SYNC);
		return;
	}
	serve_start(op, VOL_SETATTR, op->v3.ino, setattr_done);
	want.op = op->req.op;
	want.ino = op->req.ino;
	want.front = op->req.front;
	want.done = op->req.done;
	want.handle = S_ISREG(op->v3.attr.mode) ? writers_find(op->n, op->v3.ino) : 0;
	if ((want.valid & (SETATTR_UID | SETATTR_GID) && !S_ISDIR(op->v3.attr.mode)) ||
	    rights_kill_suid(&op->who))
		want.flags = VOL_F_KILL_SUID;
	op->req = want;
	serve_submit(op);
}

void proc_setattr(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.setattr.file, setattr_looked);
}

/* --- READ --- */

/* The attributes are newer than the data. A read that got nothing was at the end, even if the file has grown
 * since: clients take any other answer for an error. The new size is left out then, or they would fill in zeros
 * up to it. */
static void read_answer(struct op *op, const struct msg_r_inode *a)
{
	const uint64_t end = op->c->args.nfs3.read.offset + op->v3.list_bytes;
	const bool grown = op->v3.list_bytes == 0 && op->c->args.nfs3.read.count > 0 && end < a->size;

	if (!grown)
		op->c->res.nfs3.read.attr = post_attr_of(op->n, a);
	op->c->res.nfs3.read.eof = grown || end >= a->size;
	serve_end(op, NFS3_OK);
}

static void read_sized(struct op *op, int rc)
{
	if (rc < 0)
		serve_answer(op, rc);
	else
		read_answer(op, &op->req.attr);
}

static void read_done(struct op *op, int rc)
{
	struct nfs_call *c = op->c;
	struct msg_r_inode now;

	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	op->v3.list_bytes = op->req.out.len;
	c->res.nfs3.read.count = op->req.out.len;
	c->res.nfs3.read.data = (struct span){slice_data(op->req.out), op->req.out.len};
	c->keep[0] = op->req.out.buf;
	op->req.out = (struct slice){0};
	now = op->req.attr;
	if (op->req.as_of_seq || vol_cached_attr(op->n->v, op->v3.ino, &now)) {
		read_answer(op, &now);
		return;
	}
	serve_start(op, VOL_GETATTR, op->v3.ino, read_sized);
	serve_submit(op);
}

/* The owner may, who has opened it before its mode changed; and to execute a file is to read it. */
static int may_read(struct op *op)
{
	if (op->open.allows || op->who.uid == op->v3.attr.uid ||
	    rights_check(&op->who, &op->v3.dir, RIGHT_EXECUTE) == 0)
		return 0;
	return rights_check(&op->who, &op->v3.dir, RIGHT_READ);
}

static void read_looked(struct op *op, int rc)
{
	const uint64_t since = op->req.seq; /* of the question for its attributes, if there was one */

	if (rc == 0 && !S_ISREG(op->v3.attr.mode))
		rc = S_ISDIR(op->v3.attr.mode) ? -EISDIR : -EINVAL;
	if (rc == 0)
		rc = may_read(op);
	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	serve_start(op, VOL_READ, op->v3.ino, read_done);
	op->req.flags = op->open.writes ? VOL_F_BY_WRITER : 0;
	op->req.since_seq = since;
	op->req.off = op->c->args.nfs3.read.offset;
	op->req.len = MIN(op->c->args.nfs3.read.count, IO_BYTES_MAX);
	serve_submit(op);
}

void proc_read(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.read.file, read_looked);
}

/* --- what the volume is like --- */

static void fsstat_done(struct op *op, int rc)
{
	struct nfs3_res *res = &op->c->res.nfs3;
	const struct msg_r_statfs *s = &op->req.statfs;
	const uint64_t most = s->files_max ? s->files_max : UINT32_MAX;

	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	res->fsstat.attr = post_attr(op->n, op->v3.ino);
	res->fsstat.total_bytes = s->total;
	res->fsstat.free_bytes = s->free + s->no_room;
	res->fsstat.avail_bytes = s->free;
	res->fsstat.total_files = most;
	res->fsstat.free_files = res->fsstat.avail_files = most - MIN(s->files, most);
	serve_end(op, NFS3_OK);
}

void proc_fsstat(struct op *op)
{
	if (!v3_file(op, &op->c->args.nfs3.fsstat.file))
		return;
	serve_start(op, VOL_STATFS, op->v3.ino, fsstat_done);
	serve_submit(op);
}

static void fsinfo_looked(struct op *op, int rc)
{
	struct nfs3_res *res = &op->c->res.nfs3;

	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	res->fsinfo.attr = post_attr_of(op->n, &op->v3.attr);
	res->fsinfo.read_max = res->fsinfo.read_best = IO_BYTES_MAX;
	res->fsinfo.write_max = res->fsinfo.write_best = IO_BYTES_MAX;
	res->fsinfo.read_multiple = res->fsinfo.write_multiple = PAGE_BYTES;
	res->fsinfo.readdir_best = 64 << 10;
	res->fsinfo.file_bytes_max = FILE_BYTES_MAX;
	res->fsinfo.time_delta.nsec = 1;
	res->fsinfo.properties = NFS3_FSF_LINK | NFS3_FSF_SYMLINK | NFS3_FSF_HOMOGENEOUS | NFS3_FSF_CANSETTIME;
	serve_end(op, NFS3_OK);
}

void proc_fsinfo(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.fsinfo.file, fsinfo_looked);
}

static void pathconf_looked(struct op *op, int rc)
{
	struct nfs3_res *res = &op->c->res.nfs3;

	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	res->pathconf.attr = post_attr_of(op->n, &op->v3.attr);
	res->pathconf.link_max = LINK_MAX_TOLD;
	res->pathconf.name_max = NAME_BYTES;
	res->pathconf.no_trunc = res->pathconf.chown_restricted = res->pathconf.case_preserving = true;
	serve_end(op, NFS3_OK);
}

void proc_pathconf(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.pathconf.file, pathconf_looked);
}
