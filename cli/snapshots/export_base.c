/* The snapshot of a file's last export, which schedules spare so that the next export can continue from it. */
#include "cli/snapshots/private.h"

#include <stdlib.h>
#include <sys/xattr.h>

#define EXPORTED_XATTR "user.distcloud.exported.%" PRIu64 /* of .snapshots, by origin: the snapshot's inode */

bool export_is_base(const struct place *p, const struct facts *snapshot)
{
	const int dir = place_snapshots(p);
	char name[64], value[24] = "";
	bool is;

	snprintf(name, sizeof(name), EXPORTED_XATTR, snapshot->point.origin);
	if (fgetxattr(dir, name, value, sizeof(value) - 1) < 0)
		is = errno != ENODATA; /* in doubt it stays */
	else
		is = strtoull(value, NULL, 10) == snapshot->ino;
	shut(dir);
	return is;
}

bool export_note_base(const char *path, const struct facts *snapshot)
{
	char real[PATH_MAX], name[64], value[24], *taken;
	int dir, rc;

	if (!realpath(path, real))
		return fail("%s is gone, so the next export cannot continue from it", shown(path, NULL));
	*strrchr(real, '/') = '\0';
	taken = strrchr(real, '/');
	if (!taken)
		return true;
	*taken++ = '\0';
	if (!strrchr(real, '/') || strcmp(strrchr(real, '/') + 1, SNAPSHOTS_DIR) != 0)
		return true;
	snprintf(name, sizeof(name), EXPORTED_XATTR, snapshot->point.origin);
	snprintf(value, sizeof(value), "%" PRIu64, snapshot->ino);
	dir = open(real, OPEN_DIR);
	rc = dir < 0 || fsetxattr(dir, name, value, strlen(value), 0) < 0 || fsync(dir) < 0 ? -errno : 0;
	shut(dir);
	return rc == 0 || !schedule_owns(taken) ||
	       fail("the export is complete, but the schedule may delete its snapshot: cannot write %s: %s",
	            shown(real, NULL), err_text(rc));
}

/* --- of files that are gone --- */

/* Under no name is it in the directory. Its inode comes from there, since stat() would ask its writer. */
static bool is_gone(const struct place *p, uint64_t origin)
{
	struct names names;
	bool gone = names_read(p->fd, &names) == 0;

	for (unsigned i = 0; gone && i < names.n; i++)
		gone = names.entry[i]->d_ino != origin;
	names_free(&names);
	return gone;
}

enum export_hold export_hold(const struct place *p, const struct member *m)
{
	if (!export_is_base(p, &m->facts))
		return HOLD_NOTHING;
	return is_gone(p, m->facts.point.origin) ? HOLD_ITSELF : HOLD_ALL;
}

void export_add_orphans(const struct place *p, const struct taken *t, struct export_orphan_list *orphans)
{
	for (const struct member *m = t->file; schedule_owns(t->name) && m < t->file + t->n; m++)
		if (export_hold(p, m) == HOLD_ITSELF)
			LIST_NEW(ctl_arena(), orphans, .snapshot = path_as_utf8(t->name),
			         .name = path_as_utf8(m->name));
}

void export_print_orphans(const struct place *p, const struct export_orphan_list *orphans)
{
	FOR_EACH_IN(one, orphans) {
		const char *path = shown(p->dir, one->name), *name = one->snapshot;

		printf("last export: %s was deleted or replaced, and no schedule deletes its snapshot %s; "
		       "distcloud snapshot delete %s %s frees that\n",
		       path, name, path, name);
	}
}
