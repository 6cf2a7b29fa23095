/* The names after a restore: those of deleted files go, and files without one get one in lost+found.
 *
 * A file is not put where its attribute record says: it may have been renamed since, or over a file that is
 * still there. The record's name becomes part of the new one, and its path goes into the report. Each project
 * has a lost+found of its own. */
#include "hint-server/catalog/path.h"
#include "hint-server/catalog/records/omissions.h"
#include "hint-server/catalog/restore/restore_private.h"
#include "hint-server/catalog/snapshots/snapshots.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define FOLDER "lost+found"
#define DEPTH_MAX 2048
#define PATH_BYTES 4096
#define ENTRIES_LOOKED_AT 20000u

struct name {
	uint64_t ino, dir;
	char *text;
};

struct names {
	struct restore *r;
	struct name *name; /* of all directories, and of the files in the report; by inode */
	size_t n, max;
	struct inode folder; /* the last one that was needed; ino 0: none */
	char folder_name[32];
};

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

/* The element and the key begin with the inode's number. */
static int by_inode(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x < y ? -1 : x > y;
}

static bool collect(void *ctx, struct kv_span key, struct kv_span value)
{
	struct names *all = ctx;
	struct cursor c = {value.p, value.len, false};
	const uint64_t ino = cursor_u64(&c);
	const bool dir = cursor_u8(&c) == S_IFDIR >> 12;

	if (c.bad || key.len != 17 || (!dir && !entries_find(all->r, ino)))
		return true;
	if (all->n == all->max) {
		all->max *= 2;
		all->name = mem_resize(all->name, all->max, sizeof(*all->name));
	}
	all->name[all->n++] = (struct name){ino, get_u64be((const uint8_t *)key.p + 1),
	                                    mem_printf("%.*s", (int)c.left, (const char *)c.p)};
	return true;
}

/* --- paths; each is to be freed --- */

static char *prepend(const char *head, struct span name, char *rest)
{
	char *path = mem_printf("%s%.*s%s", head, (int)name.len, (const char *)name.p, rest);

	mem_free(rest);
	return path;
}

/* Takes over `rest`. */
static char *below_directory(const struct names *all, uint64_t dir, char *rest)
{
	for (unsigned depth = 0; dir != FILE_ROOT; depth++) {
		const struct name *n = bsearch(&dir, all->name, all->n, sizeof(*n), by_inode);

		if (!n || depth == DEPTH_MAX)
			return prepend("", span_of("?"), rest);
		rest = prepend("/", span_of(n->text), rest);
		dir = n->dir;
	}
	return rest;
}

static char *path_of(const struct names *all, const struct name *n)
{
	return below_directory(all, n->dir, mem_printf("/%s", n->text));
}

static char *noted_path(const struct names *all, const struct restore_entry *e)
{
	struct span steps = {e->path, e->path_len};
	char *path = mem_printf("%s", "");
	struct attr_step step;
	uint64_t dir = FILE_ROOT;

	while (attr_path_next(&steps, &step)) {
		path = prepend("/", step.name, path);
		dir = step.dir;
	}
	return below_directory(all, dir, path);
}

/* Where the command has put a snapshot of that file, under a name that is not known. */
static char *snapshot_path(const struct names *all, uint64_t origin)
{
	const struct name *n = bsearch(&origin, all->name, all->n, sizeof(*n), by_inode);
	char *of = n ? path_of(all, n) : noted_path(all, entries_find(all->r, origin)), *path;
	const char *last = strrchr(of, '/');

	if (!last)
		return of;
	path = mem_printf("%.*s/.snapshots/?%s", (int)(last - of), of, last);
	mem_free(of);
	return path;
}

/* --- changes --- */

