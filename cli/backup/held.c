/* The snapshots that a job holds: "backup-MARK-RUN". */
#include "cli/backup/private.h"

char *held_name(const char *mark, const char *run, char out[HELD_NAME_BYTES])
{
	snprintf(out, HELD_NAME_BYTES, "backup-%.8s-%.18s", mark, run);
	return out;
}

/* Leaves only the names of those with that mark. */
static void snapshots_marked(const struct place *guest, const char *mark, struct names *out)
{
	const int dir = place_snapshots(guest);
	char prefix[HELD_NAME_BYTES];
	const size_t len = strlen(held_name(mark, "", prefix));

	*out = (struct names){0};
	if (dir >= 0 && names_read(dir, out) == 0)
		for (unsigned i = 0; i < out->n; i++) {
			char *name = out->entry[i]->d_name;

			if (out->entry[i]->d_type != DT_DIR || strncmp(name, prefix, len) != 0 ||
			    !(is_run_name(name + len) || is_run_with(name + len, PART_ENDING)))
				name[0] = '\0';
		}
	shut(dir);
}

bool guest_is_held(const struct place *guest, const char *mark)
{
	struct names names;
	bool is = false;

	snapshots_marked(guest, mark, &names);
	for (unsigned i = 0; i < names.n; i++)
		is |= names.entry[i]->d_name[0] != '\0';
	names_free(&names);
	return is;
}

/* Its name goes first, as in snapshot delete, but for one by which the next run finds what a kill has left. */
bool held_remove(const struct place *guest, const char *name)
{
	const int all = place_snapshots(guest);
	char *part = mem_printf("%s" PART_ENDING, name);
	const bool renamed = !strchr(name, '.') && renameat2(all, name, all, part, RENAME_NOREPLACE) == 0;
	struct taken t;
	bool good = taken_read(guest, renamed ? part : name, &t);

	t.more = true; /* so it keeps that name */
	good = good && snapshot_remove(guest, &t);
	taken_free(&t);
	mem_free(part);
	shut(all);
	return good;
}

static bool is_empty(const struct place *guest, const char *name)
{
	const int dir = place_taken(guest, name);
	struct names names = {0};
	const bool is = dir >= 0 && names_read(dir, &names) == 0 && names.n == 0;

	names_free(&names);
	shut(dir);
	return is;
}

static bool release(const struct place *guest, const char *mark, const char *spared, bool empty_too)
{
	char stays[HELD_NAME_BYTES];
	struct names names;
	bool good = true;

	held_name(mark, spared ? spared : "", stays);
	snapshots_marked(guest, mark, &names);
	for (unsigned i = 0; i < names.n; i++) {
		const char *name = names.entry[i]->d_name;

		if (name[0] && strcmp(name, stays) != 0 && (empty_too || !is_empty(guest, name)))
			good &= held_remove(guest, name);
	}
	names_free(&names);
	return good;
}

bool guest_release(const struct place *guest, const char *mark, const char *spared)
{
	return release(guest, mark, spared, true);
}

bool guest_release_files(const struct place *guest, const char *mark, const char *spared)
{
	return release(guest, mark, spared, false);
}
