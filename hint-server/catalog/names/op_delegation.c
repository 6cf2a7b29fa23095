/* Directories that one access server has for itself, and what it makes and removes there by itself.
 *
 *   op_hold:    the directory's `holder` is the session, as with a file's data, but without an epoch: what is
 *               not entered when the session ends never was. The session gets ids for files.
 *   op_creates: what was made, removed, linked or renamed meanwhile is entered, many at a time, in that order.
 *
 * An id that was given and not used yet is no deleted file (trap A15): its blocks may be on core
 * servers already. So the record of what is left of them says that, and goes with the session. Ids
 * are used in ascending order: those below the last one used never will be. Their map is kept as
 * if a file were placed by it.
 *
 * A session's ids are those of its own project, so it holds only directories of that. */
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"

#include "common/base/mem.h"
#include "common/wire/new_file.h"

#include <sys/stat.h>

#define IDS_GIVEN 1024

/* Gives more ids, if few are left that the current map places. */
static void ids_give(struct catalog *c, uint64_t used, struct msg_r_hold *r)
{
	struct ids ids[IDS_RANGES_MAX];
	uint64_t left = 0, more;
	unsigned n;

	if (used)
		ids_used(c, used - 1);
	n = ids_load(c, c->session.id, ids);
	for (unsigned i = 0; i < n; i++)
		left += ids[i].map == c->meta.map ? ids[i].end - ids[i].first : 0;
	more = quota_ids(c, c->session.project, IDS_GIVEN);
	if (n == IDS_RANGES_MAX || left >= more / 2 || c->map->servers == 0)
		return;
	r->first = project_file(c->session.project, meta_last_file(&c->meta) + 1);
	meta_skip_files(c, more);
	r->end = r->first + more;
	r->map = c->meta.map;
	ids[n++] = (struct ids){r->first, r->end, r->map, false};
	ids_store(c, c->session.id, ids, n);
	map_count(c, c->meta.map, 1);
	meta_changed(c);
}

/* --- the directory --- */

enum status op_hold(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	struct inode dir;

	if (m->op_hold.ino == 0) {
		ids_give(c, m->op_hold.used, &reply->m.r_hold);
		return STATUS_OK;
	}
	if (!inode_load(c, m->op_hold.ino, &dir))
		return STATUS_STALE;
	if (!inode_is(&dir, S_IFDIR))
		return STATUS_NOT_DIR;
	if (dir.nlink == 0)
		return STATUS_NOT_FOUND;
	if (file_project(dir.ino) != c->session.project)
		return STATUS_NOT_PERMITTED;
	if (dir.holder != 0 && dir.holder != m->op_hold.session)
		return STATUS_BUSY;
	if (dir.holder == 0) {
		inode_set_holder(c, &dir, m->op_hold.session);
		inode_store(c, &dir);
	}
	ids_give(c, m->op_hold.used, &reply->m.r_hold);
	return STATUS_OK;
}

static void give_back(struct catalog *c, uint64_t ino)
{
	struct inode dir;

	if (!inode_load(c, ino, &dir) || !inode_is(&dir, S_IFDIR) || dir.holder != c->session.id)
		return;
	inode_set_holder(c, &dir, 0);
	inode_store(c, &dir);
}

/* --- the files --- */

/* The id was given before a core server that places the file got its new disk, so that replica is
 * incomplete. */
static void mark_refill(struct catalog *c, struct inode *i, const struct map *map)
{
	const uint16_t site[SLOTS] = {i->site0, i->site1, i->site2};
	struct server_record s;

	for (unsigned n = 0; n < map->servers; n++)
		for (unsigned k = 0; k < SITES_WANTED; k++)
			if (map->server[n].site == site[k] && server_load(c, map->server[n].id, &s) &&
			    s.complete_from >= file_order(i->ino))
				i->flags |= (uint8_t)(INO_REFILL_0 << k);
}

static const struct ids *ids_find(const struct ids *ids, unsigned n, uint64_t ino)
{
	for (unsigned i = 0; i < n; i++)
		if (ino >= ids[i].first && ino < ids[i].end)
			return &ids[i];
	return NULL;
}

/* Its maker has it for itself from the beginning. */
static void enter_dir(struct catalog *c, struct inode *i, struct inode *dir)
{
	i->nlink = 2;
	i->cookie = COOKIE_FIRST - 1;
	inode_set_holder(c, i, c->session.id);
	dir->nlink++;
}

