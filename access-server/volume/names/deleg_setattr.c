/* Owner, mode and times of what nobody else knows, without asking the catalog first: see deleg.c.
 *
 * Programs that unpack or copy set them file by file. What gives rights, takes them, or has an ACL to follow is
 * left to the catalog. */
#include "access-server/volume/names/deleg.h"

#include <sys/stat.h>

#define RIGHTS (S_ISUID | S_ISGID)

static bool may_set(struct volume *v, const struct file *f, const struct held_dir *d,
                    const struct msg_op_setattr *s)
{
	const uint32_t times = SETATTR_ATIME | SETATTR_MTIME;
	const uint32_t known = SETATTR_MODE | SETATTR_UID | SETATTR_GID | SETATTR_CTIME | SETATTR_KILL_SUID |
	                       SETATTR_KILL_CAPS | (S_ISREG(f->inode.catalog.mode) ? 0 : times);

	return held_free_to_use(d) && !deleg_of(v)->all_wanted && session_shared_valid(v->session) &&
	       deleg_have_room(v) && f->inode.known && f->names.meta && none_under_way(f) &&
	       f->inode.catalog.nlink > 0 && !(s->valid & ~known) &&
	       !(f->inode.catalog.state & (INODE_ACL | INODE_DEFAULT_ACL | INODE_CAPS)) &&
	       !((f->inode.catalog.mode | (s->valid & SETATTR_MODE ? s->mode : 0)) & RIGHTS);
}

bool deleg_setattr(struct file *f, const struct msg_op_setattr *s, struct msg *reply)
{
	struct volume *v = f->v;
	struct held_dir *d = S_ISDIR(f->inode.catalog.mode) ? held_find(v, f->ino) : f->names.alone_in;
	struct msg_r_inode r = f->inode.catalog;

	if (!may_set(v, f, d, s))
		return false;
	r.status = STATUS_OK;
	r.meta = 1;
	r.lease = LEASE_NONE;
	r.dir_meta = 0;
	r.ctime = MAX(s->ctime, r.ctime);
	if (s->valid & SETATTR_MODE)
		r.mode = (r.mode & S_IFMT) | (s->mode & 07777);
	if (s->valid & SETATTR_UID)
		r.uid = s->uid;
	if (s->valid & SETATTR_GID)
		r.gid = s->gid;
	if (s->valid & SETATTR_ATIME)
		r.atime = s->atime;
	if (s->valid & SETATTR_MTIME)
		r.mtime = s->mtime;
	deleg_unentered(deleg_remember(v, &(struct new_file){
		.ino = f->ino, .dir = d->ino, .now = r.ctime, .uid = r.uid, .gid = r.gid, .what = FILE_SET,
		.set_mode = r.mode, .atime = r.atime, .mtime = r.mtime,
	}, d, NULL), f);
	*reply = (struct msg){.type = MSG_TYPE_r_inode, .r_inode = r};
	deleg_send(v);
	return true;
}
