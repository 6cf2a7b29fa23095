/* Builds the tree: first the catalog's directories, then the files that it has no name for, then the rest.
 * Snapshots that only the disks know come last, in lost+found.
 *
 * Files that are younger than the catalog get the path in their note. They come first, the youngest before the
 * others, so a file that has replaced another one gets the name, and the other one gets a suffix. */
#include "cli/rescue/private.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#include "common/base/bytes.h"
#include "hint-server/catalog/trash.h"
#include "common/base/mem.h"

#define STEPS_MAX (ATTR_PATH_BYTES_MAX / 10)
#define TEXT(s) ((struct span){(const uint8_t *)(s), sizeof(s) - 1})

/* A directory, or the first name of something that has several. */
struct placed {
	file_id_t ino;
	struct folder folder;
	bool listed;            /* the catalog has its entries */
	struct outcome *outcome; /* of a file */
	UT_hash_handle hh;      /* in the order made, so parents come first */
};

struct tree {
	struct rescue *r;
	struct target *t;
	struct placed *dirs, *links;
	struct folder lost;
};

struct entry {
	struct placed *dir;
	struct wanted_name w;
	uint32_t type;
};

static bool written(const struct tree *tree, int rc)
{
	return rc >= 0 || report_fail(tree->r, "cannot write to %s: %s; what is in its report.txt was rescued",
	                              ctl_shown(tree->r->to), err_text(rc));
}

static struct placed *find(struct placed *table, file_id_t ino)
{
	struct placed *p;

	HASH_FIND(hh, table, &ino, sizeof(ino), p);
	return p;
}

static struct placed *add(struct placed **table, file_id_t ino)
{
	struct placed *p = mem_new(sizeof(*p));

	p->ino = ino;
	HASH_ADD(hh, *table, ino, sizeof(p->ino), p);
	return p;
}

static struct placed *add_dir(struct tree *tree, struct folder *parent, struct wanted_name w)
{
	struct placed *p = add(&tree->dirs, w.ino);

	return written(tree, target_folder(tree->t, parent, w, &p->folder)) ? p : NULL;
}

/* --- attributes --- */

static struct ownership ownership_of(const struct msg_r_inode *i)
{
	return (struct ownership){i->mode, i->uid, i->gid, i->atime, i->mtime, true, true};
}

static bool copy_xattrs(struct tree *tree, file_id_t ino, int fd)
{
	struct msg q = {.type = MSG_TYPE_q_listxattr, .q_listxattr.ino = ino};
	struct span list, value;
	bool good = true;
	char *names;

	if (!sources_ask(tree->r, &q, &list, NULL))
		return false;
	if (!list.len)
		return true;
	names = mem_dup(list.p, list.len);
	for (const char *name = names; good && name < names + list.len; name += strlen(name) + 1) {
		q = (struct msg){.type = MSG_TYPE_q_getxattr};
		q.q_getxattr.ino = ino;
		q.q_getxattr.name = (struct span){(const uint8_t *)name, (uint32_t)strlen(name)};
		good = sources_ask(tree->r, &q, &value, NULL);
		if (good)
			target_set_xattr(tree->t, fd, name, value);
	}
	mem_free(names);
	return good;
}

/* --- files --- */

/* Gives the temporary one its name, unless there is nothing of it. */
static bool finish(struct tree *tree, struct folder *in, struct wanted_name w, struct outcome o,
                   struct placed *first)
{
	char name[TARGET_NAME_BYTES], *path;

	w.suffix = report_verdict(&o) == INCOMPLETE ? ".incomplete" : NULL;
	if (first)
		first->outcome = mem_dup(&o, sizeof(o));
	if (report_verdict(&o) == MISSING) {
		target_discard(tree->t);
		if (w.name.len && target_name_is_taken(tree->t, in, w, name))
			o.remarks |= REMARK_NAME_TAKEN;
		else if (w.name.len)
			snprintf(name, sizeof(name), "%.*s", (int)w.name.len, w.name.p);
		else
			snprintf(name, sizeof(name), "inode-%" PRIu64, w.ino);
	} else if (!written(tree, target_place(tree->t, in, w, name))) {
		return false;
	} else if (w.name.len && !w.suffix &&
	           (strlen(name) != w.name.len || memcmp(name, w.name.p, w.name.len) != 0)) {
		o.remarks |= REMARK_NAME_TAKEN;
	}
	if (first)
		first->folder = (struct folder){in, mem_printf("%s", name)};
	path = target_path(in, name);
	report_file(tree->r, path, w.ino, &o);
	mem_free(path);
	return true;
}

