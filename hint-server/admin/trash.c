/* The verbs of the trash. Each takes a bounded number of entries; `distcloud` chooses them, and repeats. */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/inventory.h"
#include "hint-server/catalog/path.h"

#include <stdio.h>
#include <sys/stat.h>

#define PATH_BYTES 4096
#define ROWS_MAX 500
#define RECORDS_LOOKED_AT 10000
#define ENTRIES_OF_PAGE 50000u /* in directories, to find paths; also the most for one name */
#define IDS_MAX 256

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

static json_t *refuse_follower(const struct hint *h, enum status *status)
{
	if (h->leader->elected && h->leader->ready)
		return NULL;
	return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
}

/* --- the list --- */

struct listing {
	struct hint *h;
	char top[PATH_BYTES]; /* what is asked for, without a slash at its end; so the root is "" */
	uint64_t dir; /* of the last record, and: */
	char dir_path[PATH_BYTES]; /* ... its path, in the same form */
	bool dir_counts; /* ... it lies above or below the top; else the rest is not set */
	bool dir_named; /* ... it is not deleted */
	uint64_t dir_now; /* ... what has that path now; 0: nothing */
	unsigned entries; /* looked at, in directories */
	uint64_t chain[TREE_DEPTH_MAX];
	struct tree_level level[TREE_DEPTH_MAX]; /* where the last name of each depth was found */
	json_t *rows;
};

static bool take_top(struct listing *l, const char *path)
{
	size_t len = 0;

	for (size_t n; *(path += strspn(path, "/")); path += n) {
		n = strcspn(path, "/");
		if (len + n + 2 > sizeof(l->top) || (n <= 2 && strspn(path, ".") == n))
			return false;
		l->top[len++] = '/';
		memcpy(l->top + len, path, n);
		len += n;
	}
	l->top[len] = '\0';
	return true;
}

static uint64_t inode_at(struct hint *h, const char *path)
{
	uint64_t ino;

	return catalog_path(h->catalog, span_of(*path ? path : "/"), &ino) == 0 ? ino : 0;
}

/* Fills `chain` from the directory up to, but without, the root. Returns how many; -1: it has no path. */
static int climb(struct listing *l, uint64_t dir)
{
	struct catalog_deleted d;
	struct catalog_inode i;
	int n = 0;

	for (; dir != FILE_ROOT; n++) {
		if (n == TREE_DEPTH_MAX)
			return -1;
		l->chain[n] = dir;
		if (catalog_deleted(l->h->catalog, dir, &d))
			dir = d.dir;
		else if (catalog_inode(l->h->catalog, dir, &i))
			dir = i.parent;
		else
			return -1;
	}
	return n;
}

static bool is_called(struct listing *l, uint64_t parent, uint64_t dir, struct span name)
{
	struct catalog_deleted d;
	uint64_t ino;

	if (catalog_deleted(l->h->catalog, dir, &d))
		return strlen(d.name) == name.len && memcmp(d.name, name.p, name.len) == 0;
	return catalog_lookup(l->h->catalog, parent, name, &ino) && ino == dir;
}

/* Records come by the number of their directory, which mostly is the order of its parent's entries too. So the
 * search goes on after *cookie, and only then begins at the start. */
static void find_name(struct listing *l, uint64_t parent, uint64_t dir, uint64_t *cookie,
                      char out[NAME_BYTES_MAX + 1])
{
	struct catalog_entry e = {.cookie = *cookie};
	struct catalog_deleted d;

	if (catalog_deleted(l->h->catalog, dir, &d)) {
		memcpy(out, d.name, sizeof(d.name));
		return;
	}
	for (unsigned n = 0; n < ENTRIES_OF_PAGE; n++, l->entries++) {
		if (!catalog_entry_next(l->h->catalog, parent, e.cookie, &e)) {
			e.cookie = 0;
		} else if (e.ino == dir) {
			snprintf(out, NAME_BYTES_MAX + 1, "%.*s", (int)e.name.len, (const char *)e.name.p);
			*cookie = e.cookie;
			return;
		}
	}
	snprintf(out, NAME_BYTES_MAX + 1, "(directory %" PRIu64 ")", dir);
}

