/* Attributes as version 4 has them: GETATTR, VERIFY, NVERIFY, and what SETATTR and OPEN bring. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "access-server/nfs/v4/compound.h"
#include "common/base/hash.h"

#define ID_BYTES 11
#define FH_PERSISTENT 0
#define LAST_41 NFS4_ATTR_fs_charset_cap /* those behind it came with 4.2 */
#define VALUES_AT 64 /* in co->text: the names of owner and group come before */

/* --- what there is --- */

static struct nfs4_bitmap known(const struct compound *co)
{
	struct nfs4_bitmap b = {0};

#define A(name, number, kind) nfs4_add(&b, number);
	NFS4_ATTRS(A)
#undef A
	b.word[NFS4_ATTR_mode_umask / 32] &= ~(1u << NFS4_ATTR_mode_umask % 32);
	if (co->call->args.nfs4.head.minor == 1)
		b.word[LAST_41 / 32] &= (2u << LAST_41 % 32) - 1;
	return b;
}

bool attrs_only_set(const struct nfs4_bitmap *b)
{
	return nfs4_has(b, NFS4_ATTR_time_access_set) || nfs4_has(b, NFS4_ATTR_time_modify_set);
}

/* Of all that changes with the file: clocks of several sites do not put changes in order, but no two have the
 * same time. */
uint64_t change_of(const struct msg_r_inode *a)
{
	const uint64_t of[] = {a->ctime, a->mtime, a->size, a->nlink, a->mode};

	return hash64(of, sizeof(of));
}

struct nfs4_change change_after(const struct nfs *n, const struct nfs3_fh *dir)
{
	struct nfs4_change c = {0};
	struct msg_r_inode a;
	uint32_t era;
	uint64_t ino;

	if (handle_read(n, dir, &ino, &era) == NFS3_OK && vol_cached_attr(n->v, ino, &a))
		c.after = change_of(&a);
	return c;
}

static struct nfs4_time time_of(uint64_t ns)
{
	const int64_t t = (int64_t)ns, second = NSEC_SEC;
	const int64_t rest = (t % second + second) % second;

	return (struct nfs4_time){(t - rest) / second, (uint32_t)rest};
}

static struct span id_text(uint32_t id, uint8_t *text)
{
	return (struct span){text, (uint32_t)snprintf((char *)text, ID_BYTES, "%" PRIu32, id)};
}

static void fill_constants(const struct compound *co, struct nfs4_attrs *out)
{
	out->supported = known(co);
	out->fh_expire_type = FH_PERSISTENT;
	out->link_support = out->symlink_support = out->unique_handles = out->cansettime = true;
	out->case_preserving = out->chown_restricted = out->homogeneous = out->no_trunc = true;
	out->fsid = (struct nfs4_pair){co->n->config.cluster, 0};
	out->lease_time = LEASE_SEC;
	out->maxfilesize = FILE_BYTES_MAX;
	out->maxlink = 65000;
	out->maxname = 255;
	out->maxread = out->maxwrite = IO_BYTES_MAX;
	out->time_delta.nsec = 1;
	nfs4_add(&out->suppattr_exclcreat, NFS4_ATTR_mode); /* Linux sends the mode only if it is in here */
	out->fs_charset_cap = 0;
	out->clone_blksize = 0;
	out->change_attr_type = 4; /* no order */
}

/* With co->statfs, and names in co->text. */
void attrs_fill(struct compound *co, const struct msg_r_inode *a, const struct nfs3_fh *fh,
                struct nfs4_attrs *out)
{
	const struct nfs3_attr three = attr_of(co->n, a);

	*out = (struct nfs4_attrs){.mask = known(co)};
	fill_constants(co, out);
	out->type = three.type;
	out->change = change_of(a);
	out->size = a->size;
	out->filehandle.len = fh->len;
	memcpy(out->filehandle.data, fh->data, fh->len);
	out->fileid = out->mounted_on_fileid = a->ino;
	out->files_total = co->statfs.files_max ? co->statfs.files_max : UINT32_MAX;
	out->files_free = out->files_avail = out->files_total - MIN(co->statfs.files, out->files_total);
	out->space_total = co->statfs.total;
	out->space_free = co->statfs.free + co->statfs.no_room;
	out->space_avail = co->statfs.free;
	out->mode = three.mode;
	out->numlinks = a->nlink;
	out->owner = id_text(a->uid, co->text);
	out->owner_group = id_text(a->gid, co->text + VALUES_AT / 2);
	out->rawdev = (struct nfs4_pair){three.rdev_major, three.rdev_minor};
	out->space_used = three.used;
	out->time_access = time_of(a->atime);
	out->time_modify = time_of(a->mtime);
	out->time_metadata = time_of(a->ctime);
}

/* --- GETATTR --- */

static const struct nfs4_bitmap *wanted(const struct compound *co)
{
	return co->op == NFS4_OP_getattr ? &co->a.getattr.mask : &co->a.verify.attr.mask;
}

static void on_statfs(struct op *op, int rc)
{
	if (rc == 0)
		op->of->statfs = op->req.statfs;
	serve_answer(op, rc);
}

static void looked(struct op *op, int rc)
{
	const struct nfs4_bitmap *want = wanted(op->of);
	static const uint8_t of_volume[] = {NFS4_ATTR_files_avail, NFS4_ATTR_files_free, NFS4_ATTR_files_total,
	                                    NFS4_ATTR_space_avail, NFS4_ATTR_space_free, NFS4_ATTR_space_total};
	bool ask = false;

	op->of->attr = op->v3.attr;
	for (unsigned i = 0; i < ARRAY_LEN(of_volume); i++)
		ask = ask || nfs4_has(want, of_volume[i]);
	if (rc < 0 || !ask) {
		serve_answer(op, rc);
		return;
	}
	serve_start(op, VOL_STATFS, op->v3.ino, on_statfs);
	serve_submit(op);
}