/* Errors that concern one file, and not the whole target. */
static bool made(const struct tree *tree, int rc, struct outcome *o)
{
	if (rc != -EFBIG && rc != -EPERM && rc != -EOPNOTSUPP && rc != -EMLINK && rc != -EINVAL &&
	    rc != -ENAMETOOLONG)
		return written(tree, rc);
	*o = (struct outcome){.remarks = REMARK_TARGET, .target_rc = rc};
	return true;
}

/* Makes it the temporary one. */
static bool copy_file(struct tree *tree, struct plan *p)
{
	struct ownership o = ownership_of(&p->inode.fields);
	const int fd = target_file(tree->t);
	int rc;

	if (!written(tree, fd))
		return false;
	rc = content_copy(tree->r, p, fd);
	if (close(fd) < 0 && rc == 0)
		rc = -errno;
	if (!p->in_catalog)
		o = (struct ownership){p->note.mode, p->note.uid, p->note.gid, .owned = p->has_note};
	o.atime = p->attr.atime;
	o.mtime = p->attr.mtime;
	o.timed = p->sized;
	target_set_owner(tree->t, -1, &o);
	return made(tree, rc, &p->outcome) && (!p->in_catalog || copy_xattrs(tree, p->ino, -1));
}

static bool copy_other(struct tree *tree, const struct msg_r_inode *i, struct outcome *outcome)
{
	const struct msg q = {.type = MSG_TYPE_q_readlink, .q_readlink.ino = i->ino};
	const struct ownership o = ownership_of(i);
	struct span text;
	int rc;

	if (S_ISLNK(i->mode) && !sources_ask(tree->r, &q, &text, NULL))
		return false;
	rc = S_ISLNK(i->mode) ? target_symlink(tree->t, text) : target_node(tree->t, i->mode, i->rdev);
	if (rc < 0)
		return made(tree, rc, outcome);
	target_set_owner(tree->t, -1, &o);
	return copy_xattrs(tree, i->ino, -1);
}

static bool link_again(struct tree *tree, const struct entry *e, const struct placed *first)
{
	struct outcome o = *first->outcome;

	if (report_verdict(&o) != MISSING &&
	    !made(tree, target_link(tree->t, first->folder.parent, first->folder.name), &o))
		return false;
	return finish(tree, &e->dir->folder, e->w, o, NULL);
}

static bool leave_out(struct tree *tree, const struct folder *in, struct wanted_name w)
{
	char *name = mem_printf("%.*s", (int)w.name.len, w.name.p), *path = target_path(in, name);

	report_left_out(tree->r, path, w.ino);
	mem_free(name);
	mem_free(path);
	return true;
}

static bool take_leaf(struct tree *tree, const struct entry *e)
{
	const struct placed *first = find(tree->links, e->w.ino);
	struct outcome outcome = {0};
	struct catalog_inode inode;
	struct plan plan;
	bool good = true;

	if (e->type == S_IFDIR)
		return true;
	if (first)
		return link_again(tree, e, first);
	if (!sources_inode(tree->r, e->w.ino, &inode))
		return finish(tree, &e->dir->folder, e->w, (struct outcome){.remarks = REMARK_NOWHERE}, NULL);
	if (inode.fields.sharing & SHARING_SNAPSHOT && !tree->r->snapshots)
		return leave_out(tree, &e->dir->folder, e->w);
	if (S_ISREG(inode.fields.mode)) {
		plan_make(tree->r, &plan, e->w.ino);
		good = copy_file(tree, &plan);
		outcome = plan.outcome;
		plan_free(tree->r, &plan);
	} else {
		good = copy_other(tree, &inode.fields, &outcome);
	}
	return good && finish(tree, &e->dir->folder, e->w, outcome,
	                      inode.fields.nlink > 1 ? add(&tree->links, e->w.ino) : NULL);
}

/* --- the catalog's directories --- */

static bool take_dir(struct tree *tree, const struct entry *e)
{
	struct placed *p;

	tree->r->expected += e->type != S_IFDIR;
	if (e->type != S_IFDIR || find(tree->dirs, e->w.ino))
		return true;
	p = add_dir(tree, &e->dir->folder, e->w);
	if (p)
		p->listed = true;
	return p != NULL;
}

static bool take_entries(struct tree *tree, struct placed *dir, struct span listing,
                         bool (*take)(struct tree *tree, const struct entry *e))
{
	uint8_t *copy = listing.len ? mem_dup(listing.p, listing.len) : NULL; /* take() asks the catalog, too */
	struct cursor c = {copy, listing.len, false};
	bool good = true;

	while (good && c.left && !c.bad) {
		struct entry e = {.dir = dir, .w.ino = cursor_u64(&c)};
		const bool dots = cursor_u64(&c) <= 2; /* the cookies of "." and ".." */

		e.type = cursor_u32(&c);
		e.w.name.len = cursor_u16(&c);
		e.w.name.p = cursor_take(&c, e.w.name.len);
		good = c.bad || dots || take(tree, &e);
	}
	mem_free(copy);
	return good;
}

