/* snapshot delete. */
#include "cli/snapshots/private.h"

/* The name goes first, and at once: a guest must never be rolled back to some of its disks. What an interrupted
 * command leaves is listed as "deleted.NUMBER", and can be deleted by that name. */
static void take_name_away(const struct place *p, const struct taken *t, int dir, char name[NAME_MAX + 1])
{
	const int all = place_snapshots(p);
	struct stat st;

	snprintf(name, NAME_MAX + 1, "deleted.%" PRIu64, fstat(dir, &st) == 0 ? (uint64_t)st.st_ino : 0);
	if (t->n == 1 || t->more || all < 0 || renameat2(all, t->name, all, name, RENAME_NOREPLACE) < 0)
		snprintf(name, NAME_MAX + 1, "%s", t->name); /* a full catalog takes no new name */
	shut(all);
}

bool snapshot_remove(const struct place *p, const struct taken *t)
{
	const int dir = place_taken(p, t->name);
	int rc = MIN(dir, 0);
	char name[NAME_MAX + 1];

	if (rc == 0 && faccessat(dir, ".", W_OK, AT_EACCESS) < 0)
		rc = -errno;
	if (rc == 0) {
		take_name_away(p, t, dir, name);
		for (unsigned i = 0; i < t->n; i++)
			if (unlinkat(dir, t->file[i].name, 0) < 0 && errno != ENOENT)
				rc = -errno;
		if (fsync(dir) < 0 && errno != ESTALE && errno != ENOENT)
			rc = -errno;
		place_tidy(p, name);
	}
	shut(dir);
	if (place_denies(p, t->name, rc))
		return false;
	return rc == 0 || rc == -ENOENT || fail("cannot delete the snapshot %s of %s: %s", shown(t->name, NULL),
	                                        shown(p->given, NULL), err_text(rc));
}

static bool consent(const struct ctl *c, const struct place *p, const struct taken *t)
{
	FILE *out = c->json ? stderr : stdout;

	fprintf(out, "This deletes the snapshot %s, taken %s, for good:\n", shown(t->name, NULL),
	        time_text(t->time_ms));
	for (const struct member *m = t->file; m < t->file + t->n; m++)
		fprintf(out, "- of %s%s\n", shown(p->dir, m->name),
		        export_is_base(p, &m->facts) ? ": the next export cannot continue from the last" : "");
	return ctl_confirm(c);
}

static enum ctl_exit delete(const struct ctl *c, const struct place *p, const struct taken *t)
{
	json_t *gone = taken_json(p, t);
	enum ctl_exit code = !consent(c, p, t) ? CTL_DEGRADED : snapshot_remove(p, t) ? CTL_OK : CTL_FAILED;

	if (code == CTL_OK && c->json)
		code = ctl_print_json(gone);
	else if (code == CTL_OK)
		printf("the snapshot %s of %s is deleted\n", shown(t->name, NULL), shown(p->given, NULL));
	json_decref(gone);
	return code;
}

static enum ctl_exit run(struct ctl *c, const char *path)
{
	return taken_run(c, path, c->arguments[1], delete);
}

static const char help[] =
	"usage: distcloud snapshot delete [--yes] PATH NAME\n\n"
	"Deletes the snapshot NAME of a file, also of one that is gone, or of all files of a directory.\n"
	"Other snapshots and clones stay as they are. It says what it deletes, and asks; --yes answers for\n"
	"a script. Exit code 1 if the answer is no. The space is freed in the background.\n";

const struct command command_snapshot_delete = {
	.words = "snapshot delete",
	.operands = "PATH NAME",
	.summary = "delete one",
	.help = help,
	.arguments_min = 2,
	.arguments_max = 2,
	.options = OPTIONS(&option_yes),
	.flags = COMMAND_LOCAL,
	.run = run,
};
