/* The start of most procedures: from a file handle to an inode that the client may use, and on to the
 * attributes and the ACL that decide its permissions. */
#include "access-server/nfs/shared.h"

#include <errno.h>

#define ACL_NAME "system.posix_acl_access"

static void on_acl(struct op *op, int rc)
{
	if (rc == 0) {
		op->v3.acl = iobuf_get(op->req.out.buf);
		op->v3.dir.acl = (struct span){slice_data(op->req.out), op->req.out.len};
	}
	op->v3.looked(op, rc == -ENODATA ? 0 : rc);
}

static void look_acl(struct op *op)
{
	op->v3.dir = (struct secured){op->v3.look_attr, {0}};
	if (op->v3.look_attr->state & INODE_ORPHAN) {
		writers_deleted(op->n, op->v3.look_attr->ino);
		op->v3.looked(op, -ESTALE);
	} else if (serve_is_stale(op, op->v3.look_attr)) {
		op->v3.looked(op, -ESTALE);
	} else if (op->who.uid == 0 || !(op->v3.look_attr->state & INODE_ACL)) {
		op->v3.looked(op, 0);
	} else {
		serve_start(op, VOL_GETXATTR, op->v3.look_attr->ino, on_acl);
		op->req.name = (struct span){(const uint8_t *)ACL_NAME, strlen(ACL_NAME)};
		serve_submit(op);
	}
}

static void on_attr(struct op *op, int rc)
{
	if (rc < 0) {
		op->v3.looked(op, rc);
		return;
	}
	*op->v3.look_attr = op->req.attr;
	look_acl(op);
}

void v3_attrs(struct op *op, uint64_t ino, struct msg_r_inode *attr, void (*looked)(struct op *op, int rc))
{
	iobuf_put(op->v3.acl);
	op->v3.acl = NULL;
	op->v3.looked = looked;
	op->v3.look_attr = attr;
	if (vol_cached_attr(op->n->v, ino, attr)) {
		look_acl(op);
		return;
	}
	serve_start(op, VOL_GETATTR, ino, on_attr);
	serve_submit(op);
}

bool v3_inode(struct op *op, const struct nfs3_fh *fh, uint64_t *ino)
{
	uint32_t era;
	enum nfs3_status status = handle_read(op->n, fh, ino, &era);

	if (status == NFS3_OK && !project_sees(handle_project(op->n, op->origin), *ino))
		status = NFS3_STALE;
	if (status == NFS3_OK && !writers_admit(op->n, &op->c->from, *ino, era))
		status = op->of ? compound_refusal(op->of, *ino, era) : NFS3_STALE;
	if (status != NFS3_OK) {
		serve_end(op, status);
		return false;
	}
	op->v3.era = era;
	serve_stale_from(op, *ino, op->of ? op->open.stale_from : handle_generation(fh) + 1u);
	return true;
}

struct nfs3_fh v3_handle(struct op *op, const struct msg_r_inode *attr)
{
	const struct nfs3_fh fh = writers_handle(op->n, &op->c->from, attr->ino);

	return op->of || !attr->generation ? fh : handle_with_generation(fh, attr->generation);
}

bool v3_file(struct op *op, const struct nfs3_fh *fh)
{
	return v3_inode(op, fh, &op->v3.ino);
}

void v3_file_attrs(struct op *op, const struct nfs3_fh *fh, void (*then)(struct op *op, int rc))
{
	if (v3_file(op, fh))
		v3_attrs(op, op->v3.ino, &op->v3.attr, then);
}

int v3_still_admitted(struct op *op)
{
	return op->open.good_reader || writers_admit(op->n, &op->c->from, op->v3.ino, op->v3.era) ? 0 : -ESTALE;
}
