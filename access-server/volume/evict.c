/* Inodes that a front end remembers, but has not used for a while.
 *
 * Linux forgets an inode only when it needs the memory, and may know millions. A struct file for each would
 * take gigabytes, and some work goes over all of them. So the front end lets those rest that it has not used
 * for long: it keeps their numbers, and the volume forgets them. Only the leader's question whether a deleted
 * inode is in use needs to find those as well (fronts_find()).
 *
 * That must not leave anything in a front end that could become untrue. For an unknown inode a recall drops
 * attributes, but no data and no names that lead to it. So these go first, or have run out. */
#include "access-server/volume/names/name_cache.h"

#define RUN_OUT (100 * NSEC_MSEC) /* the kernel counts in jiffies, and from when it reads the answer */

bool file_believed(const struct file *f)
{
	const struct item *i;

	if (f->v->now < f->attr_until + RUN_OUT)
		return true;
	DL_FOREACH2(f->names, i, also_next)
		if (f->v->now < i->believed_until + RUN_OUT)
			return true;
	return false;
}

bool vol_rest(struct volume *v, struct front *front, uint64_t ino)
{
	struct file *f;

	vol_enter(v);
	f = file_find(v, ino);
	if (!f)
		return true;
	/* Answers that wait may tell the front end more. */
	if (v->done || v->fenced || f->reap || f->known != front->bit || !file_unused(f) || file_believed(f))
		return false;
	if (f->gone || f->unlinked_at || f->orphan_of || f->error || f->in_doubt || f->recalled)
		return false;
	/* The log names files that lose data by their paths (unwritten.c). */
	if (!file_regular(f) && node_find(v, ino))
		return false;
	if (f->acl_told || (f->cache_suspect && !f->inval_cookie)) {
		f->acl_told = false;
		f->front_caches = true;
	}
	lease_drop_shared(f);
	lease_inval_fronts(f);
	if (f->inval_cookie || f->cache_suspect)
		return false;
	file_destroy(f);
	return true;
}

/* Without the file's attributes the entry is of little use, unless all of the directory are known. */
void vol_rest_name(struct volume *v, uint64_t dir, struct span name)
{
	struct item *i = item_find(v, dir, ITEM_ENTRY, name);

	if (i && !i->node->whole && i->believed_until + RUN_OUT < v->now)
		item_drop(v, i);
}
