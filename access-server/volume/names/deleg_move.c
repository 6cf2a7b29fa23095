/* Links and renames without asking the catalog first, in directories that are held: see deleg.c.
 *
 * Only of files that nobody else knows (deleg_private.c), as their attributes change, too. A rename is one
 * change in the catalog, so a name that is replaced always leads to the old file or to the new one. It is
 * entered when the new file's data is safe: many programs save a file by writing a new one and renaming it
 * over the old one, and after a crash there has to be either content, as on ext4. The program need not wait
 * for that.
 *
 * Directories are renamed by the catalog, and so is a large file whose data is not safe yet: everything that is
 * changed after it would wait. */
#include "access-server/volume/names/deleg.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#define LINKS_MAX 60000 /* of a file; the catalog decides whether there can be more */
#define LINKING (2 * NSEC_SEC) /* so long after a link more are expected */
#define DATA_BYTES_MAX (4u << 20)
/* Nobody waits longer for a directory, although two sites may be away that the data has to go to. */
#define DATA_WAITS (2 * NSEC_SEC)

static bool may_change(struct volume *v, struct held_dir *d)
{
	struct node *n = d ? node_find(v, d->ino) : NULL;
	struct file *dir = n ? file_find(v, d->ino) : NULL;

	if (!dir || !held_free_to_use(d) || deleg_of(v)->all_wanted)
		return false;
	load_start(v, d);
	return node_usable(v, n) && file_attr_cached(dir) && none_under_way(dir) && deleg_have_room(v);
}

/* False: the request waits for the answer whether others know the file. */
static bool ask_about(struct volume *v, struct vol_req *req, struct item *i)
{
	struct held_dir *d = i ? held_find(v, i->node->ino) : NULL;

	if (i && !d)
		deleg_note(v, i->node->ino);
	if (!d || d->state != DIR_HELD || !i->ino || i->unknown || !node_usable(v, i->node))
		return true;
	alone_look_ahead(v, d, i);
	if (!alone_is_asked(d, i))
		return true;
	req_push(&d->asking, req);
	return false;
}

/* --- links --- */

bool deleg_link(struct volume *v, struct vol_req *req)
{
	struct held_dir *d = held_find(v, req->ino), *also[MADE_DIRS - 1] = {0};
	struct file *f = file_find(v, req->new_ino);
	const struct file *dir;
	struct msg_r_inode r;

	if (alone_waits(d, req))
		return true;
	if (!may_change(v, d) || !known_absent(v, d->ino, req->name) || !f || !f->inode.known ||
	    S_ISDIR(f->inode.catalog.mode) || f->inode.catalog.nlink == 0 ||
	    f->inode.catalog.nlink >= LINKS_MAX)
		return false;
	if (!names_ours(f))
		return !ask_about(v, req, item_leading_to(f));
	if (!ids_left(v))
		return false;
	deleg_of(v)->linking_until = v->now + LINKING;
	deleg_of(v)->ids.first++; /* the room in the catalog that it promises is for this name */
	dir = file_find(v, d->ino);
	also[0] = f->names.alone_in;
	r = f->inode.catalog;
	r.status = STATUS_OK;
	r.meta = 1;
	r.lease = LEASE_NONE;
	r.nlink++;
	r.ctime = MAX(v->env->wall(v->env), r.ctime);
	r.dir_meta = 1;
	r.dir_nlink = dir->inode.catalog.nlink;
	r.dir_size = dir->inode.catalog.size + 1;
	r.dir_mtime = r.dir_ctime = r.ctime;
	deleg_unentered(deleg_remember(v, &(struct new_file){.ino = f->ino, .dir = d->ino, .now = r.ctime,
	                                                         .name = req->name, .what = FILE_LINKED},
	                                   d, also), f);
	names_linked(v, req, &r);
	alone_add(d, f);
	deleg_send(v);
	return true;
}

/* --- renames --- */

/* Begins to make the file's data safe, and notes how much of it has to be. False: that takes too long. */
static bool secure_data(struct file *f, const struct vol_req *req, uint64_t *n)
{
	*n = 0;
	if (f->ledger.inherited)
		return false;
	if (f->engine.error || f->inode.current.size > DATA_BYTES_MAX)
		return !f->engine.error && !f->blocks.unflushed && !f->inode.size_dirty;
	if (!f->blocks.unflushed && !f->inode.size_dirty)
		return true;
	if (f->lease.mode != LEASE_EXCLUSIVE || f->lease.phase != PHASE_IDLE)
		return false;
	if (f->inode.size_dirty) {
		note_known_as(f, req->new_ino, req->new_name); /* so that the rename needs no second record */
		if (!attr_write(f)) {
			note_known_as(f, req->ino, req->name);
			return false;
		}
	}
	*n = f->blocks.n;
	file_hurry(f);
	return true;
}

