/* snapshot diff and snapshot export. */
#include "cli/snapshots/qcow2.h"

#include <stdlib.h>
#include <sys/xattr.h>

#define EXPORTED_XATTR "user.distcloud.exported.%" PRIu64 /* of .snapshots, by origin: the snapshot's inode */

static const struct command_option option_since = {.name = "since", .has_value = true};
static const struct command_option option_to = {.name = "to", .has_value = true, .required = true};
static const struct command_option option_backing = {.name = "backing", .has_value = true};

/* --- two snapshots of one file --- */

struct snapshot {
	const char *path; /* NULL: there is none */
	int fd;
	struct facts facts;
};

static bool snapshot_open(struct snapshot *s)
{
	if (!file_open(s->path, &s->fd, &s->facts))
		return false;
	if (!s->facts.snapshot)
		return fail("%s is no snapshot; those lie in DIRECTORY/" SNAPSHOTS_DIR "/NAME",
		            shown(s->path, NULL));
	return !s->facts.damaged || fail("%s: %s", shown(s->path, NULL), call_why(REFUSAL(REFUSED_DAMAGED)));
}

static bool are_in_order(const struct snapshot *old, const struct snapshot *new)
{
	struct stat a, b;

	if (fstat(old->fd, &a) < 0 || fstat(new->fd, &b) < 0 || a.st_dev != b.st_dev ||
	    old->facts.point.origin != new->facts.point.origin)
		return fail("%s and %s are unrelated: they are not snapshots of the same file on one mount",
		            shown(old->path, NULL), shown(new->path, NULL));
	return old->facts.point.epoch <= new->facts.point.epoch ||
	       fail("%s is newer than %s; exchange them", shown(old->path, NULL), shown(new->path, NULL));
}

static bool pair_open(struct snapshot *old, struct snapshot *new)
{
	return snapshot_open(new) && (!old->path || (snapshot_open(old) && are_in_order(old, new)));
}

static bool find_changes(const struct snapshot *old, const struct snapshot *new, struct ranges *out)
{
	const int rc = call_diff(new->fd, &new->facts, old->path ? &old->facts : NULL, out);

	return rc == 0 || fail("cannot list the changes of %s: %s", shown(new->path, NULL), call_why(rc));
}

/* --- diff --- */

/* Line by line, since there may be millions. */
static void print_changes(const struct ctl *c, const struct snapshot *old, const struct snapshot *new,
                          const struct ranges *r)
{
	if (c->json)
		printf("{\"old_size\": %" PRIu64 ", \"size\": %" PRIu64 ", \"data_bytes\": %" PRIu64
		       ", \"hole_bytes\": %" PRIu64 ", \"ranges\": [", old->facts.size, new->facts.size,
		       ranges_bytes(r, true), ranges_bytes(r, false));
	else
		printf("%16s %14s  NOW\n", "OFFSET", "LENGTH");
	for (size_t i = 0; i < r->n; i++)
		if (c->json)
			printf("%s\n  {\"offset\": %" PRIu64 ", \"length\": %" PRIu64 ", \"data\": %s}",
			       i ? "," : "", r->at[i].off, r->at[i].len, r->at[i].data ? "true" : "false");
		else
			printf("%16" PRIu64 " %14" PRIu64 "  %s\n", r->at[i].off, r->at[i].len,
			       r->at[i].data ? "data" : "hole");
	if (c->json)
		puts("\n]}");
	else
		printf("%s written, %s discarded\n", ctl_size_text(ranges_bytes(r, true)),
		       ctl_size_text(ranges_bytes(r, false)));
	if (!c->json && old->facts.size != new->facts.size)
		printf("the size has changed from %" PRIu64 " to %" PRIu64 " bytes\n", old->facts.size,
		       new->facts.size);
}

static enum ctl_exit run_diff(struct ctl *c, const char *path)
{
	struct snapshot old = {.path = path, .fd = -1}, new = {.path = c->arguments[1], .fd = -1};
	struct ranges changes = {0};
	bool good = pair_open(&old, &new) && find_changes(&old, &new, &changes);

