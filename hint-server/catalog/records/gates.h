/* Who could reach a deleted inode: the directories above it that did not let everybody through. */
#pragma once

#include "hint-server/catalog/records/db.h"

/* Stores the record O of an inode that loses its last name in `dir`. */
void gates_note(struct catalog *c, uint64_t dir, uint64_t ino);
bool gates_noted(struct catalog *c, const struct catalog_deleted *d); /* its record is there, and whole */
/* True if with a name in `home` it lets in nobody who was kept out. The catalog knows no group's members, so
 * the answer is false where it depends on them. */
bool gates_hold(struct catalog *c, const struct catalog_deleted *d, const struct inode *i, uint64_t home);