/* No quota can refuse it. Its id is of incarnation 0, of which a project has only its top directory. */
static void make_folder(struct names *all, struct inode *top)
{
	const uint64_t now = all->r->order->wall;
	struct catalog *c = all->r->c;

	all->folder = (struct inode){
		.ino = project_file(file_project(top->ino), FILE_ROOT + all->r->out->incarnation),
		.mode = S_IFDIR | 0700,
		.nlink = 2,
		.atime = now,
		.mtime = now,
		.ctime = now,
		.parent = top->ino,
		.cookie = COOKIE_FIRST - 1,
	};
	top->nlink++;
	top->mtime = top->ctime = now;
	entry_add(c, top, span_of(all->folder_name), &all->folder);
	inode_store(c, top);
	inode_store(c, &all->folder);
	meta_add_inode(c);
}

/* One that somebody else has made may be open to all, so it is not used. */
static bool find_folder(struct names *all, project_t project)
{
	struct catalog *c = all->r->c;
	struct inode top;
	struct entry e;

	if (all->folder.ino && file_project(all->folder.ino) == project)
		return true;
	if (!inode_load(c, project_root(project), &top))
		return false;
	for (unsigned n = 0;; n++) {
		snprintf(all->folder_name, sizeof(all->folder_name), FOLDER "%s%.0u", n ? "." : "", n);
		if (!entry_find(c, top.ino, span_of(all->folder_name), &e))
			break;
		if (inode_load(c, e.ino, &all->folder) && all->folder.uid == 0 &&
		    (all->folder.mode & (S_IFMT | 077)) == S_IFDIR)
			return true;
	}
	make_folder(all, &top);
	return true;
}

/* Returns its path below the top directory of its project. */
static char *put_in_folder(struct names *all, struct inode *i, const char *was)
{
	const char *last = strrchr(was, '/');
	char name[NAME_BYTES_MAX + 1];
	struct entry taken;
	unsigned n = 0;

	if (!find_folder(all, file_project(i->ino))) {
		restore_fail(all->r, -EIO, "the directory " FOLDER " cannot be made");
		return mem_printf("%s", "");
	}
	do
		snprintf(name, sizeof(name), "%" PRIu64 "%s%.0u%s%s", i->ino, n ? "." : "", n, last ? "-" : "",
		         last ? last + 1 : "");
	while (entry_find(all->r->c, all->folder.ino, span_of(name), &taken) && ++n);
	i->nlink = inode_is(i, S_IFDIR) ? 2 : 1;
	i->parent = all->folder.ino;
	all->folder.nlink += inode_is(i, S_IFDIR);
	entry_add(all->r->c, &all->folder, span_of(name), i);
	inode_store(all->r->c, &all->folder);
	inode_store(all->r->c, i);
	return mem_printf("/%s/%s", all->folder_name, name);
}

static void remove_name(struct names *all, const struct name *n)
{
	struct catalog *c = all->r->c;
	struct inode dir;
	struct entry e;

	if (!inode_load(c, n->dir, &dir) || !entry_find(c, n->dir, span_of(n->text), &e))
		return;
	entry_remove(c, &dir, span_of(n->text), &e);
	dir.mtime = dir.ctime = all->r->order->wall;
	inode_store(c, &dir);
	if (dir.ino == all->folder.ino)
		all->folder = dir;
}

/* NULL unless it has come from the trash right into lost+found. */
static const struct undeleted *find_undeleted(const struct restore *r, uint64_t ino)
{
	return bsearch(&ino, r->undeleted, r->undeleteds, sizeof(*r->undeleted), by_inode);
}

static void tell(const struct names *all, const struct restore_entry *e, const char *path, const char *was)
{
	struct restore_item item = {e->ino, e->findings, e->size, e->data_end, path, was};
	const struct undeleted *u = find_undeleted(all->r, e->ino);

	if (u && !(e->findings & FINDING(DELETED))) {
		item.findings |= FINDING(TRASH);
		item.was = u->was;
		all->r->out->count[RESTORE_TRASH]++;
	}
	all->r->ops->item(all->r->ctx, &item);
}