/* False: it lies neither above nor below the top. The names of the top cost no search. */
static bool find_dir_path(struct listing *l)
{
	const int depth = climb(l, l->dir);
	const char *top = l->top;
	uint64_t parent = FILE_ROOT;
	size_t len = 0;

	l->dir_path[0] = '\0';
	for (int k = 0; k < depth && len < sizeof(l->dir_path); k++) {
		struct tree_level *level = &l->level[k];
		const uint64_t dir = l->chain[depth - 1 - k];
		char found[NAME_BYTES_MAX + 1];
		struct span name;

		if (*top) {
			name = (struct span){(const uint8_t *)top + 1, (uint32_t)strcspn(top + 1, "/")};
			if (!is_called(l, parent, dir, name))
				return false;
			top += 1 + name.len;
		} else {
			uint64_t cookie = level->dir == parent && level->cookie ? level->cookie - 1 : 0;

			find_name(l, parent, dir, &cookie, found);
			*level = (struct tree_level){.dir = parent, .cookie = cookie};
			name = span_of(found);
		}
		len += (size_t)snprintf(l->dir_path + len, sizeof(l->dir_path) - len, "/%.*s", (int)name.len,
		                        (const char *)name.p);
		parent = dir;
	}
	if (depth < 0 || len >= sizeof(l->dir_path))
		snprintf(l->dir_path, sizeof(l->dir_path), "/(directory %" PRIu64 ")", l->dir);
	return true;
}

static void enter_dir(struct listing *l, uint64_t dir)
{
	struct catalog_deleted d;

	l->dir = dir;
	l->dir_counts = find_dir_path(l);
	l->dir_named = !catalog_deleted(l->h->catalog, dir, &d);
	l->dir_now = l->dir_named || !l->dir_counts ? dir : inode_at(l->h, l->dir_path);
}

/* How many levels `path` lies below `top`; -1: it does not. */
static int levels_below(const char *path, const char *top)
{
	const size_t len = strlen(top);
	int n = 0;

	if (strncmp(path, top, len) != 0 || (path[len] && path[len] != '/'))
		return -1;
	for (path += len; *path; path++)
		n += *path == '/';
	return n;
}

static const char *type_of(const struct msg_r_inode *i)
{
	if (S_ISREG(i->mode))
		return i->sharing & SHARING_SNAPSHOT ? "snapshot" : "file";
	return S_ISDIR(i->mode) ? "directory" : "other";
}

static json_t *row_of(struct listing *l, const struct catalog_deleted *d, const struct catalog_inode *i)
{
	const uint64_t keep_ms = (uint64_t)catalog_policy(l->h->catalog).time[POLICY_TRASH].seconds * 1000;
	const uint64_t ends = d->kept_at + keep_ms;
	const uint64_t origin = catalog_snapshot_origin(l->h->catalog, d->ino);
	json_t *o = json_object();
	struct catalog_inode of;
	uint64_t now;
	const bool taken = l->dir_now && catalog_lookup(l->h->catalog, l->dir_now, span_of(d->name), &now);

	admin_put(o, "id", d->ino);
	admin_put_text(o, "type", type_of(&i->fields));
	admin_put(o, "size", S_ISDIR(i->fields.mode) ? 0 : i->fields.size);
	admin_put(o, "bytes", (i->fields.pages + i->retained) * PAGE_BYTES);
	admin_put(o, "uid", i->fields.uid);
	admin_put(o, "gid", i->fields.gid);
	admin_put(o, "mode", i->fields.mode & 07777);
	admin_put(o, "deleted_ms", d->wall / NSEC_MSEC);
	admin_put_bool(o, "open", !d->kept);
	if (d->kept)
		admin_put(o, "left_s", (ends - MIN(ends, trash_clock(l->h))) / 1000);
	admin_put(o, "index", d->index);
	admin_put(o, "directory", d->dir);
	admin_put_bool(o, "directory_deleted", !l->dir_named);
	admin_put_bool(o, "taken", taken);
	admin_put_bool(o, "superseded", taken && catalog_undeleted(l->h->catalog, now) > d->index);
	if (origin && catalog_inode(l->h->catalog, origin, &of))
		admin_put_bool(o, "file_gone", of.fields.nlink == 0 && !of.deleted);
	return o;
}

