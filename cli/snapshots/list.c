/* snapshot list. */
#include "cli/snapshots/private.h"

#include "cli/output/table.h"

/* One entry for each origin, under the name that it has in its newest snapshot. */
static json_t *files_json(const struct taken *all, unsigned n)
{
	json_t *files = json_array(), *by_origin = json_object();

	for (const struct taken *t = all; t < all + n; t++)
		for (const struct member *m = t->file; m < t->file + t->n; m++) {
			char key[24];
			json_t *file;

			snprintf(key, sizeof(key), "%" PRIu64, m->facts.point.origin);
			file = json_object_get(by_origin, key);
			if (!file) {
				json_object_set_new(by_origin, key, file = json_object());
				json_array_append(files, file);
			}
			json_object_set_new(file, "name", admin_path(m->name));
			admin_put(file, "ino", m->facts.point.origin);
			admin_put(file, "snapshots", ctl_number(file, "snapshots") + 1);
			admin_put(file, "retained_bytes", m->facts.retained);
		}
	json_decref(by_origin);
	return files;
}

/* The files that a rollback has taken out of use. */
static json_t *hidden_json(const struct place *p, const json_t *files)
{
	json_t *hidden = json_array(), *file;
	size_t i;

	json_array_foreach(files, i, file)
		if (place_hides(p, ctl_text(file, "name"), ctl_number(file, "ino")))
			json_array_append(hidden, json_object_get(file, "name"));
	return hidden;
}

/* --- for people --- */

static const char *cell_shown(const json_t *row, const char *key)
{
	return shown(ctl_text(row, key), NULL);
}

static const char *cell_time(const json_t *row, const char *key)
{
	return date_text(DATE_ZONE, ctl_number(row, key));
}

static const char *cell_file(const json_t *row, const char *key)
{
	return cell_printf("%s%s%s", cell_shown(row, key),
	                   json_is_true(json_object_get(row, "damaged")) ? " (damaged)" : "",
	                   json_is_true(json_object_get(row, "export_base")) ? " (last export)" : "");
}

static const char *cell_origin(const json_t *row, const char *key)
{
	if (!json_object_get(row, "namesake"))
		return cell_shown(row, key);
	return cell_printf("%s (inode %" PRIu64 ")", cell_shown(row, key), ctl_number(row, "ino"));
}

static const struct column snapshot_columns[] = {
	{"SNAPSHOT", -22, 1, cell_shown, "snapshot"},
	{"TAKEN", -24, 1, cell_time, "time_ms"},
	{"SIZE", 10, 2, cell_size, "size"},
	{"FILE", 0, 0, cell_file, "name"},
	{0},
};

static const struct column file_columns[] = {
	{"SNAPSHOTS", 9, 1, cell_number, "snapshots"},
	{"THEY HOLD", 10, 2, cell_size, "retained_bytes"},
	{"FILE", 0, 0, cell_origin, "name"},
	{0},
};

/* A disk that was deleted and cloned back is another file of the same name. */
static void mark_namesakes(json_t *files)
{
	json_t *by_name = json_object(), *file;
	size_t i;

	json_array_foreach(files, i, file) {
		json_t *other = json_object_get(by_name, ctl_text(file, "name"));

		if (other) {
			admin_put_bool(other, "namesake", true);
			admin_put_bool(file, "namesake", true);
		}
		json_object_set(by_name, ctl_text(file, "name"), file);
	}
	json_decref(by_name);
}

static void print_snapshots(const json_t *list)
{
	json_t *rows = json_array(), *snapshot, *file;
	size_t i, k;

	json_array_foreach(json_object_get(list, "snapshots"), i, snapshot)
		json_array_foreach(json_object_get(snapshot, "files"), k, file) {
			json_object_set(file, "snapshot", json_object_get(snapshot, "name"));
			json_array_append(rows, file);
		}
	table_print(snapshot_columns, rows);
	putchar('\n');
	mark_namesakes(json_object_get(list, "files"));
	table_print(file_columns, json_object_get(list, "files"));
	json_decref(rows);
}

static void print_list(const struct place *p, const json_t *list)
{
	json_t *one;
	size_t i;

	if (json_array_size(json_object_get(list, "snapshots")) > 0)
		print_snapshots(list);
	else
		printf("%s has no snapshots\n", shown(p->given, NULL));
	json_array_foreach(json_object_get(list, "schedules"), i, one)
		printf("%sschedule: %s%s every %s, keeps %" PRIu64 ": %s%s%s\n", i ? "" : "\n",
		       json_is_true(json_object_get(one, "each")) ? "each guest in " : "",
		       cell_shown(one, "path"), ctl_text(one, "every"), ctl_number(one, "keep"),
		       ctl_text(one, "state"), *ctl_text(one, "why") ? ": " : "", ctl_text(one, "why"));
	json_array_foreach(json_object_get(list, "rolling_back"), i, one)
		printf("rollback: %s is out of use until distcloud snapshot rollback has run to its end\n",
		       shown(p->dir, json_string_value(one)));
	export_print_orphans(p, json_object_get(list, "orphans"));
}

/* --- the command --- */

static enum ctl_exit list(const struct ctl *c, const struct place *p, const struct taken *all, unsigned n)
{
	json_t *snapshots = json_array(), *files = files_json(all, n), *orphans = json_array(), *o;
	enum ctl_exit code = CTL_OK;

	for (unsigned i = 0; i < n; i++) {
		json_array_append_new(snapshots, taken_json(p, &all[i]));
		export_add_orphans(p, &all[i], orphans);
	}
	o = json_pack("{s:o, s:o, s:o, s:o, s:o}", "path", admin_path(p->given), "snapshots", snapshots,
	              "files", files, "schedules", schedules_json(p), "rolling_back", hidden_json(p, files));
	json_object_set_new(o, "orphans", orphans);
	if (n == 0 && json_array_size(json_object_get(o, "schedules")) == 0 && p->is_missing) {
		fail("%s: %s", shown(p->given, NULL), err_text(-ENOENT));
		code = CTL_FAILED;
	} else if (c->json) {
		code = ctl_print_json(o);
	} else {
		print_list(p, o);
	}
	json_decref(o);
	return code;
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
	.operands = "PATH",
	.summary = "the snapshots, the space that they hold, and the schedules",
	.help = help,
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.run = run,
};