/* `name`: the `n` that it has in the copy. */
static void restore_entry(struct names *all, const struct restore_entry *e, const struct name *name, size_t n)
{
	char *moved = NULL, *path;
	struct inode i;

	if (!inode_load(all->r->c, e->ino, &i))
		return;
	if (e->moves && !find_undeleted(all->r, e->ino)) {
		path = n > 0       ? path_of(all, name)
		       : e->origin ? snapshot_path(all, e->origin)
		                   : noted_path(all, e);
		moved = put_in_folder(all, &i, path);
		moved = below_directory(all, all->folder.parent, moved);
		if (n == 0)
			tell(all, e, moved, path);
		mem_free(path);
	}
	for (size_t k = 0; k < n; k++) {
		path = path_of(all, &name[k]);
		tell(all, e, moved ? moved : path, moved ? path : "");
		if (moved || e->findings & FINDING(DELETED))
			remove_name(all, &name[k]);
		mem_free(path);
	}
	mem_free(moved);
	if (!(e->findings & FINDING(DELETED)))
		return;
	inode_make_nameless(all->r->c, &i);
	if (e->freed && inode_pinned(all->r->c, &i)) {
		pins_keep(all->r->c, &i);
		inode_store(all->r->c, &i);
	} else {
		inode_remove(all->r->c, &i);
	}
}

void names_restore(struct restore *r)
{
	struct names all = {.r = r, .max = 64};
	size_t at = 0;

	if (r->entries == 0)
		return;
	all.name = mem_new_array(all.max, sizeof(*all.name));
	entries_sort(r);
	db_walk(r->c, &(struct key){.bytes = {'c'}, .len = 1}, 1, collect, &all);
	qsort(all.name, all.n, sizeof(*all.name), by_inode);
	for (const struct restore_entry *e = r->entry; e < r->entry + r->entries && r->rc == 0; e++) {
		size_t n = 0;

		if (!e->findings || e->hidden)
			continue;
		while (at < all.n && all.name[at].ino < e->ino)
			at++;
		while (at + n < all.n && all.name[at + n].ino == e->ino)
			n++;
		restore_entry(&all, e, all.name + at, n);
		if (e->freed && n == 0) /* it came and went after the copy */
			continue;
		r->out->reported++;
		for (unsigned k = 0; k < RESTORE_FINDINGS_N; k++)
			r->out->count[k] += e->findings >> k & 1;
	}
	for (size_t i = 0; i < all.n; i++)
		mem_free(all.name[i].text);
	mem_free(all.name);
}

/* --- the trash --- */

/* Into its deleted directory, which has got a name already. Of several with one name, the newest gets it. */
static void put_back(struct catalog *c, struct inode *i, const struct catalog_deleted *d)
{
	char name[NAME_BYTES_MAX + 1];
	struct inode dir;
	struct entry e;

	if (!inode_load(c, d->dir, &dir))
		return;
	snprintf(name, sizeof(name), "%s", d->name);
	for (unsigned n = 0; entry_find(c, d->dir, span_of(name), &e); n++)
		snprintf(name, sizeof(name), "%" PRIu64 "%s%.0u-%.200s", d->ino, n ? "." : "", n, d->name);
	i->nlink = inode_is(i, S_IFDIR) ? 2 : 1;
	i->parent = d->dir;
	dir.nlink += inode_is(i, S_IFDIR);
	entry_add(c, &dir, span_of(name), i);
	inode_store(c, &dir);
	inode_store(c, i);
}

static void put_on_top(struct names *all, struct inode *i, const struct catalog_deleted *d)
{
	struct restore *r = all->r;
	unsigned entries = ENTRIES_LOOKED_AT;
	struct catalog_project p = {0};
	char dir[PATH_BYTES], *was, *path;

	if (catalog_path_of(r->c, d->dir, dir, sizeof(dir), &entries) < 0)
		snprintf(dir, sizeof(dir), "?");
	was = mem_printf("%s/%s", d->dir == FILE_ROOT ? "" : dir, d->name);
	path = put_in_folder(all, i, was);
	if (file_project(i->ino) && catalog_project(r->c, file_project(i->ino), &p))
		path = prepend("/", span_of(p.name), path);
	r->undeleted[r->undeleteds++] = (struct undeleted){i->ino, path, was};
}

