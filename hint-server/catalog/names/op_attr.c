/* Attributes. */
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

#define SETATTR_KILL (SETATTR_KILL_SUID | SETATTR_KILL_CAPS)
#define SETATTR_ALL                                                                              \
	(SETATTR_MODE | SETATTR_UID | SETATTR_GID | SETATTR_ATIME | SETATTR_MTIME | SETATTR_CTIME |  \
	 SETATTR_KILL)

/* setgid without group execute gives no rights: it once meant mandatory locking. */
static uint32_t rights(uint32_t mode)
{
	return (mode & S_ISUID) | (mode & S_IXGRP ? mode & S_ISGID : 0);
}

bool mode_gives_rights(const struct inode *i, uint32_t mode)
{
	return inode_is(i, S_IFREG) && rights(mode) & ~rights(i->mode);
}

bool held_by_other(const struct inode *i, session_id_t session)
{
	return i->holder != 0 && i->holder != session;
}

/* True if there was something to clear. */
static bool kill_rights(struct catalog *c, struct inode *i, uint32_t valid)
{
	struct span caps = {(const uint8_t *)XATTR_CAPS, sizeof(XATTR_CAPS) - 1};
	uint32_t mode = i->mode;

	if (valid & SETATTR_KILL_SUID)
		i->mode &= ~rights(mode);
	if (valid & SETATTR_KILL_CAPS && i->flags & INO_CAPS)
		return xattr_remove(c, i, caps);
	return i->mode != mode;
}

enum status op_setattr(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_setattr *op = &m->op_setattr;
	bool changed = op->valid & ~(uint32_t)(SETATTR_KILL | SETATTR_CTIME);
	struct inode i;

	if (op->valid & ~(uint32_t)SETATTR_ALL)
		return STATUS_INVALID;
	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	if ((op->valid & (SETATTR_ATIME | SETATTR_MTIME) ||
	     (op->valid & SETATTR_MODE && mode_gives_rights(&i, op->mode))) &&
	    held_by_other(&i, op->session))
		return STATUS_BUSY;
	changed |= kill_rights(c, &i, op->valid) || !(op->valid & SETATTR_KILL);
	if (op->valid & SETATTR_MODE) {
		i.mode = (i.mode & S_IFMT) | (op->mode & 07777);
		acl_follow(c, &i);
	}
	if (op->valid & SETATTR_UID)
		i.uid = op->uid;
	if (op->valid & SETATTR_GID)
		i.gid = op->gid;
	if (op->valid & SETATTR_ATIME)
		i.atime = op->atime;
	if (op->valid & SETATTR_MTIME)
		i.mtime = op->mtime;
	if (op->valid & SETATTR_CTIME && changed)
		i.ctime = op->ctime;
	inode_store(c, &i);
	reply_inode(&reply->m.r_inode, &i);
	return STATUS_OK;
}
