/* snapshot list. */
#include "cli/snapshots/private.h"

#include "cli/output/table.h"

#define ORIGIN_INFO_FIELDS(X) \
	X(PATH, name) \
	X(NUMBER, ino) \
	X(NUMBER, snapshots) \
	X(NUMBER, retained_bytes) \
	X(LOCAL(const char *), raw_name) \
	X(LOCAL(bool), has_namesake)
SCHEMA(origin_info, ORIGIN_INFO_FIELDS);

#define SNAPSHOT_LISTING_FIELDS(X) \
	X(PATH, path) \
	X(LIST(snapshot_info), snapshots) \
	X(LIST(origin_info), files) \
	X(LIST(schedule_info), schedules) \
	X(TEXTS, rolling_back, DOC("the names of files that a rollback has taken out of use")) \
	X(LIST(export_orphan), orphans, ORPHANS_DOC)
SCHEMA(snapshot_listing, SNAPSHOT_LISTING_FIELDS);

/* One entry for each origin, under the name that it has in its newest snapshot. */
static void count_origin(struct origin_info_list *files, const struct member *m)
{
	struct origin_info *file = NULL;

	FOR_EACH_IN(known, files)
		if (known->ino == m->facts.point.origin)
			file = known;
	if (!file)
		file = LIST_NEW(ctl_arena(), files, .ino = m->facts.point.origin);
	file->name = path_as_utf8(m->name);
	file->raw_name = m->name;
	file->snapshots++;
	file->retained_bytes = m->facts.retained;
}

/* --- for people --- */

static const char *cell_time(const void *row)
{
	return date_text(DATE_ZONE, ((const struct snapshot_file_info *)row)->time_ms);
}

static const char *cell_file(const void *row)
{
	const struct snapshot_file_info *file = row;

	return cell_printf("%s%s%s", shown(file->name, NULL), file->damaged ? " (damaged)" : "",
	                   file->export_base ? " (last export)" : "");
}

static const char *cell_origin(const void *row)
{
	const struct origin_info *file = row;
	const char *name = shown(file->name, NULL);

	return file->has_namesake ? cell_printf("%s (inode %" PRIu64 ")", name, file->ino) : name;
}

static const struct table_column snapshot_columns[] = {
	{"SNAPSHOT", -22, 1, CELL_BY(cell_file_name, snapshot_file_info, snapshot)},
	{"TAKEN", -24, 1, .cell = cell_time},
	{"SIZE", 10, 2, CELL_SIZE(snapshot_file_info, size)},
	{"FILE", 0, 0, .cell = cell_file},
	{0},
};

static const struct table_column file_columns[] = {
	{"SNAPSHOTS", 9, 1, CELL(origin_info, snapshots)},
	{"RETAINED", 10, 2, CELL_SIZE(origin_info, retained_bytes)},
	{"FILE", 0, 0, .cell = cell_origin},
	{0},
};

static void print_snapshots(const struct snapshot_listing *list)
{
	struct snapshot_file_info_list rows = {0};

	FOR_EACH_IN(snapshot, &list->snapshots)
		FOR_EACH_IN(file, &snapshot->files)
			LIST_APPEND(ctl_arena(), &rows, file);
	table_print_list(snapshot_columns, &rows);
	putchar('\n');
	/* A disk that was deleted and cloned back is another file of the same name. */
	FOR_EACH_IN(file, &list->files)
		FOR_EACH_IN(other, &list->files)
			file->has_namesake |= other != file && strcmp(other->name, file->name) == 0;
	table_print_list(file_columns, &list->files);
}

static void print_list(const struct place *p, const struct snapshot_listing *list)
{
	if (list->snapshots.n > 0)
		print_snapshots(list);
	else
		printf("%s has no snapshots\n", shown(p->given, NULL));
	if (list->schedules.n > 0)
		putchar('\n');
	FOR_EACH_IN(s, &list->schedules)
		printf("schedule: %s%s every %s, keeps %" PRIu64 ": %s%s%s\n", s->each ? "each guest in " : "",
		       shown(s->path, NULL), schedule_period_word(s->every), s->keep,
		       schedule_state_word(s->state), *s->why ? ": " : "", s->why);
	FOR_EACH_IN(name, &list->rolling_back)
		printf("rollback: %s is out of use until distcloud snapshot rollback has run to its end\n",
		       shown(p->dir, name));
	export_print_orphans(p, &list->orphans);
}

/* --- the command --- */

static enum ctl_exit list(const struct ctl *c, const struct place *p, const struct taken *all, unsigned n)
{
	struct snapshot_listing result = {.path = p->given, .schedules = schedules_covering(p)};

	for (unsigned i = 0; i < n; i++) {
		LIST_APPEND(ctl_arena(), &result.snapshots, taken_info(p, &all[i]));
		export_add_orphans(p, &all[i], &result.orphans);
		for (unsigned k = 0; k < all[i].n; k++)
			count_origin(&result.files, &all[i].file[k]);
	}
	FOR_EACH_IN(file, &result.files)
		if (place_hides(p, file->raw_name, file->ino))
			LIST_APPEND(ctl_arena(), &result.rolling_back, file->name);
	if (n == 0 && result.schedules.n == 0 && p->is_missing)
		return fail_with(CTL_FAILED, "%s: %s", shown(p->given, NULL), err_text(-ENOENT));
	if (c->json)
		return PRINT_JSON(snapshot_listing, &result);
	print_list(p, &result);
	return CTL_OK;
}

static enum ctl_exit find_and_list(struct ctl *c, const struct place *p)
{
	struct taken *all;
	unsigned n;
	const enum ctl_exit code = taken_all(p, &all, &n) ? list(c, p, all, n) : CTL_FAILED;

	while (n > 0)
		taken_free(&all[--n]);
	mem_free(all);
	return code;
}

static enum ctl_exit run(struct ctl *c, const char *path)
{
	return place_run(c, path, find_and_list);
}

static const char help[] =
	"usage: distcloud snapshot list PATH\n\n"
	"Lists the snapshots of a file, also of one that is gone, or of all files of a directory, the oldest\n"
	"first. For each file it gives the space that its snapshots hold together, beside the file's own and\n"
	"counted once. It also shows the schedules, and a rollback that has not ended.\n";

const struct command command_snapshot_list = {
	.words = "snapshot list",
	.effect = COMMAND_READS,
	.operands = "PATH",
	.summary = "the snapshots, the space that they hold, and the schedules",
	.help = help,
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.results = RESULT(snapshot_listing),
	.run = run,
};
