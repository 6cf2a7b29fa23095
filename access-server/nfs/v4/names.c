/* Operations of version 4 on names in the current directory. */
#include "access-server/nfs/v4/compound.h"

#include "common/base/iobuf.h"

/* --- LOOKUP --- */

static void found(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK)
		co->fh = co->step.res.nfs3.lookup.file;
	compound_next(co, status);
}

static bool is_dots(struct span name)
{
	return name.len > 0 && name.len <= 2 && memcmp(name.p, "..", name.len) == 0;
}

static enum nfs4_status judge_name(struct span name)
{
	if (name.len == 0)
		return NFS4_INVAL;
	if (memchr(name.p, '/', name.len) || memchr(name.p, 0, name.len))
		return NFS4_BADCHAR;
	return is_dots(name) ? NFS4_BADNAME : NFS4_OK;
}

static void look_up(struct compound *co, struct span name,
                    void (*then)(struct compound *co, enum nfs4_status status))
{
	co->step.args.nfs3.lookup = (__typeof__(co->step.args.nfs3.lookup)){.dir = co->fh, .name = name};
	STEP(co, lookup, then);
}

void op_lookup(struct compound *co)
{
	const enum nfs4_status status = judge_name(co->a.lookup.name);

	if (status == NFS4_OK)
		look_up(co, co->a.lookup.name, found);
	else
		compound_next(co, status);
}

void op_lookupp(struct compound *co)
{
	const struct nfs3_fh root = handle_make(co->n, project_root(handle_project(co->n, co->call)), 0);

	if (co->fh.len == root.len && memcmp(co->fh.data, root.data, root.len) == 0)
		compound_next(co, NFS4_NOENT);
	else
		look_up(co, (struct span){(const uint8_t *)"..", 2}, found);
}

/* --- SECINFO: what a client logs in with --- */

static void tell_flavors(struct compound *co, enum nfs4_status status)
{
	co->r.secinfo.flavors = (struct nfs4_flavors){1, {RPC_AUTH_SYS}};
	if (status == NFS4_OK)
		co->fh.len = 0; /* RFC 8881, 2.6.3.1.1.8 */
	compound_next(co, status);
}

void op_secinfo(struct compound *co)
{
	look_up(co, co->a.secinfo.name, tell_flavors);
}

void op_secinfo_no_name(struct compound *co)
{
	tell_flavors(co, co->fh.len ? NFS4_OK : NFS4_NOFILEHANDLE);
}

/* --- CREATE --- */

static void made(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK) {
		co->r.create.change = change_after(co->n, &co->fh);
		co->r.create.set = co->a.create.attr.mask;
		co->fh = co->step.res.nfs3.create.file.fh;
	}
	compound_next(co, status);
}

void op_create(struct compound *co)
{
	const struct nfs4_node *node = &co->a.create.node;
	const struct span name = co->a.create.name;
	union nfs3_args *a = &co->step.args.nfs3;
	struct nfs3_sattr attr;
	enum nfs4_status status = judge_name(name);

	if (status == NFS4_OK)
		status = sattr_read(&co->a.create.attr, &attr);
	if (status != NFS4_OK) {
		compound_next(co, status);
	} else if (node->type == NFS3_DIR) {
		a->mkdir = (__typeof__(a->mkdir)){.dir = co->fh, .name = name, .attr = attr};
		STEP(co, mkdir, made);
	} else if (node->type == NFS3_LNK) {
		a->symlink = (__typeof__(a->symlink)){
			.dir = co->fh, .name = name, .attr = attr, .target = node->target};
		STEP(co, symlink, made);
	} else {
		a->mknod = (__typeof__(a->mknod)){
			.dir = co->fh, .name = name, .node = {node->type, attr, node->major, node->minor}};
		STEP(co, mknod, made);
	}
}

/* --- REMOVE, RENAME, LINK --- */

static void removed(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_ISDIR && !co->again) {
		co->again = true;
		STEP(co, rmdir, removed);
		return;
	}
	if (status == NFS4_OK)
		co->r.remove.change = change_after(co->n, &co->fh);
	compound_next(co, status);
}

void op_remove(struct compound *co)
{
	const enum nfs4_status status = judge_name(co->a.remove.name);

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->step.args.nfs3.remove = (__typeof__(co->step.args.nfs3.remove)){
		.dir = co->fh, .name = co->a.remove.name};
	STEP(co, remove, removed);
}

