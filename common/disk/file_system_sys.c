#include "common/disk/file_system.h"

#include <fcntl.h>
#include <libgen.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/base/mem.h"

#define ZFS_MAGIC 0x2fc12fc1
#define MARGIN_MAX ((uint64_t)1 << 30)
#define ZFS_RECORD_BYTES 16384 /* a write of one page rewrites a whole record */
#define SEE_MANUAL "; see how-to/zfs-and-btrfs.md"

static enum file_system kind_of(const struct statfs *fs)
{
	switch ((uint32_t)fs->f_type) {
	case BTRFS_SUPER_MAGIC:
		return FILE_SYSTEM_BTRFS;
	case ZFS_MAGIC:
		return FILE_SYSTEM_ZFS;
	default:
		return FILE_SYSTEM_IN_PLACE;
	}
}

enum file_system file_system_of(int fd)
{
	struct statfs fs;

	return fstatfs(fd, &fs) == 0 ? kind_of(&fs) : FILE_SYSTEM_IN_PLACE;
}

uint64_t file_system_margin(enum file_system fs, uint64_t total)
{
	return fs == FILE_SYSTEM_IN_PLACE ? 0 : MIN(total / 16, MARGIN_MAX);
}

int file_system_write_in_place(const char *dir)
{
	const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int flags = 0, rc = 0;

	if (fd < 0)
		return -errno;
	if (file_system_of(fd) == FILE_SYSTEM_BTRFS) {
		rc = ioctl(fd, FS_IOC_GETFLAGS, &flags);
		flags = (flags & ~(FS_COMPR_FL | FS_NOCOMP_FL)) | FS_NOCOW_FL;
		if (rc < 0 || ioctl(fd, FS_IOC_SETFLAGS, &flags) < 0)
			rc = -errno;
	}
	close(fd);
	return rc;
}

/* --- advice --- */

static bool is_copied_on_write(const char *dir, const char *name)
{
	char *path = mem_printf("%s/%s", dir, name);
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	int flags = 0;
	const bool copied = fd >= 0 && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL);

	if (fd >= 0)
		close(fd);
	mem_free(path);
	return copied;
}

/* Of the nearest directory that exists. */
static bool measure(const char *dir, struct statfs *fs)
{
	char *path = mem_printf("%s", dir), *at = path;
	int rc;

	while ((rc = statfs(at, fs)) < 0 && errno == ENOENT && strlen(at) > 1)
		at = dirname(at);
	mem_free(path);
	return rc == 0;
}

char *file_system_advice(const char *dir)
{
	struct statfs fs;

	if (!measure(dir, &fs) || kind_of(&fs) == FILE_SYSTEM_IN_PLACE)
		return NULL;
	if (kind_of(&fs) == FILE_SYSTEM_ZFS)
		return mem_printf("%s is on ZFS, where a server cannot write once others fill the pool: give "
		                  "it a dataset without snapshots, with a refquota and a reservation "
		                  "that is 1 GiB larger%s" SEE_MANUAL,
		                  dir, fs.f_bsize > ZFS_RECORD_BYTES ? ", and recordsize=16K" : "");
	if (is_copied_on_write(dir, "journal") || is_copied_on_write(dir, "votes.log"))
		return mem_printf("%s is on btrfs, and its files are copied on write, so the server cannot "
		                  "write once others fill the file system: stop it, and copy them into a "
		                  "directory with chattr +C" SEE_MANUAL, dir);
	return mem_printf("%s is on btrfs, where a server cannot write once others fill the file system after "
	                  "a snapshot: give it a subvolume without snapshots" SEE_MANUAL, dir);
}
