/* Paths and names, and what lies below .snapshots. */
#include "cli/snapshots/private.h"

#include "cli/mount/discard.h"
#include "common/base/text.h"

#include <stdlib.h>

#define LINKS_MAX 40
#define MESSAGE_BYTES (4 * PATH_MAX)

const char *shown(const char *dir, const char *name)
{
	static char text[4][MESSAGE_BYTES];
	static unsigned turn;
	char *path = mem_printf("%s%s%s", dir, name && strcmp(dir, "/") != 0 ? "/" : "", name ? name : "");
	const char *out = text_escape(text[turn++ % ARRAY_LEN(text)], MESSAGE_BYTES, path);

	mem_free(path);
	return out;
}

const char *path_as_utf8(const char *path)
{
	return path ? json_string_value(arena_take_json(ctl_arena(), admin_path(path))) : NULL;
}

void paths_append(struct text_list *list, const char *path)
{
	LIST_APPEND(ctl_arena(), list, path_as_utf8(path));
}

const char *cell_file_name(const void *member)
{
	return shown(*(const char *const *)member, NULL);
}

/* --- places --- */

bool fail_path(const char *given, int rc)
{
	char *here = ctl_path_on_mount(given);
	const char *why = rc ? err_text(rc) : " is not on a FUSE mount of a datastore";

	if (here)
		fail("%s%s%s; if you mean that path within the datastore, write %s", shown(given, NULL),
		     rc ? ": " : "", why, shown(here, NULL));
	else
		fail("%s%s%s%s", shown(given, NULL), rc ? ": " : "", why,
		     rc ? "" : "; run this on a machine that has one, with a path below it");
	mem_free(here);
	return false;
}

static bool is_on_mount(const char *real, const char *given)
{
	return ctl_is_on_mount(real) || fail_path(given, 0);
}

/* The type that the directory has for that name; DT_UNKNOWN: it has none, or cannot be read. */
static unsigned entry_type(const char *dir, const char *name)
{
	DIR *d = opendir(dir);
	const struct dirent *e = NULL;
	unsigned type;

	while (d && (e = readdir(d)) && strcmp(e->d_name, name) != 0)
		continue;
	type = e ? e->d_type : DT_UNKNOWN;
	if (d)
		closedir(d);
	return type;
}

/* Takes over `path`, which has a slash. Returns the one that its last part links to; NULL: there is none. */
static char *resolve_once(struct place *p, char *path, int *rc)
{
	char real[PATH_MAX], link[PATH_MAX] = "", *name = strrchr(path, '/') + 1, *next = NULL;
	char *parent = mem_printf("%.*s", (int)(name - path), path);
	const unsigned type = entry_type(parent, name);
	struct stat st;

	if (type == DT_LNK && readlink(path, link, sizeof(link) - 1) > 0) {
		next = mem_printf("%s%s", link[0] == '/' ? "" : parent, link);
	} else if (type != DT_REG && realpath(path, real) && stat(real, &st) == 0 && S_ISDIR(st.st_mode)) {
		p->dir = mem_printf("%s", real);
	} else if (realpath(parent, real)) {
		p->dir = mem_printf("%s", real);
		p->file = mem_printf("%s", name);
		p->is_missing = type == DT_UNKNOWN;
	} else {
		*rc = -errno;
	}
	mem_free(parent);
	mem_free(path);
	return next;
}

/* A disk is never looked up: that would take it from a writer that is only cut off for a while (trap S12). */
static bool resolve(struct place *p)
{
	char *path = mem_printf("%s%s", strchr(p->given, '/') ? "" : "./", p->given);
	int rc = *p->given ? 0 : -ENOENT;

	for (unsigned links = 0; path && rc == 0; links++)
		if (links < LINKS_MAX)
			path = resolve_once(p, path, &rc);
		else
			rc = -ELOOP;
	mem_free(path);
	return rc == 0 || fail_path(p->given, rc);
}

static bool place_open(struct place *p, const char *given)
{
	*p = (struct place){.given = given, .fd = -1};
	if (!resolve(p) || !is_on_mount(p->dir, given))
		return false;
	p->fd = open(p->dir, OPEN_DIR);
	return (p->fd >= 0 && fstat(p->fd, &p->st) == 0) ||
	       fail("%s: %s", shown(p->dir, NULL), err_text(-errno));
}

void place_close(struct place *p)
{
	shut(p->fd);
	mem_free(p->dir);
	mem_free(p->file);
}

enum ctl_exit place_run(struct ctl *c, const char *given,
                        enum ctl_exit (*run)(struct ctl *c, const struct place *p))
{
	struct place p;
	const enum ctl_exit code = place_open(&p, given) ? run(c, &p) : CTL_FAILED;

	place_close(&p);
	return code;
}

int place_snapshots(const struct place *p)
{
	const int fd = openat(p->fd, SNAPSHOTS_DIR, OPEN_DIR);

	return fd < 0 ? -errno : fd;
}

int place_taken(const struct place *p, const char *name)
{
	const int all = place_snapshots(p), fd = all < 0 ? all : openat(all, name, OPEN_DIR);
	const int rc = all >= 0 && fd < 0 ? -errno : fd;

	shut(all);
	return rc;
}

