/* snapshot diff and snapshot export. */
#include "cli/snapshots/chain.h"

#include "cli/mount/discard.h"
#include "cli/snapshots/private.h"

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

#define DIFF_RANGE_FIELDS(X) X(NUMBER, offset) X(NUMBER, length) X(FLAG, data)
SCHEMA(diff_range, DIFF_RANGE_FIELDS);

#define DIFF_RESULT_FIELDS(X) \
	X(NUMBER, old_size) \
	X(NUMBER, size) \
	X(NUMBER, data_bytes) \
	X(NUMBER, hole_bytes) \
	X(LIST(diff_range), ranges)
SCHEMA(diff_result, DIFF_RESULT_FIELDS);

/* Prints a diff_result line by line and without the codec, since there may be millions of ranges. */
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

/* --- the target and its backing file --- */

struct export {
	struct snapshot old, new;
	const char *to, *name; /* its last part */
	char *part;            /* that name while it is written */
	char *backing;
	struct qcow2_parent parent;
	struct chain chain;    /* from that file on */
	struct header inner;   /* of the disk itself */
	bool was_lost;         /* a neighbour builds on an export of this name and snapshot */
	int dir, fd;
	int write_error;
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

enum kinship { KIN_ABSENT, KIN_UNLABELLED, KIN_OTHER, KIN_CHANGED, KIN_BASE };

static bool names_snapshot(const struct qcow2_label *label, const struct facts *snapshot)
{
	return label->ino == snapshot->ino && label->taken_ms == snapshot->taken_ms &&
	       label->size == snapshot->size;
}

static bool is_of(const struct header *h, const struct facts *snapshot)
{
	return h->labelled && names_snapshot(&h->label, snapshot);
}

static bool is_part(const char *name)
{
	const char *dot = strrchr(name, '.');

	return dot && strcmp(dot, ".part") == 0;
}

/* Takes that file for the backing file, and checks the chain. */
static enum kinship build_on(struct export *e, const char *name)
{
	const struct facts *old = &e->old.facts;
	char *path = chain_path(e->to, name);
	struct header h;
	const int fd = chain_open(path, &h);
	const bool written = h.labelled && !qcow2_is_unchanged(fd, &h.label);

