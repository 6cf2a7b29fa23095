/* Extended attributes, present and absent ones cached under the inode's metadata lease: the kernel
 * asks for security.capability with many a write. */
#include "access-server/volume/names/name_cache.h"

#include <sys/stat.h>

#define ACL_AGAIN (2 * NSEC_MSEC)
#define ACL_TRIES 500
#define ACL_TRIES_DIR 5

#define OP_XATTR_CREATE 1
#define OP_XATTR_REPLACE 2
#define OP_XATTR_REMOVE 4
#define OP_XATTR_SET (OP_XATTR_CREATE | OP_XATTR_REPLACE | VOL_XATTR_KILL_SGID)

static bool is(struct span name, const char *what)
{
	return name.len == strlen(what) && memcmp(name.p, what, name.len) == 0;
}

/* Which bit of an inode's state says that there is one; 0: it is no ACL. */
static unsigned acl_state(struct span name)
{
	if (is(name, "system.posix_acl_access"))
		return INODE_ACL;
	return is(name, "system.posix_acl_default") ? INODE_DEFAULT_ACL : 0;
}

/* The namespaces of xattr(7); of "system." there are ACLs. The kernel has checked who may use which. */
static bool supported(struct span name)
{
	static const char *const namespaces[] = {"user.", "trusted.", "security."};

	for (unsigned i = 0; i < sizeof(namespaces) / sizeof(namespaces[0]); i++) {
		size_t len = strlen(namespaces[i]);

		if (name.len > len && memcmp(name.p, namespaces[i], len) == 0)
			return true;
	}
	return acl_state(name) != 0;
}

static void on_bytes(struct name_op *op, const struct msg *m, enum item_kind kind)
{
	unsigned status = m->r_status.status;
	bool absent = status == STATUS_NO_ATTR;
	struct item *i;

	if (m->type != MSG_TYPE_r_bytes && status == STATUS_OK) {
		op_end(op, -EIO);
		return;
	}
	if ((status == STATUS_OK || absent) && m->type == MSG_TYPE_r_bytes && m->r_bytes.meta &&
	    op_fresh(op, op->dir)) {
		node_lease(op->v, op->dir);
		i = item_put(op->v, op->dir, kind, op->name, m->r_bytes.bytes);
		i->absent = absent;
	}
	if (op->req && status == STATUS_OK)
		names_give_bytes(op->req, m->r_bytes.bytes);
	op_end(op, vol_status_errno(status));
}

/* The kernel keeps an ACL, or that there is none, until it is told to drop it: so it gets none that came
 * without a lease, or behind its recall, for of later ones nobody would tell us. There is none while somebody
 * changes the inode or a leader is new, which is soon over. Not in a directory where many make files; but
 * whoever goes through one without a lease has the kernel ask for attributes, which ends its ACL as well. */
static bool ask_again(struct name_op *op, const struct msg *m)
{
	bool cached = m->type == MSG_TYPE_r_bytes && m->r_bytes.meta && op_fresh(op, op->dir);
	const struct file *f = file_find(op->v, op->dir->ino);
	unsigned tries = f && S_ISDIR(f->inode.catalog.mode) ? ACL_TRIES_DIR : ACL_TRIES;

	if (cached || !acl_state(op->name) || !op->req || op->interrupted || op->again >= tries ||
	    (m->r_status.status != STATUS_OK && m->r_status.status != STATUS_NO_ATTR))
		return false;
	op->again++;
	timer_set(op->v, &op->timer, op->v->now + ACL_AGAIN);
	return true;
}

static void on_getxattr(struct name_op *op, const struct msg *m)
{
	if (!ask_again(op, m))
		on_bytes(op, m, ITEM_XATTR);
}

static void on_listxattr(struct name_op *op, const struct msg *m)
{
	on_bytes(op, m, ITEM_XATTR_LIST);
}

static bool answer_cached(struct volume *v, struct vol_req *req, enum item_kind kind)
{
	struct item *i = item_find(v, req->ino, kind, req->name);

	if (!i || !node_usable(v, i->node))
		return false;
	item_use(v, i);
	if (!i->absent)
		names_give_bytes(req, (struct span){i->value, i->bytes});
	vol_complete(v, req, i->absent ? -ENODATA : 0);
	return true;
}

