#include "access-server/fuse/mount/mount.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/mem.h"

/* The target of a link may itself be a mount point, so the last part of the path is not touched. */
static char *resolve_link(char *path)
{
	char any;
	char *real = readlink(path, &any, 1) < 0 ? NULL : realpath(path, NULL);

	if (!real)
		return path;
	mem_free(path);
	path = mem_dup(real, strlen(real) + 1);
	free(real);
	return path;
}

int mount_path(const char *dir, char *out, size_t size)
{
	char *copy = mem_dup(dir, strlen(dir) + 1), *slash, *real, *name;
	int n;

	for (size_t len = strlen(copy); len > 1 && copy[len - 1] == '/'; len--)
		copy[len - 1] = '\0';
	copy = resolve_link(copy);
	slash = strrchr(copy, '/');
	name = slash ? slash + 1 : copy;
	if (slash)
		*slash = '\0';
	real = realpath(!slash ? "." : slash == copy ? "/" : copy, NULL);
	if (!real) {
		n = -errno;
	} else {
		n = snprintf(out, size, "%s/%s", strcmp(real, "/") == 0 ? "" : real, name);
		n = n < 0 || (size_t)n >= size ? -ENAMETOOLONG : 0;
	}
	free(real);
	mem_free(copy);
	return n;
}

/* mountinfo writes space, tab, newline and backslash as \ooo. */
static void unescape(char *s)
{
	char *out = s;

	while (*s) {
		if (s[0] == '\\' && s[1] && s[2] && s[3]) {
			*out++ = (char)((s[1] - '0') << 6 | (s[2] - '0') << 3 | (s[3] - '0'));
			s += 4;
		} else {
			*out++ = *s++;
		}
	}
	*out = '\0';
}

/* `text` is the part of a line behind the dash, with type and source. It is modified. */
static bool is_ours(char *text)
{
	char *rest = text, *type = strsep(&rest, " "), *source = strsep(&rest, " ");

	return source && mount_is_ours(type, source);
}

int mount_find(const char *path, struct mount_id *out)
{
	FILE *f = fopen("/proc/self/mountinfo", "re");
	char *line = NULL;
	size_t size = 0;
	int rc = -ENOENT;

	if (!f)
		return -errno;
	while (getline(&line, &size, f) >= 0) {
		char point[PATH_MAX], *dash = strstr(line, " - ");
		struct mount_id id;

		if (!dash || sscanf(line, "%*d %*d %u:%u %*s %4095s", &id.major, &id.minor, point) != 3)
			continue;
		unescape(point);
		if (strcmp(point, path) != 0)
			continue;
		rc = is_ours(dash + 3) ? 0 : -ENOENT; /* if there are several, the last one is on top */
		if (rc == 0)
			*out = id;
	}
	free(line);
	fclose(f);
	return rc;
}

/* The mount of a dead process answers at once, with ENOTCONN. A living server may take any time, so another
 * process asks it. */
bool mount_lives(const char *path)
{
	struct statfs st;
	struct mount_id id;
	int status = -1;
	pid_t pid;

	if (mount_find(path, &id) < 0)
		return false;
	pid = fork();
	if (pid == 0)
		_exit(statfs(path, &st) < 0 && (errno == ENOTCONN || errno == ECONNABORTED) ? 0 : 1);
	if (pid < 0)
		return true;
	for (unsigned i = 0; i < 100 && waitpid(pid, &status, WNOHANG) == 0; i++)
		usleep(10000);
	if (status == -1) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
	return status != 0;
}

int mount_clean(const char *path)
{
	struct mount_id id;
	int n = 0;

	while (mount_find(path, &id) == 0) {
		if (umount2(path, MNT_FORCE | MNT_DETACH) < 0)
			return -errno;
		n++;
	}
	return n;
}

void mount_detach_as_user(char *path)
{
	char *argv[] = {"fusermount3", "-u", "-q", "-z", "--", path, NULL};
	pid_t pid;

	if (posix_spawnp(&pid, argv[0], NULL, NULL, argv, environ) == 0)
		waitpid(pid, NULL, 0);
}

unsigned mount_would_hide(const char *path, char *one, size_t size)
{
	DIR *dir = opendir(path);
	struct dirent *e;
	unsigned n = 0;

	while (dir && (e = readdir(dir))) {
		if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
			continue;
		snprintf(one, size, "%s", e->d_name);
		n++;
	}
	if (dir)
		closedir(dir);
	return n;
}

/* If this is not allowed the defaults remain. */
static void write_text(const char *file, const char *text)
{
	int fd = open(file, O_WRONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	if (write(fd, text, strlen(text)) < 0)
		errno = 0;
	close(fd);
}

void mount_set_readahead(const struct mount_id *id, unsigned kib)
{
	char file[64], text[16];

	snprintf(file, sizeof(file), "/sys/class/bdi/%u:%u/read_ahead_kb", id->major, id->minor);
	snprintf(text, sizeof(text), "%u", kib);
	write_text(file, text);
}

static int open_connections(void)
{
	int fs = (int)syscall(SYS_fsopen, "fusectl", FSOPEN_CLOEXEC), dir = -1;

	if (fs < 0)
		return -errno;
	if (syscall(SYS_fsconfig, fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0)
		dir = (int)syscall(SYS_fsmount, fs, FSMOUNT_CLOEXEC, 0);
	if (dir < 0)
		dir = -errno;
	close(fs);
	return dir;
}

int mount_control(const struct mount_id *id, const char *name)
{
	char path[64];
	int dir = open_connections(), fd;

	if (dir < 0)
		return dir;
	snprintf(path, sizeof(path), "%u/%s", id->minor, name);
	fd = openat(dir, path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		fd = -errno;
	close(dir);
	return fd;
}

void mount_abort(int abort_file)
{
	if (abort_file >= 0 && write(abort_file, "1", 1) < 0)
		errno = 0;
}
