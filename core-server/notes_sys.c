#include "core-server/notes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/mem.h"

#define FILE_BYTES_LIMIT (32 << 20) /* twice what is ever written */

static int load(struct notes *out, uint64_t disk, int fd)
{
	struct stat st;
	uint8_t *bytes;
	ssize_t n;
	int rc;

	if (fstat(fd, &st) < 0)
		return -errno;
	if (st.st_size > FILE_BYTES_LIMIT)
		return ERR_CORRUPT;
	bytes = mem_new((size_t)st.st_size + 1);
	n = read(fd, bytes, (size_t)st.st_size);
	rc = n < 0 ? -errno : notes_decode(out, disk, bytes, (size_t)n);
	mem_free(bytes);
	return rc;
}

int notes_load(struct notes *out, uint64_t disk, const char *dir)
{
	char *path = mem_printf("%s/" NOTES_FILE, dir);
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	int rc = fd < 0 ? -errno : 0;

	mem_free(path);
	*out = (struct notes){.disk = disk};
	if (rc < 0)
		return rc;
	rc = load(out, disk, fd);
	close(fd);
	return rc;
}
