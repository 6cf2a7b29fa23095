/* snapshot rollback: writes the changed ranges back into the file, which keeps its inode and its snapshots.
 *
 * All disks are renamed to FILE.rollback before the first write, and get their names back after the last is
 * durable. That is the only state. What an interrupted run has written is just a further change, so the command
 * can be repeated, also with another snapshot. */
#include "cli/snapshots/private.h"

#include "cli/mount/discard.h"
#include "common/base/clock.h"

#include <signal.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>

#define CLOSED_WITHIN (2 * NSEC_SEC)  /* the kernel reports a close some time after it has returned */
#define UNPINNED_WITHIN (60 * NSEC_SEC)
#define ASK_EVERY_US 50000
#define SMALL_PART 8 /* of the free space: up to that much is not worth waiting for */

static const struct command_option option_dry_run = {.name = "dry-run"};

struct disk {
	const struct member *member;
	char *hidden;       /* its name meanwhile */
	bool was_hidden;    /* by an earlier run */
	bool is_hidden;
	int snapshot, live; /* the second is read-only until the disk is hidden */
	struct ranges plan;
};

struct rollback {
	const struct place *place;
	const struct taken *taken;
	struct disk *disk;
	int all; /* .snapshots */
	struct taken *listed; /* all snapshots of the place, if space is short */
	unsigned n_listed;
	bool is_dry; /* it only plans, perhaps while the guest runs */
	bool begun; /* a disk has changed */
	uint64_t needed, available; /* bytes, by the last plan */
};

#define FOR_EACH_DISK(r, d) for (struct disk *d = (r)->disk; d < (r)->disk + (r)->taken->n; d++)

static bool refuse(const struct rollback *r, const struct disk *d, const char *why)
{
	return fail("cannot roll %s back: %s", shown(r->place->dir, d->member->name), why);
}

static bool waits_until(nsec_t end)
{
	return clock_boottime() < end && usleep(ASK_EVERY_US) == 0;
}

/* --- finding the disks --- */

static int open_origin(const struct rollback *r, const struct disk *d, const char *name, int flags)
{
	const int fd = openat(r->place->fd, name, flags | OPEN_FILE);
	struct stat st;

	if (fd < 0)
		return -errno;
	if (fstat(fd, &st) == 0 && st.st_ino == d->member->facts.point.origin)
		return fd;
	close(fd);
	return -EEXIST;
}

/* Only root can ask the catalog. Others wait in is_recovered(), before anything has changed. */
static bool has_home(const struct rollback *r, const struct disk *d)
{
	const char *const names[] = {d->member->name, d->hidden};
	struct last_known known;

	for (unsigned i = 0; i < ARRAY_LEN(names); i++)
		if (call_last_known(r->place->fd, names[i], &known) == 0 && known.flags & KNOWN_WAITS)
			return refuse(r, d, "it waits for its lost home; bring that back, or give up its last "
			                    "commits with distcloud durability takeover");
	return true;
}

static bool find_disk(struct rollback *r, struct disk *d, int dir)
{
	const char *name = d->member->name;
	int hidden, named;

	if (d->member->facts.damaged)
		return refuse(r, d, "its snapshot is damaged; distcloud file recover says what is left");
	d->snapshot = openat(dir, name, O_RDONLY | O_DIRECT | OPEN_FILE);
	if (d->snapshot < 0)
		return refuse(r, d, err_text(-errno));
	hidden = open_origin(r, d, d->hidden, O_RDONLY | O_DIRECT);
	named = open_origin(r, d, name, O_RDONLY | O_DIRECT);
	d->was_hidden = d->is_hidden = hidden >= 0;
	d->live = d->is_hidden ? hidden : named;
	if (d->is_hidden)
		shut(named);
	if (hidden != -ENOENT && named != -ENOENT)
		return refuse(r, d, hidden == -ENAMETOOLONG ? "its name is too long to get the ending .rollback"
		                    : "there is a file with its name and one with the ending .rollback; rename "
		                      "the one that is not this disk");
	if (d->live == -ENOENT || d->live == -EEXIST)
		return fail("cannot roll %s back: the file of that snapshot was deleted, renamed or replaced; "
		            "give it its name back, or make a new one from the snapshot with distcloud clone%s",
		            shown(r->place->dir, name),
		            r->taken->n > 1 ? ", and roll the others back one by one" : "");
	if (d->live < 0 || faccessat(r->place->fd, d->is_hidden ? d->hidden : name, W_OK, AT_EACCESS) < 0)
		return refuse(r, d, err_text(d->live < 0 ? d->live : -errno));
	return true;
}