char *place_path(const struct place *p, const char *name, const char *file)
{
	return mem_printf("%s/" SNAPSHOTS_DIR "/%s%s%s", p->dir, name, file ? "/" : "", file ? file : "");
}

void place_tidy(const struct place *p, const char *name)
{
	const int all = place_snapshots(p);

	if (all >= 0 && (discard_at(all, name, AT_REMOVEDIR) == 0 || errno == ENOENT))
		(void)discard_at(p->fd, SNAPSHOTS_DIR, AT_REMOVEDIR); /* unless it has others */
	shut(all);
}

bool place_denies(const struct place *p, const char *name, int rc)
{
	char *dir[] = {name ? place_path(p, name, NULL) : NULL, mem_printf("%s/" SNAPSHOTS_DIR, p->dir),
	               mem_printf("%s", p->dir)};
	bool denies = false, settled = rc != -EACCES;

	for (unsigned i = 0; i < ARRAY_LEN(dir); i++) { /* the innermost that is in sight */
		if (!settled && dir[i] && faccessat(AT_FDCWD, dir[i], F_OK, AT_EACCESS) == 0) {
			settled = true;
			denies = faccessat(AT_FDCWD, dir[i], W_OK | X_OK, AT_EACCESS) < 0;
			if (denies)
				fail("cannot write in %s: %s; ask its owner or root for that right",
				     shown(dir[i], NULL), err_text(rc));
		}
		mem_free(dir[i]);
	}
	return denies;
}

/* --- files --- */

/* By the directory alone, as in resolve(). */
bool place_hides(const struct place *p, const char *file, uint64_t ino)
{
	char *hidden = mem_printf("%s" ROLLBACK_ENDING, file);
	struct names names;
	bool hides = false;

	if (names_read(p->fd, &names) == 0)
		for (unsigned i = 0; i < names.n; i++)
			hides |= names.entry[i]->d_ino == ino && strcmp(names.entry[i]->d_name, hidden) == 0;
	names_free(&names);
	mem_free(hidden);
	return hides;
}

bool file_is_whole(const char *path)
{
	const char *dot = strrchr(path, '.');

	return !dot || strcmp(dot, ROLLBACK_ENDING) != 0 ||
	       fail("%s is amid a rollback; repeat distcloud snapshot rollback first, or rename the file if it "
	            "only has such a name", shown(path, NULL));
}

bool file_is_old(const char *path)
{
	char *at = mem_printf("%s%s", strchr(path, '/') ? "" : "./", path);
	bool is_old = false;

	for (unsigned links = 0; at && links < LINKS_MAX; links++) {
		const char *name = strrchr(at, '/') + 1;
		char link[PATH_MAX] = "", *parent = mem_printf("%.*s", (int)(name - at), at), *next = NULL;
		const int dir = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		struct last_known known;

		if (dir >= 0 && call_last_known(dir, name, &known) == 0 && !S_ISLNK(known.mode))
			is_old = S_ISREG(known.mode) && known.flags & KNOWN_OLD;
		else if (readlink(at, link, sizeof(link) - 1) > 0)
			next = mem_printf("%s%s", link[0] == '/' ? "" : parent, link);
		shut(dir);
		mem_free(parent);
		mem_free(at);
		at = next;
	}
	mem_free(at);
	return is_old;
}

bool file_open(const char *path, int *fd, struct facts *out)
{
	char real[PATH_MAX];
	struct stat st;
	int rc;

	*fd = -1;
	if (!realpath(path, real) || stat(real, &st) < 0)
		return fail_path(path, -errno);
	if (!S_ISREG(st.st_mode))
		return fail("%s is not a regular file; name one disk, as in "
		            "DIRECTORY/" SNAPSHOTS_DIR "/NAME/FILE", shown(path, NULL));
	if (!is_on_mount(real, path) || !file_is_whole(real))
		return false;
	*fd = open(real, O_RDONLY | O_DIRECT | OPEN_FILE);
	rc = *fd < 0 ? -errno : call_facts(*fd, out);
	return rc == 0 || fail("%s: %s", shown(path, NULL), call_why(rc));
}

/* --- directories --- */

static int is_entry(const struct dirent *e)
{
	return strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0;
}

int names_read(int dir, struct names *out)
{
	struct dirent **entry = NULL;
	const int n = scandirat(dir, ".", &entry, is_entry, alphasort);

	*out = (struct names){entry, (unsigned)MAX(n, 0)};
	return n < 0 ? -errno : 0;
}

void names_free(struct names *names)
{
	while (names->n > 0)
		free(names->entry[--names->n]);
	free(names->entry);
}

/* --- snapshots --- */

/* Somebody may have moved a guest's disk there, which must not be looked up. */
static bool may_be_snapshot(int dir, const char *name)
{
	struct last_known known;

	return call_last_known(dir, name, &known) < 0 || known.flags & KNOWN_SNAPSHOT;
}