/* A directory that is not wanted is listed only as the way to others. */
static void add_row(struct listing *l, const struct catalog_deleted *d)
{
	char *path = mem_printf("%s/%s", l->dir_path, d->name);
	const int below = levels_below(path, l->top), above = levels_below(l->top, path);
	struct catalog_inode i;

	if ((below >= 0 || above > 0) && catalog_inode(l->h->catalog, d->ino, &i) &&
	    (S_ISDIR(i.fields.mode) ? !d->unwanted || catalog_deleted_in(l->h->catalog, d->ino)
	                            : below >= 0 && !d->unwanted)) {
		json_t *o = row_of(l, d, &i);

		(void)json_object_set_new(o, "path", admin_path(path));
		(void)json_object_set_new(o, "depth", json_integer(below >= 0 ? below : -above));
		(void)json_array_append_new(l->rows, o);
	}
	mem_free(path);
}

/* Returns false at the end. */
static bool fill(struct listing *l, project_t asker, struct catalog_deleted *at)
{
	if (asker && !project_sees(asker, at->dir))
		*at = (struct catalog_deleted){.dir = project_root(asker)};
	for (unsigned n = 0; n < RECORDS_LOOKED_AT; n++) {
		if (json_array_size(l->rows) == ROWS_MAX || l->entries > ENTRIES_OF_PAGE)
			break;
		if (!catalog_deleted_next(l->h->catalog, at) || !project_sees(asker, at->ino))
			return false;
		if (!catalog_project_lives(l->h->catalog, file_project(at->ino)))
			continue;
		if (at->dir != l->dir)
			enter_dir(l, at->dir);
		if (l->dir_counts)
			add_row(l, at);
	}
	return true;
}

json_t *trash_run_list(void *ctx, const json_t *args, enum status *status)
{
	struct listing l = {.h = ctx};
	char bytes[PATH_BYTES];
	const char *path = admin_get_path(args, bytes, sizeof(bytes));
	const json_t *after = json_object_get(args, "after");
	struct catalog_deleted at = {.dir = (uint64_t)json_integer_value(json_array_get(after, 0)),
	                             .ino = (uint64_t)json_integer_value(json_array_get(after, 1))};
	json_t *o = refuse_follower(l.h, status);
	uint64_t named;

	if (o)
		return o;
	if (!take_top(&l, path ? path : ""))
		return admin_refuse(status, STATUS_INVALID,
		                    "that path is too long, or has . or .. in it; give "
		                    "it from the mount point on, or from the root of the datastore");
	l.rows = json_array();
	o = json_pack("{s:o}", "entries", l.rows);
	if (fill(&l, admin_asker(args), &at))
		(void)json_object_set_new(o, "next",
		                          json_pack("[I, I]", (json_int_t)at.dir, (json_int_t)at.ino));
	named = inode_at(l.h, l.top);
	named = named == FILE_ROOT || project_sees(admin_asker(args), named) ? named : 0;
	admin_put(o, "named", named);
	admin_put_bool(o, "was_restored", catalog_undeleted(l.h->catalog, named) != 0);
	admin_put(o, "seen", catalog_applied(l.h->catalog));
	admin_put(o, "keep_s", catalog_policy(l.h->catalog).time[POLICY_TRASH].seconds);
	return o;
}

