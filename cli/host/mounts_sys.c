/* Which disks are mounted on this machine, and which should be. */
#include "cli/host/system.h"

#include "common/base/mem.h"

#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* By the text alone: other mounts may hang. */
static bool is_at_or_below(const char *path, const char *place)
{
	size_t len = strlen(place);

	while (len > 0 && place[len - 1] == '/')
		len--;
	return place[0] == '/' && strncmp(path, place, len) == 0 && (path[len] == '/' || path[len] == '\0');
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

char *mounts_missing(const char *path)
{
	FILE *f = setmntent("/etc/fstab", "re");
	char *real = realpath(path, NULL), *missing = NULL;
	const struct mntent *m;

	while (f && !missing && (m = getmntent(f)))
		if (strcmp(m->mnt_dir, "/") != 0 &&
		    (is_at_or_below(path, m->mnt_dir) || (real && is_at_or_below(real, m->mnt_dir))) &&
		    !mounts_is_mount_point(m->mnt_dir))
			missing = mem_printf("%s", m->mnt_dir);
	if (f)
		endmntent(f);
	free(real);
	return missing;
}

static bool has_its_mount(const char *dir, const char *what)
{
	char *missing = mounts_missing(dir);
	const bool good = !missing;

	if (missing)
		fail("the %s for %s is not mounted, so nothing is created: /etc/fstab names %s. "
		     "Mount it, and repeat this command",
		     what, dir, missing);
	mem_free(missing);
	return good;
}

bool mounts_have_both(const char *dir, const char *data)
{
	return has_its_mount(dir, "SSD") && has_its_mount(data, "slow disk");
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