static void renamed(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK) {
		co->r.rename.from_change = change_after(co->n, &co->saved_fh);
		co->r.rename.to_change = change_after(co->n, &co->fh);
	}
	compound_next(co, status);
}

void op_rename(struct compound *co)
{
	enum nfs4_status status = judge_name(co->a.rename.from_name);

	if (status == NFS4_OK)
		status = judge_name(co->a.rename.to_name);
	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->step.args.nfs3.rename = (__typeof__(co->step.args.nfs3.rename)){
		.from_dir = co->saved_fh, .from_name = co->a.rename.from_name,
		.to_dir = co->fh, .to_name = co->a.rename.to_name};
	STEP(co, rename, renamed);
}

static void linked(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK)
		co->r.link.change = change_after(co->n, &co->fh);
	compound_next(co, status);
}

void op_link(struct compound *co)
{
	const enum nfs4_status status = judge_name(co->a.link.name);

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->step.args.nfs3.link = (__typeof__(co->step.args.nfs3.link)){
		.file = co->saved_fh, .dir = co->fh, .name = co->a.link.name};
	STEP(co, link, linked);
}

/* --- READDIR --- */

/* Those of the attributes asked for that need no look at the inode. */
static struct nfs4_bitmap without_inode(const struct compound *co)
{
	struct nfs4_bitmap b = {0};

	nfs4_add(&b, NFS4_ATTR_rdattr_error);
	nfs4_add(&b, NFS4_ATTR_mounted_on_fileid);
	for (unsigned i = 0; i < NFS4_BITMAP_WORDS; i++)
		b.word[i] &= co->a.readdir.mask.word[i];
	return b;
}

static bool needs_inode(const struct compound *co)
{
	const struct nfs4_bitmap b = without_inode(co);

	return memcmp(&b, &co->a.readdir.mask, sizeof(b)) != 0;
}

bool compound_needs_attrs(const struct compound *co, struct span name)
{
	return !is_dots(name) && needs_inode(co) && !nfs4_has(&co->a.readdir.mask, NFS4_ATTR_rdattr_error);
}

/* Where attributes are not known without asking a file's holder, the client asks for them when it wants
 * them. */
bool compound_put_entry(struct op *op, struct xdr_out *list, uint64_t ino, uint64_t cookie, struct span name,
                        const struct vol_dirent_plus *plus)
{
	struct compound *co = op->of;
	struct xdr_out values = xdr_out(co->text + sizeof(co->text) / 2, sizeof(co->text) / 2);
	struct nfs4_bitmap want = co->a.readdir.mask;
	struct nfs4_entry e = {.cookie = cookie, .name = name};
	struct nfs4_attrs attrs;
	struct msg_r_inode a = plus->attr;
	struct nfs3_fh fh;

	if (is_dots(name))
		return true;
	fh = writers_handle(op->n, &op->c->from, ino);
	if (!a.ino && !vol_cached_attr(op->n->v, ino, &a)) {
		a = (struct msg_r_inode){.ino = ino};
		want = without_inode(co);
	}
	attrs_fill(co, &a, &fh, &attrs);
	attrs.rdattr_error = a.mode || !needs_inode(co) ? NFS4_OK : NFS4_DELAY;
	nfs4_put_attrs(&values, &attrs, &want, &e.attr);
	CHECK(!values.bad);
	return nfs4_put_entry(list, &e);
}

static void listed(struct compound *co, enum nfs4_status status)
{
	co->r.readdir.entries = co->step.res.nfs3.readdirplus.entries;
	co->r.readdir.eof = co->step.res.nfs3.readdirplus.eof;
	compound_next(co, status);
}

void op_readdir(struct compound *co)
{
	const __typeof__(co->a.readdir) *a = &co->a.readdir;

	if (attrs_only_set(&a->mask)) {
		compound_next(co, NFS4_INVAL);
		return;
	}
	co->step.args.nfs3.readdirplus = (__typeof__(co->step.args.nfs3.readdirplus)){
		.dir = co->fh, .cookie = a->cookie, .dir_count = a->dir_count, .count = a->count};
	STEP(co, readdirplus, listed);
}
