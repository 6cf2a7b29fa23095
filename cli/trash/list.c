/* trash list, and the trash's line in the status. */
#include "cli/trash/private.h"

#include "cli/output/table.h"

#include <stdlib.h>

static void print_sum(const char *head, uint64_t entries, uint64_t bytes, uint64_t keep_s)
{
	char time[TIME_TEXT_BYTES];

	printf("%s%" PRIu64 " %s, %s; ", head, entries, entries == 1 ? "entry" : "entries",
	       ctl_size_text(bytes));
	if (keep_s)
		printf("what is deleted is kept for %s\n", time_format((nsec_t)keep_s * NSEC_SEC, time));
	else
		puts("the trash is off: distcloud policy set --trash 7d turns it on");
}

void trash_print_status(const struct cluster_status *status)
{
	if (status->trash_keep_s || status->trash_entries)
		print_sum("trash:    ", status->trash_entries, status->trash_bytes, status->trash_keep_s);
}

static const char *cell_time(const json_t *row, const char *key)
{
	return date_text(DATE_SECOND, ctl_number(row, key));
}

static const char *cell_left(const json_t *row, const char *key)
{
	return row_has(row, "open") ? "open" : age_text(AGE_COMPACT, ctl_number(row, key));
}

static const struct column columns[] = {
	{"ID", -19, 2, cell_number, "id"},   {"DELETED", -19, 2, cell_time, "deleted_ms"},
	{"LEFT", 6, 2, cell_left, "left_s"}, {"TYPE", -9, 2, ctl_text, "type"},
	{"SIZE", 10, 2, cell_size, "size"},  {"SPACE", 10, 2, cell_size, "bytes"},
	{"PATH", 0, 0, ctl_text, "path"},    {0},
};

static int by_path(const void *a, const void *b)
{
	const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
	const int order = strcmp(ctl_text(x, "path"), ctl_text(y, "path"));
	const uint64_t i = ctl_number(x, "index"), k = ctl_number(y, "index");

	return order ? order : (i < k) - (i > k);
}

static enum ctl_exit list(struct ctl *c, const char *given UNUSED, const char *path)
{
	json_t *all = trash_fetch(c, path), *chosen = all ? choose_to_purge(all, 0) : NULL, *rows, *o, **sorted;
	const size_t n = json_array_size(chosen);
	enum ctl_exit code = CTL_OK;
	uint64_t bytes = 0;

	if (!all)
		return CTL_FAILED;
	sorted = mem_new_array(n + 1, sizeof(json_t *));
	for (size_t i = 0; i < n; i++)
		sorted[i] = json_array_get(chosen, i);
	qsort(sorted, n, sizeof(json_t *), by_path);
	rows = json_array();
	for (size_t i = 0; i < n; i++) {
		(void)json_array_append_new(rows, trash_public_row(sorted[i]));
		bytes += ctl_number(sorted[i], "bytes");
	}
	o = json_pack("{s:o, s:I, s:I}", "entries", rows, "bytes", (json_int_t)bytes, "keep_s",
	              (json_int_t)ctl_number(all, "keep_s"));
	if (c->json)
		code = ctl_print_json(o);
	else if (n > 0)
		table_print(columns, rows);
	if (!c->json)
		print_sum("", n, bytes, ctl_number(all, "keep_s"));
	mem_free(sorted);
	json_decref(o);
	json_decref(chosen);
	json_decref(all);
	return code;
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	return trash_run(c, given, list);
}

static const char help[] =
	"usage: distcloud trash list [PATH]\n\n"
	"Lists what was deleted and can be restored, or only what lay at or below PATH. LEFT is its time in\n"
	"the trash, which begins when nobody has it open any more. Until that is known, for some seconds\n"
	"after any deletion, it says \"open\". SPACE leaves out what a snapshot holds of a file that has its\n"
	"name. PATH is in a mount of the datastore on this machine, or counts from the root of the datastore,\n"
	"and has no wildcards. For root. distcloud policy set --trash TIME turns the trash on.\n";

const struct command command_trash_list = {
	.words = "trash list",
	.operands = "[PATH]",
	.summary = "what was deleted, and can be restored",
	.help = help,
	.arguments_max = 1,
	.run = run,
};
