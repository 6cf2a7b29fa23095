/* New inodes and links. */
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

#define MODE_BITS 07777u

static enum status load_dir(struct catalog *c, uint64_t ino, struct inode *dir)
{
	if (!inode_load(c, ino, dir))
		return STATUS_STALE;
	if (!inode_is(dir, S_IFDIR))
		return STATUS_NOT_DIR;
	return dir->nlink > 0 ? STATUS_OK : STATUS_NOT_FOUND;
}

/* Loads the directory to which a name will be added, and checks the name. */
static enum status open_dir(struct catalog *c, uint64_t ino, struct span name, struct inode *dir)
{
	enum status status = name_check(name);

	return status == STATUS_OK ? load_dir(c, ino, dir) : status;
}

bool new_file_shift_ok(unsigned block_shift)
{
	return block_shift == 0 || (block_shift >= BLOCK_SHIFT_MIN && block_shift <= BLOCK_SHIFT_MAX);
}

bool symlink_ok(struct span target)
{
	return target.len > 0 && target.len <= SYMLINK_BYTES_MAX && !memchr(target.p, 0, target.len);
}

static bool valid_type(const struct msg_op_create *op)
{
	switch (op->mode & S_IFMT) {
	case S_IFREG:
		return new_file_shift_ok(op->block_shift);
	case S_IFLNK:
		return symlink_ok(op->value);
	case S_IFDIR:
	case S_IFIFO:
	case S_IFSOCK:
	case S_IFCHR:
	case S_IFBLK:
		return true;
	default:
		return false;
	}
}

bool new_file_place(struct catalog *c, struct inode *i, const struct map *map, uint16_t home,
                    uint8_t block_shift, session_id_t holder)
{
	uint16_t sites[SLOTS];

	if (map_choose_sites(map, i->ino, home, sites) < 0 ||
	    (!sites[SITES_WANTED - 1] && catalog_level(c) < LEVEL_QUORUMS))
		return false;
	i->site0 = sites[0];
	i->site1 = sites[1];
	i->site2 = sites[2];
	i->map = map->version;
	i->block_shift = block_shift ? block_shift : BLOCK_SHIFT_DEFAULT;
	map_count(c, i->map, 1);
	meta_add_file(c);
	if (holder) {
		i->epoch = 1;
		uses_note(c, i, USE_WRITE);
		inode_set_holder(c, i, holder);
	}
	return true;
}

void symlink_store(struct catalog *c, struct inode *i, struct span target)
{
	struct key k = key1('y', i->ino);

	i->size = target.len;
	db_put(c, &k, target.p, target.len);
}

static void inherit(struct inode *i, const struct inode *dir)
{
	if (!(dir->mode & S_ISGID))
		return;
	i->gid = dir->gid;
	if (inode_is(i, S_IFDIR))
		i->mode |= S_ISGID;
}

static bool make_file(struct catalog *c, const struct msg_op_create *op, struct inode *i)
{
	return new_file_place(c, i, c->map, op->home, op->block_shift,
	                      op->lease == LEASE_EXCLUSIVE ? op->session : 0);
}

static struct inode new_inode(const struct msg_op_create *op)
{
	return (struct inode){
		.mode = op->mode & (S_IFMT | MODE_BITS),
		.uid = op->uid,
		.gid = op->gid,
		.nlink = 1,
		.atime = op->now,
		.mtime = op->now,
		.ctime = op->now,
		.parent = op->dir,
	};
}

static void created(struct catalog *c, struct inode *i, struct catalog_reply *reply)
{
	inode_store(c, i);
	meta_add_inode(c);
	reply_inode(&reply->m.r_inode, i);
	reply->m.r_inode.lease = i->holder != 0 ? LEASE_EXCLUSIVE : LEASE_NONE;
}

/* The directory only determines where the file is placed. It does not change. */
static enum status create_nameless(struct catalog *c, const struct msg_op_create *op,
                                   struct catalog_reply *reply)
{
	struct inode dir, i = new_inode(op);
	enum status status = load_dir(c, op->dir, &dir);

	if (status != STATUS_OK)
		return status;
	if (!inode_is(&i, S_IFREG) || !valid_type(op))
		return STATUS_INVALID;
	if (!quota_takes_file(c, file_project(op->dir)))
		return STATUS_NO_SPACE;
	i.ino = meta_new_file(c, file_project(op->dir));
	inherit(&i, &dir);
	if (!make_file(c, op, &i))
		return STATUS_NO_SPACE;
	acl_inherit(c, &i, &dir, op->umask);
	inode_make_nameless(c, &i);
	created(c, &i, reply);
	return STATUS_OK;
}

enum status op_create(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_create *op = &m->op_create;
	struct inode dir, i = new_inode(op);
	enum status status;
	struct entry e;

	if (op->name.len == 0)
		return create_nameless(c, op, reply);
	status = open_dir(c, op->dir, op->name, &dir);

	if (status != STATUS_OK)
		return status;
	if (!valid_type(op))
		return STATUS_INVALID;
	if (entry_find(c, op->dir, op->name, &e)) {
		if (inode_load(c, e.ino, &i))
			reply_inode(&reply->m.r_inode, &i);
		return STATUS_EXISTS;
	}
	if (!quota_takes_file(c, file_project(op->dir)))
		return STATUS_NO_SPACE;
	i.ino = meta_new_file(c, file_project(op->dir));
	inherit(&i, &dir);
	if (inode_is(&i, S_IFREG) && !make_file(c, op, &i))
		return STATUS_NO_SPACE;
	acl_inherit(c, &i, &dir, op->umask);
	if (inode_is(&i, S_IFLNK))
		symlink_store(c, &i, op->value);
	if (inode_is(&i, S_IFCHR) || inode_is(&i, S_IFBLK))
		i.rdev = op->rdev;
	if (inode_is(&i, S_IFDIR)) {
		i.nlink = 2;
		i.cookie = COOKIE_FIRST - 1;
		dir.nlink++;
	}
	entry_add(c, &dir, op->name, &i);
	dir.mtime = dir.ctime = op->now;
	inode_store(c, &dir);
	created(c, &i, reply);
	return STATUS_OK;
}

enum status op_link(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_link *op = &m->op_link;
	struct inode dir, i;
	enum status status = open_dir(c, op->dir, op->name, &dir);
	struct entry e;

	if (status != STATUS_OK)
		return status;
	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	if (inode_is(&i, S_IFDIR) || file_project(op->ino) != file_project(op->dir))
		return STATUS_NOT_PERMITTED;
	if (i.nlink == 0 && !inode_nameless(c, &i))
		return STATUS_NOT_FOUND;
	if (i.nlink >= CATALOG_LINKS_MAX)
		return STATUS_TOO_MANY_LINKS;
	if (entry_find(c, op->dir, op->name, &e))
		return STATUS_EXISTS;
	if (i.nlink == 0)
		inode_unmark_orphan(c, &i);
	i.nlink++;
	i.ctime = op->now;
	i.parent = op->dir;
	entry_add(c, &dir, op->name, &i);
	dir.mtime = dir.ctime = op->now;
	inode_store(c, &dir);
	inode_store(c, &i);
	reply_inode(&reply->m.r_inode, &i);
	return STATUS_OK;
}
