/* The file is apart from the store, so that earlier releases ignore it and writing it does not advance the
 * journal, which would be logged in the catalog and so be news again. It is one sector, overwritten in place:
 *
 *   u64 identity of the disk, timeline, index, term, session; u64 XXH3 of these
 *
 * Losing it refuses nobody: the server then adopts the catalog that knows its disk, as a store of an earlier
 * release does. So a server that cannot write it warns and serves. */
#include "core-server/seen_uv.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/clock.h"
#include "common/base/hash.h"
#include "common/base/log.h"
#include "common/server/server_uv.h"

#define NAME "catalog.seen"
#define FIELD_BYTES 40
#define FILE_BYTES (FIELD_BYTES + 8)
#define SYNC_EVERY NSEC_SEC /* if only the index has changed */

static void warn(const struct seen_file *f, const char *what, int rc)
{
	log_warn("core.seen",
	         "cannot %s %s/" NAME ": %s; until it is written again, this server may not notice a catalog "
	                              "that was put back from a copy",
	         what, f->server->dir.path, err_text(rc));
}

static int open_durably(const char *dir_path)
{
	int dir = open(dir_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), fd;

	if (dir < 0)
		return -errno;
	fd = openat(dir, NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
	if (fd < 0)
		fd = -errno;
	else
		(void)fsync(dir); /* a disk that fails shows in the store */
	close(dir);
	return fd;
}

struct catalog_seen seen_file_open(struct seen_file *f, struct server *s, uint64_t disk)
{
	uint8_t b[FILE_BYTES];
	ssize_t n;

	*f = (struct seen_file){.server = s, .disk = disk, .fd = open_durably(s->dir.path)};
	if (f->fd < 0) {
		warn(f, "open", f->fd);
		return f->written;
	}
	n = pread(f->fd, b, sizeof(b), 0);
	if (n == FILE_BYTES && get_u64le(b + FIELD_BYTES) == hash64(b, FIELD_BYTES)) {
		if (get_u64le(b) == disk) /* otherwise it was left by an earlier store */
			f->written = (struct catalog_seen){get_u64le(b + 8), get_u64le(b + 16),
			                                   get_u64le(b + 24), get_u64le(b + 32)};
	} else if (n != 0) {
		warn(f, "read", n < 0 ? -errno : ERR_CORRUPT);
	}
	return f->written;
}

static void write_in_thread(uv_work_t *work)
{
	struct seen_file *f = container_of(work, struct seen_file, work);
	uint8_t b[FILE_BYTES];
	ssize_t n;

	put_u64le(b, f->disk);
	put_u64le(b + 8, f->writing.timeline);
	put_u64le(b + 16, f->writing.applied);
	put_u64le(b + 24, f->writing.term);
	put_u64le(b + 32, f->writing.session);
	put_u64le(b + FIELD_BYTES, hash64(b, FIELD_BYTES));
	n = pwrite(f->fd, b, sizeof(b), 0);
	f->rc = n == FILE_BYTES ? 0 : n < 0 ? -errno : -ENOSPC;
	if (f->rc == 0 && f->sync && fdatasync(f->fd) < 0)
		f->rc = -errno;
}

static void on_written(uv_work_t *work, int status)
{
	struct seen_file *f = container_of(work, struct seen_file, work);

	(void)status; /* never cancelled */
	if (f->rc < 0 && !f->failed)
		warn(f, "write", f->rc);
	f->failed = f->rc < 0;
	f->written = f->writing;
	f->busy = false;
	if (!f->server->stopping)
		server_wake(f->server);
}

bool seen_file_keep(struct seen_file *f, struct catalog_seen seen)
{
	const struct catalog_seen *old = &f->written;
	const bool rare =
		seen.timeline != old->timeline || seen.term != old->term || seen.session != old->session;

	if (f->fd < 0)
		return true;
	if (!f->busy && (rare || seen.applied != old->applied)) {
		const nsec_t now = clock_boottime();

		f->writing = seen;
		f->sync = rare || now >= f->synced_at + SYNC_EVERY;
		if (f->sync)
			f->synced_at = now;
		f->busy = true;
		CHECK(uv_queue_work(&f->server->loop, &f->work, write_in_thread, on_written) == 0);
	}
	return seen.timeline == old->timeline;
}

void seen_file_close(struct seen_file *f)
{
	if (f->server && f->fd >= 0)
		close(f->fd);
	f->server = NULL;
}