/* QEMU's locks show before anything is asked or fenced. */
static bool is_unlocked(const struct rollback *r, const struct disk *d)
{
	const nsec_t end = clock_boottime() + CLOSED_WITHIN;

	do {
		struct flock lock = {.l_type = F_WRLCK};

		if (fcntl(d->live, F_OFD_GETLK, &lock) < 0)
			return refuse(r, d, err_text(-errno));
		if (lock.l_type == F_UNLCK)
			return true;
	} while (waits_until(end));
	return refuse(r, d, "it is locked; stop its guest first. distcloud why names the host");
}

static bool find_disks(struct rollback *r)
{
	const int dir = place_taken(r->place, r->taken->name);
	bool good = true;

	FOR_EACH_DISK(r, d)
		good = good && has_home(r, d);
	FOR_EACH_DISK(r, d) /* finding it outwaits the session of a writer that has only just been lost */
		good = good && find_disk(r, d, dir) && has_home(r, d) && (r->is_dry || is_unlocked(r, d));
	shut(dir);
	return good;
}

static bool is_disk(const struct rollback *r, const char *name)
{
	FOR_EACH_DISK(r, d)
		if (strcmp(name, d->member->name) == 0 || strcmp(name, d->hidden) == 0)
			return true;
	return false;
}

static bool consent(const struct ctl *c, const struct rollback *r)
{
	FILE *out = c->json ? stderr : stdout;
	struct names names = {0};

	fprintf(out, "This destroys all that was written since the snapshot %s, taken %s, unless another "
	        "snapshot has it:\n", shown(r->taken->name, NULL),
	        date_text(DATE_ZONE, r->taken->time_ms));
	FOR_EACH_DISK(r, d)
		fprintf(out, "- in %s\n", shown(r->place->dir, d->member->name));
	if (!r->place->file && names_read(r->place->fd, &names) == 0)
		for (unsigned i = 0; i < names.n; i++)
			if (names.entry[i]->d_type == DT_REG && !is_disk(r, names.entry[i]->d_name))
				fprintf(out, "%s is not in that snapshot, and stays as it is.\n",
				        shown(r->place->dir, names.entry[i]->d_name));
	names_free(&names);
	fputs("A guest that still runs by NFS 3, or on a partitioned host, cannot be seen, and loses these "
	      "disks.\n", out);
	return ctl_confirm(c);
}

/* --- taking them out of use, and back --- */

static bool fence(const struct rollback *r)
{
	const nsec_t end = clock_boottime() + CLOSED_WITHIN;
	char why[256];

	FOR_EACH_DISK(r, d) {
		server_id_t server;
		int rc;

		do
			rc = call_fence(d->live, &server);
		while (rc == REFUSAL(REFUSED_OPEN) && waits_until(end));
		if (rc < 0)
			snprintf(why, sizeof(why), "it is open or locked at %s; stop its guest first",
			         call_server_text(r->place->fd, d->is_hidden ? d->hidden : d->member->name,
			                          server));
		if (rc < 0)
			return refuse(r, d, rc == REFUSAL(REFUSED_OPEN) && server ? why : call_why(rc));
	}
	return true;
}

/* A read recovers a disk whose writer has died. */
static bool is_recovered(const struct rollback *r)
{
	char byte;

	FOR_EACH_DISK(r, d) {
		if (!has_home(r, d))
			return false;
		if (pread(d->live, &byte, 1, 0) < 0 && errno != EIO)
			return refuse(r, d, err_text(-errno));
	}
	return true;
}

/* Only `status` needs it (catalog/schedules.h), so a directory that takes no attribute stops no rollback. */
static void note(const struct rollback *r, const struct disk *d, bool begins)
{
	char name[sizeof(ROLLBACK_XATTR) + 20];

	snprintf(name, sizeof(name), ROLLBACK_XATTR "%" PRIu64, d->member->facts.point.origin);
	if (begins)
		(void)fsetxattr(r->place->fd, name, d->member->name, strlen(d->member->name), 0);
	else if (!d->is_hidden)
		(void)fremovexattr(r->place->fd, name);
}

/* Only SIGKILL or a crash gets between two renames. The disks that have their names are then all as they were,
 * or all rolled back. */
