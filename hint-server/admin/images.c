/* The verb "image-list": the files of a tree, and then those that were deleted in it, a page at a time.
 * The leader keeps nothing between pages, so another leader can go on. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "common/wire/snapshot.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/inventory.h"
#include "hint-server/catalog/path.h"
#include "hint-server/catalog/projects.h"

#include <stdio.h>
#include <sys/stat.h>

#define PAGE_FOR (10 * NSEC_MSEC) /* as long as the queries of one turn of the loop */
#define PAGE_ROWS_MAX 128 /* so that it fits into a message, however long the paths are */
#define PAGE_PATH_BYTES_MAX (256u << 10)

struct page {
	struct hint *h;
	struct catalog_inode top;
	char path[TREE_PATH_BYTES]; /* of the top, without a slash at its end */
	nsec_t until;
	json_t *rows;
	size_t path_bytes;
	unsigned too_long;
	uint64_t cookie[TREE_DEPTH_MAX];
	struct tree_walk walk;
};

static bool is_full(struct page *p)
{
	return json_array_size(p->rows) >= PAGE_ROWS_MAX || p->path_bytes >= PAGE_PATH_BYTES_MAX ||
	       hint_now(p->h) >= p->until;
}

static bool is_image(const struct catalog_inode *i)
{
	return S_ISREG(i->fields.mode) && !(i->fields.sharing & SHARING_SNAPSHOT);
}

static void add(struct page *p, const struct catalog_inode *i, const struct image_name *name)
{
	json_t *row = image_row(p->h, i, name);

	p->path_bytes += json_string_length(json_object_get(row, "path")) +
	                 json_string_length(json_object_get(row, "former_path")) +
	                 json_string_length(json_object_get(row, "needed_by")) +
	                 json_string_length(json_object_get(json_object_get(row, "origin"), "path"));
	(void)json_array_append_new(p->rows, row);
}

/* --- files with names --- */

/* Returns where to go on; NULL: the tree is done. */
static json_t *add_named(struct page *p, const json_t *cookies)
{
	const unsigned n = (unsigned)MIN(json_array_size(cookies), (size_t)TREE_DEPTH_MAX);
	struct tree_walk *w = &p->walk;
	json_t *next;

	for (unsigned k = 0; k < n; k++)
		p->cookie[k] = (uint64_t)json_integer_value(json_array_get(cookies, k));
	tree_begin(p->h->catalog, w, p->top.fields.ino, p->path, p->cookie, n);
	do {
		struct image_name name = {.path = w->path, .dir = w->level[w->depth - 1].dir};
		struct catalog_inode i;
		uint64_t ino;
		const enum tree_step step = tree_next(p->h->catalog, w, &ino, &name.file);

		p->too_long += step == TREE_TOO_LONG;
		if (step == TREE_FILE && catalog_inode(p->h->catalog, ino, &i) && is_image(&i))
			add(p, &i, &name);
	} while (w->depth > 0 && !is_full(p));
	if (w->depth == 0)
		return NULL;
	next = json_array();
	for (unsigned k = 0; k < w->depth; k++)
		(void)json_array_append_new(next, json_integer((json_int_t)w->level[k].cookie));
	return next;
}

/* Its `parent` may be the directory of another link. */
static void add_top(struct page *p)
{
	struct image_name name = {.path = p->path, .file = strrchr(p->path, '/') + 1};
	const struct span dir = {(const uint8_t *)p->path, (uint32_t)(name.file - p->path)};

	if (catalog_path(p->h->catalog, dir, &name.dir) == 0)
		add(p, &p->top, &name);
}

/* --- files without --- */

/* If its directory is gone too, it belongs only to its project, and to the whole. */
static bool lay_in_top(const struct page *p, uint64_t ino)
{
	const uint64_t top = p->top.fields.ino;

	return top == FILE_ROOT || file_is_project(top) || local_lies_in(p->h, ino, top);
}

static json_t *add_nameless(struct page *p, uint64_t ino)
{
	const project_t project = file_project(p->top.fields.ino);
	struct catalog_inode i;

	if (project && file_project(ino) != project)
		ino = project_root(project);
	while (catalog_nameless_next(p->h->catalog, ino, &ino) && project_sees(project, ino)) {
		if (catalog_inode(p->h->catalog, ino, &i) && i.fields.nlink == 0 && is_image(&i) &&
		    lay_in_top(p, ino))
			add(p, &i, NULL);
		if (is_full(p))
			return json_integer((json_int_t)ino);
	}
	return NULL;
}

/* --- the verb --- */

/* Returns NULL, or the refusal. */
static json_t *find_top(struct page *p, const json_t *args, enum status *status)
{
	char bytes[TREE_PATH_BYTES];
	const char *path = admin_get_path(args, bytes, sizeof(bytes));
	struct catalog_project own = {0};
	size_t len;

	if (path && strlen(path) >= sizeof(p->path))
		return admin_refuse(status, STATUS_NAME_TOO_LONG, "the path is too long");
	if (path) {
		for (len = strlen(path); len > 0 && path[len - 1] == '/'; len--)
			continue;
		memcpy(p->path, path, len);
		return admin_find_path(p->h, args, &p->top, status);
	}
	if (admin_asker(args) && !catalog_project(p->h->catalog, admin_asker(args), &own))
		return admin_refuse(status, STATUS_NOT_FOUND, NO_SUCH_PROJECT);
	if (own.number)
		snprintf(p->path, sizeof(p->path), "/%s", own.name);
	if (!catalog_inode(p->h->catalog, own.number ? project_root(own.number) : FILE_ROOT, &p->top))
		return admin_refuse(status, STATUS_NOT_FOUND, NO_SUCH_PROJECT);
	return NULL;
}

/* `after`: the walk's cookies, or once that has ended the number of an inode. */
static json_t *fill(struct page *p, const json_t *after)
{
	json_t *next = NULL;

	p->rows = json_array();
	p->until = hint_now(p->h) + PAGE_FOR;
	if (is_image(&p->top)) {
		add_top(p);
	} else if (S_ISDIR(p->top.fields.mode)) {
		next = json_is_integer(after) ? NULL : add_named(p, after);
		next = next ? next : add_nameless(p, (uint64_t)json_integer_value(after));
	}
	return json_pack("{s:o, s:i, s:o*}", "images", p->rows, "too_long", p->too_long, "next", next);
}

json_t *images_run(void *ctx, const json_t *args, enum status *status)
{
	struct page *p;
	json_t *o;

	if (!hint_knows_sessions(ctx))
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	p = mem_new(sizeof(*p));
	p->h = ctx;
	o = find_top(p, args, status);
	o = o ? o : fill(p, json_object_get(args, "after"));
	mem_free(p);
	return o;
}
