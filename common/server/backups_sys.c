#include "common/server/backups.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/stats/report.h"

#define FOLDER "backups"
#define UNFINISHED "unfinished"
#define NAME_BYTES 128
/* The disk gets parts of this size while the rest is written: one sync of everything would hold up the journal
 * or the Raft log beside it. */
#define FLUSH_BYTES ((uint64_t)4 << 20)
#define LEFT_FREE_SHARE 64
#define LEFT_FREE_MAX ((uint64_t)256 << 20)
#define FUTURE_MS (3600 * 1000)
#define PAUSE_TIMES 100
#define LATE_PERIODS 5
#define LATE_MIN (3 * NSEC_SEC)

static const char *name_of(const struct backup *b, char out[NAME_BYTES])
{
	const time_t seconds = (time_t)(b->time_ms / 1000);
	struct tm t = {0};

	(void)gmtime_r(&seconds, &t);
	snprintf(out, NAME_BYTES, "catalog-%04d%02d%02dT%02d%02d%02d.%03uZ-%" PRIu64 ".img", t.tm_year + 1900,
	         t.tm_mon + 1, t.tm_mday, t.tm_hour, t.tm_min, t.tm_sec, (unsigned)(b->time_ms % 1000),
	         b->index);
	return out;
}

static bool parse_name(const char *name, struct backup *out)
{
	char again[NAME_BYTES];
	struct tm t = {0};
	unsigned ms;

	if (sscanf(name, "catalog-%4d%2d%2dT%2d%2d%2d.%3uZ-%" SCNu64, &t.tm_year, &t.tm_mon, &t.tm_mday,
	           &t.tm_hour, &t.tm_min, &t.tm_sec, &ms, &out->index) != 8)
		return false;
	t.tm_year -= 1900;
	t.tm_mon--;
	out->time_ms = (uint64_t)timegm(&t) * 1000 + ms;
	return strcmp(name, name_of(out, again)) == 0;
}

static const char *path_of(const char *dir, const char *name, char out[PATH_MAX])
{
	snprintf(out, PATH_MAX, "%s/" FOLDER "/%s", dir, name);
	return out;
}

/* Images of a clock that was far ahead count as the oldest, or they would never go. */
static int oldest_first(const void *a, const void *b, void *now_ms)
{
	const uint64_t x = ((const struct backup *)a)->time_ms, y = ((const struct backup *)b)->time_ms;
	const uint64_t future = *(const uint64_t *)now_ms + FUTURE_MS;

	if ((x > future) != (y > future))
		return x > future ? -1 : 1;
	return x < y ? -1 : x > y;
}

static size_t list(const char *dir, struct backup **out)
{
	char path[PATH_MAX];
	DIR *folder = opendir(path_of(dir, "", path));
	uint64_t now_ms = clock_wall() / NSEC_MSEC;
	const struct dirent *e;
	size_t n = 0;

	*out = NULL;
	while (folder && (e = readdir(folder))) {
		struct backup b;
		struct stat st;

		if (!parse_name(e->d_name, &b) || fstatat(dirfd(folder), e->d_name, &st, 0) < 0)
			continue;
		b.bytes = (uint64_t)st.st_size;
		*out = mem_resize(*out, n + 1, sizeof(b));
		(*out)[n++] = b;
	}
	if (folder)
		closedir(folder);
	if (n)
		qsort_r(*out, n, sizeof(**out), oldest_first, &now_ms);
	return n;
}

struct backup_stock backups_stock(const char *dir)
{
	struct backup_stock stock = {0};
	struct backup *all;
	const size_t n = list(dir, &all);

	for (size_t i = 0; i < n; i++) {
		stock.newest = all[i];
		stock.bytes += all[i].bytes;
	}
	mem_free(all);
	return stock;
}

/* Deletes all but the newest `keep`, and those of the two times. */
static void thin(const char *dir, size_t keep, uint64_t spared_ms, uint64_t also_ms)
{
	char path[PATH_MAX], name[NAME_BYTES];
	struct backup *all;
	const size_t n = list(dir, &all);

	for (size_t i = 0; i + keep < n; i++)
		if (all[i].time_ms != spared_ms && all[i].time_ms != also_ms)
			(void)unlink(path_of(dir, name_of(&all[i], name), path));
	mem_free(all);
}

static int sync_folder(const char *path)
{
	const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int rc = fd < 0 || fsync(fd) < 0 ? -errno : 0;

	if (fd >= 0)
		close(fd);
	return rc;
}

