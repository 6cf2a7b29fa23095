/* Follows a file system through sysfs to its disks. It is encrypted if every way down passes dm-crypt. */
#include "cli/host/encryption.h"

#include "cli/host/system.h"
#include "common/base/mem.h"

#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define LAYERS_MAX 16

static bool has_prefix(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* `node` is a block device's directory in sysfs. cryptsetup also makes devices that only have checksums. */
static bool is_dm_crypt(const char *node)
{
	FILE *f = fopen(arena_printf(ctl_arena(), "%s/dm/uuid", node), "re");
	char uuid[32];
	const bool has_uuid = f && fgets(uuid, sizeof(uuid), f);

	if (f)
		fclose(f);
	return has_uuid && has_prefix(uuid, "CRYPT-") && !has_prefix(uuid, "CRYPT-INTEGRITY-") &&
	       !has_prefix(uuid, "CRYPT-VERITY-");
}

/* The worst of the nodes that match `pattern`. There are none below a bare disk. */
static enum encryption classify_nodes(const char *pattern, unsigned depth)
{
	enum encryption worst = ENCRYPTION_YES;
	glob_t nodes;

	if (glob(pattern, GLOB_NOSORT, NULL, &nodes) != 0)
		return ENCRYPTION_NO;
	for (size_t i = 0; i < nodes.gl_pathc; i++) {
		const char *node = nodes.gl_pathv[i];
		const char *below = files_exist(node, "partition") ? ".." : "slaves/?*";
		enum encryption state = ENCRYPTION_UNKNOWN;

		if (is_dm_crypt(node))
			continue;
		if (depth < LAYERS_MAX && !files_exist(node, "loop"))
			state = classify_nodes(arena_printf(ctl_arena(), "%s/%s", node, below), depth + 1);
		worst = MAX(worst, state);
	}
	globfree(&nodes);
	return worst;
}

/* ZFS has no node. A mount of btrfs names only one of its devices, and all of them count. */
static enum encryption classify_device(dev_t device)
{
	struct arena *a = ctl_arena();
	const char *pattern = arena_printf(a, "/sys/dev/block/%u:%u", major(device), minor(device));
	char node[PATH_MAX];
	glob_t member;

	if (!realpath(pattern, node))
		return ENCRYPTION_UNKNOWN;
	if (glob(arena_printf(a, "/sys/fs/btrfs/?*/devices/%s", basename(node)), 0, NULL, &member) == 0) {
		pattern = arena_printf(a, "%s/?*", dirname(member.gl_pathv[0]));
		globfree(&member);
	}
	return classify_nodes(pattern, 0);
}

static enum encryption classify_path(const char *path)
{
	char *existing = arena_printf(ctl_arena(), "%s", path);
	dev_t device;

	if (!files_find_device(path, &device))
		return ENCRYPTION_UNKNOWN;
	if (major(device))
		return classify_device(device);
	while (strlen(existing) > 1 && !files_exist(existing, NULL))
		existing = dirname(existing);
	return classify_device(mounts_source(existing, device));
}

static void add_directory(struct encryption_survey *s, const char *dir)
{
	char *unmounted = mounts_missing(dir);

	if (!unmounted) {
		struct text_list *list = &s->paths[classify_path(dir)];

		LIST_APPEND(ctl_arena(), list, arena_printf(ctl_arena(), "%s", dir));
	}
	mem_free(unmounted);
}

void encryption_add_server(struct encryption_survey *s, const struct config *server)
{
	if (server->directory[0])
		add_directory(s, server->directory);
	if (server->data_directory[0])
		add_directory(s, server->data_directory);
}

/* /proc/swaps escapes its paths as a table of mounts does. zram is memory. */
static void add_swap(struct encryption_survey *s)
{
	FILE *f = setmntent("/proc/swaps", "re");
	const struct mntent *m;

	while (f && (m = getmntent(f))) {
		const char *path = arena_printf(ctl_arena(), "%s", m->mnt_fsname);
		enum encryption state = ENCRYPTION_UNKNOWN;
		struct stat st;

		if (path[0] != '/' || has_prefix(path, "/dev/zram"))
			continue;
		if (stat(path, &st) == 0)
			state = S_ISBLK(st.st_mode) ? classify_device(st.st_rdev) : classify_path(path);
		LIST_APPEND(ctl_arena(), &s->paths[state], arena_printf(ctl_arena(), "swap on %s", path));
	}
	if (f)
		endmntent(f);
}

struct text_list encryption_notices(struct encryption_survey *s)
{
	const struct text_list *encrypted = &s->paths[ENCRYPTION_YES];
	struct text_list notices = {0};
	struct arena *a = ctl_arena();

	if (files_exist(SYSTEM_CONFIG_DIR, NULL))
		add_directory(s, SYSTEM_CONFIG_DIR);
	if (encrypted->n == 0)
		return notices;
	add_swap(s);
	FOR_EACH_IN(path, &s->paths[ENCRYPTION_NO])
		LIST_APPEND(a, &notices,
		            arena_printf(a, "%s is not encrypted, although %s is: see how-to/encrypt-disks.md",
		                         path, encrypted->at[0]));
	FOR_EACH_IN(path, &s->paths[ENCRYPTION_UNKNOWN])
		LIST_APPEND(a, &notices,
		            arena_printf(a,
		                         "cannot tell whether %s is encrypted, as %s is: check that with "
		                         "lsblk, or with zfs get encryption",
		                         path, encrypted->at[0]));
	return notices;
}
