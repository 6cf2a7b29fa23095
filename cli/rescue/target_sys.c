#include "cli/rescue/target.h"

#include <dirent.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cli/base/files.h"
#include "common/base/mem.h"
#include "common/base/text.h"

#define TEMPORARY "unfinished"
#define FOLDER_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define TRIES_MAX 1000

static int check_empty(const char *path)
{
	DIR *dir = opendir(path);
	const struct dirent *e;
	int rc = dir ? 0 : -errno;

	while (rc == 0 && (e = readdir(dir)))
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
		    strcmp(e->d_name, "lost+found") != 0) /* of a new file system */
			rc = -ENOTEMPTY;
	if (dir)
		closedir(dir);
	return rc;
}

int target_open(struct target *t, const char *path)
{
	int rc = mkdir(path, 0700) == 0 ? 0 : errno == EEXIST ? check_empty(path) : -errno;

	*t = (struct target){.temporary = mem_printf("%s/" TEMPORARY, path), .top = -1, .open_fd = -1};
	if (rc < 0)
		return rc;
	t->top = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (t->top < 0)
		return -errno;
	/* It will hold other people's files, some without their permissions. Not every file system can. */
	(void)!fchown(t->top, geteuid(), (gid_t)-1);
	(void)fchmod(t->top, 0700);
	(void)fremovexattr(t->top, "system.posix_acl_default");
	return 0;
}

bool target_would_be_in(const char *path, const char *dir)
{
	char *copy = mem_printf("%s", path), *real = realpath(path, NULL);
	struct stat outer, st;
	bool inside = false;

	if (!real)
		real = realpath(dirname(copy), NULL);
	for (char *end = real && stat(dir, &outer) == 0 ? real + strlen(real) : NULL; end && !inside;
	     end = strrchr(real, '/')) {
		*end = '\0';
		inside = stat(*real ? real : "/", &st) == 0 && st.st_dev == outer.st_dev &&
		         st.st_ino == outer.st_ino;
	}
	free(real);
	mem_free(copy);
	return inside;
}

int target_sync(struct target *t)
{
	return syncfs(t->top) < 0 ? -errno : 0;
}

void target_close(struct target *t)
{
	if (!t->temporary)
		return;
	shut(t->open_fd);
	shut(t->top);
	mem_free(t->temporary);
}

