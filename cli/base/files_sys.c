#include "cli/base/files.h"

#include "cli/base/fail.h"
#include "common/base/mem.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

void shut(int fd)
{
	if (fd >= 0)
		close(fd);
}

int write_all(int fd, const uint8_t *from, uint64_t len, uint64_t off)
{
	for (uint64_t done = 0; done < len;) {
		const ssize_t n = pwrite(fd, from + done, len - done, (off_t)(off + done));

		if (n <= 0)
			return n < 0 ? -errno : -EIO;
		done += (uint64_t)n;
	}
	return 0;
}

int dir_sync(int dir)
{
	return fsync(dir) < 0 && errno != EINVAL ? -errno : 0;
}

int parent_open(const char *path)
{
	char *copy = mem_printf("%s", path);
	const int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	mem_free(copy);
	return fd;
}

bool parent_sync(const char *path)
{
	const int fd = parent_open(path);
	const bool good = fd >= 0 && fsync(fd) == 0;

	shut(fd);
	return good;
}

bool stream_close_synced(FILE *f)
{
	const bool good = fflush(f) == 0 && !ferror(f) && fsync(fileno(f)) == 0;

	return fclose(f) == 0 && good;
}

int file_commit(int fd, int dir, const char *temporary, const char *name)
{
	return fsync(fd) < 0 || renameat(dir, temporary, dir, name) < 0 ? -errno : 0;
}

/* NFS and some others rename only without flags. */
int file_publish(int dir, const char *temporary, const char *name)
{
	if (renameat2(dir, temporary, dir, name, RENAME_NOREPLACE) < 0 &&
	    (errno != EINVAL || renameat(dir, temporary, dir, name) < 0))
		return -errno;
	return dir_sync(dir);
}

bool files_rename(const char *from, const char *to)
{
	return (rename(from, to) == 0 && parent_sync(to)) || fail("cannot write %s: %s", to, err_text(-errno));
}

/* `like`: has the owner; may be NULL. */
static bool write_whole(const char *path, const void *bytes, size_t len, unsigned mode, const struct stat *like)
{
	char *aside = mem_printf("%s.new", path);
	const int fd = open(aside, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	const bool good = fd >= 0 && write_all(fd, bytes, len, 0) == 0 &&
	                  (!like || fchown(fd, like->st_uid, like->st_gid) == 0) && fchmod(fd, mode) == 0 &&
	                  file_commit(fd, AT_FDCWD, aside, path) == 0 && parent_sync(path);

	if (!good)
		fail("cannot write %s: %s", path, err_text(-errno));
	shut(fd);
	mem_free(aside);
	return good;
}

bool files_write(const char *path, const void *bytes, size_t len, unsigned mode)
{
	return write_whole(path, bytes, len, mode, NULL);
}

bool files_replace(const char *path, const char *text)
{
	char *real = realpath(path, NULL);
	struct stat st;
	const bool good = real && stat(real, &st) == 0
	                          ? write_whole(real, text, strlen(text), st.st_mode & ALLPERMS, &st)
	                          : fail("cannot write %s: %s", path, err_text(-errno));

	free(real);
	return good;
}