	shut(fd);
	mem_free(path);
	mem_free(e->backing);
	/* QEMU takes what precedes a colon for a protocol. */
	e->backing = mem_printf("%s%s", name[0] != '/' && strchr(name, ':') ? "./" : "", name);
	e->parent = (struct qcow2_parent){{old->ino, old->taken_ms, old->size}, written};
	chain_free(&e->chain);
	chain_check(e->to, e->backing, &e->parent, &e->chain);
	if (!h.labelled)
		return fd < 0 ? KIN_ABSENT : KIN_UNLABELLED;
	return written ? KIN_CHANGED : is_of(&h, old) ? KIN_BASE : KIN_OTHER;
}

/* Of several exports of one snapshot, the one with the best chain is built on. */
static unsigned merit(const struct export *e, enum kinship kin)
{
	return kin != KIN_BASE ? 1 : e->chain.broken ? 2 : e->chain.missing ? 3 : 4;
}

/* Leaves *out as it is for a file that must not be touched. One that the caller may not read is somebody
 * else's. */
static void read_neighbour(const char *path, struct header *out)
{
	int fd;

	if (is_part(path))
		return;
	if (file_is_old(path)) {
		ctl_warn("warning: cannot see what %s builds on, since its writer does not answer or has "
		         "failed; see distcloud why", shown(path, NULL));
		return;
	}
	fd = chain_open(path, out);
	if (fd == -EIO)
		ctl_warn("warning: cannot see what %s builds on: %s", shown(path, NULL), err_text(fd));
	shut(fd);
}

/* For a neighbour that builds on the new name. */
static bool is_its_parent(struct export *e, const char *path, const struct header *h)
{
	e->was_lost = h->knows_parent && names_snapshot(&h->parent.label, &e->new.facts);
	return e->was_lost ||
	       fail("%s builds on an earlier file called %s, and would restore a disk that never existed; "
	            "choose a name that was never used, as with a date", shown(path, NULL),
	            shown(e->name, NULL));
}

/* One pass over the directory. With `seeks`, *base becomes the name of the old snapshot's export, if any. */
static bool read_neighbours(struct export *e, bool seeks, char **base)
{
	struct names names;
	const int rc = names_read(e->dir, &names);
	bool good = rc == 0 || fail("cannot list the files beside %s: %s", shown(e->to, NULL), err_text(rc));

	for (unsigned i = 0, best = 0; good && i < names.n; i++) {
		const char *name = names.entry[i]->d_name;
		char *path = chain_path(e->to, name);
		struct header h = {0};
		unsigned its;

		read_neighbour(path, &h);
		if (chain_builds_on(&h, e->to))
			good = is_its_parent(e, path, &h);
		else if (seeks && is_of(&h, &e->old.facts) && (its = merit(e, build_on(e, name))) > best) {
			best = its;
			mem_free(*base);
			*base = mem_printf("%s", name);
		}
		mem_free(path);
	}
	names_free(&names);
	return good;
}

static bool is_unbroken(const struct export *e)
{
	return !e->chain.broken ||
	       fail("nothing is exported, since its chain is broken: %s; put the right file there, or leave "
	            "--since out to begin a new chain", e->chain.broken);
}

static bool build_on_found(struct export *e, const char *name)
{
	enum kinship kin;

	if (!name)
		return fail("there is no export of %s beside %s; name it with --backing, or leave --since out",
		            shown(e->old.path, NULL), shown(e->to, NULL));
	kin = build_on(e, name);
	if (!is_unbroken(e))
		return false;
	return kin == KIN_BASE ||
	       fail("%s has been written to since it was exported from %s; leave --since out to begin a new "
	            "chain", shown(name, NULL), shown(e->old.path, NULL));
}

/* The user can vouch for a file that cannot be judged, but not for one that is known to be wrong. Without
 * --yes, every file that is not the old snapshot's export has one exit code. */
static enum ctl_exit build_on_given(const struct ctl *c, struct export *e, const char *name)
{
	const enum kinship kin = build_on(e, name);

	if (!*name || strlen(e->backing) > QCOW2_BACKING_MAX)
		return fail_with(CTL_FAILED, "the name of a backing file has from 1 to %u bytes",
		                 QCOW2_BACKING_MAX);
	if (!is_unbroken(e))
		return kin == KIN_BASE || ctl_has(c, &option_yes) ? CTL_FAILED : CTL_DEGRADED;
	if (kin == KIN_BASE)
		return CTL_OK;
	fprintf(stderr,
	        "%s, seen from the directory of %s, %s %s. Unless it has exactly the content of that "
	        "snapshot, a restore gives a corrupt disk.\n",
	        shown(name, NULL), shown(e->to, NULL),
	        kin == KIN_ABSENT ? "cannot be compared with"
	        : kin == KIN_CHANGED ? "has been written to since it was exported from"
	        : "was not exported from",
	        shown(e->old.path, NULL));
	return ctl_confirm(c) ? CTL_OK : CTL_DEGRADED;
}

static enum ctl_exit join_chain(const struct ctl *c, struct export *e)
{
	const char *given = ctl_value(c, &option_backing);
	char *found = NULL;
	const bool good = read_neighbours(e, e->old.path && !given, &found) &&
	                  (!e->old.path || given || build_on_found(e, found));

