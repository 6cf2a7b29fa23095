/* Names and attributes: what the rest of the catalog needs of them. */
#pragma once

#include "hint-server/catalog/state.h"

/* --- op_create.c --- */

/* Placement of a new file, and with `holder` the lease that saves the creator a round trip. False: the map has
 * too few core servers. */
bool new_file_place(struct catalog *c, struct inode *i, const struct map *map, uint16_t home,
                    uint8_t block_shift, session_id_t holder);
bool new_file_shift_ok(unsigned block_shift);
bool symlink_ok(struct span target);
void symlink_store(struct catalog *c, struct inode *i, struct span target);

/* --- op_attr.c: what is taken away when a file is written --- */

/* True if that mode gives the file setuid or setgid, which it does not have now. */
bool mode_gives_rights(const struct inode *i, uint32_t mode);
/* True if another session holds the file. A holder clears setuid, setgid and capabilities when it writes, and
 * knows about them from its lease: so they can only be set while nobody else holds one. */
bool held_by_other(const struct inode *i, session_id_t session);

/* --- op_orphan.c --- */

/* A deleted inode names the directory no more. If that stayed only for such inodes, it may go now. */
void deleted_left(struct catalog *c, uint64_t dir);

/* --- schedules.c --- */

void schedules_follow(struct catalog *c, uint64_t ino, struct span name); /* that attribute has changed */

/* --- op_xattr.c --- */

#define XATTR_CAPS "security.capability"

/* True if the change gives the file capabilities, setuid or setgid. */
bool xattr_gives_rights(const struct msg_op_setxattr *op, const struct inode *i);
/* The caller stores the inode, which has the attributes' total size. */
void xattr_put(struct catalog *c, struct inode *i, struct span name, struct span value);
bool xattr_remove(struct catalog *c, struct inode *i, struct span name); /* there was one */
/* Changes the ACL to match a new mode. */
void acl_follow(struct catalog *c, struct inode *i);
/* The mode of a new inode, and its ACLs, from what was asked for and the directory. */
void acl_inherit(struct catalog *c, struct inode *i, const struct inode *dir, uint32_t umask);
