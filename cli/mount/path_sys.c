/* Which file of the datastore a path on this machine means. Only the text of the path is used: a call on a
 * mount whose cluster is away would hang. */
#include "cli/mount/path.h"

#include "common/base/mem.h"
#include "common/base/project.h"
#include "common/config/mount_type.h"

#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <unistd.h>

char *ctl_absolute_path(const char *path)
{
	char cwd[PATH_MAX] = "";
	char *joined, *out;
	size_t len = 0;

	if (path[0] != '/' && !getcwd(cwd, sizeof(cwd)))
		return NULL;
	joined = mem_printf("%s/%s", cwd, path);
	out = mem_new(strlen(joined) + 2);
	for (const char *at = joined, *end; *at; at = end) {
		at += strspn(at, "/");
		end = at + strcspn(at, "/");
		size_t n = (size_t)(end - at);

		if (n == 0 || (n == 1 && at[0] == '.'))
			continue;
		if (n == 2 && memcmp(at, "..", 2) == 0) {
			while (len > 0 && out[--len] != '/')
				continue;
			continue;
		}
		out[len++] = '/';
		memcpy(out + len, at, n);
		len += n;
	}
	out[len] = '\0';
	mem_free(joined);
	return out;
}

/* Length of the longest mount point that `path` is in; 0: that is not a datastore. root: what is mounted. */
static size_t mount_length(const char *path, char root[PROJECT_NAME_BYTES + 1])
{
	FILE *f = setmntent("/proc/self/mounts", "r");
	struct mntent *m;
	size_t longest = 0;
	bool ours = false;

	while (f && (m = getmntent(f))) {
		size_t n = strlen(m->mnt_dir);
		const char *project = strstr(m->mnt_fsname, MOUNT_PROJECT_MARK);

		if (n < longest || strncmp(path, m->mnt_dir, n) != 0 || (path[n] && path[n] != '/'))
			continue;
		longest = n;
		ours = mount_is_ours(m->mnt_type, m->mnt_fsname);
		snprintf(root, PROJECT_NAME_BYTES + 1, "%s", project ? project + 1 : "");
	}
	if (f)
		endmntent(f);
	return ours ? longest : 0;
}

bool ctl_is_on_mount(const char *real)
{
	char root[PROJECT_NAME_BYTES + 1];

	return mount_length(real, root) > 0;
}

char *ctl_mount_of(const char *path)
{
	char *whole = ctl_absolute_path(path), root[PROJECT_NAME_BYTES + 1];
	const size_t len = whole ? mount_length(whole, root) : 0;

	if (len > 0) {
		whole[len] = '\0';
		return whole;
	}
	mem_free(whole);
	return NULL;
}

char *ctl_datastore_path(const char *path)
{
	char *whole = ctl_absolute_path(path), *out, root[PROJECT_NAME_BYTES + 1] = "";
	size_t skip = whole ? mount_length(whole, root) : 0;

	if (skip > 0)
		out = mem_printf("%s%s", root, whole[skip] || root[0] ? whole + skip : "/");
	else
		out = mem_printf("%s%s", path[0] == '/' ? "" : "/", path);
	if (whole)
		mem_free(whole);
	return out;
}

char *ctl_path_on_mount(const char *path)
{
	char root[PROJECT_NAME_BYTES + 1], *out = NULL;
	FILE *f = path[0] == '/' && mount_length(path, root) == 0 ? setmntent("/proc/self/mounts", "r") : NULL;
	const struct mntent *m;

	while (f && !out && (m = getmntent(f))) {
		const char *project = strstr(m->mnt_fsname, MOUNT_PROJECT_MARK);
		const size_t skip = project ? strlen(project + 1) : 0;

		if (mount_is_ours(m->mnt_type, m->mnt_fsname) &&
		    (!project || (strncmp(path, project + 1, skip) == 0 && (!path[skip] || path[skip] == '/'))))
			out = mem_printf("%s%s", m->mnt_dir, strcmp(path, "/") == 0 ? "" : path + skip);
	}
	if (f)
		endmntent(f);
	return out;
}

/* A user can give a FUSE mount any type and source, but not root's id. */
struct text_list mounts_of_root(void)
{
	FILE *f = setmntent("/proc/self/mounts", "r");
	struct text_list places = {0};
	const struct mntent *m;

	while (f && (m = getmntent(f)))
		if (mount_is_ours(m->mnt_type, m->mnt_fsname) && hasmntopt(m, "user_id=0") &&
		    hasmntopt(m, "rw"))
			LIST_APPEND(ctl_arena(), &places, arena_text(ctl_arena(), m->mnt_dir));
	if (f)
		endmntent(f);
	return places;
}
