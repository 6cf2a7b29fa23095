/* What a restored catalog remembers of its restore (op_restore.c). */
#pragma once

#include "hint-server/catalog/state.h"

int restored_read(struct catalog *c);
void restored_store(struct catalog *c);
void inode_set_damaged(struct catalog *c, struct inode *i, bool damaged); /* the caller stores the inode */