/* Also of the directories that are added meanwhile. */
static bool each_entry(struct tree *tree, bool (*take)(struct tree *tree, const struct entry *e))
{
	for (struct placed *dir = tree->dirs; dir; dir = dir->hh.next) {
		struct msg q = {.type = MSG_TYPE_q_readdir, .q_readdir.dir = dir->ino};
		struct span listing;

		for (bool more = dir->listed; more;) {
			const uint64_t from = q.q_readdir.cookie;

			if (!sources_ask(tree->r, &q, &listing, &q.q_readdir.cookie) ||
			    !take_entries(tree, dir, listing, take))
				return false;
			more = q.q_readdir.cookie > from;
		}
	}
	return true;
}

/* At the end, and children first: a mode may forbid writing, and a default ACL would be inherited. */
static bool finish_dirs(struct tree *tree)
{
	struct placed *last = tree->dirs;

	while (last->hh.next)
		last = last->hh.next;
	for (const struct placed *dir = last; dir; dir = dir->hh.prev) {
		struct catalog_inode inode;
		struct ownership o;
		int fd;

		if (!dir->listed || !sources_inode(tree->r, dir->ino, &inode))
			continue;
		fd = target_enter(tree->t, &dir->folder);
		if (!written(tree, fd) || !copy_xattrs(tree, dir->ino, fd))
			return false;
		o = ownership_of(&inode.fields);
		target_set_owner(tree->t, fd, &o);
	}
	return true;
}

/* --- files that the catalog has no name for --- */

/* A member of a project writes its notes itself, so they may lead only through its own directories. */
static bool next_step(struct span *path, file_id_t below, struct attr_step *out)
{
	return attr_path_next(path, out) &&
	       (file_is_project(below) ? out->dir == FILE_ROOT : file_project(out->dir) == file_project(below));
}

/* lost+found, or for a project's file that project's folder in it. NULL after an error. */
static struct folder *lost_folder(struct tree *tree, file_id_t ino)
{
	const file_id_t key = PROJECT_MARK << 1 | file_project(ino); /* no directory has that id */
	struct placed *dir = find(tree->dirs, key);
	char name[PROJECT_NAME_BYTES];
	const int len = snprintf(name, sizeof(name), "project-%u", file_project(ino));

	if (!file_project(ino))
		return &tree->lost;
	if (!dir)
		dir = add_dir(tree, &tree->lost,
		              (struct wanted_name){.name = {(const uint8_t *)name, (uint32_t)len}, .ino = key});
	return dir ? &dir->folder : NULL;
}

/* Follows the path upwards to a directory that is there, and makes those below it. */
static struct placed *dir_of_note(struct tree *tree, struct span path, struct wanted_name *w)
{
	struct attr_step step[STEPS_MAX];
	struct placed *dir = NULL;
	struct folder *lost;
	unsigned n = 0;

	while (!dir && n < STEPS_MAX && next_step(&path, n ? step[n - 1].dir : w->ino, &step[n]))
		dir = find(tree->dirs, step[n++].dir);
	CHECK(n > 0);
	w->name = step[0].name;
	if (!dir && (lost = lost_folder(tree, w->ino)))
		dir = add_dir(tree, lost, (struct wanted_name){.ino = step[n - 1].dir});
	for (; dir && n > 1; n--) {
		struct placed *below = find(tree->dirs, step[n - 2].dir); /* the path may have a cycle */

		dir = below ? below
		            : add_dir(tree, &dir->folder,
		                      (struct wanted_name){.name = step[n - 1].name, .ino = step[n - 2].dir});
	}
	return dir;
}

static bool is_unnamed(struct rescue *r, file_id_t ino)
{
	struct catalog_inode inode;

	if (!sources_inode(r, ino, &inode))
		return true;
	return inode.fields.nlink == 0 && (!inode.in_use || inode.deleted) &&
	       !(inode.fields.sharing & SHARING_SNAPSHOT);
}

static bool place_unnamed(struct tree *tree, struct plan *p)
{
	struct wanted_name w = {.ino = p->ino};
	struct span path = p->note.path;
	struct attr_step step;
	struct folder *lost;
	struct placed *dir;
	const bool noted = p->has_note && next_step(&path, p->ino, &step);
	/* An orphan in the catalog may be a temporary file that has got its name since. */
	const bool deleted = p->in_catalog || p->freed || sources_deleted(tree->r, p->ino);

	if (deleted && report_verdict(&p->outcome) == MISSING) {
		target_discard(tree->t);
		return true;
	}
	p->outcome.remarks |= deleted ? REMARK_DELETED : noted ? REMARK_NAME_NOTED : REMARK_NAMELESS;
	if (deleted || !noted)
		return (lost = lost_folder(tree, p->ino)) && finish(tree, lost, w, p->outcome, NULL);
	dir = dir_of_note(tree, p->note.path, &w);
	return dir && finish(tree, &dir->folder, w, p->outcome, NULL);
}