	if (good)
		print_changes(c, &old, &new, &changes);
	good = good && ((fflush(stdout) == 0 && !ferror(stdout)) || fail("cannot write the list"));
	mem_free(changes.at);
	shut(old.fd);
	shut(new.fd);
	return good ? CTL_OK : CTL_FAILED;
}

/* --- the base of the next export --- */

bool export_is_base(const struct place *p, const struct facts *snapshot)
{
	const int dir = place_snapshots(p);
	char name[64], value[24] = "";
	bool is;

	snprintf(name, sizeof(name), EXPORTED_XATTR, snapshot->point.origin);
	if (fgetxattr(dir, name, value, sizeof(value) - 1) < 0)
		is = errno != ENODATA; /* in doubt it stays */
	else
		is = strtoull(value, NULL, 10) == snapshot->ino;
	shut(dir);
	return is;
}

/* False if a schedule could delete it. */
static bool note_base(const struct snapshot *s)
{
	char real[PATH_MAX], name[64], value[24], *taken;
	int dir, rc;

	if (!realpath(s->path, real))
		return fail("%s is gone, so the next export cannot continue from it", shown(s->path, NULL));
	*strrchr(real, '/') = '\0';
	taken = strrchr(real, '/');
	if (!taken)
		return true;
	*taken++ = '\0';
	if (!strrchr(real, '/') || strcmp(strrchr(real, '/') + 1, SNAPSHOTS_DIR) != 0)
		return true;
	snprintf(name, sizeof(name), EXPORTED_XATTR, s->facts.point.origin);
	snprintf(value, sizeof(value), "%" PRIu64, s->facts.ino);
	dir = open(real, OPEN_DIR);
	rc = dir < 0 || fsetxattr(dir, name, value, strlen(value), 0) < 0 || fsync(dir) < 0 ? -errno : 0;
	shut(dir);
	return rc == 0 || !schedule_owns(taken) ||
	       fail("the export is complete, but the schedule may delete its snapshot: cannot write %s: %s",
	            shown(real, NULL), err_text(rc));
}

/* --- the target and its backing file --- */

struct export {
	struct snapshot old, new;
	const char *to, *name; /* its last part */
	char *part;            /* that name while it is written */
	char *backing;
	int dir, fd;
	struct ranges ranges;
	struct qcow2 image;
};

static bool open_directory(struct export *e)
{
	const char *slash = strrchr(e->to, '/');
	char *dir = slash ? mem_printf("%.*s", (int)(slash + 1 - e->to), e->to) : mem_printf(".");
	struct stat st;

	e->name = slash ? slash + 1 : e->to;
	e->dir = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (e->dir < 0)
		fail("%s: %s", shown(dir, NULL), err_text(-errno));
	mem_free(dir);
	if (e->dir >= 0 && (!*e->name || (fstatat(e->dir, e->name, &st, 0) == 0 && S_ISDIR(st.st_mode))))
		return fail("%s is a directory; --to takes the name of a new file", shown(e->to, NULL));
	if (e->dir >= 0 && fstatat(e->dir, e->name, &st, AT_SYMLINK_NOFOLLOW) == 0)
		return fail("%s exists; an export needs a new name, since others may build on that file",
		            shown(e->to, NULL));
	return e->dir >= 0;
}

enum kinship { KIN_ABSENT, KIN_OTHER, KIN_CHANGED, KIN_BASE };

