/* A tree of names and attributes as a local file system would have it after each metadata call, and what of
 * it has to survive a crash. It knows calls and answers, never a core. */
#pragma once

#include "common/base/base.h"

#define TREE_INODES 96 /* number 0 is none, 1 the top directory */
#define TREE_TOP 1
#define TREE_NAMES 6   /* of a directory */
#define TREE_CALLS 1024
#define TREE_NOW 0     /* a time that no call has set explicitly */

struct tree_attr {
	uint32_t mode, uid, gid, links;
	uint32_t xattr;    /* the value of the only one; 0: it is absent */
	uint64_t size;     /* of a directory: how many names it has */
	uint64_t atime, mtime;
};

struct tree_state {
	struct tree_attr attr[TREE_INODES];
	uint8_t entry[TREE_INODES][TREE_NAMES];
};

struct tree_place {
	unsigned dir, name;
};

struct tree {
	struct tree_state now;
	unsigned inodes;
	struct tree_state past[TREE_CALLS]; /* after each call */
	unsigned calls;
	uint16_t attr_synced[TREE_INODES];  /* the oldest of `past` that a crash may bring back */
	uint16_t entry_synced[TREE_INODES][TREE_NAMES];
};

void tree_init(struct tree *t, uint32_t mode);
void tree_called(struct tree *t); /* after each call */

static inline unsigned tree_at(const struct tree *t, struct tree_place p)
{
	return t->now.entry[p.dir][p.name];
}

bool tree_is_below(const struct tree *t, unsigned dir, unsigned top); /* or the same */

/* Calls that succeed. The name of a new entry is free. */
unsigned tree_create(struct tree *t, struct tree_place p, uint32_t mode, uint64_t size);
void tree_link(struct tree *t, unsigned inode, struct tree_place p);
void tree_unlink(struct tree *t, struct tree_place p);
void tree_rename(struct tree *t, struct tree_place from, struct tree_place to, bool exchange);
void tree_strip(struct tree *t, unsigned inode); /* setuid and setgid, as chown does */
void tree_sync(struct tree *t, unsigned inode);

/* True if it was so at some time since it was last synced. Without `data`, size and times do not count. */
bool tree_attr_may_be(const struct tree *t, unsigned inode, const struct tree_attr *a, bool data);
bool tree_entry_may_be(const struct tree *t, struct tree_place p, unsigned inode);