static bool take_unnamed(struct tree *tree)
{
	struct rescue *r = tree->r;
	bool good = true;

	for (size_t i = 0; i < r->files; i++)
		r->expected += is_unnamed(r, r->file[i]);
	for (size_t i = r->files; good && i-- > 0;) {
		struct plan plan;

		if (!is_unnamed(r, r->file[i]))
			continue;
		plan_make(r, &plan, r->file[i]);
		good = copy_file(tree, &plan) && place_unnamed(tree, &plan);
		plan_free(r, &plan);
	}
	return good;
}

static int by_id(const void *a, const void *b)
{
	const file_id_t x = *(const file_id_t *)a, y = *(const file_id_t *)b;

	return (x > y) - (x < y);
}

/* The snapshots in the trash, and its clones that were never written: no disk lists those. */
static bool take_deleted(struct tree *tree, const struct catalog_deleted *d)
{
	const struct wanted_name w = {{(const uint8_t *)d->name, (uint32_t)strlen(d->name)}, d->ino, NULL};
	struct rescue *r = tree->r;
	struct catalog_inode i;
	struct folder *lost;
	struct plan plan;
	bool good;

	if (d->unwanted || !sources_inode(r, d->ino, &i) ||
	    !(i.fields.sharing & (SHARING_SNAPSHOT | SHARING_CLONE)) ||
	    (is_unnamed(r, d->ino) && r->files && bsearch(&d->ino, r->file, r->files, sizeof(*r->file), by_id)))
		return true;
	r->expected++;
	lost = lost_folder(tree, d->ino);
	if (!lost || (i.fields.sharing & SHARING_SNAPSHOT && !r->snapshots))
		return lost && leave_out(tree, lost, w);
	plan_make(r, &plan, d->ino);
	good = copy_file(tree, &plan);
	plan.outcome.remarks |= REMARK_DELETED;
	good = good && finish(tree, lost, w, plan.outcome, NULL);
	plan_free(r, &plan);
	return good;
}

static bool take_trash(struct tree *tree)
{
	struct catalog_deleted d = {0};
	bool good = true;

	while (good && tree->r->catalog && catalog_deleted_next(tree->r->catalog, &d))
		good = take_deleted(tree, &d);
	return good;
}

static bool take_snapshot(struct tree *tree, file_id_t origin, struct pin pin)
{
	struct folder *lost = lost_folder(tree, origin);
	char name[64];
	const int len = snprintf(name, sizeof(name), "inode-%" PRIu64 "@%" PRIu64, origin, pin.epoch);
	const struct wanted_name w = {{(const uint8_t *)name, (uint32_t)len}, origin, NULL};
	struct plan plan;
	bool good;

	tree->r->expected++;
	if (!lost || !tree->r->snapshots)
		return lost && leave_out(tree, lost, w);
	base_plan_snapshot(tree->r, &plan, origin, pin);
	good = copy_file(tree, &plan) && finish(tree, lost, w, plan.outcome, NULL);
	plan_free(tree->r, &plan);
	return good;
}

static bool take_young_snapshots(struct tree *tree)
{
	bool good = true;

	for (size_t i = 0; good && i < tree->r->files; i++) {
		uint8_t *list;
		const struct span pins = base_young_pins(tree->r, tree->r->file[i], &list);

		for (unsigned n = 0; good && n < pins.len / PIN_BYTES; n++)
			good = take_snapshot(tree, tree->r->file[i], pin_at(pins, n));
		mem_free(list);
	}
	return good;
}

static void free_all(struct placed *table)
{
	struct placed *p = table, *next;

	HASH_CLEAR(hh, table);
	for (; p; p = next) {
		next = p->hh.next;
		mem_free(p->folder.name);
		mem_free(p->outcome);
		mem_free(p);
	}
}

bool names_rescue(struct rescue *r)
{
	struct tree tree = {.r = r, .t = &r->target};
	struct placed *root = add_dir(&tree, NULL, (struct wanted_name){TEXT("files"), FILE_ROOT, NULL});
	bool good = root && written(&tree, target_lost_and_found(tree.t, &tree.lost));

	if (good) {
		root->listed = r->catalog != NULL;
		good = each_entry(&tree, take_dir) && take_unnamed(&tree) && each_entry(&tree, take_leaf) &&
		       take_trash(&tree) && take_young_snapshots(&tree) && finish_dirs(&tree);
	}
	target_discard(tree.t);
	free_all(tree.dirs);
	free_all(tree.links);
	mem_free(tree.lost.name);
	return good;
}
