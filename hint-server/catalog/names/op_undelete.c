/* Gives a deleted inode its name back (trash.h). */
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/names/acl.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/path.h"
#include "hint-server/catalog/records/gates.h"
#include "hint-server/catalog/records/omissions.h"

#include <sys/stat.h>

static bool same_acl(struct catalog *c, uint64_t a, uint64_t b, const char *attribute)
{
	const struct span name = {(const uint8_t *)attribute, (uint32_t)strlen(attribute)};
	struct span x = {0}, y = {0};
	uint8_t copy[ACL_BYTES_MAX];

	if (!catalog_xattr(c, a, name, &x))
		return !catalog_xattr(c, b, name, &y);
	if (x.len > sizeof(copy))
		return false;
	memcpy(copy, x.p, x.len);
	return catalog_xattr(c, b, name, &y) && x.len == y.len && memcmp(copy, y.p, y.len) == 0;
}

/* True if `other` may take the entries of the deleted directory: it lets in the same users. */
static bool stands_in(struct catalog *c, uint64_t other, uint64_t deleted)
{
	struct inode a, b;

	return inode_load(c, other, &a) && inode_load(c, deleted, &b) && a.mode == b.mode && a.uid == b.uid &&
	       a.gid == b.gid && file_project(other) == file_project(deleted) &&
	       same_acl(c, other, deleted, XATTR_ACL);
}

/* The directory with a name that takes the entries of `dir`. */
static enum status find_home(struct catalog *c, uint64_t dir, uint64_t *home)
{
	uint64_t way[CATALOG_PATH_DEPTH_MAX];
	struct catalog_deleted d;
	unsigned n = 0;
	struct inode i;
	struct entry e;

	for (; n < ARRAY_LEN(way) && catalog_deleted(c, dir, &d); dir = d.dir)
		way[n++] = dir;
	if (!inode_load(c, dir, &i) || i.nlink == 0)
		return STATUS_NOT_FOUND;
	for (; n > 0; dir = e.ino) {
		if (!catalog_deleted(c, way[--n], &d) || !entry_find(c, dir, deleted_name(&d), &e))
			return STATUS_NOT_FOUND;
		if (!stands_in(c, e.ino, d.ino))
			return STATUS_NOT_PERMITTED;
	}
	*home = dir;
	return STATUS_OK;
}

static bool is_one_too_many(struct catalog *c, const struct inode *i)
{
	struct base b;

	return i->sharing & SHARING_SNAPSHOT && base_load(c, i, &b, NULL) &&
	       snapshots_count(c, b.layer[0].origin, false) >= SNAPSHOTS_MAX;
}

enum status catalog_restore_plan(struct catalog *c, const struct catalog_deleted *d, uint64_t *dir)
{
	struct inode i, home;
	enum status status;
	struct entry e;

	if (!inode_load(c, d->ino, &i) || !catalog_project_lives(c, file_project(d->ino)))
		return STATUS_STALE;
	status = find_home(c, d->dir, dir);
	if (status != STATUS_OK || !inode_load(c, *dir, &home))
		return status == STATUS_OK ? STATUS_NOT_FOUND : status;
	if (entry_find(c, *dir, deleted_name(d), &e)) {
		if (!inode_is(&i, S_IFDIR) || e.type != S_IFDIR >> 12)
			return STATUS_EXISTS;
		return stands_in(c, e.ino, i.ino) ? STATUS_PENDING : STATUS_NOT_PERMITTED;
	}
	if ((inode_is(&i, S_IFDIR) && group_changes(c, &i, *dir)) || group_would_nest(c, &i, &home))
		return STATUS_MOVED;
	if (!gates_hold(c, d, &i, *dir))
		return STATUS_SEALED;
	return is_one_too_many(c, &i) ? STATUS_RANGE : STATUS_OK;
}

enum status op_trash_restore(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_trash_restore *op = &m->op_trash_restore;
	struct catalog_deleted d;
	enum status status;
	struct inode dir, i;
	uint64_t home = 0;

	if (!catalog_deleted(c, op->ino, &d))
		return STATUS_STALE;
	status = catalog_restore_plan(c, &d, &home);
	if (status != STATUS_OK)
		return status;
	/* The leader has recalled the leases on this very name. */
	if (home != op->dir || op->name.len != strlen(d.name) ||
	    memcmp(op->name.p, d.name, op->name.len) != 0 || !inode_load(c, home, &dir) ||
	    !inode_load(c, d.ino, &i))
		return STATUS_NOT_FOUND;
	deleted_forget(c, &i, &d, true);
	inode_unmark_orphan(c, &i);
	if (inode_is(&i, S_IFDIR))
		omissions_renew(c, i.ino);
	i.nlink = inode_is(&i, S_IFDIR) ? 2 : 1;
	i.parent = home;
	i.ctime = dir.mtime = dir.ctime = op->now;
	dir.nlink += inode_is(&i, S_IFDIR);
	entry_add(c, &dir, op->name, &i);
	inode_store(c, &dir);
	inode_store(c, &i);
	deleted_left(c, d.dir);
	reply_inode(&reply->m.r_inode, &i);
	return STATUS_OK;
}
