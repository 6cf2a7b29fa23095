/* Projects, what they use, and their quotas: what the rest of the catalog needs of them. */
#pragma once

#include "hint-server/catalog/state.h"

int projects_read(struct catalog *c);
void project_make_again(struct catalog *c, project_t number, struct span name, uint64_t now); /* in a restore */
bool project_admits(struct catalog *c, const struct msg_op_session *op);
void usage_add(struct project_usage *u, const struct inode *i, int sign);
/* Before an inode of a project is stored, or with next NULL removed. */
void usage_follow(struct catalog *c, uint64_t ino, const struct inode *next);
/* It may have so many more, if it may go `beyond` its quota by some. */
bool quota_takes_files(struct catalog *c, project_t number, unsigned n, unsigned beyond);
bool quota_takes_file(struct catalog *c, project_t number);
uint64_t quota_ids(struct catalog *c, project_t number, uint64_t want); /* how many may be given */
void loans_drop(struct catalog *c, project_t number);