static bool rename_all(struct rollback *r, bool hide, bool finished)
{
	const int dir = r->place->fd;
	sigset_t all, before;
	bool good = true;

	FOR_EACH_DISK(r, d)
		if (hide)
			note(r, d, true);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	FOR_EACH_DISK(r, d) {
		const char *from = hide ? d->member->name : d->hidden, *to = hide ? d->hidden : d->member->name;

		if (d->is_hidden == hide || (!hide && !finished && d->was_hidden))
			continue;
		if (renameat2(dir, from, dir, to, RENAME_NOREPLACE) == 0)
			d->is_hidden = hide;
		else
			good = fail("cannot rename %s to %s: %s", shown(r->place->dir, from), shown(to, NULL),
			            err_text(-errno));
	}
	FOR_EACH_DISK(r, d)
		if (!hide)
			note(r, d, false);
	sigprocmask(SIG_SETMASK, &before, NULL);
	return good && (fsync(dir) == 0 || fail("%s: %s", shown(r->place->dir, NULL), err_text(-errno)));
}

static bool open_to_write(const struct rollback *r, struct disk *d)
{
	const int fd = open_origin(r, d, d->hidden, O_RDWR | O_DIRECT);
	struct flock lock = {.l_type = F_WRLCK};

	if (fd < 0)
		return refuse(r, d, err_text(fd));
	close(d->live);
	d->live = fd;
	if (fcntl(fd, F_OFD_SETLK, &lock) < 0)
		return refuse(r, d, errno == EAGAIN ? call_why(REFUSAL(REFUSED_OPEN)) : err_text(-errno));
	return true;
}

/* --- what has to be written --- */

/* A snapshot of the disk as it is, without a name; or an error. */
static int snapshot_now(const struct rollback *r, const struct disk *d)
{
	struct ioctl_snapshot request = {.flags = SNAPSHOT_SPARE, .files = 1};
	const nsec_t end = clock_boottime() + UNPINNED_WITHIN;
	char *name = request.file[0].name;
	int rc, fd;

	request.file[0].source = d->member->facts.point.origin;
	snprintf(name, sizeof(request.file[0].name), ROLLBACK_ENDING "-%" PRIu64, request.file[0].source);
	(void)discard_at(r->all, name, 0); /* of an interrupted run */
	do {
		char byte;

		rc = call_snapshot(r->all, &request);
		/* A read recovers a disk whose writer has died, which a snapshot never does. */
		if (rc == REFUSAL(REFUSED_UNCLEAN) && pread(d->live, &byte, 1, 0) < 0 && errno != EIO)
			return -errno;
	} while ((rc == REFUSAL(REFUSED_SLOW) || rc == REFUSAL(REFUSED_SILENT) ||
	          rc == REFUSAL(REFUSED_UNCLEAN)) && waits_until(end));
	if (rc < 0)
		return rc;
	fd = openat(r->all, name, O_RDONLY | OPEN_FILE);
	rc = fd < 0 ? -errno : fd;
	(void)discard_at(r->all, name, 0);
	return rc;
}

/* is_data: what the disk has there now. */
static int plan_range(struct disk *d, struct content *wanted, uint64_t off, uint64_t end, bool is_data)
{
	for (end = MIN(end, wanted->size); off < end;) {
		struct range r;
		const int rc = content_at(wanted, off, end, &r);

		if (rc < 0)
			return rc;
		if (r.data || is_data)
			ranges_add(&d->plan, r.off, r.len, r.data);
		off += r.len;
	}
	return 0;
}

static int plan_disk(struct disk *d, int now, const struct facts *facts)
{
	struct content wanted = {.fd = d->snapshot, .size = d->member->facts.size};
	const uint64_t tail = ALIGN_DOWN(facts->size, PAGE_BYTES); /* from here on, what has grown is unknown */
	struct ranges changes = {0};
	int rc = call_diff(now, facts, &d->member->facts, &changes);

	for (size_t i = 0; rc == 0 && i < changes.n; i++) {
		const struct range *c = &changes.at[i];

		rc = plan_range(d, &wanted, c->off, MIN(c->off + c->len, tail), c->data);
	}
	if (rc == 0)
		rc = plan_range(d, &wanted, tail, ALIGN_UP(facts->size, PAGE_BYTES), true);
	if (rc == 0)
		rc = plan_range(d, &wanted, ALIGN_UP(facts->size, PAGE_BYTES), wanted.size, false);
	mem_free(wanted.ranges.at);
	mem_free(changes.at);
	return rc;
}

/* Returns how many snapshots the disk has beside it. */
static unsigned find_newest(struct rollback *r, const struct disk *d, struct facts *newest)
{
	unsigned n = 0;

	*newest = d->member->facts;
	if (!r->listed)
		(void)taken_all(r->place, &r->listed, &r->n_listed);
	for (const struct taken *t = r->listed; t < r->listed + r->n_listed; t++)
		for (const struct member *m = t->file; m < t->file + t->n; m++) {
			if (m->facts.point.origin != newest->point.origin)
				continue;
			n++;
			if (m->facts.point.epoch > newest->point.epoch)
				*newest = m->facts;
		}
	return n;
}