int backup_begin(struct backup_writer *w)
{
	char path[PATH_MAX];
	int rc;

	backup_abort(w);
	if (mkdir(path_of(w->dir, "", path), 0700) == 0)
		rc = sync_folder(w->dir);
	else
		rc = errno == EEXIST ? 0 : -errno;
	if (rc < 0)
		return rc;
	w->fd = open(path_of(w->dir, UNFINISHED, path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	w->open = w->fd >= 0;
	w->bytes = w->flushed = 0;
	return w->open ? 0 : -errno;
}

static bool has_room(const struct backup_writer *w, size_t len)
{
	struct statvfs s;

	if (fstatvfs(w->fd, &s) < 0 || s.f_blocks == 0)
		return true;
	return s.f_bavail * s.f_frsize >= len + MIN(s.f_blocks * s.f_frsize / LEFT_FREE_SHARE, LEFT_FREE_MAX);
}

/* Also keeps the image out of the page cache, where the index or the catalog is more useful. */
static int flush_part(struct backup_writer *w)
{
	const off_t from = (off_t)w->flushed, len = (off_t)(w->bytes - w->flushed);

	w->flushed = w->bytes;
	if (sync_file_range(w->fd, from, len, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) < 0)
		return errno == ENOSYS || errno == EPERM ? 0 : -errno;
	(void)posix_fadvise(w->fd, from, len, POSIX_FADV_DONTNEED);
	return 0;
}

int backup_append(struct backup_writer *w, const void *p, size_t len)
{
	if (!has_room(w, len))
		thin(w->dir, 1, 0, 0);
	if (!has_room(w, len))
		return -ENOSPC;
	for (size_t done = 0; done < len;) {
		const ssize_t n = write(w->fd, (const uint8_t *)p + done, len - done);

		if (n < 0 && errno != EINTR)
			return -errno;
		done += n < 0 ? 0 : (size_t)n;
	}
	w->bytes += len;
	return w->bytes - w->flushed >= FLUSH_BYTES ? flush_part(w) : 0;
}

int backup_finish(struct backup_writer *w, const struct backup *b, uint64_t in_use_ms)
{
	char from[PATH_MAX], to[PATH_MAX], name[NAME_BYTES];
	int rc;

	if (fsync(w->fd) < 0 ||
	    rename(path_of(w->dir, UNFINISHED, from), path_of(w->dir, name_of(b, name), to)) < 0)
		return -errno;
	close(w->fd);
	w->open = false;
	rc = sync_folder(path_of(w->dir, "", to));
	if (rc == 0)
		thin(w->dir, BACKUPS_KEPT, b->time_ms, in_use_ms);
	return rc;
}

void backup_abort(struct backup_writer *w)
{
	char path[PATH_MAX];

	if (w->open)
		close(w->fd);
	w->open = false;
	(void)unlink(path_of(w->dir, UNFINISHED, path));
}

int64_t backup_read(const char *dir, struct backup *b, uint64_t off, void *p, size_t len)
{
	char path[PATH_MAX], name[NAME_BYTES];
	const int fd = open(path_of(dir, name_of(b, name), path), O_RDONLY | O_CLOEXEC);
	struct stat st = {0};
	int64_t n;

	if (fd < 0)
		return -errno;
	n = fstat(fd, &st) < 0 ? -1 : pread(fd, p, len, (off_t)off);
	if (n < 0)
		n = -errno;
	b->bytes = (uint64_t)st.st_size;
	close(fd);
	return n;
}

/* The time for a small image is that of a sync and a round trip, which burdens nobody. */
nsec_t backup_pause(uint64_t bytes, nsec_t took)
{
	return bytes > BACKUP_PART_BYTES ? PAUSE_TIMES * took : 0;
}

void backups_report(const struct backup_stock *stock, int rc, nsec_t period, nsec_t up, struct figures *f)
{
	const uint64_t now_ms = clock_wall() / NSEC_MSEC, made_ms = stock->newest.time_ms;
	const uint64_t age_ms = MIN(now_ms - MIN(made_ms, now_ms), (uint64_t)(up / NSEC_MSEC));

	f->backup_ms = made_ms;
	f->backup_bytes = stock->bytes;
	f->backup_failed = rc < 0;
	f->backup_full = rc == -ENOSPC || rc == -EDQUOT;
	f->backup_late = ((nsec_t)age_ms * NSEC_MSEC - LATE_MIN) / LATE_PERIODS > period;
}
