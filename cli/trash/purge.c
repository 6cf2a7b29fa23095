/* trash purge, which removes only what it has shown and nothing that is open, and the like question before the
 * trash's time is shortened. */
#include "cli/trash/private.h"

#include "common/base/clock.h"

#define CLOSED_WITHIN (5 * NSEC_SEC) /* the leader has to ask who has a deleted file open */
#define ASK_EVERY (250 * NSEC_MSEC)
#define NAMED_MAX 20
#define SOON_S 3600 /* so that 7m for 7d is asked about, too */

static size_t count_open(const json_t *rows)
{
	const json_t *row;
	size_t i, n = 0;

	json_array_foreach(rows, i, row)
		n += row_has(row, "open");
	return n;
}

/* Returns the chosen rows, or NULL. */
static json_t *fetch_closed(struct ctl *c, const char *path, uint64_t *seen)
{
	const nsec_t end = clock_boottime() + CLOSED_WITHIN;

	for (;;) {
		json_t *all = trash_fetch(c, path), *chosen = all ? choose_to_purge(all, trash_id(c)) : NULL;

		*seen = ctl_number(all, "seen");
		json_decref(all);
		if (count_open(chosen) == 0 || clock_boottime() >= end)
			return chosen;
		json_decref(chosen);
		ask_pause(c->ask, ASK_EVERY);
	}
}

static const char *path_shown(const struct ctl *c, const json_t *row)
{
	return c->json ? ctl_shown(ctl_text(row, "path")) : ctl_text(row, "path");
}

/* Without the open ones, and the directories that stay for them. Entries come before their directories. */
static json_t *leave_open(const struct ctl *c, const json_t *chosen)
{
	json_t *rows = json_array(), *staying = json_object(), *row;
	char key[24];
	size_t i;

	json_array_foreach(chosen, i, row) {
		snprintf(key, sizeof(key), "%" PRIu64, ctl_number(row, "id"));
		if (!row_has(row, "open") && !json_object_get(staying, key)) {
			(void)json_array_append(rows, row);
			continue;
		}
		snprintf(key, sizeof(key), "%" PRIu64, ctl_number(row, "directory"));
		(void)json_object_set_new(staying, key, json_true());
		if (row_has(row, "open"))
			fail("%s is still open, and stays; end the program that has it "
			     "(lsof +L1)",
			     path_shown(c, row));
	}
	json_decref(staying);
	return rows;
}

static bool consent(const struct ctl *c, const json_t *rows, uint64_t bytes, const char *when)
{
	FILE *out = c->json ? stderr : stdout;
	const size_t n = json_array_size(rows);

	fprintf(out, "This deletes %zu %s of the trash, with %s, for good%s:\n", n,
	        n == 1 ? "entry" : "entries", ctl_size_text(bytes), when);
	for (size_t i = 0; i < MIN(n, (size_t)NAMED_MAX); i++)
		fprintf(out, "- %s\n", path_shown(c, json_array_get(rows, n - 1 - i)));
	if (n > NAMED_MAX)
		fprintf(out, "- and %zu more\n", n - NAMED_MAX);
	return ctl_confirm(c);
}

/* The time of a file that is open has not begun. */
static enum ctl_exit ask_for_shorter(struct ctl *c, uint64_t keep_s)
{
	json_t *all = trash_fetch(c, NULL), *chosen, *rows, *row;
	uint64_t bytes = 0;
	bool agreed;
	size_t i;

	if (!all)
		return CTL_FAILED;
	chosen = choose_to_purge(all, 0);
	rows = json_array();
	json_array_foreach(chosen, i, row) {
		const uint64_t age_s =
			row_has(row, "open") ? 0 : ctl_number(all, "keep_s") - ctl_number(row, "left_s");

		if (age_s + SOON_S < keep_s)
			continue;
		bytes += ctl_number(row, "bytes");
		(void)json_array_append(rows, row);
	}
	agreed = json_array_size(rows) == 0 || consent(c, rows, bytes, keep_s ? ", now or within an hour" : "");
	json_decref(rows);
	json_decref(chosen);
	json_decref(all);
	return agreed ? CTL_OK : CTL_DEGRADED;
}

enum ctl_exit trash_confirm_time(struct ctl *c, uint64_t keep_s)
{
	json_t *policy;
	bool shorter;

	if (ctl_has(c, &option_yes))
		return CTL_OK;
	policy = trash_ask(c, "policy", json_object());
	if (!policy)
		return CTL_FAILED;
	shorter = keep_s < ctl_number(policy, "trash_s");
	json_decref(policy);
	return shorter ? ask_for_shorter(c, keep_s) : CTL_OK;
}

static bool purge_all(struct ctl *c, const json_t *rows, uint64_t seen)
{
	for (size_t i = 0; i < json_array_size(rows);) {
		json_t *ids = json_array(), *answer;

		while (i < json_array_size(rows) && json_array_size(ids) < TRASH_IDS_MAX)
			(void)json_array_append(ids, json_object_get(json_array_get(rows, i++), "id"));
		answer = trash_ask(c, "trash-purge",
		                   json_pack("{s:o, s:I}", "ids", ids, "seen", (json_int_t)seen));
		if (!answer)
			return false;
		json_decref(answer);
	}
	return true;
}

static enum ctl_exit report(const struct ctl *c, size_t purged, uint64_t bytes, size_t open)
{
	json_t *o = json_pack("{s:I, s:I, s:I}", "purged", (json_int_t)purged, "bytes", (json_int_t)bytes,
	                      "open", (json_int_t)open);
	const enum ctl_exit code = c->json ? ctl_print_json(o) : CTL_OK;

	json_decref(o);
	if (!c->json && purged > 0)
		printf("%zu %s purged; the space is freed in the background\n", purged,
		       purged == 1 ? "entry is" : "entries are");
	else if (!c->json)
		puts("nothing is purged");
	return code == CTL_OK && open > 0 ? CTL_DEGRADED : code;
}

static enum ctl_exit purge(struct ctl *c, const char *given, const char *path)
{
	uint64_t seen, bytes = 0;
	json_t *chosen = fetch_closed(c, path, &seen), *rows, *row;
	enum ctl_exit code;
	size_t i;

	if (!chosen)
		return CTL_FAILED;
	rows = leave_open(c, chosen);
	json_array_foreach(rows, i, row)
		bytes += ctl_number(row, "bytes");
	if (json_array_size(chosen) == 0 && c->arguments[0]) {
		fail("%s is not in the trash%s; distcloud trash list says what is", ctl_shown(given),
		     trash_id(c) ? " with that ID" : "");
		code = CTL_FAILED;
	} else if (json_array_size(rows) > 0 && !consent(c, rows, bytes, "")) {
		code = CTL_DEGRADED;
	} else {
		code = purge_all(c, rows, seen) ? report(c, json_array_size(rows), bytes, count_open(chosen))
		                                : CTL_FAILED;
	}
	json_decref(rows);
	json_decref(chosen);
	return code;
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	return trash_run(c, given, purge);
}

static const char help[] =
	"usage: distcloud trash purge [--yes] [--id ID] [PATH]\n\n"
	"Deletes for good what is in the trash, or only what lay at or below PATH. With --id it takes only\n"
	"that deletion of PATH. It says what it deletes, and asks; --yes answers for a script. Exit code 1\n"
	"if the answer is no, or if files stay because they are still open. For root.\n";

const struct command command_trash_purge = {
	.words = "trash purge",
	.operands = "[PATH]",
	.summary = "delete for good what is in the trash",
	.help = help,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes, &option_trash_id),
	.check = trash_check_id,
	.run = run,
};