/* The planned data that replaces pages which no snapshot sees, and so takes no further space. */
static uint64_t overwritten(struct rollback *r, const struct disk *d, int now, const struct facts *facts)
{
	struct ranges unseen = {0};
	struct facts newest;
	uint64_t bytes = 0;

	if (find_newest(r, d, &newest) > 0 && call_diff(now, facts, &newest, &unseen) == 0)
		bytes = ranges_common_data(&d->plan, &unseen);
	mem_free(unseen.at);
	return bytes;
}

/* Until then a write would keep the old page for our own snapshot. */
static void wait_unpinned(struct rollback *r)
{
	const nsec_t end = clock_boottime() + UNPINNED_WITHIN;

	FOR_EACH_DISK(r, d) {
		struct facts facts;
		const unsigned named = find_newest(r, d, &facts);

		while (call_facts(d->live, &facts) == 0 && facts.snapshots > named && waits_until(end))
			continue;
	}
}

static uint64_t space_available(const struct rollback *r)
{
	struct statvfs fs;

	return fstatvfs(r->place->fd, &fs) == 0 ? fs.f_bavail * fs.f_frsize : 0;
}

/* What it counts as needed is never less than it takes, so a caller can add up several rollbacks. */
static bool plan(struct rollback *r)
{
	const uint64_t available = space_available(r);
	uint64_t most = 0, needed = 0;

	FOR_EACH_DISK(r, d) {
		const int now = snapshot_now(r, d);
		struct facts facts = {0};
		int rc = now < 0 ? now : call_facts(now, &facts);
		uint64_t bytes;

		d->plan.n = 0;
		if (rc == 0)
			rc = plan_disk(d, now, &facts);
		bytes = ranges_bytes(&d->plan, true);
		most += bytes;
		needed += bytes;
		if (rc == 0 && bytes > available / SMALL_PART / r->taken->n)
			needed -= overwritten(r, d, now, &facts);
		shut(now);
		if (rc < 0)
			return !place_denies(r->place, NULL, rc) && refuse(r, d, call_why(rc));
	}
	if (needed > available)
		return fail("the rollback of %s needs %s, and %s are free; delete snapshots or files "
		            "and have root run distcloud trash purge, since the trash counts as used; or raise "
		            "the quota. A clone of the snapshot needs no space",
		            shown(r->place->given, NULL), ctl_size_text(needed), ctl_size_text(available));
	r->needed = needed;
	r->available = available;
	if (!r->is_dry && most > available / SMALL_PART)
		wait_unpinned(r);
	return true;
}

/* Before anything is fenced. The plan that counts is made when nobody can write any more. */
static bool has_space(struct rollback *r)
{
	uint64_t stored = 0;

	FOR_EACH_DISK(r, d)
		stored += d->member->facts.stored;
	return stored <= space_available(r) || plan(r);
}

/* --- writing --- */

/* Under local durability fsync reaches only this site. A snapshot returns when P1 holds for its content. */
static bool write_back(struct rollback *r, const struct disk *d)
{
	char *what = mem_printf("%s", shown(d->member->name, NULL));
	struct copying job = {.what = what, .from = d->snapshot, .to = d->live, .ranges = &d->plan};
	int rc;

	r->begun = true;
	rc = ftruncate(d->live, (off_t)d->member->facts.size) < 0 ? -errno : work_copy(&job);
	if (rc == 0 && fsync(d->live) < 0)
		rc = -errno;
	if (rc == 0)
		shut(rc = snapshot_now(r, d));
	mem_free(what);
	return rc >= 0 || refuse(r, d, call_why(rc));
}

/* The second fence finds whoever has opened a disk just before it lost its name. */
static bool roll_back(struct rollback *r)
{
	bool good;

	work_if_interrupted("repeat the command; until it has run to its end, the disks of %s may be half "
	                    "written, and keep the ending " ROLLBACK_ENDING, shown(r->place->given, NULL));
	good = has_space(r) && fence(r) && is_recovered(r) && rename_all(r, true, false) && fence(r);
	FOR_EACH_DISK(r, d)
		good = good && open_to_write(r, d);
	good = good && plan(r);
	FOR_EACH_DISK(r, d)
		good = good && write_back(r, d);
	FOR_EACH_DISK(r, d) {
		struct flock none = {.l_type = F_UNLCK};

		(void)fcntl(d->live, F_OFD_SETLK, &none); /* a close would release it too late for a guest */
	}
	if (good || !r->begun)
		good = rename_all(r, false, good) && good;
	work_is_over();
	FOR_EACH_DISK(r, d)
		if (d->is_hidden)
			fail("%s stays out of use until this command has run to its end",
			     shown(r->place->dir, d->hidden));
	return good;
}

