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

/* --- reading --- */

int dir_open(int dir, const char *name)
{
	const int fd = openat(dir, name, OPEN_DIR);

	return fd < 0 ? -errno : fd;
}

int read_all(int fd, uint8_t *to, uint64_t len, uint64_t off)
{
	for (uint64_t done = 0; done < len;) {
		const ssize_t n = pread(fd, to + done, len - done, (off_t)(off + done));

		if (n <= 0)
			return n < 0 && errno != EBADMSG ? -errno : -EIO;
		done += (uint64_t)n;
	}
	return 0;
}

/* To open a device can have effects, so it is looked at first. */
int plain_open(int dir, const char *name)
{
	struct stat st;
	int fd;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -errno;
	if (!S_ISREG(st.st_mode))
		return -EMEDIUMTYPE;
	fd = openat(dir, name, O_RDONLY | OPEN_FILE);
	return fd < 0 ? -errno : fd;
}

int plain_read(int dir, const char *name, uint32_t most, struct span *out)
{
	const int fd = plain_open(dir, name);
	struct stat st = {0};
	int rc = fd<0 ? fd : fstat(fd, &st) < 0 ? -errno : st.st_size>(off_t) most ? -EFBIG : 0;

	*out = (struct span){0};
	if (rc == 0) {
		uint8_t *bytes = mem_new((size_t)st.st_size + 1);

		*out = (struct span){bytes, (uint32_t)st.st_size};
		rc = read_all(fd, bytes, out->len, 0);
	}
	shut(fd);
	return rc;
}

void span_free(struct span *s)
{
	mem_free((void *)s->p);
	*s = (struct span){0};
}