/* Most files have none: that is known if it was made here, or as long as its attributes are leased. */
static bool answer_bare(struct volume *v, struct vol_req *req, int rc)
{
	const struct node *n = node_find(v, req->ino);
	const struct file *f = file_find(v, req->ino);
	const bool leased = f && f->inode.known && f->names.meta && session_shared_valid(v->session);

	if (!(n && n->bare && node_usable(v, n)) && !(leased && !(f->inode.catalog.state & INODE_XATTRS)))
		return false;
	vol_complete(v, req, rc);
	return true;
}

/* The kernel asks for the ACL of whatever somebody but its owner uses: the attributes say that most have
 * none. */
static bool answer_no_acl(struct volume *v, struct vol_req *req)
{
	unsigned state = acl_state(req->name);
	struct file *f = state ? file_find(v, req->ino) : NULL;

	if (!f)
		return false;
	cache_acl_given(f, true);
	if (!f->inode.known || !f->names.meta || !session_shared_valid(v->session) ||
	    f->inode.catalog.state & state)
		return false;
	vol_complete(v, req, -ENODATA);
	return true;
}

/* The kernel asks for capabilities before the first write to a file. Nobody else can give it any while it
 * is held here (killpriv.c), and as long as attributes are leased they say whether it has some. */
static bool answer_no_caps(struct volume *v, struct vol_req *req)
{
	struct file *f = is(req->name, "security.capability") ? file_find(v, req->ino) : NULL;
	bool none;

	if (!f || !f->inode.known)
		return false;
	none =
	    f->lease.mode == LEASE_EXCLUSIVE && f->lease.phase == PHASE_IDLE
	        ? !f->names.caps
	        : f->names.meta && session_shared_valid(v->session) && !(f->inode.catalog.state & INODE_CAPS);
	if (none)
		vol_complete(v, req, -ENODATA);
	return none;
}

void names_getxattr(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (!supported(req->name)) {
		vol_complete(v, req, -EOPNOTSUPP);
		return;
	}
	if (answer_no_acl(v, req) || answer_no_caps(v, req) || answer_cached(v, req, ITEM_XATTR) ||
	    answer_bare(v, req, -ENODATA))
		return;
	op = op_new(v, req, on_getxattr);
	op->dir = node_pin(v, req->ino);
	op->ask.type = MSG_TYPE_q_getxattr;
	op->ask.q_getxattr.ino = req->ino;
	op->ask.q_getxattr.name = op->name;
	op_send(op);
}

void names_listxattr(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (answer_cached(v, req, ITEM_XATTR_LIST) || answer_bare(v, req, 0))
		return;
	op = op_new(v, req, on_listxattr);
	op->dir = node_pin(v, req->ino);
	op->ask.type = MSG_TYPE_q_listxattr;
	op->ask.q_listxattr.ino = req->ino;
	op_send(op);
}

static void on_setxattr(struct name_op *op, const struct msg *m)
{
	struct item *i = item_find(op->v, op->dir->ino, ITEM_XATTR, op->name);
	struct file *f = file_find(op->v, op->dir->ino);

	if (i)
		item_drop(op->v, i);
	node_drop_kind(op->v, op->dir, ITEM_XATTR_LIST);
	if (m->r_status.status == STATUS_OK) {
		names_touch(op->v, op->dir->ino);
		if (f) {
			f->names.caps |= is(op->name, "security.capability");
			f->names.suid |= acl_state(op->name) != 0; /* a mode of after it is not in the answer */
			f->names.attr_old = true;
		}
	}
	/* As on local file systems, it is no error to remove an ACL that is not there. */
	if (m->r_status.status == STATUS_NO_ATTR && op->ask.op_setxattr.flags == OP_XATTR_REMOVE &&
	    acl_state(op->name))
		op_end(op, 0);
	else
		op_end(op, vol_status_errno(m->r_status.status));
}

void names_setxattr(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (!supported(req->name)) {
		vol_complete(v, req, -EOPNOTSUPP);
		return;
	}
	if (req->value.len > XATTR_BYTES_MAX) {
		vol_complete(v, req, -E2BIG);
		return;
	}
	op = op_new(v, req, on_setxattr);
	op->dir = node_pin(v, req->ino);
	op->dir->bare = false;
	op->ask.type = MSG_TYPE_op_setxattr;
	op->ask.op_setxattr.ino = req->ino;
	op->ask.op_setxattr.name = op->name;
	op->ask.op_setxattr.value = req->value;
	op->ask.op_setxattr.flags = req->op == VOL_REMOVEXATTR ? OP_XATTR_REMOVE :
	                                                         req->xattr_flags & OP_XATTR_SET;
	op->ask.op_setxattr.now = v->env->wall(v->env);
	op_send(op);
}
