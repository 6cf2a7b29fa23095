/* What a change of a file's data takes away: setuid, setgid and file capabilities.
 *
 * The holder must know them as they are now. The catalog adds them to a file only while no other session
 * holds it (op_setattr, op_setxattr), so a lease brings the truth, and later answers can only be too
 * pessimistic. That costs a question, never a right. */
#include "access-server/volume/names/name_cache.h"

#include <sys/stat.h>

/* Without the group's permission to execute, the setgid bit means nothing but mandatory locking. */
static bool has_suid(uint32_t mode)
{
	return mode & S_ISUID || (mode & S_ISGID && mode & S_IXGRP);
}

void killpriv_known(struct file *f)
{
	f->names.suid = has_suid(f->inode.catalog.mode);
	f->names.caps = f->inode.catalog.state & INODE_CAPS;
}

void killpriv_heard(struct file *f)
{
	f->names.suid |= has_suid(f->inode.catalog.mode);
	f->names.caps |= (f->inode.catalog.state & INODE_CAPS) != 0;
}

void killpriv_unknown(struct file *f)
{
	f->names.suid = f->names.caps = true;
}

void killpriv_killed(struct file *f)
{
	struct node *n = node_find(f->v, f->ino);

	if (!n)
		return;
	node_hold(f->v, n);
	node_drop_kind(f->v, n, ITEM_XATTR);
	node_drop_kind(f->v, n, ITEM_XATTR_LIST);
	node_unpin(f->v, n);
}

static void on_stripped(struct file *f, struct vol_req *req, const struct msg *m, ticket_t ticket)
{
	killpriv_killed(f);
	if (m && m->type == MSG_TYPE_r_inode && m->r_inode.status == STATUS_OK)
		file_take_change(f->v, &m->r_inode, ticket);
	else
		f->names.suid = f->names.caps = false; /* not ours to change, or gone: the change goes on */
	if (!req)
		return;
	req->privs_cleared = true;
	file_requeue(f, req);
}

bool killpriv_strip(struct file *f, struct vol_req *req)
{
	struct msg m = {.type = MSG_TYPE_op_setattr};
	uint32_t kill = (f->names.suid && req->flags & VOL_F_KILL_SUID ? SETATTR_KILL_SUID : 0u) |
	                (f->names.caps ? SETATTR_KILL_CAPS : 0u);

	if (!kill || req->flags & VOL_F_REPLAY) /* they may have been set after it */
		return false;
	m.op_setattr.ino = f->ino;
	m.op_setattr.valid = kill | SETATTR_CTIME;
	m.op_setattr.ctime = f->v->env->wall(f->v->env);
	req_call(f, req, &m, on_stripped);
	return true;
}
