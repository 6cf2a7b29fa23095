/* snapshot create and clone. */
#include "cli/snapshots/private.h"

#include <ctype.h>
#include <sys/fsuid.h>

#define NAME_LONGEST 128
#define TRIES 3 /* another command may remove the directory while it is empty */

static bool is_good_name(const char *name)
{
	for (const char *at = name; *at; at++)
		if (!isalnum((unsigned char)*at) && *at != '_' && (at == name || !strchr(".:+@-", *at)))
			return false;
	return *name && strlen(name) <= NAME_LONGEST;
}

/* --- the files --- */

/* The inode comes from the directory, since stat() would ask the file's writer. */
static bool add_file(const struct place *p, const struct dirent *e, struct ioctl_snapshot *request)
{
	char *path = mem_printf("%s/%s", strcmp(p->dir, "/") == 0 ? "" : p->dir, e->d_name);
	const bool whole = file_is_whole(path);

	mem_free(path);
	if (!whole)
		return false;
	if (request->files == SNAPSHOT_FILES_MAX)
		return fail("%s has more than %u files, the most of one snapshot; give each guest a directory",
		            shown(p->given, NULL), SNAPSHOT_FILES_MAX);
	request->file[request->files].source = e->d_ino;
	snprintf(request->file[request->files++].name, NAME_BYTES_MAX + 1, "%s", e->d_name);
	return true;
}

static bool find_files(const struct place *p, struct ioctl_snapshot *request, bool tells)
{
	struct names names = {0};
	int rc = call_level(p->fd);
	bool good;

	if (rc == 0)
		rc = p->is_missing ? -ENOENT : names_read(p->fd, &names);
	good = rc == 0 || fail("no snapshot of %s: %s", shown(p->given, NULL), call_why(rc));
	for (unsigned i = 0; good && i < names.n; i++) {
		const struct dirent *e = names.entry[i];

		if (p->file && strcmp(e->d_name, p->file) != 0)
			continue;
		if (e->d_type == DT_REG)
			good = add_file(p, e, request);
		else if (tells && !p->file && strcmp(e->d_name, SNAPSHOTS_DIR) != 0)
			ctl_warn("notice: %s is left out, since it is not a regular file",
			         shown(p->dir, e->d_name));
	}
	names_free(&names);
	if (good && request->files == 0)
		return fail("%s %s", shown(p->given, NULL),
		            p->file ? "is not a regular file"
		                    : "has no files; a snapshot takes no subdirectories");
	return good;
}

bool snapshot_is_possible(const struct place *p)
{
	struct ioctl_snapshot request = {0};

	return find_files(p, &request, true);
}

/* --- a snapshot --- */

static int mkdir_as(uid_t uid, gid_t gid, int in, const char *name, mode_t mode)
{
	const int group = setfsgid(gid), user = setfsuid(uid); /* they change nothing unless this is root */
	const mode_t mask = umask(0);
	const int rc = mkdirat(in, name, mode) < 0 ? -errno : 0;

	umask(mask);
	setfsuid((uid_t)user);
	setfsgid((gid_t)group);
	return rc;
}

/* It is like the place's own, so that root's snapshot does not lock the owner out. */
static int make_dir(const struct place *p, int in, const char *name)
{
	const mode_t mode = (p->st.st_mode & 07777) | S_IRWXU;
	int rc = mkdir_as(p->st.st_uid, p->st.st_gid, in, name, mode), fd;

	if (rc == -EACCES)
		rc = mkdir_as(geteuid(), getegid(), in, name, mode);
	if (rc < 0 && rc != -EEXIST)
		return rc;
	fd = openat(in, name, OPEN_DIR);
	return fd < 0 ? -errno : fd;
}

static int take(const struct place *p, const char *name, struct ioctl_snapshot *request)
{
	const int all = make_dir(p, p->fd, SNAPSHOTS_DIR), dir = all < 0 ? all : make_dir(p, all, name);
	const int rc = dir < 0 ? dir : call_snapshot(dir, request);

	shut(dir);
	shut(all);
	return rc;
}