	mem_free(found);
	return !good ? CTL_FAILED : given ? build_on_given(c, e, given) : CTL_OK;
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
	e->image = (struct qcow2){{new->ino, new->taken_ms, new->size}, e->parent, e->backing,
	                          .ranges = &e->ranges};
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
		(void)discard_at(e->dir, e->part, 0); /* or the open says why not */
	shut(left);
	e->fd = busy ? -1 : openat(e->dir, e->part, O_WRONLY | O_CREAT | O_EXCL | OPEN_FILE, 0600);
	if (e->fd < 0 && !busy) {
		e->write_error = -errno;
		return fail("%s.part: %s", shown(e->to, NULL), err_text(e->write_error));
	}
	if (busy || (flock(e->fd, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK) || fstat(e->fd, &st) < 0 ||
	    st.st_nlink == 0)
		return fail("another export is writing %s.part", shown(e->to, NULL));
	return true;
}

static bool write_image(struct export *e, const char *what)
{
	struct copying job = {.what = what, .from = e->new.fd, .to = e->fd, .ranges = &e->ranges,
	                      .packed = true, .at = e->image.data_at << e->image.bits};
	int rc = work_copy(&job);
	const bool unread = rc < 0 && !job.failed_write;

	if (rc == 0)
		rc = qcow2_finish(&e->image, e->fd);
	if (rc == 0)
		rc = file_publish(e->dir, e->part, e->name);
	if (rc == 0)
		return true;
	e->write_error = unread ? 0 : rc;
	(void)discard_at(e->dir, e->part, 0);
	return fail("nothing is exported: cannot %s %s: %s", unread ? "read" : "write",
	            shown(unread ? e->new.path : e->to, NULL), err_text(rc));
}

bool export_write(struct export_order *o)
{
	struct export e = {.old.fd = -1, .new = {o->from, o->new_fd, *o->new}, .to = o->to,
	                   .name = strrchr(o->to, '/') + 1, .dir = o->dir, .fd = -1};
	bool written;

	if (o->backing) {
		e.old = (struct snapshot){o->from, o->old_fd, *o->old};
		e.backing = mem_printf("%s", o->backing);
		e.parent.label = (struct qcow2_label){o->old->ino, o->old->taken_ms, o->old->size};
	}
	written = plan(&e) && open_part(&e) && write_image(&e, o->what);
	o->data_bytes = ranges_bytes(&e.ranges, true);
	o->write_error = e.write_error;
	mem_free(e.ranges.at);
	mem_free(e.backing);
	mem_free(e.part);
	shut(e.fd);
	return written;
}

/* --- what a restore needs --- */

#define EXPORT_NEED_FIELDS(X) \
	X(TEXT, kind, DOC("backing or data")) \
	X(PATH, name, NULLABLE, DOC("null if it cannot be read"))
SCHEMA(export_need, EXPORT_NEED_FIELDS);

#define EXPORT_RESULT_FIELDS(X) \
	X(PATH, path) \
	X(PATH, backing, NULLABLE) \
	X(NUMBER, size) \
	X(NUMBER, data_bytes) \
	X(NUMBER, file_bytes) \
	X(PATH, missing, NULLABLE, DOC("the first absent file of the chain")) \
	X(LIST(export_need), may_need, DOC("the files that the disk's own header names"))
SCHEMA(export_result, EXPORT_RESULT_FIELDS);

/* Whether the disk is raw is not known here, and then its guest has written the header. */
static void add_need(const struct export *e, const char *kind, const struct header_name *name,
                     struct export_need_list *needs)
{
	if (!name->is_there)
		return;
	LIST_NEW(ctl_arena(), needs, .kind = kind, .name = name->text);
	ctl_warn("warning: %s may be an image with a %s file%s%s%s, and the export has nothing of that. "
	         "Unless the guest uses this disk as a raw one, back that file up too",
	         shown(e->new.path, NULL), kind, name->text[0] ? ", \"" : " whose name cannot be read",
	         shown(name->text, NULL), name->text[0] ? "\"" : "");
}

/* Warns of each. */
static struct export_need_list find_needs(struct export *e)
{
	struct export_need_list needs = {0};

	if (header_read(e->new.fd, &e->inner) < 0 || e->inner.damaged)
		e->inner.backing.is_there = true;
	add_need(e, "backing", &e->inner.backing, &needs);
	add_need(e, "data", &e->inner.data_file, &needs);
	return needs;
}

static enum ctl_exit report(const struct ctl *c, struct export *e)
{
	const uint64_t size = e->new.facts.size, data = ranges_bytes(&e->ranges, true);
	const struct export_result result = {.path = e->to, .backing = e->backing, .size = size,
	                                     .data_bytes = data, .file_bytes = e->image.end << e->image.bits,
	                                     .missing = e->chain.missing, .may_need = find_needs(e)};
	const enum ctl_exit code = c->json ? PRINT_JSON(export_result, &result) : CTL_OK;

