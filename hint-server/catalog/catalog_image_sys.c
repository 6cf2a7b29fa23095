/* Images in files. */
#include "hint-server/catalog/catalog_image.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/mem.h"

static int64_t from_file(void *ctx, void *p, size_t len)
{
	size_t done = 0;

	while (done < len) {
		const ssize_t n = read(*(const int *)ctx, (uint8_t *)p + done, len - done);

		if (n < 0 && errno != EINTR)
			return -errno;
		if (n == 0)
			break;
		done += n < 0 ? 0 : (size_t)n;
	}
	return (int64_t)done;
}

static int load(struct catalog_image_reading *r, const char *path, bool all)
{
	int fd = open(path, O_RDONLY | O_NOATIME | O_CLOEXEC), rc;

	if (fd < 0 && errno == EPERM) /* O_NOATIME is for the owner */
		fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		rc = -errno;
		snprintf(r->why, sizeof(r->why), "cannot be opened: %s", err_text(rc));
		return rc;
	}
	rc = all ? catalog_image_read(r, from_file, &fd) : catalog_image_read_header(r, from_file, &fd);
	close(fd);
	return rc;
}

int catalog_image_load(struct catalog_image_reading *r, const char *path)
{
	return load(r, path, true);
}

struct found {
	char *path;
	struct catalog_image image;
};

static int newest_first(const void *a, const void *b)
{
	const struct catalog_image *x = &((const struct found *)a)->image;
	const struct catalog_image *y = &((const struct found *)b)->image;

	return (int)catalog_image_newer(y, x) - (int)catalog_image_newer(x, y);
}

static size_t list(struct catalog_image_reading *r, const char *folder, struct found **out)
{
	DIR *dir = opendir(folder);
	const struct dirent *e;
	size_t n = 0;

	*out = NULL;
	while (dir && (e = readdir(dir))) {
		char *path = mem_printf("%s/%s", folder, e->d_name);
		struct stat st;

		if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || load(r, path, false) < 0) {
			mem_free(path);
			continue;
		}
		*out = mem_resize(*out, n + 1, sizeof(**out));
		(*out)[n++] = (struct found){path, r->image};
	}
	if (dir)
		closedir(dir);
	return n;
}

char *catalog_image_find(struct catalog_image_reading *r, const char *folder)
{
	struct catalog_image_reading trial = {.cluster = r->cluster};
	struct found *found;
	const size_t n = list(&trial, folder, &found);
	char *best = NULL;

	if (n)
		qsort(found, n, sizeof(*found), newest_first);
	for (size_t i = 0; i < n; i++) {
		if (!best && load(&trial, found[i].path, true) == 0) {
			best = found[i].path;
			r->image = trial.image;
		} else {
			mem_free(found[i].path);
		}
	}
	mem_free(found);
	return best;
}
