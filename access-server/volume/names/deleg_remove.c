/* Removing without asking the catalog first, in a directory that is held: see deleg.c.
 *
 * Only what is known to nobody else (deleg_private.c), and empty directories that are held as well. Somebody
 * may have it open all the same: then it stays until it is closed, as any deleted file does, and whoever looks
 * at its attributes has this directory given back first. */
#include "access-server/volume/names/deleg.h"

#include <sys/stat.h>

#define FEW_LEFT 256       /* files known to be alone: then more are asked about */

struct msg_r_inode remove_result(struct volume *v, const struct file *f)
{
	struct msg_r_inode r = f->inode.catalog;

	r.status = STATUS_OK;
	r.meta = 1;
	r.lease = LEASE_NONE;
	r.nlink = S_ISDIR(r.mode) ? 0 : r.nlink - 1;
	r.ctime = MAX(v->env->wall(v->env), r.ctime);
	if (r.nlink == 0)
		r.state |= INODE_ORPHAN;
	r.moved = r.swapped = 0;
	r.dir_meta = 0;
	return r;
}

bool names_ours(const struct file *f)
{
	return f && f->inode.known && f->names.meta && !S_ISDIR(f->inode.catalog.mode) &&
	       f->inode.catalog.nlink > 0 && none_under_way(f) && alone(f);
}

/* Nobody else knows a directory that is held, nor what is in it. */
static bool rmdir_possible(struct volume *v, const struct file *f)
{
	return f && f->inode.known && f->names.meta && S_ISDIR(f->inode.catalog.mode) &&
	       f->inode.catalog.size == 0 && held_free_to_use(held_find(v, f->ino));
}

static void remove_now(struct volume *v, struct vol_req *req, struct held_dir *d, struct file *f)
{
	const struct file *dir = file_find(v, d->ino);
	struct msg_r_inode r = remove_result(v, f);
	struct held_dir *below = held_find(v, f->ino), *also[MADE_DIRS - 1] = {f->names.alone_in};

	r.dir_meta = 1;
	r.dir_nlink = dir->inode.catalog.nlink - S_ISDIR(r.mode);
	r.dir_size = dir->inode.catalog.size - 1;
	r.dir_mtime = r.dir_ctime = r.ctime;
	deleg_unentered(deleg_remember(v, &(struct new_file){.ino = f->ino, .dir = d->ino, .now = r.ctime,
	                                                         .name = req->name}, d, also), f);
	if (below)
		below->recalled = true; /* it goes back once the catalog knows that it is gone */
	d->removed_at = v->now;
	deleg_of(v)->removing_until = v->now + REMOVING;
	if (r.nlink == 0)
		file_not_alone(f);
	names_removed(v, req, &r);
	deleg_send(v);
}

bool deleg_remove(struct volume *v, struct vol_req *req)
{
	struct deleg *c = deleg_of(v);
	struct held_dir *d = held_find(v, req->ino);
	struct node *n = d ? node_find(v, req->ino) : NULL;
	struct file *dir = n ? file_find(v, req->ino) : NULL, *f;
	struct item *i = n ? item_find(v, req->ino, ITEM_ENTRY, req->name) : NULL;
	const bool rmdir = req->op == VOL_RMDIR;
	bool possible;

	if (alone_waits(d, req))
		return true;
	if (!dir || d->state != DIR_HELD || d->recalled)
		return false;
	load_start(v, d);
	if (!i || i->unknown || !i->ino || file_is_project(i->ino) || !node_usable(v, n) || d->wanted ||
	    c->all_wanted)
		return false;
	f = file_find(v, i->ino);
	possible = rmdir ? rmdir_possible(v, f) : names_ours(f);
	if (!rmdir && (!possible || d->alones < FEW_LEFT))
		alone_look_ahead(v, d, i);
	if (!possible) {
		if (rmdir || !alone_is_asked(d, i))
			return false;
		req_push(&d->asking, req);
		return true;
	}
	if (!deleg_have_room(v) || !file_attr_cached(dir) || !none_under_way(dir))
		return false;
	remove_now(v, req, d, f);
	return true;
}

void deleg_looked_up(struct volume *v, const struct vol_req *req)
{
	struct held_dir *d = v->now < deleg_of(v)->removing_until ? held_find(v, req->ino) : NULL;
	struct item *i = d && d->state == DIR_HELD ? item_find(v, req->ino, ITEM_ENTRY, req->name) : NULL;

	if (i && i->ino && !i->unknown && node_usable(v, i->node))
		alone_look_ahead(v, d, i);
	else if (!i && d && d->state == DIR_HELD && d->removed_at)
		load_more(v, d);
}

void deleg_unremove(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);

	if (!f)
		return;
	f->names.unentered = 0;
	f->names.unlinked_at = 0;
	inode_unlink_undone(f);
	names_touch(v, ino);
	file_put_if_unused(f);
}