static const char *held_by(int dir, const char *file, server_id_t server)
{
	static char text[200];

	if (!server)
		return "";
	snprintf(text, sizeof(text), " (held by %s)", call_server_text(dir, file, server));
	return text;
}

int snapshot_take(const struct place *p, const char *name)
{
	const bool scheduled = schedule_owns(name);
	struct ioctl_snapshot request = {0};
	int rc = -ENOENT;

	if (!find_files(p, &request, !scheduled))
		return -EINVAL;
	for (unsigned i = 0; i < TRIES && (rc == -ENOENT || rc == -ESTALE); i++)
		rc = take(p, name, &request);
	if (rc == 0 || (scheduled && rc == REFUSAL(REFUSED_EXISTS))) /* by another host's timer */
		return 0;
	/* Before it forgets a directory, the leader may end the session of the silent writer (trap S12). */
	if (rc != REFUSAL(REFUSED_SILENT) && rc != REFUSAL(REFUSED_SLOW))
		place_tidy(p, name);
	if (place_denies(p, name, rc))
		return rc;
	if (rc > REFUSAL(0))
		fail("cannot take the snapshot %s of %s: %s", name, shown(p->given, NULL), call_why(rc));
	else
		fail("no snapshot %s of %s%s: %s", name, shown(p->dir, request.file[request.which].name),
		     held_by(p->fd, request.file[request.which].name, request.server), call_why(rc));
	return rc;
}

static enum ctl_exit create(struct ctl *c, const struct place *p)
{
	const char *name = c->arguments[1];
	enum ctl_exit code = CTL_FAILED;
	struct taken t = {0};

	if (snapshot_take(p, name) < 0)
		return CTL_FAILED;
	if (!p->file)
		guest_notice_elsewhere(p->fd, p->dir,
		                       "It is not in this snapshot, and its own is of another instant unless "
		                       "the guest is paused for both");
	if (!c->json) {
		char *path = place_path(p, name, p->file);

		printf("the snapshot is %s\n", shown(path, NULL));
		mem_free(path);
		return CTL_OK;
	}
	if (taken_find(p, name, &t))
		code = PRINT_JSON(snapshot_info, taken_info(p, &t));
	taken_free(&t);
	return code;
}

static enum ctl_exit run_create(struct ctl *c, const char *path)
{
	if (c->arguments[1] || ctl_has(c, &option_every))
		return place_run(c, path, c->arguments[1] ? create : schedule_turn_now);
	return fail_with(CTL_USAGE, "a name is missing; see distcloud snapshot create --help");
}

static const char *check_create(const struct ctl *c)
{
	const char *name = c->arguments[1];

	if (name && ctl_has(c, &option_every))
		return "a schedule names its snapshots itself, so give either a name or --every";
	if (name && !is_good_name(name))
		return "a name has up to 128 letters, digits and signs of _.:+@-, and begins with a letter, a "
		       "digit or _";
	if (name && schedule_owns(name))
		return "schedules make and delete snapshots of such names, so choose another";
	return schedule_check(c);
}

/* --- a clone --- */

#define CLONE_RESULT_FIELDS(X) X(PATH, path) X(PATH, source) X(SIGNED, size)
SCHEMA(clone_result, CLONE_RESULT_FIELDS);

static enum ctl_exit report_clone(const struct ctl *c, const struct place *p, const struct stat *source)
{
	const struct clone_result clone = {
		.path = p->given, .source = c->arguments[0], .size = source->st_size};

	if (c->json)
		return PRINT_JSON(clone_result, &clone);
	printf("%s is a clone of %s\n", shown(p->given, NULL), shown(c->arguments[0], NULL));
	return CTL_OK;
}

