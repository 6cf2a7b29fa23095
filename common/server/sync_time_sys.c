#include "common/server/sync_time_sys.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/types.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/vfs.h>
#include <unistd.h>

#define SAMPLES 32
#define MEASURE_FOR (500 * NSEC_MSEC)

static int by_time(const void *a, const void *b)
{
	const nsec_t x = *(const nsec_t *)a, y = *(const nsec_t *)b;

	return (x > y) - (x < y);
}

nsec_t sync_time_median(nsec_t *times, unsigned n)
{
	qsort(times, n, sizeof(times[0]), by_time);
	return times[n / 2];
}

static int open_nameless(const char *dir)
{
	int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
	char *path;

	if (fd >= 0 || errno != EOPNOTSUPP)
		return fd < 0 ? -errno : fd;
	path = mem_printf("%s/.distcloud-check-XXXXXX", dir);
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0)
		fd = -errno;
	else
		unlink(path);
	mem_free(path);
	return fd;
}

static int write_durably(int fd, const uint8_t *p, size_t len, off_t at)
{
	const ssize_t written = pwrite(fd, p, len, at);

	if (written >= 0 && (size_t)written < len)
		return -ENOSPC;
	return written < 0 || fdatasync(fd) < 0 ? -errno : 0;
}

/* The space is written first, as that of a journal is. */
static int measure(int fd, uint8_t *bytes, nsec_t *median)
{
	int rc = write_durably(fd, bytes, SAMPLES * PAGE_BYTES, 0);
	const nsec_t end = clock_boottime() + MEASURE_FOR;
	nsec_t took[SAMPLES];
	unsigned n = 0;

	while (rc == 0 && n < SAMPLES && (n == 0 || clock_boottime() < end)) {
		const nsec_t began = clock_boottime();

		bytes[0]++;
		rc = write_durably(fd, bytes, PAGE_BYTES, (off_t)n * PAGE_BYTES);
		took[n++] = clock_boottime() - began;
	}
	if (rc == 0)
		*median = sync_time_median(took, n);
	return rc;
}

int sync_time_measure(const char *dir, struct sync_time *out)
{
	const int fd = open_nameless(dir);
	struct statfs fs;
	uint8_t *bytes;
	int rc;

	*out = (struct sync_time){0};
	if (fd < 0)
		return fd;
	out->in_memory = fstatfs(fd, &fs) == 0 && (fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC);
	bytes = mem_new(SAMPLES * PAGE_BYTES);
	memset(bytes, 0xa5, SAMPLES * PAGE_BYTES); /* some disks do not store zeros */
	rc = measure(fd, bytes, &out->median);
	mem_free(bytes);
	close(fd);
	return rc;
}
