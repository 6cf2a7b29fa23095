/* MOUNT: the datastore, or the client's project, is exported as "/", and every directory in it can be mounted.
 * Who mounted what is not remembered: a client is known by its calls. */
#include <errno.h>

#include "access-server/nfs/shared.h"
#include "common/base/iobuf.h"

#define GROUPS_MAX 64
#define LIST_BYTES 8192

/* --- MNT: its path is walked as root --- */

static void mnt_end(struct op *op, int rc)
{
	static const enum rpc_flavor flavor = RPC_AUTH_SYS;
	struct mount3_res *res = &op->c->res.mount3;
	const enum nfs3_status status = status_of(rc);

	/* The two protocols share their numbers, but for this one. */
	res->status = status == NFS3_JUKEBOX ? MOUNT3_SERVERFAULT : (enum mount3_status)status;
	if (rc == 0) {
		res->fh = writers_handle(op->n, &op->c->from, op->v3.ino);
		res->flavors_n = 1;
		res->flavors[0] = flavor;
	}
	serve_end(op, NFS3_OK);
}

static void walk(struct op *op);

static void on_step(struct op *op, int rc)
{
	if (rc == 0 && !project_sees(handle_project(op->n, op->origin), op->req.attr.ino))
		rc = -ENOENT;
	if (rc == 0 && !S_ISDIR(op->req.attr.mode))
		rc = -ENOTDIR;
	if (rc < 0) {
		mnt_end(op, rc);
		return;
	}
	op->v3.ino = op->req.attr.ino;
	walk(op);
}

static void walk(struct op *op)
{
	struct span *path = &op->c->args.mount3.path, name;

	while (path->len && *path->p == '/') {
		path->p++;
		path->len--;
	}
	if (!path->len) {
		mnt_end(op, 0);
		return;
	}
	name = *path;
	for (name.len = 0; name.len < path->len && path->p[name.len] != '/';)
		name.len++;
	path->p += name.len;
	path->len -= name.len;
	serve_start(op, VOL_LOOKUP, op->v3.ino, on_step);
	op->req.name = name;
	serve_submit(op);
}

/* --- EXPORT --- */

static void list_exports(struct op *op)
{
	struct span groups[GROUPS_MAX];
	const char *at = op->n->config.clients;
	struct iobuf *b = iobuf_new_reserve(LIST_BYTES);
	struct xdr_out x = xdr_out(b->data, LIST_BYTES);
	unsigned n = 0;

	for (at += strspn(at, " "); *at && n < GROUPS_MAX; at += strspn(at, " ")) {
		groups[n] = (struct span){(const uint8_t *)at, (uint32_t)strcspn(at, " ")};
		at += groups[n++].len;
	}
	mount3_put_export(&x, (struct span){(const uint8_t *)"/", 1}, groups, n);
	op->c->res.mount3.list = (struct span){b->data, (uint32_t)x.len};
	op->c->keep[0] = b;
	serve_end(op, NFS3_OK);
}

void proc_mount(struct op *op)
{
	op->c->res.mount3 = (struct mount3_res){0};
	if (op->c->rpc.proc == MOUNT3_PROC_mnt) {
		op->v3.ino = project_root(handle_project(op->n, op->origin));
		walk(op);
	} else if (op->c->rpc.proc == MOUNT3_PROC_export) {
		list_exports(op);
	} else {
		serve_end(op, NFS3_OK);
	}
}
