/* Groups and intent logs: what the rest of the catalog needs of them. */
#pragma once

#include "hint-server/catalog/durability.h"
#include "hint-server/catalog/state.h"

/* --- op_durability.c --- */

int groups_read(struct catalog *c);
void settings_raise(struct catalog *c); /* catalog_settings() */
bool group_find(struct catalog *c, const struct inode *i, struct catalog_group *out); /* catalog_group_of() */
/* Or else one that has ended after a takeover: its old writer may still hold changes back (trap L6). */
bool group_to_tell(struct catalog *c, const struct inode *i, struct catalog_group *out);
/* True if its group has had a takeover after that entry. */
bool taken_over_since(struct catalog *c, const struct inode *i, uint64_t index);
/* True if the inode would be in another group with a name in that directory. */
bool group_changes(struct catalog *c, const struct inode *i, uint64_t dir);
bool group_would_nest(struct catalog *c, const struct inode *i, const struct inode *dir); /* it is a group */
void group_store(struct catalog *c, const struct catalog_group *g); /* or deletes it, if it says nothing */
void group_remove(struct catalog *c, uint64_t ino);                 /* with its inode */

/* --- op_log.c. The caller stores the inode. --- */

void log_store(struct catalog *c, struct inode *i, const struct catalog_log *log);
void log_remove(struct catalog *c, struct inode *i); /* if it has one */
void log_tell(struct catalog *c, const struct inode *i, struct msg_r_lease *r); /* DURABILITY_FIELDS */
enum status q_durability(struct catalog *c, const struct msg *q, struct catalog_reply *reply);
