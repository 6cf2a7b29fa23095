/* trash restore. Each entry comes back by itself, so an interrupted command is just repeated. */
#include "cli/trash/private.h"

#define ON_ITS_WAY NSEC_SEC /* a deletion may return before the catalog has it */
#define NAMED_MAX 20

struct result {
	json_t *restored, *merged, *refused; /* public rows; the last with "why" */
	json_t *failed;                      /* the ids of directories whose entries have no place, as keys */
	uint64_t left_below;                 /* so many entries lie in those */
};

static const char *why_text(const char *outcome)
{
	static const char *const texts[][2] = {
		{"taken", "that name is taken; move away what has it, and repeat the command"},
		{"other-rights", "its path, or that of its directory, leads to something with another owner, "
	                         "group, mode or ACL; move that away, and repeat the command"},
		{"more-users",
	         "users might reach it who could not when it was deleted, since a directory on its "
	         "path has been opened or moved; undo that, or make one of them root's with "
	         "mode 700, and repeat the command"},
		{"reused", "a new directory with other files of the same names has its path, as when a guest's "
	                   "number is used again; move that away, or merge the two with --id"},
		{"other-group", "it would come into another group of local durability; move away the directory "
	                        "that took the place of its own, or set that group to default"},
		{"too-many-snapshots", "its file has 256 snapshots; delete some, and repeat the command"},
		{"no-directory", "its directory has just been deleted; repeat the command"},
	};

	for (unsigned i = 0; i < ARRAY_LEN(texts); i++)
		if (strcmp(outcome, texts[i][0]) == 0)
			return texts[i][1];
	return "it has just been purged";
}

static const char *key_of(const json_t *row, const char *member)
{
	static char key[24];

	snprintf(key, sizeof(key), "%" PRIu64, ctl_number(row, member));
	return key;
}

static void note(struct result *r, const json_t *row, const char *outcome)
{
	json_t *o = trash_public_row(row);

	if (strcmp(outcome, "restored") == 0 || strcmp(outcome, "merged") == 0) {
		(void)json_array_append_new(outcome[0] == 'r' ? r->restored : r->merged, o);
		return;
	}
	(void)json_object_set_new(o, "why", json_string(outcome));
	(void)json_array_append_new(r->refused, o);
	(void)json_object_set_new(r->failed, key_of(row, "id"), json_true());
}

static bool order(struct ctl *c, struct result *r, const json_t *rows)
{
	json_t *ids = json_array(), *answer, *row;
	size_t i;

	json_array_foreach(rows, i, row)
		(void)json_array_append(ids, json_object_get(row, "id"));
	answer = trash_ask(c, "trash-restore", json_pack("{s:o}", "ids", ids));
	if (!answer)
		return false;
	json_array_foreach(rows, i, row) {
		const char *outcome = json_string_value(json_array_get(json_object_get(answer, "outcomes"), i));

		note(r, row, outcome ? outcome : "gone");
	}
	json_decref(answer);
	return true;
}

static bool restore_all(struct ctl *c, struct result *r, const json_t *chosen)
{
	json_t *batch = json_array(), *reused = choose_reused(chosen);
	bool good = true;

	for (size_t i = 0; good && i < json_array_size(chosen); i++) {
		json_t *row = json_array_get(chosen, i), *next = json_array_get(chosen, i + 1);

		if (json_object_get(r->failed, key_of(row, "directory"))) {
			(void)json_object_set_new(r->failed, key_of(row, "id"), json_true());
			r->left_below++;
		} else if (json_object_get(reused, key_of(row, "id")) && ctl_number(row, "id") != trash_id(c)) {
			note(r, row, "reused");
		} else {
			(void)json_array_append(batch, row);
		}
		if (json_array_size(batch) == 0 ||
		    (next && same_step(row, next) && json_array_size(batch) < TRASH_IDS_MAX))
			continue;
		good = order(c, r, batch);
		(void)json_array_clear(batch);
	}
	json_decref(batch);
	json_decref(reused);
	return good;
}

static void print_without_file(const json_t *restored)
{
	const json_t *row;
	size_t i, n = 0;

	json_array_foreach(restored, i, row)
		if (row_has(row, "file_gone") && n++ < NAMED_MAX)
			printf("notice: the file of the snapshot %s is gone for good; "
			       "distcloud clone makes a new one from the snapshot\n",
			       ctl_text(row, "path"));
	if (n > NAMED_MAX)
		printf("notice: so are those of %zu more snapshots\n", n - NAMED_MAX);
}