static bool refuse_clone(const struct place *p, const char *from, server_id_t holder, int rc)
{
	const char *slash = strrchr(from, '/'), *name = slash ? slash + 1 : from;
	char *parent = mem_printf("%.*s.", (int)(name - from), from);
	const int dir = open(parent, OPEN_DIR);

	fail("cannot clone %s%s to %s: %s", shown(from, NULL), held_by(dir, name, holder),
	     shown(p->given, NULL), call_why(rc));
	shut(dir);
	mem_free(parent);
	return false;
}

static bool clone_file(const struct ctl *c, const struct place *p, int source, struct stat *st)
{
	const char *from = c->arguments[0];
	struct ioctl_snapshot request = {.flags = SNAPSHOT_CLONES, .files = 1, .umask = umask(0)};
	int rc;

	umask(request.umask);
	if (!p->file)
		return fail("%s is a directory; give the clone's own name", shown(p->given, NULL));
	if (strlen(p->file) > NAME_BYTES_MAX || fstat(source, st) < 0)
		return fail("%s: %s", shown(p->given, NULL), err_text(-ENAMETOOLONG));
	if (st->st_dev != p->st.st_dev)
		return fail("%s and %s are on different mounts", shown(from, NULL), shown(p->given, NULL));
	request.mode = (st->st_mode & 0777) | S_IWUSR; /* a snapshot or template is read-only */
	request.file[0].source = st->st_ino;
	snprintf(request.file[0].name, sizeof(request.file[0].name), "%s", p->file);
	rc = call_snapshot(p->fd, &request);
	return rc == 0 || refuse_clone(p, from, request.server, rc);
}

static enum ctl_exit clone_to(struct ctl *c, const struct place *p)
{
	struct facts facts;
	struct stat st = {0};
	int source;
	const bool good = file_open(c->arguments[0], &source, &facts) && clone_file(c, p, source, &st);

	shut(source);
	return good ? report_clone(c, p, &st) : CTL_FAILED;
}

static enum ctl_exit run_clone(struct ctl *c, const char *source UNUSED)
{
	return place_run(c, c->arguments[1], clone_to);
}

static const char create_help[] =
	"usage: distcloud snapshot create PATH NAME\n"
	"       distcloud snapshot create --every hour|day|week --keep NUMBER PATH\n\n"
	"Takes a snapshot of a file, or of all files of a directory at one instant, while they are in use.\n"
	"That of DIRECTORY/FILE is the read-only file DIRECTORY/.snapshots/NAME/FILE. PATH is on a FUSE\n"
	"mount, and the files are yours. When the command returns, the snapshot is as durable as a flush.\n\n"
	"With --every it sets a schedule and runs it once, for a timer of your own. See snapshot schedule.\n";

const struct command command_snapshot_create = {
	.words = "snapshot create",
	.effect = COMMAND_CHANGES,
	.operands = "PATH NAME",
	.summary = "take a snapshot of a file, or of a guest's directory",
	.help = create_help,
	.arguments_min = 1,
	.arguments_max = 2,
	.options = OPTIONS(&option_every, &option_keep),
	.flags = COMMAND_LOCAL,
	.results = RESULTS({schema_snapshot_info, NULL}, {schema_turn_report, "With --every"}),
	.check = check_create,
	.run = run_create,
};

const struct command command_clone = {
	.words = "clone",
	.effect = COMMAND_CHANGES,
	.operands = "SOURCE TARGET",
	.summary = "a writable copy at once, which stores only its changes",
	.help = "usage: distcloud clone SOURCE TARGET\n\n"
	        "Makes TARGET a writable copy of a snapshot or any other file of the same project, at once.\n"
	        "It takes space only for what is written to it. SOURCE may then be changed or deleted.\n",
	.arguments_min = 2,
	.arguments_max = 2,
	.flags = COMMAND_LOCAL,
	.results = RESULT(clone_result),
	.run = run_clone,
};
