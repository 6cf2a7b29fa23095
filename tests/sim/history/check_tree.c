#include "tests/sim/history/check_tree.h"

#include <sys/stat.h>

void tree_init(struct tree *t, uint32_t mode)
{
	memset(t, 0, sizeof(*t));
	t->inodes = TREE_TOP + 1;
	t->now.attr[TREE_TOP] = (struct tree_attr){.mode = mode, .links = 2};
	tree_called(t);
}

void tree_called(struct tree *t)
{
	CHECK(t->calls < TREE_CALLS);
	t->past[t->calls++] = t->now;
}

bool tree_is_below(const struct tree *t, unsigned dir, unsigned top)
{
	for (unsigned name = 0; top && dir != top && name < TREE_NAMES; name++)
		if (tree_is_below(t, dir, t->now.entry[top][name]))
			return true;
	return dir == top;
}

static void put(struct tree *t, struct tree_place p, unsigned inode)
{
	struct tree_attr *dir = &t->now.attr[p.dir];
	const unsigned old = tree_at(t, p);

	dir->size = dir->size + (inode != 0) - (old != 0);
	dir->links = dir->links + S_ISDIR(t->now.attr[inode].mode) - S_ISDIR(t->now.attr[old].mode);
	dir->mtime = TREE_NOW;
	t->now.entry[p.dir][p.name] = (uint8_t)inode;
}

unsigned tree_create(struct tree *t, struct tree_place p, uint32_t mode, uint64_t size)
{
	const struct tree_attr *dir = &t->now.attr[p.dir];
	const bool inherits = dir->mode & S_ISGID;

	CHECK(t->inodes < TREE_INODES);
	t->now.attr[t->inodes] = (struct tree_attr){.mode = mode | (inherits && S_ISDIR(mode) ? S_ISGID : 0),
	                                            .gid = inherits ? dir->gid : 0,
	                                            .links = S_ISDIR(mode) ? 2 : 1,
	                                            .size = size};
	put(t, p, t->inodes);
	return t->inodes++;
}

void tree_link(struct tree *t, unsigned inode, struct tree_place p)
{
	t->now.attr[inode].links++;
	put(t, p, inode);
}

void tree_unlink(struct tree *t, struct tree_place p)
{
	struct tree_attr *a = &t->now.attr[tree_at(t, p)];

	a->links = S_ISDIR(a->mode) ? 0 : a->links - 1;
	put(t, p, 0);
}

void tree_rename(struct tree *t, struct tree_place from, struct tree_place to, bool exchange)
{
	const unsigned moved = tree_at(t, from), there = tree_at(t, to);

	if (there && !exchange)
		tree_unlink(t, to);
	put(t, from, exchange ? there : 0);
	put(t, to, moved);
}

void tree_strip(struct tree *t, unsigned inode)
{
	uint32_t *mode = &t->now.attr[inode].mode;

	*mode &= ~(uint32_t)(S_ISUID | (*mode & S_IXGRP ? S_ISGID : 0));
}

/* True if the last change of the entry gave the name to the inode, or took it away. */
static bool last_concerned(const struct tree *t, unsigned dir, unsigned name, unsigned inode)
{
	const unsigned now = t->now.entry[dir][name];
	unsigned i = t->calls - 1;

	while (i > 0 && t->past[i].entry[dir][name] == now)
		i--;
	return now == inode || t->past[i].entry[dir][name] == inode;
}

void tree_sync(struct tree *t, unsigned inode)
{
	const uint16_t last = (uint16_t)(t->calls - 1);

	t->attr_synced[inode] = last;
	for (unsigned dir = TREE_TOP; dir < t->inodes; dir++)
		for (unsigned name = 0; name < TREE_NAMES; name++)
			if (dir == inode || last_concerned(t, dir, name, inode))
				t->entry_synced[dir][name] = last;
}

static bool same_data(const struct tree_attr *a, const struct tree_attr *b)
{
	return a->size == b->size && a->atime == b->atime && a->mtime == b->mtime;
}

/* Owner and mode, the number of names, and the data reach the disks by different ways. Of the data, parts
 * may. */
bool tree_attr_may_be(const struct tree *t, unsigned inode, const struct tree_attr *a, bool data)
{
	const struct tree_attr *now = &t->now.attr[inode];
	bool rights = false, links = false;

	for (unsigned i = t->attr_synced[inode]; i < t->calls; i++) {
		const struct tree_attr *was = &t->past[i].attr[inode];

		rights |= was->mode == a->mode && was->uid == a->uid && was->gid == a->gid &&
		          was->xattr == a->xattr;
		links |= was->links == a->links;
		data &= was->mode && same_data(was, now);
	}
	return rights && links && (!data || same_data(a, now));
}

bool tree_entry_may_be(const struct tree *t, struct tree_place p, unsigned inode)
{
	for (unsigned i = t->entry_synced[p.dir][p.name]; i < t->calls; i++)
		if (t->past[i].entry[p.dir][p.name] == inode)
			return true;
	return false;
}
