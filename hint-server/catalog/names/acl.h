/* POSIX ACLs in the form that setxattr(2) takes: u32 version 2, then entries of u16 tag, u16 rwx,
 * u32 id: owner, named users, owning group, named groups, mask, others, in this order. What a mode and an
 * ACL have in common (owner; mask, or group without one; others) is kept equal by the catalog. */
#pragma once

#include "common/base/types.h"

#define XATTR_ACL "system.posix_acl_access"
#define XATTR_DEFAULT_ACL "system.posix_acl_default" /* of a directory: inherited by what is created in it */

#define ACL_BYTES_MAX 4096 /* Linux takes no more from a FUSE server */

bool acl_valid(struct span acl);
/* These are for valid ACLs only. */
uint32_t acl_mode(struct span acl);   /* the nine bits of the mode */
bool acl_is_mode(struct span acl);    /* it says no more than the mode does */
void acl_set_mode(uint8_t *acl, uint32_t len, uint32_t mode);
