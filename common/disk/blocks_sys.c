/* Files are grown by fallocate, so that a full file system is noticed when space is promised. */
#include "common/disk/blocks_sys.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

static int take_blocks(int fd, uint64_t off, uint64_t len)
{
	int rc;

	do {
		rc = fallocate(fd, 0, (off_t)off, (off_t)len);
	} while (rc < 0 && errno == EINTR);
	return rc < 0 ? -errno : 0;
}

int blocks_take(int fd, uint64_t from, uint64_t bytes)
{
	int rc = take_blocks(fd, from, bytes - from);

	if (rc != -EOPNOTSUPP)
		return rc;
	return ftruncate(fd, (off_t)bytes) < 0 ? -errno : 0; /* old tmpfs, some network file systems */
}

/* Any error of the sync is final, even ENOSPC from a thin disk: data written before may be lost with it. */
int blocks_resize(int fd, uint64_t from, uint64_t bytes)
{
	int rc;

	if (bytes <= from)
		return 0;
	rc = blocks_take(fd, from, bytes);
	if (rc < 0) {
		(void)!ftruncate(fd, (off_t)from); /* frees what it took before the file system was full */
		return rc;
	}
	return fsync(fd) < 0 ? -EIO : 0; /* syncs the size, too: later ones need not */
}

int blocks_allocate(int fd, const struct disk_range *v, unsigned n)
{
	unsigned i = 0;
	int rc = 0;

	for (; i < n && rc == 0; i++)
		rc = take_blocks(fd, v[i].off, v[i].len);
	if (rc == -EOPNOTSUPP)
		return 0; /* then nothing was discarded there, either */
	while (rc < 0 && i-- > 0)
		(void)!fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)v[i].off,
		                 (off_t)v[i].len);
	if (rc < 0)
		return rc;
	return fsync(fd) < 0 ? -EIO : 0;
}

static void *run(void *arg)
{
	struct blocks_job *j = arg;
	const struct disk_req *r = j->req;

	j->rc = r->op == DISK_RESIZE ? blocks_resize(j->fd, j->bytes, r->len)
	                             : blocks_allocate(j->fd, r->iov[0].p, (unsigned)r->len);
	if (j->done >= 0)
		CHECK(eventfd_write(j->done, 1) == 0);
	return NULL;
}

void blocks_job_start(struct blocks_job *j)
{
	j->done = eventfd(0, EFD_CLOEXEC);
	if (j->done >= 0 && pthread_create(&j->thread, NULL, run, j) == 0)
		return;
	if (j->done >= 0)
		close(j->done);
	j->done = -1;
	(void)run(j);
}

int blocks_job_end(struct blocks_job *j)
{
	if (j->done >= 0) {
		CHECK(pthread_join(j->thread, NULL) == 0);
		close(j->done);
	}
	j->req = NULL;
	return j->rc;
}