static void print(const struct result *r, size_t others)
{
	const json_t *row;
	size_t i;

	json_array_foreach(r->merged, i, row)
		printf("%s exists again, and keeps its own schedules and settings\n", ctl_text(row, "path"));
	json_array_foreach(r->restored, i, row)
		if (i < NAMED_MAX)
			printf("restored %s\n", ctl_text(row, "path"));
	if (json_array_size(r->restored) > NAMED_MAX)
		printf("and %zu more\n", json_array_size(r->restored) - NAMED_MAX);
	print_without_file(r->restored);
	if (json_array_size(r->restored) + json_array_size(r->refused) == 0)
		puts("it has its name, and nothing is left to restore");
	if (others > 0)
		printf("%zu %s of other deletions %s in the trash; distcloud trash list shows the numbers for "
		       "--id\n",
		       others, others == 1 ? "entry" : "entries", others == 1 ? "stays" : "stay");
}

static enum ctl_exit report(const struct ctl *c, const struct result *r, size_t others)
{
	json_t *o = json_pack("{s:O, s:O, s:O}", "restored", r->restored, "merged", r->merged, "refused",
	                      r->refused);
	enum ctl_exit code = c->json ? ctl_print_json(o) : CTL_OK;
	const json_t *row;
	size_t i;

	json_decref(o);
	if (!c->json)
		print(r, others);
	fflush(stdout);
	json_array_foreach(r->refused, i, row)
		fail("%s is not restored: %s",
		     c->json ? ctl_shown(ctl_text(row, "path")) : ctl_text(row, "path"),
		     why_text(ctl_text(row, "why")));
	if (r->left_below > 0)
		fail("what was in it stays in the trash too (entries: %" PRIu64 ")", r->left_below);
	if (code == CTL_OK && json_array_size(r->refused) > 0)
		code = json_array_size(r->restored) > 0 ? CTL_DEGRADED : CTL_FAILED;
	return code;
}

static enum ctl_exit say_none(const char *given, const json_t *all, uint64_t id)
{
	if (id)
		fail("the trash has no entry %" PRIu64 " with the path %s; see distcloud "
		     "trash list",
		     id, ctl_shown(given));
	else
		fail("%s is not in the trash%s", ctl_shown(given),
		     ctl_number(all, "keep_s") ? "; distcloud trash list says what is"
		                               : ", which is off: it has only files that are still open");
	return CTL_FAILED;
}

/* Those at and below the path that are not chosen. */
static size_t count_others(const json_t *all, const json_t *chosen)
{
	const json_t *row;
	size_t i, n = 0;

	json_array_foreach(json_object_get(all, "entries"), i, row)
		n += row_depth(row) >= 0;
	json_array_foreach(chosen, i, row)
		n -= row_depth(row) >= 0;
	return n;
}

/* The deletion of the path itself reaches the catalog after those of its entries. So it is all there if the
 * path is, and otherwise more may be on its way. */
static json_t *fetch_settled(struct ctl *c, const char *path)
{
	json_t *all = trash_fetch(c, path);

	if (!all || !ctl_number(all, "named"))
		return all;
	json_decref(all);
	ask_pause(c->ask, ON_ITS_WAY);
	return trash_fetch(c, path);
}

static enum ctl_exit restore(struct ctl *c, const char *given, const char *path)
{
	json_t *all = fetch_settled(c, path), *chosen;
	const uint64_t id = trash_id(c), named = ctl_number(all, "named");
	enum ctl_exit code = CTL_FAILED;
	struct result r;

	if (!all)
		return CTL_FAILED;
	r = (struct result){json_array(), json_array(), json_array(), json_object(), 0};
	chosen = choose_to_restore(all, id);
	if (json_array_size(chosen) == 0 && (id ? id != named : !row_has(all, "was_restored")))
		code = say_none(given, all, id);
	else if (restore_all(c, &r, chosen))
		code = report(c, &r, count_others(all, chosen));
	else
		fail("the restore is not complete (entries so far: %zu); repeat the "
		     "command",
		     json_array_size(r.restored));
	json_decref(r.restored);
	json_decref(r.merged);
	json_decref(r.refused);
	json_decref(r.failed);
	json_decref(chosen);
	json_decref(all);
	return code;
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	return trash_run(c, given, restore);
}

static const char help[] =
	"usage: distcloud trash restore [--id ID] PATH\n\n"
	"Gives a deleted file or directory its former path back, with its owner, mode and attributes. A\n"
	"directory comes with all that was deleted in it, snapshots too. If the directory is still there,\n"
	"what was deleted in it and below it comes back. A file that is still open can be restored even\n"
	"while the trash is off, and its guest runs on.\n\n"
	"Of several entries with one path it takes the newest, or that with the ID from distcloud trash list.\n"
	"It never overwrites, and refuses what more users could reach than before. A directory that has been\n"
	"made again gets the entries only if it has the same owner, group, mode and ACL, and, without --id,\n"
	"no file of the same name. Exit code 1 if only a part came back; it can be repeated. For root.\n";

const struct command command_trash_restore = {
	.words = "trash restore",
	.operands = "PATH",
	.summary = "bring a deleted file or directory back",
	.help = help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_trash_id),
	.check = trash_check_id,
	.run = run,
};