static enum kinship kinship(const struct export *e, const char *name)
{
	const int fd = openat(e->dir, name, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	struct qcow2_label label;
	const bool is = fd >= 0 && qcow2_read_label(fd, &label) && label.ino == e->old.facts.ino &&
	                label.taken_ms == e->old.facts.taken_ms && label.size == e->old.facts.size;
	const enum kinship kin = !is ? KIN_OTHER : qcow2_is_unchanged(fd, &label) ? KIN_BASE : KIN_CHANGED;

	shut(fd);
	return fd < 0 ? KIN_ABSENT : kin;
}

static bool is_part(const char *name)
{
	const char *dot = strrchr(name, '.');

	return dot && strcmp(dot, ".part") == 0;
}

/* QEMU takes what precedes a colon for a protocol. */
static bool name_backing(struct export *e, const char *name)
{
	e->backing = mem_printf("%s%s", name[0] != '/' && strchr(name, ':') ? "./" : "", name);
	return (*name && strlen(e->backing) <= QCOW2_BACKING_MAX) ||
	       fail("the name of a backing file has from 1 to %u bytes", QCOW2_BACKING_MAX);
}

static bool find_backing(struct export *e)
{
	const char *changed = NULL;
	struct names names;
	bool good = names_read(e->dir, &names) == 0;

	for (unsigned i = 0; good && !e->backing && i < names.n; i++) {
		const struct dirent *entry = names.entry[i];
		const unsigned type = entry->d_type;
		enum kinship kin = KIN_OTHER;

		if ((type == DT_REG || type == DT_LNK || type == DT_UNKNOWN) && !is_part(entry->d_name))
			kin = kinship(e, entry->d_name);
		if (kin == KIN_BASE)
			good = name_backing(e, entry->d_name);
		if (kin == KIN_CHANGED)
			changed = entry->d_name;
	}
	if (!e->backing && changed)
		fail("%s has been written to since it was exported from %s; leave --since out to begin a new "
		     "chain", shown(changed, NULL), shown(e->old.path, NULL));
	else if (!e->backing)
		fail("there is no export of %s beside %s; name it with --backing, or leave --since out",
		     shown(e->old.path, NULL), shown(e->to, NULL));
	names_free(&names);
	return e->backing && good;
}

static enum ctl_exit choose_backing(const struct ctl *c, struct export *e)
{
	const char *given = ctl_value(c, &option_backing);
	enum kinship kin;

