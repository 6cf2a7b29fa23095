/* What follows on the leader when a change has been applied: the other rooms hear of it, and its sender gets
 * the reply, with the shared leases that it will want next. */
#include "common/wire/new_file.h"
#include "hint-server/quorum/requests/private.h"

#include <sys/stat.h>

/* The one directory in which the change added, removed or replaced an entry; 0: none, or two. */
static uint64_t changed_dir(const struct msg *op)
{
	switch ((unsigned)op->type) {
	case MSG_TYPE_op_create:
		return op->op_create.name.len > 0 ? op->op_create.dir : 0;
	case MSG_TYPE_op_link:
		return op->op_link.dir;
	case MSG_TYPE_op_unlink:
		return op->op_unlink.dir;
	case MSG_TYPE_op_rename:
		return op->op_rename.dir == op->op_rename.new_dir ? op->op_rename.dir : 0;
	default:
		return 0;
	}
}

/* The sender of such a change will ask for the directory's attributes next. */
static void grant_dir(struct hint *h, struct sess *s, const struct msg *op, struct msg_r_inode *r)
{
	uint64_t dir = changed_dir(op);
	struct catalog_inode i;

	if (!dir || !lease_may_grant(h, s, dir) || !catalog_inode(h->catalog, dir, &i) ||
	    !lease_grant(h, s, dir, RECALL_META))
		return;
	r->dir_meta = 1;
	r->dir_nlink = i.fields.nlink;
	r->dir_size = i.fields.size;
	r->dir_mtime = i.fields.mtime;
	r->dir_ctime = i.fields.ctime;
}

/* Whoever created the files knew only an older map. The search for files that have to move did not see them,
 * so it has to start again. */
static void look_for_moves(struct hint *h, const struct msg_op_creates *op)
{
	struct cursor c = {op->files.p, op->files.len, false};
	struct new_file f = {0};
	struct catalog_inode i;

	while (new_file_take(&c, &f) && !S_ISREG(f.mode))
		;
	if (!S_ISREG(f.mode) || !catalog_inode(h->catalog, f.ino, &i) ||
	    i.fields.map == catalog_map(h->catalog)->version)
		return;
	moves_reset(h);
	hint_wake(h, hint_now(h));
}

/* Grants META on the new files: their creator has cached them all along, and nobody else knows them. */
static void grant_new(struct hint *h, struct sess *s, const struct msg_op_creates *op, struct msg_r_hold *r)
{
	struct cursor c = {op->files.p, op->files.len, false};
	struct new_file f;

	r->meta = 1;
	while (new_file_take(&c, &f))
		if (new_file_made(&f))
			r->meta &= lease_may_grant(h, s, f.ino) && lease_grant(h, s, f.ino, RECALL_META);
}

/* Grants what comes with the reply, beyond what the catalog itself decided. */
static void grant_with_reply(struct hint *h, const struct msg *op, struct msg *reply)
{
	struct sess *s = sess_find(h, op->request.session);
	bool ok = reply->type && reply->r_status.status == STATUS_OK;

	if (!s || !ok)
		return;
	if (op->type == MSG_TYPE_op_release && op->op_release.to == LEASE_SHARED)
		lease_granted(h, s, op->op_release.ino, RECALL_DATA);
	if (reply->type == MSG_TYPE_r_lease && reply->r_lease.granted == LEASE_SHARED) {
		lease_granted(h, s, reply->r_lease.ino, RECALL_DATA);
		reply->r_lease.grant = hint_new_id(h);
	}
	if (reply->type == MSG_TYPE_r_lease && reply->r_lease.granted == LEASE_EXCLUSIVE)
		lease_exclusive_granted(h, s, reply->r_lease.ino);
	if ((op->type == MSG_TYPE_op_create || op->type == MSG_TYPE_op_setattr ||
	     op->type == MSG_TYPE_op_link) && lease_may_grant(h, s, reply->r_inode.ino)) {
		struct catalog_inode i;

		if (catalog_inode(h->catalog, reply->r_inode.ino, &i) &&
		    (!i.holder || i.holder == s->id) && !i.unclean)
			reply->r_inode.meta = lease_grant(h, s, i.fields.ino, RECALL_META);
	}
	if (op->type == MSG_TYPE_op_creates && reply->type == MSG_TYPE_r_hold)
		grant_new(h, s, &op->op_creates, &reply->r_hold);
	if (reply->type == MSG_TYPE_r_inode)
		grant_dir(h, s, op, &reply->r_inode);
}

/* The map by which the change places a file that may have to move further; 0: none. A file without a name
 * does not move. */
static uint64_t placed_by(const struct msg *op, const struct msg *reply)
{
	if (op->type == MSG_TYPE_op_release)
		return op->op_release.map;
	if (op->type == MSG_TYPE_op_move)
		return op->op_move.map;
	return op->type == MSG_TYPE_op_link && reply->r_status.status == STATUS_OK && reply->r_inode.nlink == 1
	               ? reply->r_inode.map : 0;
}

static void release_over(struct hint *h, const struct msg *m)
{
	lease_release_over(h, m);
	repairs_over(h, m->op_release.ino);
}

void requests_applied(struct hint *h, struct request *r, const struct msg *op, struct msg *reply)
{
	struct msg_r_session *given = &reply->r_session;

	if (op->type == MSG_TYPE_op_session && reply->type == MSG_TYPE_r_session &&
	    given->status == STATUS_OK) {
		sess_add(h, given->given, op->op_session.server, op->op_session.kind);
		if (op->op_session.kind == SERVER_CORE)
			repairs_look_again(h);
	}
	if (op->type == MSG_TYPE_op_shown)
		positions_logged(h);
	each_release(h, op, release_over);
	if (placed_by(op, reply))
		moves_placed(h, placed_by(op, reply));
	if (op->type == MSG_TYPE_op_lock) {
		bool waits = op->op_lock.wait == LOCK_WAITS && reply->r_status.status == STATUS_AGAIN;

		if (!waits)
			lock_wait_forget(h, op->op_lock.session, op->op_lock.ino, op->op_lock.owner);
		else if (!lock_wait_add(h, op))
			reply->r_status.status = STATUS_DEADLOCK;
	}
	if (op->type == MSG_TYPE_op_creates)
		look_for_moves(h, &op->op_creates);
	if (r)
		claim_end(h, &r->claim); /* its own change has to be over before it is granted anything */
	grant_with_reply(h, op, reply);
	if (r)
		request_finish(h, r, reply);
	hint_retry(h, RETRY_ALL);
}