FILE *target_report(struct target *t)
{
	const int fd = openat(t->top, "report.txt", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	return fd < 0 ? NULL : fdopen(fd, "w");
}

/* --- folders --- */

/* From the target down to `f`. */
static const struct folder **chain_of(const struct folder *f, size_t *n)
{
	const struct folder **chain;

	*n = 0;
	for (const struct folder *at = f; at; at = at->parent)
		++*n;
	chain = mem_new_array(*n + 1, sizeof(const struct folder *));
	for (size_t i = *n; f; f = f->parent)
		chain[--i] = f;
	return chain;
}

int target_enter(struct target *t, const struct folder *f)
{
	const struct folder **chain;
	int fd = t->top;
	size_t n;

	if (!f || f == t->open)
		return f ? t->open_fd : t->top;
	chain = chain_of(f, &n);
	for (size_t i = 0; i < n && fd >= 0; i++) {
		const int outer = fd;

		fd = openat(outer, chain[i]->name, FOLDER_FLAGS);
		if (fd < 0)
			fd = -errno;
		if (i > 0)
			close(outer);
	}
	mem_free(chain);
	if (fd < 0)
		return fd;
	shut(t->open_fd);
	t->open = f;
	t->open_fd = fd;
	return fd;
}

char *target_path(const struct folder *f, const char *name)
{
	size_t n, len = 0, size = TEXT_ESCAPED_BYTES(strlen(name));
	const struct folder **chain = chain_of(f, &n);
	char *path;

	for (size_t i = 0; i < n; i++)
		size += TEXT_ESCAPED_BYTES(strlen(chain[i]->name));
	path = mem_new(size);
	for (size_t i = 0; i < n; i++) {
		len += strlen(text_escape(path + len, size - len, chain[i]->name));
		path[len++] = '/';
	}
	text_escape(path + len, size - len, name);
	mem_free(chain);
	return path;
}

/* --- names --- */

static bool is_component(struct span name)
{
	return name.len > 0 && name.len <= NAME_BYTES_MAX && !memchr(name.p, '/', name.len) &&
	       !memchr(name.p, 0, name.len) && !(name.len <= 2 && memcmp(name.p, "..", name.len) == 0);
}

/* NAME, then NAME.~INODE~, then inode-INODE, which every file system takes, and then that with a number. */
static void spell(struct wanted_name w, unsigned attempt, char out[TARGET_NAME_BYTES])
{
	const char *suffix = w.suffix ? w.suffix : "";
	char tail[96];
	size_t len = attempt < 2 && is_component(w.name) ? w.name.len : 0;

	if (len && attempt == 0)
		snprintf(tail, sizeof(tail), "%s", suffix);
	else if (len)
		snprintf(tail, sizeof(tail), ".~%" PRIu64 "~%s", w.ino, suffix);
	else if (attempt <= 2)
		snprintf(tail, sizeof(tail), "inode-%" PRIu64 "%s", w.ino, suffix);
	else
		snprintf(tail, sizeof(tail), "inode-%" PRIu64 "-%u%s", w.ino, attempt - 1, suffix);
	len = MIN(len, NAME_BYTES_MAX - strlen(tail));
	if (len)
		memcpy(out, w.name.p, len);
	memcpy(out + len, tail, strlen(tail) + 1);
}

static int make_folder(struct target *t UNUSED, int dir, const char *name)
{
	return mkdirat(dir, name, 0700) < 0 ? -errno : 0;
}

/* Nobody else can write there, so it is enough to look first. Not every file system has RENAME_NOREPLACE. */
static int move_temporary(struct target *t, int dir, const char *name)
{
	struct stat st;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
		return -EEXIST;
	return errno != ENOENT || renameat(t->top, TEMPORARY, dir, name) < 0 ? -errno : 0;
}

static int give_name(struct target *t, const struct folder *f, struct wanted_name w,
                     int (*make)(struct target *t, int dir, const char *name), char name[TARGET_NAME_BYTES])
{
	const int dir = target_enter(t, f);
	int rc = dir < 0 ? dir : -EEXIST;

	for (unsigned attempt = 0; dir >= 0 && attempt < TRIES_MAX; attempt++) {
		spell(w, attempt, name);
		rc = make(t, dir, name);
		if (rc != -EEXIST && rc != -EINVAL && rc != -EILSEQ && rc != -ENAMETOOLONG)
			break;
	}
	return rc;
}

int target_folder(struct target *t, struct folder *parent, struct wanted_name w, struct folder *out)
{
	char name[TARGET_NAME_BYTES] = "";
	const int rc = give_name(t, parent, w, make_folder, name);

	*out = (struct folder){parent, mem_printf("%s", name)};
	return rc;
}

int target_lost_and_found(struct target *t, struct folder *out)
{
	const int rc = make_folder(t, t->top, "lost+found");

	*out = (struct folder){NULL, mem_printf("lost+found")};
	return rc == -EEXIST ? 0 : rc;
}

int target_place(struct target *t, const struct folder *f, struct wanted_name w, char name[TARGET_NAME_BYTES])
{
	return give_name(t, f, w, move_temporary, name);
}

bool target_name_is_taken(struct target *t, const struct folder *f, struct wanted_name w,
                          char name[TARGET_NAME_BYTES])
{
	const int dir = target_enter(t, f);
	char own[TARGET_NAME_BYTES];
	struct stat st;

	spell(w, 0, own);
	if (dir < 0 || fstatat(dir, own, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return false;
	spell(w, 1, name);
	return true;
}

/* --- the temporary one --- */

int target_file(struct target *t)
{
	const int fd = openat(t->top, TEMPORARY, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : fd;
}

int target_symlink(struct target *t, struct span text)
{
	char *string = mem_printf("%.*s", (int)text.len, text.len ? (const char *)text.p : "");
	const int rc = symlinkat(string, t->top, TEMPORARY) < 0 ? -errno : 0;

	mem_free(string);
	return rc;
}

int target_node(struct target *t, uint32_t mode, uint64_t rdev)
{
	return mknodat(t->top, TEMPORARY, (mode & S_IFMT) | 0600, rdev) < 0 ? -errno : 0;
}

int target_link(struct target *t, const struct folder *f, const char *name)
{
	const int dir = target_enter(t, f);

	return dir < 0 ? dir : linkat(dir, name, t->top, TEMPORARY, 0) < 0 ? -errno : 0;
}

void target_discard(struct target *t)
{
	(void)unlinkat(t->top, TEMPORARY, 0);
}

/* --- attributes --- */

static struct timespec timespec_of(uint64_t stored)
{
	const int64_t ns = (int64_t)stored, rest = (ns % NSEC_SEC + NSEC_SEC) % NSEC_SEC;

	return (struct timespec){ns / NSEC_SEC - (ns % NSEC_SEC < 0), rest};
}

void target_set_owner(struct target *t, int fd, const struct ownership *o)
{
	const struct timespec times[2] = {timespec_of(o->atime), timespec_of(o->mtime)};
	const int dir = fd < 0 ? t->top : fd;
	const char *name = fd < 0 ? TEMPORARY : ".";
	mode_t mode = o->mode & 07777;
	struct stat st;

	if (o->timed)
		(void)utimensat(dir, name, times, AT_SYMLINK_NOFOLLOW);
	if (!o->owned)
		return;
	if (o->uid == UINT32_MAX || o->gid == UINT32_MAX ||
	    fchownat(dir, name, o->uid, o->gid, AT_SYMLINK_NOFOLLOW) < 0) {
		mode &= (mode_t)~(S_ISUID | S_ISGID); /* they would give the rights of somebody else */
		t->unset++;
	}
	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISLNK(st.st_mode))
		t->unset += fchmodat(dir, name, mode, 0) < 0;
}

void target_set_xattr(struct target *t, int fd, const char *name, struct span value)
{
	t->unset += (fd < 0 ? lsetxattr(t->temporary, name, value.p, value.len, 0)
	                    : fsetxattr(fd, name, value.p, value.len, 0)) < 0;
}