	if (!e->old.path)
		return CTL_OK;
	if (!(given ? name_backing(e, given) : find_backing(e)))
		return CTL_FAILED;
	kin = given ? kinship(e, given) : KIN_BASE;
	if (kin == KIN_BASE)
		return CTL_OK;
	fprintf(stderr,
	        "%s, seen from the directory of %s, %s %s. Unless it has exactly the content of that "
	        "snapshot, a restore gives a corrupt disk.\n",
	        shown(given, NULL), shown(e->to, NULL),
	        kin == KIN_ABSENT ? "cannot be compared with"
	        : kin == KIN_CHANGED ? "has been written to since it was exported from"
	        : "was not exported from",
	        shown(e->old.path, NULL));
	return ctl_confirm(c) ? CTL_OK : CTL_DEGRADED;
}

/* --- export --- */

/* A hole costs 8 bytes for each page, so only those are written that hide data of the backing file. */
static int add_hole(struct export *e, struct content *old, uint64_t off, uint64_t end)
{
	for (end = MIN(end, old->size); off < end;) {
		struct range r;
		const int rc = content_at(old, off, end, &r);

		if (rc < 0)
			return rc;
		if (r.data)
			ranges_add(&e->ranges, r.off, r.len, false);
		off += r.len;
	}
	return 0;
}

/* A cluster that a range fills only in part is read from the snapshot. */
static void round_to_clusters(struct ranges *r, uint64_t size)
{
	const uint64_t cluster = qcow2_cluster_bytes(size);
	struct ranges whole = {0};
	uint64_t done = 0;

	for (size_t i = 0; i < r->n; i++) {
		const uint64_t off = r->at[i].off, end = off + r->at[i].len;
		const uint64_t last = ALIGN_UP(end, cluster), inner = MIN(ALIGN_UP(off, cluster), last);
		const uint64_t edge[] = {ALIGN_DOWN(off, cluster), inner, MAX(inner, ALIGN_DOWN(end, cluster)),
		                         last};

		for (unsigned k = 0; k < 3; k++) {
			const uint64_t from = MAX(edge[k], done), to = MIN(edge[k + 1], size);

			if (from >= to)
				continue;
			ranges_add(&whole, from, to - from, k != 1 || r->at[i].data);
			done = to;
		}
	}
	mem_free(r->at);
	*r = whole;
}

/* If a disk was cut amid a sector, the backing file must not show through behind its end. */
static void add_last_page(struct export *e)
{
	const uint64_t size = e->new.facts.size;
	const struct range *last = e->ranges.n ? &e->ranges.at[e->ranges.n - 1] : NULL;
	const uint64_t from = MAX(ALIGN_DOWN(size, PAGE_BYTES), last ? last->off + last->len : 0);

	if (size < e->old.facts.size)
		ranges_add(&e->ranges, from, size - from, true);
}

static bool plan(struct export *e)
{
	const struct facts *new = &e->new.facts;
	struct content old = {.fd = e->old.fd, .size = e->old.facts.size};
	struct ranges changes = {0};
	const bool good = find_changes(&e->old, &e->new, &changes);
	int rc = 0;

	for (size_t i = 0; good && rc == 0 && i < changes.n; i++)
		if (changes.at[i].data)
			ranges_add(&e->ranges, changes.at[i].off, changes.at[i].len, true);
		else
			rc = add_hole(e, &old, changes.at[i].off, changes.at[i].off + changes.at[i].len);
	mem_free(old.ranges.at);
	mem_free(changes.at);
	add_last_page(e);
	round_to_clusters(&e->ranges, new->size);
	e->image = (struct qcow2){{new->ino, new->taken_ms, new->size}, e->backing, .ranges = &e->ranges};
	qcow2_plan(&e->image);
	return good && (rc == 0 || fail("%s: %s", shown(e->old.path, NULL), call_why(rc)));
}

/* Always a new file: what lies there is from an interrupted export, or belongs to somebody else. */
static bool open_part(struct export *e)
{
	struct stat st;
	bool busy;
	int left;

	e->part = mem_printf("%s.part", e->name);
	left = openat(e->dir, e->part, O_WRONLY | OPEN_FILE);
	busy = left >= 0 && flock(left, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK;
	if (left >= 0 && !busy)
		(void)unlinkat(e->dir, e->part, 0); /* or the open says why not */
	shut(left);
	e->fd = busy ? -1 : openat(e->dir, e->part, O_WRONLY | O_CREAT | O_EXCL | OPEN_FILE, 0600);
	if (e->fd < 0 && !busy)
		return fail("%s.part: %s", shown(e->to, NULL), err_text(-errno));
	if (busy || (flock(e->fd, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK) || fstat(e->fd, &st) < 0 ||
	    st.st_nlink == 0)
		return fail("another export is writing %s.part", shown(e->to, NULL));
	return true;
}

/* NFS and some others rename only without flags. */
static int give_name(const struct export *e)
{
	if (renameat2(e->dir, e->part, e->dir, e->name, RENAME_NOREPLACE) < 0 &&
	    (errno != EINVAL || renameat(e->dir, e->part, e->dir, e->name) < 0))
		return -errno;
	return fsync(e->dir) < 0 && errno != EINVAL ? -errno : 0;
}

static bool write_image(struct export *e)
{
	struct copying job = {.what = "exported", .from = e->new.fd, .to = e->fd, .ranges = &e->ranges,
	                      .packed = true, .at = e->image.data_at << e->image.bits};
	int rc = work_copy(&job);
	const bool unread = rc < 0 && !job.failed_write;

	if (rc == 0)
		rc = qcow2_finish(&e->image, e->fd);
	if (rc == 0)
		rc = give_name(e);
	if (rc == 0)
		return true;
	(void)unlinkat(e->dir, e->part, 0);
	return fail("nothing is exported: cannot %s %s: %s", unread ? "read" : "write",
	            shown(unread ? e->new.path : e->to, NULL), err_text(rc));
}

static enum ctl_exit report(const struct ctl *c, const struct export *e)
{
	const uint64_t size = e->new.facts.size, data = ranges_bytes(&e->ranges, true);
	json_t *o = json_pack("{s:o, s:o, s:I, s:I, s:I}", "path", admin_path(e->to), "backing",
	                      e->backing ? admin_path(e->backing) : json_null(), "size", (json_int_t)size,
	                      "data_bytes", (json_int_t)data, "file_bytes",
	                      (json_int_t)(e->image.end << e->image.bits));
	const enum ctl_exit code = c->json ? ctl_print_json(o) : CTL_OK;

	if (!c->json)
		printf("%s has %s of data%s%s\n", shown(e->to, NULL), ctl_size_text(data),
		       e->backing ? ", and builds on " : ", and needs no other file",
		       e->backing ? shown(e->backing, NULL) : "");
	if (!c->json && size % QCOW2_SECTOR_BYTES)
		printf("qemu-img fills a restored file's last sector with zeros; truncate -s %" PRIu64
		       " removes them\n", size);
	json_decref(o);
	return code;
}

static enum ctl_exit export(const struct ctl *c, struct export *e)
{
	enum ctl_exit code;
	bool written, noted;

	if (!pair_open(&e->old, &e->new) || !open_directory(e))
		return CTL_FAILED;
	if (flock(e->new.fd, LOCK_SH) < 0) { /* see prune_one() */
		fail("cannot lock %s: %s", shown(e->new.path, NULL), err_text(-errno));
		return CTL_FAILED;
	}
	code = choose_backing(c, e);
	if (code != CTL_OK)
		return code;
	work_if_interrupted("nothing is exported; repeat the command, which replaces %s.part, or delete that "
	                    "file", shown(e->to, NULL));
	written = plan(e) && open_part(e) && write_image(e);
	work_is_over();
	if (!written)
		return CTL_FAILED;
	noted = note_base(&e->new);
	code = report(c, e);
	return code == CTL_OK && !noted ? CTL_DEGRADED : code;
}

static enum ctl_exit run_export(struct ctl *c, const char *path)
{
	struct export e = {.old = {.path = ctl_value(c, &option_since), .fd = -1},
	                   .new = {.path = path, .fd = -1},
	                   .to = ctl_value(c, &option_to),
	                   .dir = -1,
	                   .fd = -1};
	const enum ctl_exit code = export(c, &e);

	mem_free(e.ranges.at);
	mem_free(e.backing);
	mem_free(e.part);
	shut(e.fd);
	shut(e.dir);
	shut(e.old.fd);
	shut(e.new.fd);
	return code;
}

static const char *check_export(const struct ctl *c)
{
	if (ctl_has(c, &option_backing) && !ctl_has(c, &option_since))
		return "--backing goes only with --since";
	if (strcmp(ctl_value(c, &option_to), "-") == 0)
		return "--to takes a new file, since an export cannot be written to a pipe";
	return NULL;
}

const struct command command_snapshot_diff = {
	.words = "snapshot diff",
	.operands = "OLD NEW",
	.summary = "the ranges that have changed between two",
	.help = "usage: distcloud snapshot diff OLD NEW\n\n"
	        "Lists the ranges of NEW that were written or discarded since OLD, exact to 4 KiB and\n"
	        "without reading data. Both are snapshots of one file, such as\n"
	        "DIRECTORY/.snapshots/NAME/FILE.\n",
	.arguments_min = 2,
	.arguments_max = 2,
	.flags = COMMAND_LOCAL,
	.run = run_diff,
};

static const char export_help[] =
	"usage: distcloud snapshot export [--since OLD [--backing FILE] [--yes]] --to FILE.qcow2 NEW\n\n"
	"Writes the snapshot NEW, such as DIRECTORY/.snapshots/NAME/FILE, as a qcow2 image. With --since it\n"
	"has only what has changed since that snapshot, and its backing file is the export of OLD, which is\n"
	"looked for beside it. --backing names another, as seen from there; if that is not known to be the\n"
	"export of OLD it asks, and --yes answers for a script. The image is FILE.qcow2.part until it is\n"
	"complete. qemu-img convert -O raw restores the last of a chain, also if the file was a qcow2 image\n"
	"itself.\n";

const struct command command_snapshot_export = {
	.words = "snapshot export",
	.operands = "NEW",
	.summary = "write one as a qcow2 file, whole or only its changes",
	.help = export_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_since, &option_to, &option_backing, &option_yes),
	.flags = COMMAND_LOCAL,
	.check = check_export,
	.run = run_export,
};