/* --- orders --- */

/* Returns the refusal, or NULL. For a member, another project's inode is like one that does not exist: 0. */
static json_t *take_ids(struct hint *h, const json_t *args, uint64_t id[IDS_MAX], unsigned *n,
                        enum status *status)
{
	const json_t *ids = json_object_get(args, "ids");

	*n = 0;
	if (!json_is_array(ids) || json_array_size(ids) > IDS_MAX)
		return admin_refuse(status, STATUS_INVALID, "\"ids\" is a list of at most 256 numbers");
	for (; *n < json_array_size(ids); ++*n) {
		const uint64_t ino = (uint64_t)json_integer_value(json_array_get(ids, *n));

		id[*n] = project_sees(admin_asker(args), ino) ? ino : 0;
	}
	return refuse_follower(h, status);
}

static const char *explain(enum status status UNUSED)
{
	return "the trash or the directory has just been changed by somebody else; repeat the command";
}

static const char *outcome_word(enum status plan)
{
	static const char *const words[] = {
		[STATUS_OK] = "restored",
		[STATUS_PENDING] = "merged",
		[STATUS_EXISTS] = "taken",
		[STATUS_NOT_PERMITTED] = "other-rights",
		[STATUS_SEALED] = "more-users",
		[STATUS_MOVED] = "other-group",
		[STATUS_NOT_FOUND] = "no-directory",
		[STATUS_RANGE] = "too-many-snapshots",
	};

	return plan < ARRAY_LEN(words) && words[plan] ? words[plan] : "gone";
}

/* A question may come twice, so an inode that has its name back counts as restored. */
static enum status restore_one(struct hint *h, uint64_t ino)
{
	struct msg op = {.type = MSG_TYPE_op_trash_restore};
	struct catalog_deleted d;
	enum status plan;
	uint64_t dir;

	if (!catalog_deleted(h->catalog, ino, &d))
		return catalog_undeleted(h->catalog, ino) ? STATUS_OK : STATUS_STALE;
	plan = catalog_restore_plan(h->catalog, &d, &dir);
	if (plan != STATUS_OK)
		return plan;
	op.op_trash_restore = (struct msg_op_trash_restore){
		.slot = 0xffff, .ino = ino, .dir = dir, .name = span_of(d.name), .now = h->env->wall(h->env)};
	order_request(h, &op, explain);
	return STATUS_OK;
}

json_t *trash_run_restore(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	uint64_t id[IDS_MAX];
	unsigned n;
	json_t *outcomes = take_ids(h, args, id, &n, status);

	if (outcomes)
		return outcomes;
	/* Repeated questions must not fill the queue while a recall takes long. */
	if (h->leader->requests.own > 4 * IDS_MAX)
		return admin_refuse(status, STATUS_BUSY, "earlier orders still wait; repeat the command");
	outcomes = json_array();
	for (unsigned k = 0; k < n; k++)
		(void)json_array_append_new(outcomes, json_string(outcome_word(restore_one(h, id[k]))));
	return json_pack("{s:o}", "outcomes", outcomes);
}

json_t *trash_run_purge(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	struct msg op = {.type = MSG_TYPE_op_trash_purge};
	uint8_t inos[IDS_MAX * 8];
	uint64_t id[IDS_MAX];
	unsigned n;
	json_t *refusal = take_ids(h, args, id, &n, status);

	if (refusal)
		return refusal;
	for (unsigned k = 0; k < n; k++)
		put_u64le(inos + (size_t)k * 8, id[k]);
	op.op_trash_purge =
		(struct msg_op_trash_purge){.slot = 0xffff,
	                                    .inos = {inos, n * 8},
	                                    .seen = (uint64_t)json_integer_value(json_object_get(args, "seen")),
	                                    .cause = TRASH_ORDERED};
	order_propose(h, &op);
	return json_object();
}
