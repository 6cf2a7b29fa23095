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
#include "access-server/volume/top.h"

bool vol_evict(struct volume *v, struct front *front, uint64_t ino)
{
	struct file *f;

	vol_enter(v);
	f = file_find(v, ino);
	if (!f)
		return true;
	/* Answers that wait may tell the front end more. */
	if (v->engine.done || v->engine.fenced || f->engine.reap || f->engine.known != front->bit ||
	    !file_unused(f) || file_believed(f))
		return false;
	if (f->lease.gone || f->names.unlinked_at || f->lease.orphan_of || f->engine.error ||
	    f->names.in_doubt || f->lease.recalled)
		return false;
	/* The log names files that lose data by their paths (unwritten.c). */
	if (!file_regular(f) && node_find(v, ino))
		return false;
	if (f->engine.acl_cached || (f->engine.cache_suspect && !f->engine.inval_cookie))
		cache_invalidate_anyway(f);
	cache_acl_given(f, false);
	lease_drop_shared(f);
	cache_invalidate(f);
	if (f->engine.inval_cookie || f->engine.cache_suspect)
		return false;
	file_destroy(f);
	return true;
}

/* Without the file's attributes the entry is of little use, unless all of the directory are known. */
void vol_evict_name(struct volume *v, uint64_t dir, struct span name)
{
	struct item *i = item_find(v, dir, ITEM_ENTRY, name);

	if (i && !i->node->whole && i->believed_until + RUN_OUT < v->now)
		item_drop(v, i);
}
