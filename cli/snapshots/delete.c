/* snapshot delete. */
#include "cli/snapshots/private.h"

#include "cli/mount/discard.h"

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
			if (discard_at(dir, t->file[i].name, 0) < 0 && errno != ENOENT)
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

/* What is left keeps its name. A rollback refuses it, since its files are gone. */
bool snapshot_expire(const struct place *p, const struct taken *t, struct text_list *deleted,
                     struct export_orphan_list *orphans)
{
	struct taken surplus = {t->name, mem_new_array(t->n + 1, sizeof(*t->file)), .more = t->more};
	bool good = true, spared = false;

	for (const struct member *m = t->file; m < t->file + t->n; m++) {
		const enum export_hold hold = export_hold(p, m);

		if (hold == HOLD_NOTHING)
			surplus.file[surplus.n++] = *m;
		else
			surplus.more = true;
		spared |= hold == HOLD_ALL;
	}
	if (!spared && surplus.n > 0)
		good = snapshot_remove(p, &surplus);
	if (surplus.n < t->n && orphans)
		export_add_orphans(p, t, orphans);
	if (surplus.n == t->n && good)
		paths_append(deleted, t->name);
	mem_free(surplus.file);
	return good;
}

static bool is_amid_rollback(const struct place *p, const struct member *m)
{
	return place_hides(p, m->name, m->facts.point.origin);
}

static bool has_another(const struct place *p, const struct member *of)
{
	struct taken *all;
	unsigned n;
	bool has = false;

	(void)taken_all(p, &all, &n);
	for (struct taken *t = all; t < all + n; t++) {
		for (const struct member *m = t->file; m < t->file + t->n; m++)
			has |= m->facts.point.origin == of->facts.point.origin &&
			       m->facts.ino != of->facts.ino && !m->facts.damaged;
		taken_free(t);
	}
	mem_free(all);
	return has;
}

/* A half-written disk needs one snapshot to return to. Others may go, to make space for that. */
static bool can_go(const struct place *p, const struct taken *t)
{
	for (const struct member *m = t->file; m < t->file + t->n; m++)
		if (is_amid_rollback(p, m) && !m->facts.damaged && !has_another(p, m))
			return fail("%s is amid a rollback, and %s is its last snapshot; repeat distcloud "
			            "snapshot rollback first, or delete the file that ends in " ROLLBACK_ENDING,
			            shown(p->dir, m->name), shown(t->name, NULL));
	return true;
}

static bool consent(const struct ctl *c, const struct place *p, const struct taken *t)
{
	FILE *out = c->json ? stderr : stdout;

	fprintf(out, "This deletes the snapshot %s, taken %s, for good:\n", shown(t->name, NULL),
	        date_text(DATE_ZONE, t->time_ms));
	for (const struct member *m = t->file; m < t->file + t->n; m++)
		fprintf(out, "- of %s%s%s\n", shown(p->dir, m->name),
		        is_amid_rollback(p, m) ? ", whose rollback has not ended" : "",
		        export_is_base(p, &m->facts) ? ": the next export cannot continue from the last" : "");
	return ctl_confirm(c);
}

static enum ctl_exit delete(const struct ctl *c, const struct place *p, const struct taken *t)
{
	const struct snapshot_info *gone = taken_info(p, t);
	enum ctl_exit code = CTL_FAILED;

	if (can_go(p, t)) /* and again after the question, since a rollback may have begun meanwhile */
		code = !consent(c, p, t) ? CTL_DEGRADED :
		       can_go(p, t) && snapshot_remove(p, t) ? CTL_OK : CTL_FAILED;
	if (code == CTL_OK && c->json)
		code = PRINT_JSON(snapshot_info, gone);
	else if (code == CTL_OK)
		printf("the snapshot %s of %s is deleted\n", shown(t->name, NULL), shown(p->given, NULL));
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
	"a script. Exit code 1 if the answer is no. The space is freed in the background.\n"
	"It refuses the last snapshot of a disk whose rollback has not ended.\n";

const struct command command_snapshot_delete = {
	.words = "snapshot delete",
	.effect = COMMAND_CHANGES,
	.operands = "PATH NAME",
	.summary = "delete one",
	.help = help,
	.arguments_min = 2,
	.arguments_max = 2,
	.options = OPTIONS(&option_yes),
	.flags = COMMAND_LOCAL,
	.results = RESULT(snapshot_info),
	.run = run,
};
