/* READDIR and READDIRPLUS. Cookies are the catalog's, so a listing goes on at any server. Attributes come along
 * where they are known without asking a file's holder, and are fetched for a client that cannot do without. */
#include <errno.h>

#include "access-server/nfs/shared.h"
#include "common/base/bytes.h"
#include "common/base/iobuf.h"

#define AROUND_BYTES 136 /* of the result: all but the entries */
#define LIST_BYTES_MAX (64u << 10)
#define ASK_BYTES_MIN 1024 /* one entry fits, whatever its name */

static bool is_plus(const struct op *op)
{
	return op->c->rpc.proc == NFS3_PROC_readdirplus;
}

static void end(struct op *op, bool eof)
{
	struct nfs3_res *res = &op->c->res.nfs3;
	const struct span entries = {op->v3.list->data, (uint32_t)op->v3.entries.len};

	if (!entries.len && !eof) {
		serve_end(op, NFS3_TOOSMALL);
		return;
	}
	if (is_plus(op)) {
		res->readdirplus.attr = post_attr_of(op->n, &op->v3.attr);
		res->readdirplus.entries = entries;
		res->readdirplus.eof = eof;
	} else {
		res->readdir.attr = post_attr_of(op->n, &op->v3.attr);
		res->readdir.entries = entries;
		res->readdir.eof = eof;
	}
	op->c->keep[0] = op->v3.list;
	op->v3.list = NULL;
	serve_end(op, NFS3_OK);
}

/* Without the attributes its generation is not known. All are 0 until the catalog's number of settings
 * rises. */
static void describe(struct op *op, struct nfs3_entry *e, struct msg_r_inode attr)
{
	if (attr.ino || vol_cached_attr(op->n->v, e->fileid, &attr))
		e->attr = post_attr_of(op->n, &attr);
	else
		attr = (struct msg_r_inode){.ino = e->fileid};
	e->fh.known = e->attr.known || !session_settings(op->n->session);
	if (e->fh.known)
		e->fh.fh = v3_handle(op, &attr);
}

/* False: there is no room for it. */
static bool put(struct op *op, const uint8_t *record, uint16_t name_len, const struct vol_dirent_plus *plus)
{
	struct nfs3_entry e = {.fileid = get_u64le(record), .cookie = get_u64le(record + 8),
	                       .name = {record + DIRENT_HEAD_BYTES, name_len}};
	/* For a project's client its directory is the root. */
	const bool above = op->origin->project && op->v3.ino == project_root(op->origin->project) &&
	                   name_len == 2 && memcmp(e.name.p, "..", 2) == 0;

	if (op->of) {
		if (!compound_put_entry(op, &op->v3.entries, e.fileid, e.cookie, e.name, plus))
			return false;
		op->v3.cookie = e.cookie;
		return true;
	}
	if (above)
		e.fileid = op->v3.ino;
	if (plus)
		describe(op, &e, above ? op->v3.attr : plus->attr);
	if (!nfs3_put_entry(&op->v3.entries, &e, plus != NULL))
		return false;
	op->v3.cookie = e.cookie;
	return true;
}

static void ask(struct op *op);

/* The listing goes on with the same entry. One that is gone is left out. */
static void on_fetched(struct op *op, int rc)
{
	if (rc == 0)
		op->v3.found = op->req.attr;
	if (rc == -ESTALE)
		op->v3.cookie = op->v3.cookie_next;
	if (rc == 0 || rc == -ESTALE)
		ask(op);
	else if (op->v3.entries.len > 0)
		end(op, false);
	else
		serve_answer(op, rc);
}

/* True: the listing waits for the attributes of this entry. */
static bool fetches(struct op *op, const uint8_t *record, uint16_t name_len, struct vol_dirent_plus *plus)
{
	const struct span name = {record + DIRENT_HEAD_BYTES, name_len};
	const uint64_t ino = get_u64le(record);

	if (plus->attr.ino || !compound_needs_attrs(op->of, name))
		return false;
	if (op->v3.found.ino == ino) {
		plus->attr = op->v3.found;
		return false;
	}
	op->v3.cookie_next = get_u64le(record + 8);
	serve_start(op, VOL_GETATTR, ino, on_fetched);
	serve_submit(op);
	return true;
}

static void on_records(struct op *op, int rc)
{
	struct cursor in = {slice_data(op->req.out), op->req.out.len, false};
	struct vol_dirent_plus plus = {0};

	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	if (!in.left) {
		end(op, true);
		return;
	}
	while (in.left) {
		const uint8_t *record = cursor_take(&in, DIRENT_HEAD_BYTES);
		uint16_t name_len = get_u16le(record + DIRENT_HEAD_BYTES - 2);

		cursor_take(&in, name_len);
		if (is_plus(op))
			memcpy(&plus, cursor_take(&in, sizeof(plus)), sizeof(plus));
		if (op->of && fetches(op, record, name_len, &plus))
			return;
		if (!put(op, record, name_len, is_plus(op) ? &plus : NULL)) {
			end(op, false);
			return;
		}
	}
	ask(op);
}

static void ask(struct op *op)
{
	serve_start(op, VOL_READDIR, op->v3.ino, on_records);
	op->req.off = op->v3.cookie;
	op->req.len = MAX(op->v3.entries.cap - op->v3.entries.len, (size_t)ASK_BYTES_MIN);
	op->req.flags = is_plus(op) ? VOL_F_PLUS : 0;
	if (op->v3.entries.len == 0) /* the cookie is the client's */
		op->req.flags |= VOL_F_RESUMED;
	serve_submit(op);
}

static void looked(struct op *op, int rc)
{
	const union nfs3_args *a = &op->c->args.nfs3;
	uint32_t count = is_plus(op) ? a->readdirplus.count : a->readdir.count;

	if (rc == 0 && !S_ISDIR(op->v3.attr.mode))
		rc = -ENOTDIR;
	if (rc == 0)
		rc = rights_check(&op->who, &op->v3.dir, RIGHT_READ);
	if (rc < 0 || count <= AROUND_BYTES) {
		serve_end(op, rc < 0 ? status_of(rc) : NFS3_TOOSMALL);
		return;
	}
	op->v3.cookie = is_plus(op) ? a->readdirplus.cookie : a->readdir.cookie;
	count = MIN(count, LIST_BYTES_MAX) - AROUND_BYTES;
	op->v3.list = iobuf_new_reserve(count);
	op->v3.entries = xdr_out(op->v3.list->data, count);
	ask(op);
}

void proc_readdir(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.readdir.dir, looked);
}

void proc_readdirplus(struct op *op)
{
	v3_file_attrs(op, &op->c->args.nfs3.readdirplus.dir, looked);
}
