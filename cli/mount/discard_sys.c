#include "cli/mount/discard.h"

#include "cli/base/files.h"
#include "common/wire/ioctls.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

static bool is_empty(int dir, const char *name)
{
	const int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	DIR *stream = fd < 0 ? NULL : fdopendir(fd);
	const struct dirent *e = NULL;

	while (stream && (e = readdir(stream)) && (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0))
		continue;
	if (stream)
		closedir(stream);
	else if (fd >= 0)
		close(fd);
	return stream && !e;
}

/* The inode that is about to lose its last name; 0: none is. */
static uint64_t about_to_go(int dir, const char *name, int flags)
{
	struct statfs fs;
	struct stat st;

	if (fstatfs(dir, &fs) < 0 || fs.f_type != FUSE_SUPER_MAGIC ||
	    fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return 0;
	return (flags & AT_REMOVEDIR ? is_empty(dir, name) : st.st_nlink == 1) ? st.st_ino : 0;
}

int discard_at(int dir, const char *name, int flags)
{
	/* The caller's may be one of O_PATH, which takes no ioctl. */
	const int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct ioctl_discard mark = {.ino = fd < 0 ? 0 : about_to_go(fd, name, flags)};
	const bool marked = mark.ino && ioctl(fd, IOCTL_DISCARD, &mark) == 0;
	const int rc = unlinkat(dir, name, flags), error = errno;

	mark.undo = 1;
	if (rc < 0 && marked)
		(void)ioctl(fd, IOCTL_DISCARD, &mark);
	shut(fd);
	errno = error;
	return rc;
}
