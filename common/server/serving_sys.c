#include "common/server/serving.h"

#include "common/base/mem.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/statfs.h>
#include <unistd.h>

/* Elsewhere the directory's flock() may be a byte-range lock too, and each change a call to a file server. */
static bool locks_are_local(int fd)
{
	static enum { UNKNOWN, LOCAL, REMOTE } locks;
	struct statfs fs;

	if (locks == UNKNOWN)
		locks = fstatfs(fd, &fs) < 0 || fs.f_type == NFS_SUPER_MAGIC || fs.f_type == CIFS_SUPER_MAGIC ||
		                        fs.f_type == SMB2_SUPER_MAGIC
		                ? REMOTE
		                : LOCAL;
	return locks == LOCAL;
}

void serving_tell(int lock_fd, nsec_t until)
{
	struct flock before = {.l_type = F_WRLCK, .l_len = until / NSEC_MSEC};
	struct flock after = {.l_type = F_UNLCK, .l_start = before.l_len};

	if (!locks_are_local(lock_fd))
		return;
	if (before.l_len > 0)
		(void)fcntl(lock_fd, F_OFD_SETLK, &before);
	(void)fcntl(lock_fd, F_OFD_SETLK, &after);
}

nsec_t serving_until(const char *dir)
{
	char *path = mem_printf("%s/lock", dir);
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	struct flock first = {.l_type = F_RDLCK, .l_len = 1};
	const bool held = fd >= 0 && fcntl(fd, F_OFD_GETLK, &first) == 0 && first.l_type == F_WRLCK;

	if (fd >= 0)
		close(fd);
	mem_free(path);
	return held && first.l_len < NSEC_NEVER / NSEC_MSEC ? first.l_len * NSEC_MSEC : 0;
}