static void proc_look(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.getattr.file, looked);
}

static struct nfs4_fattr encode(struct compound *co)
{
	struct xdr_out x = xdr_out(co->text + VALUES_AT, sizeof(co->text) - VALUES_AT);
	struct nfs4_attrs attrs;
	struct nfs4_fattr out;

	attrs_fill(co, &co->attr, &co->fh, &attrs);
	nfs4_put_attrs(&x, &attrs, wanted(co), &out);
	CHECK(!x.bad);
	return out;
}

static void look(struct compound *co, void (*then)(struct compound *co, enum nfs4_status status))
{
	if (attrs_only_set(wanted(co))) {
		compound_next(co, NFS4_INVAL);
		return;
	}
	co->step.args.nfs3.getattr.file = co->fh;
	compound_step(co, NFS3_PROC_getattr, proc_look, then);
}

static bool close_follows(const struct compound *co)
{
	struct xdr_in next = co->in;

	return co->ops_left > 0 && xdr_get_u32(&next) == NFS4_OP_close;
}

/* Linux asks for attributes before it closes a file. After ACCESS it sends the CLOSE alone; after any other
 * error it forgets the open, which would stay here for ever. */
static void got(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK)
		co->r.getattr.attr = encode(co);
	else if ((status == NFS4_STALE || status == NFS4_IO) && close_follows(co))
		status = NFS4_ACCESS;
	compound_next(co, status);
}

void op_getattr(struct compound *co)
{
	look(co, got);
}

/* --- VERIFY, NVERIFY --- */

static void compared(struct compound *co, enum nfs4_status status)
{
	const struct nfs4_fattr *want = &co->a.verify.attr;
	struct nfs4_fattr now;
	bool same;

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	now = encode(co);
	if (memcmp(&now.mask, &want->mask, sizeof(now.mask)) != 0) {
		compound_next(co, NFS4_ATTRNOTSUPP);
		return;
	}
	same = now.values.len == want->values.len && memcmp(now.values.p, want->values.p, now.values.len) == 0;
	if (co->op == NFS4_OP_verify)
		compound_next(co, same ? NFS4_OK : NFS4_NOT_SAME);
	else
		compound_next(co, same ? NFS4_SAME : NFS4_OK);
}

void op_verify(struct compound *co)
{
	look(co, compared);
}

void op_nverify(struct compound *co)
{
	look(co, compared);
}

/* --- what a client sets --- */

/* Owners are numbers, as Linux sends them with AUTH_SYS; some add "@" and a domain. */
static bool read_id(struct span s, uint32_t *id)
{
	uint64_t v = 0;
	uint32_t at = 0;

	for (; at < s.len && s.p[at] >= '0' && s.p[at] <= '9' && v <= UINT32_MAX; at++)
		v = 10 * v + (s.p[at] - '0');
	*id = (uint32_t)v;
	return at > 0 && v <= UINT32_MAX && (at == s.len || s.p[at] == '@');
}

/* Returns the seconds. A time before 1677 or after 2262 becomes the nearest one, as on a mount. */
static int64_t set_time(const struct nfs4_set_time *t, enum nfs3_set_time *how, struct nfs3_time *to)
{
	const int64_t most = INT64_MAX / NSEC_SEC - 1;

	*how = t->client ? NFS3_TIME_CLIENT : NFS3_TIME_SERVER;
	to->nsec = t->time.nsec;
	return t->time.sec < -most ? -most : MIN(t->time.sec, most);
}

enum nfs4_status sattr_read(const struct nfs4_fattr *f, struct nfs3_sattr *out)
{
	struct nfs4_bitmap rest = f->mask;
	struct nfs4_attrs a;
	enum nfs4_status status = nfs4_get_attrs(f, &a);
	static const uint8_t settable[] = {NFS4_ATTR_size, NFS4_ATTR_mode, NFS4_ATTR_owner,
	                                   NFS4_ATTR_owner_group, NFS4_ATTR_time_access_set,
	                                   NFS4_ATTR_time_modify_set};

	*out = (struct nfs3_sattr){0};
	if (status != NFS4_OK)
		return status;
	for (unsigned i = 0; i < ARRAY_LEN(settable); i++)
		rest.word[settable[i] / 32] &= ~(1u << settable[i] % 32);
	if (nfs4_has(&rest, NFS4_ATTR_mode_umask))
		return NFS4_ATTRNOTSUPP;
	if (rest.word[0] | rest.word[1] | rest.word[2])
		return NFS4_INVAL;
	out->set_size = nfs4_has(&f->mask, NFS4_ATTR_size);
	out->size = a.size;
	out->set_mode = nfs4_has(&f->mask, NFS4_ATTR_mode);
	out->mode = a.mode;
	out->set_uid = nfs4_has(&f->mask, NFS4_ATTR_owner);
	out->set_gid = nfs4_has(&f->mask, NFS4_ATTR_owner_group);
	if (out->set_uid && !read_id(a.owner, &out->uid))
		return NFS4_BADOWNER;
	if (out->set_gid && !read_id(a.owner_group, &out->gid))
		return NFS4_BADOWNER;
	if (nfs4_has(&f->mask, NFS4_ATTR_time_access_set))
		out->atime_sec = set_time(&a.time_access_set, &out->set_atime, &out->atime);
	if (nfs4_has(&f->mask, NFS4_ATTR_time_modify_set))
		out->mtime_sec = set_time(&a.time_modify_set, &out->set_mtime, &out->mtime);
	return NFS4_OK;
}