static enum status enter(struct catalog *c, const struct new_file *f, uint16_t home, struct inode *dir,
                         const struct ids *id)
{
	const struct map *map = id ? map_cached(c, id->map) : NULL;
	enum status status = name_check(f->name);
	struct entry e;
	struct inode i = {
		.ino = f->ino,
		.mode = f->mode & (S_IFMT | 07777u),
		.uid = f->uid,
		.gid = f->gid,
		.nlink = 1,
		.atime = f->now,
		.mtime = f->now,
		.ctime = f->now,
		.parent = f->dir,
	};
	const bool is_dir = inode_is(&i, S_IFDIR);

	if (status != STATUS_OK)
		return status;
	if (!map || !(inode_is(&i, S_IFREG) || is_dir || (inode_is(&i, S_IFLNK) && symlink_ok(f->target))) ||
	    !new_file_shift_ok(f->block_shift))
		return STATUS_INVALID;
	if (dir->ino != f->dir || dir->holder != c->session.id || dir->nlink == 0)
		return STATUS_LOST;
	if (entry_find(c, f->dir, f->name, &e))
		return STATUS_EXISTS;
	if (is_dir)
		enter_dir(c, &i, dir);
	else if (inode_is(&i, S_IFLNK))
		symlink_store(c, &i, f->target);
	else if (!new_file_place(c, &i, map, home, f->block_shift, c->session.id))
		return STATUS_NO_SPACE;
	if (id->old && inode_is(&i, S_IFREG))
		mark_refill(c, &i, map);
	entry_add(c, dir, f->name, &i);
	dir->mtime = dir->ctime = f->now;
	inode_store(c, &i);
	meta_add_inode(c);
	return STATUS_OK;
}

static enum status take_out(struct catalog *c, const struct new_file *f, struct inode *dir)
{
	struct inode i;
	struct entry e;

	if (dir->ino != f->dir || dir->holder != c->session.id)
		return STATUS_LOST;
	if (!entry_find(c, f->dir, f->name, &e) || e.ino != f->ino || !inode_load(c, e.ino, &i))
		return STATUS_NOT_FOUND;
	if (file_is_project(i.ino))
		return STATUS_NOT_PERMITTED;
	if (inode_is(&i, S_IFDIR) && i.size > 0)
		return STATUS_NOT_EMPTY;
	entry_remove(c, dir, f->name, &e);
	dir->nlink -= inode_is(&i, S_IFDIR);
	dir->mtime = dir->ctime = f->now;
	inode_drop_link(c, &i, f->now);
	deleted_note(c, &i, f->dir, f->name, f->now);
	inode_store(c, &i);
	return STATUS_OK;
}

static enum status add_link(struct catalog *c, const struct new_file *f, struct inode *dir)
{
	enum status status = name_check(f->name);
	struct inode i;
	struct entry e;

	if (status != STATUS_OK)
		return status;
	if (dir->ino != f->dir || dir->holder != c->session.id || dir->nlink == 0)
		return STATUS_LOST;
	if (!inode_load(c, f->ino, &i) || i.nlink == 0)
		return STATUS_NOT_FOUND;
	if (inode_is(&i, S_IFDIR) || file_project(f->ino) != file_project(f->dir))
		return STATUS_NOT_PERMITTED;
	if (i.nlink >= CATALOG_LINKS_MAX)
		return STATUS_TOO_MANY_LINKS;
	if (entry_find(c, f->dir, f->name, &e))
		return STATUS_EXISTS;
	i.nlink++;
	i.ctime = f->now;
	i.parent = f->dir;
	entry_add(c, dir, f->name, &i);
	dir->mtime = dir->ctime = f->now;
	inode_store(c, &i);
	return STATUS_OK;
}

static bool holds(struct catalog *c, uint64_t ino)
{
	struct inode dir;

	return inode_load(c, ino, &dir) && inode_is(&dir, S_IFDIR) && dir.holder == c->session.id;
}

/* The directories are not in memory now. */
static enum status move_file(struct catalog *c, const struct new_file *f)
{
	struct msg m = {.type = MSG_TYPE_op_rename};
	struct catalog_reply unused = {0};
	enum status status;
	struct inode i;
	struct entry e;

