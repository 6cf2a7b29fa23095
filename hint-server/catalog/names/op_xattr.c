/* Extended attributes. Most are only kept; what the catalog itself looks at has a flag in the inode. */
#include "hint-server/catalog/names/acl.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

static struct span name_of(const char *s)
{
	return (struct span){(const uint8_t *)s, (uint32_t)strlen(s)};
}

static bool is(struct span name, const char *s)
{
	return name.len == strlen(s) && memcmp(name.p, s, name.len) == 0;
}

static unsigned flag_of(struct span name)
{
	return is(name, XATTR_CAPS) ? INO_CAPS : is(name, XATTR_ACL) ? INO_ACL :
	       is(name, XATTR_DEFAULT_ACL) ? INO_DEFAULT_ACL : 0u;
}

/* The inode has the total size, so that limits need no scan. It stays far below 2^32. */
static void count(struct inode *i, struct span name, size_t bytes, int sign)
{
	i->xattr_names += (uint32_t)sign * (name.len + 1);
	i->xattr_values += (uint32_t)sign * (uint32_t)bytes;
}

bool xattr_remove(struct catalog *c, struct inode *i, struct span name)
{
	struct key k = key_name('x', i->ino, name);
	struct kv_span old;

	if (!db_get(c, &k, &old))
		return false;
	count(i, name, old.len, -1);
	db_del(c, &k);
	i->flags = (uint16_t)(i->flags & ~flag_of(name));
	return true;
}

void xattr_put(struct catalog *c, struct inode *i, struct span name, struct span value)
{
	struct key k = key_name('x', i->ino, name);

	(void)xattr_remove(c, i, name);
	count(i, name, value.len, 1);
	db_put(c, &k, value.p, value.len);
	i->flags |= (uint16_t)flag_of(name);
}

/* --- ACLs --- */

/* Returns a copy, since memory of the kv is only valid until something is written; len 0: there is no ACL. */
static uint32_t acl_load(struct catalog *c, const struct inode *i, const char *name, uint8_t out[ACL_BYTES_MAX])
{
	struct key k = key_name('x', i->ino, name_of(name));
	struct kv_span v;

	if (!(i->flags & flag_of(name_of(name))) || !db_get(c, &k, &v))
		return 0;
	if (!acl_valid((struct span){v.p, (uint32_t)v.len})) {
		db_corrupt(c);
		return 0;
	}
	memcpy(out, v.p, v.len);
	return (uint32_t)v.len;
}

void acl_follow(struct catalog *c, struct inode *i)
{
	uint8_t acl[ACL_BYTES_MAX];
	uint32_t len = acl_load(c, i, XATTR_ACL, acl);

	if (!len)
		return;
	acl_set_mode(acl, len, i->mode);
	xattr_put(c, i, name_of(XATTR_ACL), (struct span){acl, len});
}

/* As acl(5) says under "object creation": the default ACL takes the umask's place. */
void acl_inherit(struct catalog *c, struct inode *i, const struct inode *dir, uint32_t umask)
{
	uint8_t bytes[ACL_BYTES_MAX];
	uint32_t len = inode_is(i, S_IFLNK) ? 0 : acl_load(c, dir, XATTR_DEFAULT_ACL, bytes);
	struct span acl = {bytes, len};

	if (!len) {
		i->mode &= ~(umask & 0777);
		return;
	}
	if (inode_is(i, S_IFDIR))
		xattr_put(c, i, name_of(XATTR_DEFAULT_ACL), acl);
	i->mode &= ~0777u | acl_mode(acl);
	acl_set_mode(bytes, len, i->mode);
	if (!acl_is_mode(acl))
		xattr_put(c, i, name_of(XATTR_ACL), acl);
}

static uint32_t mode_with(const struct inode *i, const struct msg_op_setxattr *op)
{
	uint32_t mode = (i->mode & ~0777u) | acl_mode(op->value);

	return op->flags & XATTR_FLAG_KILL_SGID ? mode & ~(uint32_t)S_ISGID : mode;
}

static bool is_acl(const struct msg_op_setxattr *op)
{
	return (flag_of(op->name) & (INO_ACL | INO_DEFAULT_ACL)) != 0;
}

static bool sets(const struct msg_op_setxattr *op, const char *name)
{
	return !(op->flags & XATTR_FLAG_REMOVE) && is(op->name, name);
}

/* --- the change --- */

bool xattr_gives_rights(const struct msg_op_setxattr *op, const struct inode *i)
{
	if (sets(op, XATTR_ACL))
		return acl_valid(op->value) && mode_gives_rights(i, mode_with(i, op));
	return sets(op, XATTR_CAPS);
}

static enum status check_there(const struct msg_op_setxattr *op, bool there)
{
	if (there && op->flags & XATTR_FLAG_CREATE)
		return STATUS_EXISTS;
	if (!there && op->flags & (XATTR_FLAG_REPLACE | XATTR_FLAG_REMOVE))
		return STATUS_NO_ATTR;
	return STATUS_OK;
}

static bool valid_acl(const struct msg_op_setxattr *op, const struct inode *i)
{
	if (op->flags & XATTR_FLAG_REMOVE)
		return true;
	if (inode_is(i, S_IFLNK) || (is(op->name, XATTR_DEFAULT_ACL) && !inode_is(i, S_IFDIR)))
		return false;
	return acl_valid(op->value);
}

static bool valid(const struct msg_op_setxattr *op)
{
	if ((op->flags & ~(uint32_t)XATTR_FLAG_KILL_SGID) > XATTR_FLAG_REMOVE ||
	    (op->flags & XATTR_FLAG_KILL_SGID && !sets(op, XATTR_ACL)))
		return false;
	return op->name.len > 0 && !memchr(op->name.p, 0, op->name.len) && op->value.len <= XATTR_BYTES_MAX;
}

/* True if the new attribute fits, with the old one removed. */
static bool fits(const struct inode *i, const struct msg_op_setxattr *op, bool there, size_t old)
{
	struct inode then = *i;

	if (there)
		count(&then, op->name, old, -1);
	count(&then, op->name, op->value.len, 1);
	return then.xattr_names <= CATALOG_XATTR_NAMES_BYTES_MAX &&
	       then.xattr_values <= CATALOG_XATTR_VALUES_BYTES_MAX;
}

enum status op_setxattr(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_setxattr *op = &m->op_setxattr;
	bool remove = op->flags & XATTR_FLAG_REMOVE, there;
	enum status status;
	struct kv_span old = {0};
	struct inode i;

	(void)reply;
	if (op->name.len > NAME_BYTES_MAX)
		return STATUS_NAME_TOO_LONG;
	if (!valid(op))
		return STATUS_INVALID;
	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	if (is_acl(op) && !valid_acl(op, &i))
		return STATUS_INVALID;
	if (xattr_gives_rights(op, &i) && held_by_other(&i, op->session))
		return STATUS_BUSY;
	struct key k = key_name('x', op->ino, op->name);

	there = db_get(c, &k, &old);
	status = check_there(op, there);
	if (status != STATUS_OK)
		return status;
	if (!remove && !fits(&i, op, there, old.len))
		return STATUS_NO_SPACE;
	if (sets(op, XATTR_ACL)) {
		i.mode = mode_with(&i, op);
		remove = acl_is_mode(op->value); /* the mode has all of it */
	}
	if (remove)
		(void)xattr_remove(c, &i, op->name);
	else
		xattr_put(c, &i, op->name, op->value);
	if (inode_is(&i, S_IFDIR))
		schedules_follow(c, i.ino, op->name);
	i.ctime = op->now;
	inode_store(c, &i);
	return STATUS_OK;
}
