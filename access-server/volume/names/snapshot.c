/* SNAPSHOT, ORIGIN and FENCE. The leader recalls this server's own leases for the first and the last, so their
 * replies update no cache. */
#include "access-server/volume/names/name_cache.h"

#include "access-server/volume/rights.h"
#include "common/wire/ioctls.h"

#define ACL_NAME "system.posix_acl_access"

static void refuse(struct vol_req *req, unsigned refusal, unsigned which, server_id_t server)
{
	req->out_len = refusal;
	req->out_off = (uint64_t)which << 32 | server;
}

static bool level_refuses(struct volume *v, struct vol_req *req)
{
	if (v->env->levels.cluster >= LEVEL_SNAPSHOTS)
		return false;
	refuse(req, REFUSED_LEVEL, 0, 0);
	vol_complete(v, req, 0);
	return true;
}

static int errno_of(const struct msg *m, enum msg_type type)
{
	if (m->r_status.status != STATUS_OK)
		return vol_status_errno(m->r_status.status);
	return m->type == type ? 0 : -EIO;
}

static void on_changed(struct name_op *op, const struct msg *m)
{
	const int rc = errno_of(m, MSG_TYPE_r_snapshot);

	if (op->req && rc == 0)
		refuse(op->req, m->r_snapshot.refusal, m->r_snapshot.which, m->r_snapshot.server);
	op_end(op, rc);
}

static uint8_t privilege(const struct vol_req *req)
{
	return req->who->uid == 0 ? SNAPSHOT_PRIVILEGED : 0;
}

/* --- SNAPSHOT: the directory's attributes, its ACL, and then the change --- */

static void take(struct name_op *op)
{
	const struct vol_req *req = op->req;

	op->ask = (struct msg){.type = MSG_TYPE_op_snapshot};
	op->ask.op_snapshot = (struct msg_op_snapshot){
		.dir = req->ino,
		.files = req->value,
		.flags = (uint8_t)((req->valid & (SNAPSHOT_CLONES | SNAPSHOT_SPARE)) | privilege(req)),
		.uid = req->who->uid,
		.gid = req->who->gid,
		.mode = req->mode,
		.umask = (uint16_t)(req->umask & 0777),
		.home = op->v->config.site,
		.now = op->v->env->wall(op->v->env),
	};
	op->answer = on_changed;
	op_send(op);
}

static void take_if_allowed(struct name_op *op, struct span acl)
{
	const int rc = rights_check(op->req->who, &(struct secured){&op->req->attr, acl},
	                            RIGHT_WRITE | RIGHT_EXECUTE);

	if (rc < 0)
		op_end(op, rc);
	else
		take(op);
}

static void on_acl(struct name_op *op, const struct msg *m)
{
	const int rc = errno_of(m, MSG_TYPE_r_bytes);

	if (!op->req || (rc < 0 && rc != -ENODATA))
		op_end(op, rc);
	else
		take_if_allowed(op, rc == 0 ? m->r_bytes.bytes : (struct span){0});
}

static void on_directory(struct name_op *op, const struct msg *m)
{
	const int rc = errno_of(m, MSG_TYPE_r_inode);

	if (!op->req || rc < 0) {
		op_end(op, rc);
		return;
	}
	op->req->attr = m->r_inode;
	if (!(m->r_inode.state & INODE_ACL)) {
		take_if_allowed(op, (struct span){0});
		return;
	}
	op->ask = (struct msg){.type = MSG_TYPE_q_getxattr};
	op->ask.q_getxattr.ino = op->req->ino;
	op->ask.q_getxattr.name = (struct span){(const uint8_t *)ACL_NAME, sizeof(ACL_NAME) - 1};
	op->answer = on_acl;
	op_send(op);
}

void names_snapshot(struct volume *v, struct vol_req *req)
{
	struct snapshot_file file[SNAPSHOT_FILES_MAX];
	const unsigned n = snapshot_files_take(req->value, file);
	unsigned k = 0;
	struct name_op *op;

	if (level_refuses(v, req))
		return;
	while (k < n && file_project(file[k].source) == file_project(req->ino))
		k++;
	if (k < n || n == 0) {
		refuse(req, n ? REFUSED_PROJECT : REFUSED_NOT, k, 0);
		vol_complete(v, req, n ? 0 : -EINVAL);
		return;
	}
	op = op_new(v, req, on_directory);
	if (privilege(req)) {
		take(op);
		return;
	}
	op->ask = (struct msg){.type = MSG_TYPE_q_inode, .q_inode.ino = req->ino};
	op_send(op);
}

/* --- ORIGIN --- */

static void on_origin(struct name_op *op, const struct msg *m)
{
	const struct msg_r_base *r = &m->r_base;
	int rc = errno_of(m, MSG_TYPE_r_base);
	const struct file *held;
	struct ioctl_origin out;
	struct base b;

	if (rc == 0 && base_decode(r->base, &b) < 0)
		rc = -EIO;
	if (!op->req || rc < 0) {
		op_end(op, rc);
		return;
	}
	held = file_find(op->v, r->sharing & SHARING_SNAPSHOT ? b.layer[0].origin : op->req->ino);
	if (held && held->inode.catalog.nlink == 0) /* its live pages count, too */
		held = NULL;
	out = (struct ioctl_origin){
		.sharing = r->sharing,
		.depth = b.layers - (r->sharing & SHARING_SNAPSHOT && b.layers > 0),
		.damaged = r->damaged,
		.point = {b.layer[0].origin, b.layer[0].epoch, b.layer[1].limit},
		.taken = r->taken,
		.snapshots = r->snapshots,
		.retained_bytes =
			(held &&
			 held->blocks.pinned ? held->blocks.pinned->retained : r->retained) * PAGE_BYTES,
	};
	names_give_bytes(op->req, (struct span){(const uint8_t *)&out, sizeof(out)});
	op_end(op, 0);
}

void names_origin(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (level_refuses(v, req))
		return;
	op = op_new(v, req, on_origin);
	op->ask = (struct msg){.type = MSG_TYPE_q_base, .q_base.ino = req->ino};
	op_send(op);
}

/* --- FENCE --- */

void names_fence(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (level_refuses(v, req))
		return;
	if (file_open_here(v, req->ino, req->handle)) {
		refuse(req, REFUSED_OPEN, 0, v->config.server);
		vol_complete(v, req, 0);
		return;
	}
	op = op_new(v, req, on_changed);
	op->ask.type = MSG_TYPE_op_fence;
	op->ask.op_fence = (struct msg_op_fence){.ino = req->ino, .flags = privilege(req),
	                                         .uid = req->who->uid};
	op_send(op);
}

void open_check_arrived(struct volume *v, const struct msg_open_check *q)
{
	struct msg m = {.type = MSG_TYPE_open_answer, .dst = SERVER_LEADER};

	if (q->session != session_id(v->session) || v->env->levels.cluster < LEVEL_SNAPSHOTS)
		return;
	m.open_answer = (struct msg_open_answer){q->session, q->ino, q->id, file_open_here(v, q->ino, 0)};
	vol_send(v, &m);
}