struct former {
	uint64_t ino, index;
	bool on_top; /* its directory has a name */
};

static int newest_first(const void *a, const void *b)
{
	const struct former *x = a, *y = b;

	return x->index != y->index ? by_inode(&y->index, &x->index) : by_inode(&y->ino, &x->ino);
}

/* A file that was not to be kept cannot have been restored. It stays an orphan, and so do those of a project
 * that is being removed. */
static void undelete(struct names *all, const struct former *f)
{
	struct catalog *c = all->r->c;
	struct catalog_deleted d;
	struct inode i;

	if (!catalog_deleted(c, f->ino, &d) || !inode_load(c, f->ino, &i))
		return;
	deleted_forget(c, &i, &d, false);
	if ((d.unwanted && !inode_is(&i, S_IFDIR)) || !catalog_project_lives(c, file_project(i.ino)))
		return;
	inode_unmark_orphan(c, &i);
	if (f->on_top)
		put_on_top(all, &i, &d);
	else
		put_back(c, &i, &d);
}

/* A directory is deleted after its entries, but perhaps by the same entry of the log. */
static void undelete_with_parents(struct names *all, const struct former *f, const struct former *by_ino,
                                  size_t n)
{
	struct catalog_deleted d, above;

	while (catalog_deleted(all->r->c, f->ino, &d) && all->r->rc == 0) {
		while (catalog_deleted(all->r->c, d.dir, &above))
			d = above;
		undelete(all, bsearch(&d.ino, by_ino, n, sizeof(*f), by_inode));
	}
}

void names_for_deleted(struct restore *r)
{
	struct names all = {.r = r};
	struct catalog_deleted d, dir;
	struct former *by_ino, *by_age;
	size_t n = 0, max = 64;

	omissions_drop_all(r->c); /* the copy's are out of date */
	by_ino = mem_new_array(max, sizeof(*by_ino));
	for (uint64_t ino = 0; db_next(r->c, 'I', ino, &ino);) {
		if (!catalog_deleted(r->c, ino, &d)) {
			const struct key mark = key1('I', ino);

			db_del(r->c, &mark);
			continue;
		}
		if (n == max)
			by_ino = mem_resize(by_ino, max *= 2, sizeof(*by_ino));
		by_ino[n++] = (struct former){ino, d.index, !catalog_deleted(r->c, d.dir, &dir)};
	}
	by_age = mem_dup(by_ino, max * sizeof(*by_ino));
	qsort(by_age, n, sizeof(*by_age), newest_first);
	r->undeleted = mem_new_array(n + 1, sizeof(*r->undeleted));
	for (size_t k = 0; k < n; k++)
		undelete_with_parents(&all, &by_age[k], by_ino, n);
	qsort(r->undeleted, r->undeleteds, sizeof(*r->undeleted), by_inode);
	mem_free(by_ino);
	mem_free(by_age);
}

void names_tell_deleted(struct restore *r)
{
	struct inode i;

	for (const struct undeleted *u = r->undeleted; u < r->undeleted + r->undeleteds; u++) {
		const struct restore_entry *e = entries_find(r, u->ino);

		if (!inode_load(r->c, u->ino, &i) || i.nlink == 0 || (e && e->findings))
			continue;
		const uint64_t size = inode_is(&i, S_IFREG) ? i.size : 0;
		const struct restore_item item = {u->ino, FINDING(TRASH), size, size, u->path, u->was};

		r->ops->item(r->ctx, &item);
		r->out->reported++;
		r->out->count[RESTORE_TRASH]++;
	}
}