	if (!holds(c, f->dir) || !holds(c, f->to_dir))
		return STATUS_LOST;
	if (!entry_find(c, f->dir, f->name, &e) || e.ino != f->ino)
		return STATUS_NOT_FOUND;
	m.op_rename = (struct msg_op_rename){.dir = f->dir, .name = f->name, .new_dir = f->to_dir,
	                                     .new_name = f->to_name, .now = f->now};
	status = op_rename(c, &m, &unused);
	/* Who has this directory for itself is asked before anybody is told of the file. */
	if (status == STATUS_OK && inode_load(c, f->ino, &i) && i.parent != f->to_dir) {
		i.parent = f->to_dir;
		inode_store(c, &i);
	}
	return status;
}

/* The file has names in several directories. The last one may be gone, or nobody's. */
static enum status home_file(struct catalog *c, const struct new_file *f, const struct inode *dir)
{
	struct inode i, home;
	struct entry e;

	if (dir->ino != f->dir || dir->holder != c->session.id)
		return STATUS_LOST;
	if (!entry_find(c, f->dir, f->name, &e) || e.ino != f->ino || !inode_load(c, e.ino, &i))
		return STATUS_NOT_FOUND;
	if (inode_is(&i, S_IFDIR))
		return STATUS_IS_DIR;
	if (inode_load(c, i.parent, &home) && home.holder != 0 && home.holder != c->session.id)
		return STATUS_OK; /* it stays with that server */
	i.parent = f->dir;
	inode_store(c, &i);
	return STATUS_OK;
}

/* No directory is in memory now. */
static enum status set_attributes(struct catalog *c, const struct new_file *f)
{
	struct inode i;

	if (!holds(c, f->dir))
		return STATUS_LOST;
	if (!inode_load(c, f->ino, &i) || (inode_is(&i, S_IFDIR) ? i.ino : i.parent) != f->dir)
		return STATUS_NOT_FOUND;
	if (i.flags & (INO_ACL | INO_DEFAULT_ACL))
		return STATUS_INVALID;
	i.mode = (i.mode & S_IFMT) | (f->set_mode & 07777);
	i.uid = f->uid;
	i.gid = f->gid;
	i.ctime = f->now;
	if (!inode_is(&i, S_IFREG)) {
		i.atime = f->atime;
		i.mtime = f->mtime;
	}
	inode_store(c, &i);
	return STATUS_OK;
}

/* Keeps one directory in memory, so that many new files in it are one change. */
static void next_dir(struct catalog *c, struct inode *dir, uint64_t ino)
{
	if (dir->ino == ino)
		return;
	if (dir->ino)
		inode_store(c, dir);
	if (!ino || !inode_load(c, ino, dir) || !inode_is(dir, S_IFDIR))
		*dir = (struct inode){0};
}

static enum status change(struct catalog *c, const struct new_file *f, struct inode *dir)
{
	next_dir(c, dir, f->what == FILE_MOVED || f->what == FILE_SET ? 0 : f->dir);
	switch (f->what) {
	case FILE_GONE:
		return take_out(c, f, dir);
	case FILE_LINKED:
		return add_link(c, f, dir);
	case FILE_MOVED:
		return move_file(c, f);
	case FILE_HOMED:
		return home_file(c, f, dir);
	case FILE_SET:
		return set_attributes(c, f);
	}
	return STATUS_INVALID;
}

static bool readable(struct span files)
{
	struct cursor cur = {files.p, files.len, false};
	struct new_file f;

	while (new_file_take(&cur, &f))
		;
	return !cur.bad;
}

enum status op_creates(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_creates *op = &m->op_creates;
	struct cursor cur = {op->files.p, op->files.len, false};
	struct ids ids[IDS_RANGES_MAX];
	unsigned n = ids_load(c, op->session, ids);
	struct inode dir = {0};
	struct new_file f;
	uint64_t last = 0;

	if (op->back.len % 8 != 0 || !readable(op->files))
		return STATUS_INVALID;
	/* reserves enough: a record is longer than its refusal */
	(void)reply_bytes(reply, op->files.len + 1);
	while (new_file_take(&cur, &f)) {
		const struct ids *id = f.ino > last && new_file_made(&f) ? ids_find(ids, n, f.ino) : NULL;
		enum status status;

		if (new_file_made(&f)) {
			next_dir(c, &dir, f.dir);
			status = enter(c, &f, op->home, &dir, id);
		} else {
			status = change(c, &f, &dir);
		}
		if (status != STATUS_OK)
			reply_refuse(reply, f.ino, status);
		last = id ? f.ino : last;
	}
	next_dir(c, &dir, 0);
	if (last)
		ids_used(c, last);
	for (uint32_t i = 0; i < op->back.len; i += 8)
		give_back(c, get_u64le(op->back.p + i));
	return STATUS_OK;
}
