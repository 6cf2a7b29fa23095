#include "common/disk/mounts.h"

#include "common/base/mem.h"

#include <fcntl.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define FSTAB "/etc/fstab"

/* By the text alone: other mounts may hang. Repeated and trailing slashes do not count. */
static bool is_at_or_below(const char *path, const char *dir)
{
	if (*path != '/' || *dir != '/')
		return false;
	while (*(dir += strspn(dir, "/"))) {
		const size_t len = strcspn(dir, "/");

		path += strspn(path, "/");
		if (strcspn(path, "/") != len || strncmp(path, dir, len) != 0)
			return false;
		path += len;
		dir += len;
	}
	return true;
}

/* Follows the links in the part of the path that exists. mem_free() the result. */
static char *resolve_links(const char *path)
{
	char part[PATH_MAX], real[PATH_MAX];

	for (size_t len = strlen(path); len > 0; len--) {
		snprintf(part, sizeof(part), "%.*s", (int)len, path);
		if ((path[len] == '/' || path[len] == '\0') && realpath(part, real))
			return mem_printf("%s%s", real, path + len);
	}
	return mem_printf("%s", path);
}

/* The mount point of the first matching line at or above `path`, apart from the root. */
static char *fstab_find(const char *path, bool follow_links, bool (*matches)(const struct mntent *m))
{
	FILE *f = setmntent(FSTAB, "re");
	char *real = follow_links ? resolve_links(path) : NULL, *found = NULL;
	const struct mntent *m;

	while (f && !found && (m = getmntent(f)))
		if (!is_at_or_below("/", m->mnt_dir) &&
		    (is_at_or_below(path, m->mnt_dir) || (real && is_at_or_below(real, m->mnt_dir))) &&
		    matches(m))
			found = mem_printf("%s", m->mnt_dir);
	if (f)
		endmntent(f);
	mem_free(real);
	return found;
}

/* The last "/." brings an automount about. */
bool mounts_is_mount_point(const char *dir)
{
	char *inside = mem_printf("%s/.", dir);
	struct statx st;
	const bool is = statx(AT_FDCWD, inside, AT_STATX_DONT_SYNC, 0, &st) == 0 &&
	                (st.stx_attributes & STATX_ATTR_MOUNT_ROOT);

	mem_free(inside);
	return is;
}

static bool is_unmounted(const struct mntent *m)
{
	return !mounts_is_mount_point(m->mnt_dir);
}

char *mounts_missing(const char *path)
{
	return fstab_find(path, true, is_unmounted);
}

static bool has_its_mount(const char *dir, const char *what, char *why, size_t why_size)
{
	char *missing = mounts_missing(dir);
	const bool good = !missing;

	if (missing)
		snprintf(why, why_size,
		         "the %s for %s is not mounted, so nothing is created: " FSTAB " names %s. "
		         "Mount it, and repeat this command",
		         what, dir, missing);
	mem_free(missing);
	return good;
}

bool mounts_allow_format(const char *dir, const char *data, char *why, size_t why_size)
{
	return has_its_mount(dir, *data ? "SSD" : "disk", why, why_size) &&
	       (!*data || has_its_mount(data, "slow disk", why, why_size));
}

/* See systemd.mount(5). A machine cannot boot without /usr or /var/lib anyway. */
static bool blocks_boot(const struct mntent *m)
{
	return !hasmntopt(m, "nofail") && !hasmntopt(m, "noauto") && !hasmntopt(m, "x-systemd.automount") &&
	       !hasmntopt(m, "_netdev") && !is_at_or_below("/usr", m->mnt_dir) &&
	       !is_at_or_below("/var/lib", m->mnt_dir);
}

/* With nofail alone, a server whose unit lacks RequiresMountsFor could start before its disk is mounted. */
char *mounts_boot_advice(const char *path, bool follow_links)
{
	char *dir = fstab_find(path, follow_links, blocks_boot), *advice = NULL;

	if (dir)
		advice = mem_printf("%s lacks nofail in " FSTAB
		                    ", so this machine does not boot if that disk is "
		                    "dead: add the options nofail,x-systemd.before=local-fs.target",
		                    dir);
	mem_free(dir);
	return advice;
}

dev_t mounts_source(const char *path, dev_t otherwise)
{
	FILE *f = setmntent("/proc/self/mounts", "re");
	char *real = realpath(path, NULL);
	const struct mntent *m;
	dev_t source = otherwise;
	size_t longest = 0;

	while (f && real && (m = getmntent(f))) {
		struct stat st;

		if (strlen(m->mnt_dir) < longest || !is_at_or_below(real, m->mnt_dir))
			continue;
		longest = strlen(m->mnt_dir);
		source = is_at_or_below(m->mnt_fsname, "/dev") && stat(m->mnt_fsname, &st) == 0 &&
		                         S_ISBLK(st.st_mode)
		                 ? st.st_rdev
		                 : otherwise;
	}
	if (f)
		endmntent(f);
	free(real);
	return source;
}