bool deleg_data_safe(struct volume *v, const struct made *m)
{
	const struct file *f = m->data_n ? file_find(v, m->ino) : NULL;

	return !f || f->lease.mode != LEASE_EXCLUSIVE || f->lease.epoch != m->data_epoch ||
	       file_flushed(f, m->data_n) || v->now - m->since > DATA_WAITS;
}

static void set_dir(struct volume *v, uint64_t ino, int entries, uint64_t now)
{
	struct file *dir = file_find(v, ino);

	inode_dir_changed(dir, dir->inode.catalog.size + (uint64_t)(int64_t)entries, now, now);
	dir->names.meta = true;
}

/* Completes the request and changes what is cached, as the catalog will. */
static void rename_here(struct volume *v, struct vol_req *req, struct held_dir *to, struct file *f,
                        struct file *over, uint64_t now)
{
	struct msg_r_inode r = {.status = STATUS_OK};
	const uint64_t from = req->ino;

	if (over)
		r = remove_result(v, over);
	r.moved = f->ino;
	names_renamed(v, req, &r);
	set_dir(v, from, -1, now);
	set_dir(v, to->ino, !over, now);
	inode_links_changed(f, f->inode.catalog.nlink, now);
	f->names.meta = true;
	alone_add(to, f);
}

static void rename_now(struct volume *v, struct vol_req *req, struct held_dir *d, struct held_dir *to,
                       struct file *f, struct file *over, uint64_t data_n)
{
	struct held_dir *also[MADE_DIRS - 1] = {to, f->names.alone_in, over ? over->names.alone_in : NULL};
	const uint64_t now = v->env->wall(v->env);
	struct made *m = deleg_remember(v, &(struct new_file){.ino = f->ino, .dir = d->ino, .now = now,
	                                                        .name = req->name, .what = FILE_MOVED,
	                                                        .to_dir = to->ino, .to_name = req->new_name},
	                                  d, also);

	to->changed = m->number;
	m->data_n = data_n;
	m->data_epoch = f->lease.epoch;
	deleg_unentered(m, f);
	if (over) {
		m->over = over->ino;
		deleg_unentered(m, over);
		if (over->inode.catalog.nlink == 1)
			file_not_alone(over);
	}
	deleg_keep(v, m);
	rename_here(v, req, to, f, over, now);
	deleg_send(v);
}

bool deleg_rename(struct volume *v, struct vol_req *req)
{
	struct held_dir *d = held_find(v, req->ino), *to = held_find(v, req->new_ino);
	struct item *from = item_find(v, req->ino, ITEM_ENTRY, req->name);
	struct item *there = item_find(v, req->new_ino, ITEM_ENTRY, req->new_name);
	struct file *f = from && !from->unknown ? file_find(v, from->ino) : NULL, *over = NULL;
	const bool absent = known_absent(v, req->new_ino, req->new_name);
	uint64_t n = 0;

	if (alone_waits(d, req) || alone_waits(to, req))
		return true;
	if (!may_change(v, d) || !may_change(v, to) || !f || !f->inode.known ||
	    S_ISDIR(f->inode.catalog.mode) || req->rename_flags & ~(uint32_t)RENAME_NOREPLACE ||
	    (!absent && (req->rename_flags || !there)))
		return false;
	if (!absent)
		over = there->ino && !there->unknown ? file_find(v, there->ino) : NULL;
	if ((!absent && !over) || over == f || (over && over->inode.known && S_ISDIR(over->inode.catalog.mode)))
		return false;
	if (!names_ours(f))
		return !ask_about(v, req, from);
	if (over && !names_ours(over))
		return !ask_about(v, req, there);
	if (over && !secure_data(f, req, &n))
		return false;
	rename_now(v, req, d, to, f, over, n);
	return true;
}

/* --- the session ended before it was entered --- */

void deleg_unmove(struct volume *v, const struct made *m)
{
	struct file *f = file_find(v, m->ino);

	if (f) {
		f->names.unentered = 0;
		if (m->f.what == FILE_LINKED && f->inode.catalog.nlink > 1)
			inode_links_changed(f, f->inode.catalog.nlink - 1, 0);
		names_touch(v, m->ino);
		file_put_if_unused(f);
	}
	if (m->over)
		deleg_unremove(v, m->over);
}
