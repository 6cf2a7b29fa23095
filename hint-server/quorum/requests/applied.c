/* What follows on the leader when a change has been applied: the other rooms hear of it, and its sender gets
 * the reply, with the shared leases that it will want next. */
#include "hint-server/quorum/requests/private.h"

/* The one directory in which the change added, removed or replaced an entry; 0: none, or two. */
static uint64_t changed_dir(const struct msg *op)
{
	struct catalog_name names[CATALOG_NAMES_MAX];
	unsigned n = catalog_names(op, names);

	return n > 0 && names[0].dir == names[n - 1].dir ? names[0].dir : 0;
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

/* Grants what comes with the reply, beyond what the catalog itself decided. */
static void grant_with_reply(struct hint *h, const struct msg *op, struct msg *reply)
{
	struct sess *s = sess_find(h, op->request.session);
	bool ok = reply->type && reply->r_status.status == STATUS_OK;

	if (!s || !ok)
		return;
	if (reply->type == MSG_TYPE_r_lease && reply->r_lease.granted == LEASE_SHARED) {
		lease_granted(h, s, reply->r_lease.ino, RECALL_DATA);
		reply->r_lease.grant = hint_new_id(h);
	}
	if (reply->type == MSG_TYPE_r_lease && reply->r_lease.granted == LEASE_EXCLUSIVE)
		lease_exclusive_granted(h, s, reply->r_lease.ino);
	if (hooks_of(op)->grant)
		hooks_of(op)->grant(h, s, op, reply);
	if (reply->type == MSG_TYPE_r_inode)
		grant_dir(h, s, op, &reply->r_inode);
}

void requests_applied(struct hint *h, struct request *r, const struct msg *op, struct msg *reply)
{
	if (hooks_of(op)->applied)
		hooks_of(op)->applied(h, op, reply);
	if (r)
		claim_end(h, &r->claim); /* its own change has to be over before it is granted anything */
	grant_with_reply(h, op, reply);
	if (r)
		request_finish(h, r, reply);
	hint_retry(h, RETRY_ALL);
}
