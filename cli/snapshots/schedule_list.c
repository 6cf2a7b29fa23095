/* snapshot schedules, and the schedules in snapshot list. */
#include "cli/snapshots/schedule.h"

#include "cli/output/table.h"

#include <stdlib.h>

#define LISTED_OF_PROJECT_MAX 20000

/* --- of one place --- */

static uint64_t time_at(int dir)
{
	uint64_t now_s;

	return cluster_time_s(dir, &now_s) == 0 ? now_s : machine_time_s();
}

/* Those that the directory above has for each guest, unless this one has its own of that period. */
static void add_inherited(const struct place *p, const bool has_own[SCHEDULE_PERIODS], uint64_t now_s,
                          json_t *list)
{
	const char *slash = strrchr(p->dir, '/');
	struct place above = {.dir = mem_printf("%.*s", (int)(slash - p->dir), p->dir),
	                      .fd = openat(p->fd, "..", OPEN_DIR)};
	struct schedules all = {0};

	if (slash[1] != '.' && above.fd >= 0 && fstat(above.fd, &above.st) == 0 &&
	    above.st.st_dev == p->st.st_dev)
		(void)schedules_load(&above, &all);
	for (unsigned i = 0; i < all.n; i++)
		if (all.at[i].each && !has_own[all.at[i].period])
			json_array_append_new(list, schedule_json(above.dir, &all.at[i], now_s));
	mem_free(all.at);
	place_close(&above);
}

json_t *schedules_json(const struct place *p)
{
	const uint64_t now_s = time_at(p->fd);
	bool has_own[SCHEDULE_PERIODS] = {false};
	json_t *list = json_array();
	struct schedules all;

	(void)schedules_load(p, &all);
	for (unsigned i = 0; i < all.n; i++) {
		const struct schedule *s = &all.at[i];

		has_own[s->period] |= s->of_cluster && !s->each && !s->file[0];
		if (!p->file || (!s->file[0] && !s->each) || schedule_is_for(p, s))
			json_array_append_new(list, schedule_json(p->dir, s, now_s));
	}
	if (!p->is_missing)
		add_inherited(p, has_own, now_s, list);
	mem_free(all.at);
	return list;
}

/* --- of all --- */

static int by_path(const void *a, const void *b)
{
	const struct found *x = a, *y = b;
	const int order = strcmp(x->path, y->path) ? strcmp(x->path, y->path) : strcmp(x->s.file, y->s.file);

	return order ? order : (int)x->s.period - (int)y->s.period;
}

/* `seen` keeps one from being listed again for a second mount of its datastore. */
static bool add_below(const char *top, json_t *seen, json_t *list)
{
	const int dir = open(top, OPEN_DIR);
	struct founds all = {0};
	int rc = dir < 0 ? -errno : schedules_find(dir, true, LISTED_OF_PROJECT_MAX, &all);

	if (rc == 0)
		rc = schedules_find(dir, false, LISTED_OF_PROJECT_MAX, &all);
	if (all.n > 0)
		qsort(all.at, all.n, sizeof(*all.at), by_path);
	for (unsigned i = 0; i < all.n; i++) {
		const struct found *f = &all.at[i];
		char name[NAME_BYTES_MAX + 1], value[SCHEDULE_VALUE_BYTES];
		char *path = mem_printf("%s%s%s", top, *f->path ? "/" : "", f->path), *key;

		(void)schedule_name(&f->s, name);
		(void)schedule_value(&f->s, value);
		key = mem_printf("%s %s", name, value);
		if (!json_object_get(seen, key))
			json_array_append_new(list, schedule_json(path, &f->s, all.now_s));
		json_object_set_new_nocheck(seen, key, json_true());
		mem_free(key);
		mem_free(path);
	}
	founds_free(&all);
	shut(dir);
	return rc == 0 ||
	       fail("cannot list the schedules in %s: %s", shown(top, NULL),
	            rc == -EPERM ? "only root may; distcloud snapshot list PATH shows those of a path"
	                         : call_why(is_too_early(rc) ? REFUSAL(REFUSED_LEVEL) : rc));
}

static const char *cell_path(const json_t *row, const char *key)
{
	return cell_printf("%s%s", shown(ctl_text(row, key), NULL),
	                   json_is_true(json_object_get(row, "each")) ? " (each guest)" : "");
}

static const char *cell_runner(const json_t *row, const char *key)
{
	return json_is_true(json_object_get(row, key)) ? "the cluster" : "its own timer";
}

static const char *cell_time(const json_t *row, const char *key)
{
	return date_text(DATE_ZONE, ctl_number(row, key));
}

static const struct column columns[] = {
	{"EVERY", -5, 1, ctl_text, "every"},
	{"KEEP", 4, 2, cell_number, "keep"},
	{"STATE", -10, 1, ctl_text, "state"},
	{"RUN BY", -13, 1, cell_runner, "cluster"},
	{"SET OR LAST RUN", -24, 1, cell_time, "time_ms"},
	{"PATH", 0, 0, cell_path, "path"},
	{0},
};

static void print(const json_t *list)
{
	bool has_local = false;
	const json_t *one;
	size_t i;

	if (json_array_size(list) == 0)
		puts("there is no schedule; distcloud snapshot schedule sets one");
	else
		table_print(columns, list);
	json_array_foreach(list, i, one) {
		has_local |= !json_is_true(json_object_get(one, "cluster"));
		if (*ctl_text(one, "why"))
			printf("%s, every %s: %s\n", cell_path(one, "path"), ctl_text(one, "every"),
			       ctl_text(one, "why"));
	}
	if (has_local)
		puts("notice: a schedule with its own timer ends with that machine. To hand it over to the "
		     "cluster, repeat distcloud snapshot schedule for it as root");
}

/* Takes over `places`. */
static enum ctl_exit list_below(const struct ctl *c, json_t *places)
{
	json_t *list = json_array(), *seen = json_object(), *place;
	bool good = json_array_size(places) > 0 ||
	            fail("this machine has no FUSE mount of a datastore; run this on one that has");
	size_t i;

	json_array_foreach(places, i, place)
		good &= add_below(json_string_value(place), seen, list);
	if (good && c->json)
		good = ctl_print_json(list) == CTL_OK;
	else if (!c->json && (good || json_array_size(list) > 0))
		print(list);
	json_decref(seen);
	json_decref(list);
	json_decref(places);
	return good ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit list_place(struct ctl *c, const struct place *p)
{
	if (!p->file)
		return list_below(c, json_pack("[o]", json_string_nocheck(p->dir)));
	return fail_with(CTL_FAILED,
	                 "%s is no directory; distcloud snapshot list shows the schedules of a file",
	                 shown(p->given, NULL));
}

static enum ctl_exit run(struct ctl *c, const char *path)
{
	return path ? place_run(c, path, list_place) : list_below(c, mounts_of_root());
}

const struct command command_snapshot_schedules = {
	.words = "snapshot schedules",
	.operands = "[DIRECTORY]",
	.summary = "all schedules, and how they are doing",
	.help = "usage: distcloud snapshot schedules [DIRECTORY]\n\n"
		"Lists all schedules that this machine's mounts show, or those in and below a directory, with\n"
		"their states. It needs root.\n",
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.run = run,
};
