/* Operations of version 4 on the current file, which those on handles choose. */
#include "access-server/nfs/v4/compound.h"

/* --- handles --- */

static void put(struct compound *co, const struct nfs3_fh *fh)
{
	co->fh = *fh;
	co->stateid = (struct nfs4_stateid){0};
	compound_next(co, NFS4_OK);
}

void op_putrootfh(struct compound *co)
{
	const uint64_t ino = project_root(handle_project(co->n, co->call));
	const struct nfs3_fh root = writers_handle(co->n, &co->call->from, ino);

	put(co, &root);
}

void op_putpubfh(struct compound *co)
{
	op_putrootfh(co);
}

void op_putfh(struct compound *co)
{
	const struct nfs4_fh *from = &co->a.putfh.fh;
	struct nfs3_fh fh = {.len = MIN(from->len, (uint32_t)NFS3_FH_BYTES_MAX)};
	enum nfs3_status status;
	uint32_t era;
	uint64_t ino;

	memcpy(fh.data, from->data, fh.len);
	status = from->len == fh.len ? handle_read(co->n, &fh, &ino, &era) : NFS3_BADHANDLE;
	if (status == NFS3_OK && !project_sees(handle_project(co->n, co->call), ino))
		status = NFS3_STALE;
	if (status == NFS3_OK)
		put(co, &fh);
	else
		compound_next(co, (enum nfs4_status)status);
}

void op_getfh(struct compound *co)
{
	co->r.getfh.fh.len = co->fh.len;
	memcpy(co->r.getfh.fh.data, co->fh.data, co->fh.len);
	compound_next(co, co->fh.len ? NFS4_OK : NFS4_NOFILEHANDLE);
}

void op_savefh(struct compound *co)
{
	co->saved_fh = co->fh;
	co->saved_stateid = co->stateid;
	compound_next(co, co->fh.len ? NFS4_OK : NFS4_NOFILEHANDLE);
}

void op_restorefh(struct compound *co)
{
	if (!co->saved_fh.len) {
		compound_next(co, NFS4_RESTOREFH);
		return;
	}
	co->fh = co->saved_fh;
	co->stateid = co->saved_stateid;
	compound_next(co, NFS4_OK);
}

/* --- ACCESS, READLINK --- */

static void accessed(struct compound *co, enum nfs4_status status)
{
	co->r.access.supported = co->a.access.access & (2 * NFS3_ACCESS_EXECUTE - 1);
	co->r.access.access = co->step.res.nfs3.access.access;
	compound_next(co, status);
}

void op_access(struct compound *co)
{
	co->step.args.nfs3.access = (__typeof__(co->step.args.nfs3.access)){
		.file = co->fh, .access = co->a.access.access};
	STEP(co, access, accessed);
}

static void read_link(struct compound *co, enum nfs4_status status)
{
	co->r.readlink.target = co->step.res.nfs3.readlink.target;
	compound_next(co, status);
}

void op_readlink(struct compound *co)
{
	co->step.args.nfs3.readlink.file = co->fh;
	STEP(co, readlink, read_link);
}

/* --- SETATTR --- */

static void was_set(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK)
		co->r.setattr.set = co->a.setattr.attr.mask;
	marker_changed(co, status);
}

void op_setattr(struct compound *co)
{
	struct nfs3_sattr attr;
	enum nfs4_status status = sattr_read(&co->a.setattr.attr, &attr);

	if (status == NFS4_OK && attr.set_size)
		status = state_allows(co, &co->a.setattr.stateid, NFS4_SHARE_WRITE, &co->opened);
	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->step.args.nfs3.setattr = (__typeof__(co->step.args.nfs3.setattr)){.file = co->fh, .attr = attr};
	STEP(co, setattr, was_set);
}

/* --- data --- */

static void was_read(struct compound *co, enum nfs4_status status)
{
	co->r.read.eof = co->step.res.nfs3.read.eof;
	co->r.read.data = co->step.res.nfs3.read.data;
	compound_next(co, status);
}

void op_read(struct compound *co)
{
	enum nfs4_status status = state_allows(co, &co->a.read.stateid, NFS4_SHARE_READ, &co->opened);

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->step.args.nfs3.read = (__typeof__(co->step.args.nfs3.read)){
		.file = co->fh, .offset = co->a.read.offset, .count = co->a.read.count};
	STEP(co, read, was_read);
}

static void written(struct compound *co, enum nfs4_status status)
{
	const struct nfs3_res *res = &co->step.res.nfs3;

	co->r.write.count = res->write.count;
	co->r.write.committed = res->write.committed;
	co->r.write.verifier = res->write.verifier;
	marker_changed(co, status);
}

void op_write(struct compound *co)
{
	enum nfs4_status status = state_allows(co, &co->a.write.stateid, NFS4_SHARE_WRITE, &co->opened);

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->step.args.nfs3.write = (__typeof__(co->step.args.nfs3.write)){
		.file = co->fh, .offset = co->a.write.offset, .count = co->a.write.data.len,
		.stable = co->a.write.stable, .data = co->a.write.data};
	STEP(co, write, written);
}

static void committed(struct compound *co, enum nfs4_status status)
{
	co->r.commit.verifier = co->step.res.nfs3.commit.verifier;
	compound_next(co, status);
}

void op_commit(struct compound *co)
{
	co->step.args.nfs3.commit = (__typeof__(co->step.args.nfs3.commit)){
		.file = co->fh, .offset = co->a.commit.offset, .count = co->a.commit.count};
	STEP(co, commit, committed);
}
