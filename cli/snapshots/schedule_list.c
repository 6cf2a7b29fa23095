/* snapshot schedules, and the schedules in snapshot list. */
#include "cli/snapshots/schedule.h"

#include "cli/output/table.h"

#include <search.h>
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
                          struct schedule_info_list *list)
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
			LIST_APPEND(ctl_arena(), list, schedule_describe(above.dir, &all.at[i], now_s));
	mem_free(all.at);
	place_close(&above);
}

struct schedule_info_list schedules_covering(const struct place *p)
{
	const uint64_t now_s = time_at(p->fd);
	bool has_own[SCHEDULE_PERIODS] = {false};
	struct schedule_info_list list = {0};
	struct schedules all;

	(void)schedules_load(p, &all);
	for (unsigned i = 0; i < all.n; i++) {
		const struct schedule *s = &all.at[i];

		has_own[s->period] |= s->of_cluster && !s->each && !s->file[0];
		if (!p->file || (!s->file[0] && !s->each) || schedule_is_for(p, s))
			LIST_APPEND(ctl_arena(), &list, schedule_describe(p->dir, s, now_s));
	}
	if (!p->is_missing)
		add_inherited(p, has_own, now_s, &list);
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

static int by_text(const void *a, const void *b)
{
	return strcmp(a, b);
}

/* The tree `seen` keeps one from being listed again for a second mount of its datastore. */
static bool add_below(const char *top, void **seen, struct schedule_info_list *list)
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
		if (*(char **)tsearch(key, seen, by_text) == key)
			LIST_APPEND(ctl_arena(), list, schedule_describe(path, &f->s, all.now_s));
		else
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

static const char *cell_path(const void *row)
{
	const struct schedule_info *s = row;

	return cell_printf("%s%s", shown(s->path, NULL), s->each ? " (each guest)" : "");
}

static const char *cell_period(const void *row)
{
	return schedule_period_word(((const struct schedule_info *)row)->every);
}

static const char *cell_state(const void *row)
{
	return schedule_state_word(((const struct schedule_info *)row)->state);
}

static const char *cell_runner(const void *row)
{
	return ((const struct schedule_info *)row)->cluster ? "the cluster" : "its own timer";
}

static const char *cell_time(const void *row)
{
	return date_text(DATE_ZONE, ((const struct schedule_info *)row)->time_ms);
}

static const struct table_column columns[] = {
	{"EVERY", -5, 1, .cell = cell_period},
	{"KEEP", 4, 2, CELL(schedule_info, keep)},
	{"STATE", -10, 1, .cell = cell_state},
	{"RUN BY", -13, 1, .cell = cell_runner},
	{"SET OR LAST RUN", -24, 1, .cell = cell_time},
	{"PATH", 0, 0, .cell = cell_path},
	{0},
};

static void print(const struct schedule_info_list *list)
{
	bool has_local = false;

	if (list->n == 0)
		puts("there is no schedule; distcloud snapshot schedule sets one");
	else
		table_print_list(columns, list);
	FOR_EACH_IN(one, list) {
		has_local |= !one->cluster;
		if (*one->why)
			printf("%s, every %s: %s\n", cell_path(one), cell_period(one), one->why);
	}
	if (has_local)
		puts("notice: a schedule with its own timer ends with that machine. To hand it over to the "
		     "cluster, repeat distcloud snapshot schedule for it as root");
}

static enum ctl_exit list_below(const struct ctl *c, struct text_list places)
{
	struct schedule_listing all = {0};
	void *seen = NULL;
	bool good =
		places.n > 0 || fail("this machine has no FUSE mount of a datastore; run this on one that has");

	FOR_EACH_IN(place, &places)
		good &= add_below(place, &seen, &all.schedules);
	tdestroy(seen, mem_free);
	if (good && c->json)
		PRINT_JSON(schedule_listing, &all);
	else if (!c->json && (good || all.schedules.n > 0))
		print(&all.schedules);
	return good ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit list_place(struct ctl *c, const struct place *p)
{
	if (!p->file)
		return list_below(c, (struct text_list){.at = (const char *[]){p->dir, NULL}, .n = 1});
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
	.effect = COMMAND_READS,
	.operands = "[DIRECTORY]",
	.summary = "all schedules, and how they are doing",
	.help = "usage: distcloud snapshot schedules [DIRECTORY]\n\n"
		"Lists all schedules that this machine's mounts show, or those in and below a directory, with\n"
		"their states. It needs root.\n",
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.results = RESULT(schedule_listing),
	.run = run,
};