	if (e->chain.missing)
		ctl_warn("warning: %s cannot be restored without %s, which is not there; if that file is lost, "
		         "export its snapshot again under that name, or begin a new chain without --since",
		         shown(e->to, NULL), shown(e->chain.missing, NULL));
	if (!c->json)
		printf("%s has %s of data%s%s\n", shown(e->to, NULL), ctl_size_text(data),
		       e->backing ? ", and builds on "
		       : result.may_need.n > 0 ? "" : ", and needs no other file",
		       e->backing ? shown(e->backing, NULL) : "");
	if (!c->json && e->inner.format == FORMAT_QCOW2)
		puts("its content looks like a qcow2 image itself; qemu-img convert -O raw gives that back");
	if (!c->json && size % QCOW2_SECTOR_BYTES)
		printf("qemu-img fills a restored file's last sector with zeros; truncate -s %" PRIu64
		       " removes them\n", size);
	return code;
}

static enum ctl_exit export(const struct ctl *c, struct export *e)
{
	enum ctl_exit code;
	bool written, noted;

	if (!pair_open(&e->old, &e->new) || !open_directory(e))
		return CTL_FAILED;
	if (flock(e->new.fd, LOCK_SH) < 0) { /* see prune_one() */
		return fail_with(CTL_FAILED, "cannot lock %s: %s", shown(e->new.path, NULL), err_text(-errno));
	}
	code = join_chain(c, e);
	if (code != CTL_OK)
		return code;
	work_if_interrupted("nothing is exported; repeat the command, which replaces %s.part, or delete that "
	                    "file", shown(e->to, NULL));
	written = plan(e) && open_part(e) && write_image(e, "exported");
	work_is_over();
	if (!written)
		return CTL_FAILED;
	noted = e->was_lost || export_note_base(e->new.path, &e->new.facts); /* its child is the later one */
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
	chain_free(&e.chain);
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
	.effect = COMMAND_READS,
	.operands = "OLD NEW",
	.summary = "the ranges that have changed between two",
	.help = "usage: distcloud snapshot diff OLD NEW\n\n"
	        "Lists the ranges of NEW that were written or discarded since OLD, exact to 4 KiB and\n"
	        "without reading data. Both are snapshots of one file, such as\n"
	        "DIRECTORY/.snapshots/NAME/FILE.\n",
	.arguments_min = 2,
	.arguments_max = 2,
	.flags = COMMAND_LOCAL,
	.results = RESULT(diff_result),
	.run = run_diff,
};

static const char export_help[] =
	"usage: distcloud snapshot export [--since OLD [--backing FILE] [--yes]] --to FILE.qcow2 NEW\n\n"
	"Writes the snapshot NEW, such as DIRECTORY/.snapshots/NAME/FILE, as a qcow2 image. With --since it\n"
	"has only what has changed since that snapshot, and its backing file is the export of OLD, which is\n"
	"looked for beside it. --backing names another, as seen from there; if that is not known to be the\n"
	"export of OLD it asks, and --yes answers for a script. It refuses a broken chain, and a name on\n"
	"which another file there builds, unless that needs this very snapshot. It warns of an older file\n"
	"that is not there, and of a disk that may have a backing file itself. The image is FILE.qcow2.part\n"
	"until it is complete.\n"
	"qemu-img convert -O raw restores the last of a chain, also if the file was a qcow2 image itself.\n";

const struct command command_snapshot_export = {
	.words = "snapshot export",
	.effect = COMMAND_CHANGES,
	.operands = "NEW",
	.summary = "write one as a qcow2 file, whole or only its changes",
	.help = export_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_since, &option_to, &option_backing, &option_yes),
	.flags = COMMAND_LOCAL,
	.results = RESULT(export_result),
	.check = check_export,
	.run = run_export,
};