/* --- the command --- */

#define ROLLBACK_FILE_FIELDS(X) X(PATH, name) X(NUMBER, size) X(NUMBER, data_bytes)
SCHEMA(rollback_file, ROLLBACK_FILE_FIELDS);

#define ROLLBACK_RESULT_FIELDS(X) \
	X(PATH, name) \
	X(LIST(rollback_file), files) \
	X(NUMBER, needed_bytes, OPTIONAL, DOC("of a dry run")) \
	X(NUMBER, available_bytes, OPTIONAL, DOC("of a dry run"))
SCHEMA(rollback_result, ROLLBACK_RESULT_FIELDS);

static enum ctl_exit report(const struct ctl *c, const struct rollback *r)
{
	struct rollback_result result = {.name = r->taken->name};

	FOR_EACH_DISK(r, d)
		LIST_NEW(ctl_arena(), &result.files, .name = d->member->name, .size = d->member->facts.size,
		         .data_bytes = ranges_bytes(&d->plan, true));
	if (r->is_dry) {
		FIELD_SET(&result, needed_bytes, r->needed);
		FIELD_SET(&result, available_bytes, r->available);
	}
	if (c->json)
		return PRINT_JSON(rollback_result, &result);
	if (r->is_dry)
		printf("%s can be rolled back to %s once it is closed: that needs %s, and %s are free\n",
		       shown(r->place->given, NULL), shown(r->taken->name, NULL), ctl_size_text(r->needed),
		       ctl_size_text(r->available));
	else
		printf("%s is as in the snapshot %s\n", shown(r->place->given, NULL),
		       shown(r->taken->name, NULL));
	return CTL_OK;
}

static enum ctl_exit ask_and_roll_back(const struct ctl *c, const struct place *p, const struct taken *t)
{
	struct rollback r = {p, t, mem_new_array(t->n, sizeof(*r.disk)), .all = place_snapshots(p),
	                     .is_dry = ctl_has(c, &option_dry_run)};
	enum ctl_exit code;

	for (unsigned i = 0; i < t->n; i++)
		r.disk[i] = (struct disk){&t->file[i], mem_printf("%s" ROLLBACK_ENDING, t->file[i].name),
		                          .snapshot = -1, .live = -1};
	if (!p->file)
		guest_notice_elsewhere(p->fd, p->dir, "It stays as it is, unless you roll it back too");
	if (!find_disks(&r))
		code = CTL_FAILED;
	else if (r.is_dry)
		code = plan(&r) ? report(c, &r) : CTL_FAILED;
	else if (!consent(c, &r))
		code = CTL_DEGRADED;
	else
		code = roll_back(&r) ? report(c, &r) : CTL_FAILED;
	FOR_EACH_DISK(&r, d) {
		shut(d->live);
		shut(d->snapshot);
		mem_free(d->plan.at);
		mem_free(d->hidden);
	}
	while (r.n_listed > 0)
		taken_free(&r.listed[--r.n_listed]);
	mem_free(r.listed);
	shut(r.all);
	mem_free(r.disk);
	return code;
}

static enum ctl_exit run(struct ctl *c, const char *path)
{
	return taken_run(c, path, c->arguments[1], ask_and_roll_back);
}

static const char help[] =
	"usage: distcloud snapshot rollback [--yes | --dry-run] PATH NAME\n\n"
	"Makes a file, or the files of a directory, as they were in the snapshot NAME, by writing back what\n"
	"has changed. All snapshots stay, also later ones. It refuses a file that is open or locked\n"
	"anywhere, and if the space does not suffice. It says what is lost, and asks; --yes answers for a\n"
	"script. Exit code 1 if the answer is no. Meanwhile each file is called FILE.rollback. If it is\n"
	"interrupted, repeat it.\n\n"
	"--dry-run changes no file, and also works while they are open. It fails if anything else would\n"
	"refuse the rollback, and says how much space that needs.\n";

const struct command command_snapshot_rollback = {
	.words = "snapshot rollback",
	.effect = COMMAND_CHANGES,
	.operands = "PATH NAME",
	.summary = "return a stopped guest's disks to one",
	.help = help,
	.arguments_min = 2,
	.arguments_max = 2,
	.options = OPTIONS(&option_yes, &option_dry_run),
	.flags = COMMAND_LOCAL,
	.results = RESULT(rollback_result),
	.run = run,
};