static int read_member(int dir, const char *name, struct taken *t)
{
	const int fd = openat(dir, name, O_RDONLY | OPEN_FILE);
	struct facts facts = {0};
	const int rc = fd < 0 ? -errno : call_facts(fd, &facts);

	shut(fd);
	if (rc < 0)
		return rc == -ENOENT ? 0 : rc;
	t->more |= !facts.snapshot;
	if (!facts.snapshot)
		return 0;
	t->time_ms = t->n ? MIN(t->time_ms, facts.taken_ms) : facts.taken_ms;
	t->file[t->n++] = (struct member){mem_printf("%s", name), facts};
	return 0;
}

/* Any thread may call it. What another command deletes meanwhile is left out. */
static void read_taken(const struct place *p, struct taken *t)
{
	const int dir = place_taken(p, t->name);
	struct names names = {0};

	t->rc = dir < 0 ? dir : names_read(dir, &names);
	t->file = mem_new_array(names.n + 1, sizeof(*t->file));
	for (unsigned i = 0; i < names.n && t->rc == 0; i++) {
		const struct dirent *e = names.entry[i];

		if (e->d_type == DT_REG && (!p->file || strcmp(e->d_name, p->file) == 0) &&
		    may_be_snapshot(dir, e->d_name))
			t->rc = read_member(dir, e->d_name, t);
		else
			t->more = true;
	}
	if (t->rc == -ENOENT || t->rc == -ESTALE)
		t->rc = 0;
	names_free(&names);
	shut(dir);
}

static bool is_read(const struct place *p, const struct taken *t)
{
	char *path = place_path(p, t->name, NULL);

	if (t->rc < 0)
		fail("cannot read the snapshot %s: %s", shown(path, NULL), call_why(t->rc));
	mem_free(path);
	return t->rc == 0;
}

bool taken_read(const struct place *p, const char *name, struct taken *out)
{
	*out = (struct taken){.name = mem_printf("%s", name)};
	if (!strchr(name, '/') && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
		read_taken(p, out);
	return is_read(p, out);
}

bool taken_find(const struct place *p, const char *name, struct taken *out)
{
	return taken_read(p, name, out) &&
	       (out->n > 0 || fail("%s has no snapshot \"%s\"; distcloud snapshot list shows its snapshots",
	                           shown(p->given, NULL), shown(name, NULL)));
}

enum ctl_exit taken_run(const struct ctl *c, const char *given, const char *name,
                        enum ctl_exit (*run)(const struct ctl *c, const struct place *p, const struct taken *t))
{
	struct taken t = {0};
	struct place p;
	const bool found = place_open(&p, given) && taken_find(&p, name, &t);
	const enum ctl_exit code = found ? run(c, &p, &t) : CTL_FAILED;

	taken_free(&t);
	place_close(&p);
	return code;
}

struct reading {
	const struct place *place;
	struct taken *all;
};

static void read_one(void *ctx, unsigned i)
{
	const struct reading *r = ctx;

	read_taken(r->place, &r->all[i]);
}

static int by_age(const void *a, const void *b)
{
	const struct taken *x = a, *y = b;

	if (x->time_ms != y->time_ms)
		return x->time_ms < y->time_ms ? -1 : 1;
	return strcmp(x->name, y->name);
}

bool taken_all(const struct place *p, struct taken **out, unsigned *n)
{
	const int dir = place_snapshots(p);
	struct names names = {0};
	const int rc = dir < 0 ? dir : names_read(dir, &names);
	struct reading r = {p, mem_new_array(names.n + 1, sizeof(*r.all))};
	bool good = rc == 0 || rc == -ENOENT || fail("%s: %s", shown(p->dir, SNAPSHOTS_DIR), err_text(rc));
	unsigned found = 0;

	for (unsigned i = 0; i < names.n; i++)
		if (names.entry[i]->d_type == DT_DIR)
			r.all[found++].name = mem_printf("%s", names.entry[i]->d_name);
	work_on_each(found, read_one, &r);
	*n = 0;
	for (unsigned i = 0; i < found; i++) {
		good = good && is_read(p, &r.all[i]);
		if (r.all[i].n > 0)
			r.all[(*n)++] = r.all[i];
		else
			taken_free(&r.all[i]);
	}
	qsort(r.all, *n, sizeof(*r.all), by_age);
	*out = r.all;
	names_free(&names);
	shut(dir);
	return good;
}

void taken_free(struct taken *t)
{
	for (unsigned i = 0; i < t->n; i++)
		mem_free(t->file[i].name);
	mem_free(t->file);
	mem_free(t->name);
}

struct snapshot_info *taken_info(const struct place *p, const struct taken *t)
{
	struct arena *a = ctl_arena();
	struct snapshot_info info = {
		.name = arena_text(a, t->name), .time_ms = t->time_ms, .scheduled = schedule_owns(t->name)};

	for (const struct member *m = t->file; m < t->file + t->n; m++)
		LIST_NEW(a, &info.files, .name = arena_text(a, m->name), .snapshot = info.name,
		         .path = arena_take_text(a, place_path(p, t->name, m->name)), .size = m->facts.size,
		         .time_ms = m->facts.taken_ms, .damaged = m->facts.damaged,
		         .export_base = export_is_base(p, &m->facts));
	return arena_dup(a, &info, sizeof(info));
}
