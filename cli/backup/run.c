/* backup run: the guests of a job, one after the other, and its result. */
#include "cli/backup/private.h"

#include "common/base/clock.h"

/* States of a guest's row. */
#define GUEST_GONE "gone"
#define GUEST_SKIPPED "skipped"

struct job {
	const struct ctl *ctl;
	const json_t *scheduled; /* NULL: it is not one of this machine's */
	struct settings settings;
	struct place source;
	struct target target;
	struct night night;
	json_t *rows;
};

/* --- words --- */

static const char *chain_words(const json_t *row)
{
	static const char *const words[][2] = {
		{"first", "its first backup"},
		{"interval", "a new chain, as is due"},
		{"replaced", "a new chain, since all its files have new names"},
		{"other-job", "a new chain, since the last is another job's"},
		{"damaged", "a new chain, since the last is damaged"},
		{"no-snapshot", "a new chain, since the last run's snapshot is gone"},
		{"catalog-restored", "a new chain, since the catalog was restored"},
		{"loss-accepted", "a new chain, since a loss was accepted"},
	};

	for (unsigned i = 0; i < ARRAY_LEN(words); i++)
		if (ctl_is(row, "new_chain", words[i][0]))
			return words[i][1];
	return "its changes";
}

static void print_runs(const json_t *row, const char *key, const char *words)
{
	const json_t *runs = json_object_get(row, key);
	const size_t n = json_array_size(runs);

	if (n > 0)
		printf("%s: %s: %zu run%s, from %s to %s\n", shown(ctl_text(row, "guest"), NULL), words, n,
		       n == 1 ? "" : "s", json_string_value(json_array_get(runs, 0)),
		       json_string_value(json_array_get(runs, n - 1)));
}

/* Takes over the row. */
static void add_row(struct job *j, json_t *row)
{
	const json_t *lack, *spared;
	size_t i;

	json_array_append_new(j->rows, row);
	json_array_foreach(json_object_get(row, "lacks"), i, lack)
		ctl_warn("notice: the backup of %s is incomplete: it lacks %s",
		         shown(ctl_text(row, "guest"), NULL), shown(json_string_value(lack), NULL));
	if (j->ctl->json)
		return;
	if (ctl_is(row, "state", "saved"))
		printf("%s: %s has %s of data: %s\n", shown(ctl_text(row, "guest"), NULL), ctl_text(row, "run"),
		       ctl_size_text(ctl_number(row, "data_bytes")), chain_words(row));
	print_runs(row, "deleted", "deleted");
	json_array_foreach(json_object_get(row, "spared"), i, spared)
		printf("%s: the chain %s stays until you delete it: it %s\n",
		       shown(ctl_text(row, "guest"), NULL), ctl_text(spared, "chain"), ctl_text(spared, "why"));
	print_runs(row, "former",
	           ctl_is(row, "state", GUEST_GONE)
	                   ? "it is gone, and its backups stay until you delete them"
	                   : "the backups of an earlier guest of this name stay until you delete them");
	fflush(stdout);
}

/* --- guests that are gone --- */

/* Of that guest, or of any if it is NULL. */
static bool has_row(const struct job *j, const char *guest)
{
	const json_t *row;
	size_t i;

	json_array_foreach(j->rows, i, row)
		if (!ctl_is(row, "state", GUEST_SKIPPED) &&
		    (!guest || is_text_of(json_object_get(row, "guest"), guest)))
			return true;
	return false;
}

/* Whoever has deleted the whole directory of such a guest has meant it. */
static void note_if_gone(struct job *j, const char *guest, const char *source)
{
	const bool was_gone = json_is_true(json_object_get(target_entry(&j->target, guest), "gone"));
	struct history h;
	const struct run *last = history_load(&j->target, guest, &h) ? history_last_known(&h) : NULL;

	if (last && is_text_of(last->m.source, source)) {
		json_t *row = guest_row(guest, source, GUEST_GONE);

		for (unsigned i = 0; i < h.n; i++)
			if (h.at[i]->is_absent)
				row_warn(row, "%s", h.at[i]->fault);
			else
				json_array_append_new(json_object_get(row, "former"),
				                      json_string(h.at[i]->name));
		history_note(&h, true);
		add_row(j, row);
	} else if (was_gone && h.fd == -ENOENT) {
		history_note(&h, true);
	}
	history_unload(&h);
}

static bool note_gone(struct job *j)
{
	char **guests = target_guests(&j->target), *top = ctl_datastore_path(j->source.dir);

	for (char **one = guests; *one; one++) {
		char *source = mem_printf("%s/%s", strcmp(top, "/") == 0 ? "" : top, *one);

		if (!has_row(j, *one) &&
		    (j->settings.each || strcmp(*one, strrchr(j->source.dir, '/') + 1) == 0))
			note_if_gone(j, *one, j->settings.each ? source : top);
		mem_free(source);
	}
	mem_free(top);
	guests_free(guests);
	return target_save(&j->target);
}

/* --- the guests --- */

/* What killed runs have left. */
static void sweep(const struct target *t)
{
	char **guests = target_guests(t);

	for (char **one = guests; *one; one++) {
		const int dir = dir_open(t->fd, *one);
		struct names names = {0};
		const int rc = dir < 0 ? dir : names_read(dir, &names);

		for (unsigned i = 0; rc == 0 && i < names.n; i++) {
			const char *name = names.entry[i]->d_name;

			if (is_run_with(name, PART_ENDING) && dir_remove(dir, name) == 0)
				(void)unlinkat(t->fd, *one, AT_REMOVEDIR); /* unless it has others */
		}
		names_free(&names);
		shut(dir);
	}
	guests_free(guests);
}

/* For an entry of --each that is no guest, and may yet be or have somebody's disk. Takes over `lacks`. */
static void add_skipped(struct job *j, const char *name, json_t *lacks)
{
	char *path = mem_printf("%s/%s", j->source.dir, name), *source = ctl_datastore_path(path);
	json_t *row = guest_row(name, source, GUEST_SKIPPED);

	json_object_set_new(row, "lacks", lacks);
	if (json_array_size(lacks) > 0)
		add_row(j, row);
	else
		json_decref(row);
	mem_free(source);
	mem_free(path);
}

static void skip_loose_entries(struct job *j)
{
	struct names names;
	const int rc = names_read(j->source.fd, &names);

	for (unsigned i = 0; rc == 0 && i < names.n; i++) {
		const struct dirent *e = names.entry[i];

		if (e->d_type != DT_DIR && e->d_name[0] != '.')
			add_skipped(j, e->d_name,
			            json_pack("[s+]", "everything, since it is ",
			                      e->d_type == DT_REG ? "a file outside the guests' directories"
			                                          : lacks_kind(e)));
	}
	names_free(&names);
}

/* The last snapshot of deleted disks would hold all their space. */
static void back_up(struct job *j, const struct place *guest)
{
	if (guest_has_files(guest)) {
		add_row(j, guest_back_up(&j->night, guest));
		return;
	}
	(void)guest_release(guest, j->night.mark, NULL);
	if (j->settings.each) {
		json_t *lacks = json_array();

		lacks_of_directory(guest, lacks);
		add_skipped(j, strrchr(guest->dir, '/') + 1, lacks);
	}
}

static void add_unopened(struct job *j, const struct place *guest, int rc)
{
	char *source = ctl_datastore_path(guest->dir);
	json_t *row = guest_row(strrchr(guest->dir, '/') + 1, source, "failed");

	fail("%s: %s", shown(guest->dir, NULL), rc == -EXDEV ? "it is another mount" : err_text(rc));
	json_object_set_new(row, "why", admin_path(last_failure()));
	add_row(j, row);
	mem_free(source);
}

static bool back_up_each(struct job *j)
{
	struct names names;
	const bool good = guests_read(&j->source, &names);

	skip_loose_entries(j);
	for (unsigned i = 0; good && i < names.n; i++) {
		struct place guest;
		const int rc = guest_open(&j->source, names.entry[i]->d_name, &guest);

		if (rc == 0)
			back_up(j, &guest);
		else if (rc != -ENOENT)
			add_unopened(j, &guest, rc);
		place_close(&guest);
	}
	names_free(&names);
	return good;
}

/* --- a job --- */

static bool was_backed_up(const struct job *j)
{
	struct names names = {0};
	bool was = guest_is_held(&j->source, j->night.mark);

	if (j->settings.each)
		(void)guests_read(&j->source, &names);
	for (unsigned i = 0; !was && i < names.n; i++) {
		struct place guest;

		was = guest_open(&j->source, names.entry[i]->d_name, &guest) == 0 &&
		      guest_is_held(&guest, j->night.mark);
		place_close(&guest);
	}
	names_free(&names);
	return was;
}

/* An empty mount point looks like a new target. */
static bool is_the_target(const struct job *j)
{
	return !j->target.is_new || ctl_has(j->ctl, &option_yes) || (!j->scheduled && !was_backed_up(j)) ||
	       fail("%s was a target of backups, and has none now; mount it, or add --yes to begin anew there",
	            shown(j->target.path, NULL));
}

static bool run_guests(struct job *j, bool *mended)
{
	bool has_any;

	if (!source_enter(j->settings.dir, j->settings.each, &j->source) ||
	    !target_attach(j->settings.to, TARGET_WRITE, &j->target))
		return false;
	j->night = (struct night){.settings = &j->settings, .target = &j->target};
	mark_make(j->scheduled ? ctl_text(j->scheduled, "machine") : machine_name(), j->target.path,
	          j->night.mark, sizeof(j->night.mark));
	if (!is_the_target(j) || !target_lock(&j->target) || (j->target.is_new && !target_save(&j->target)))
		return false;
	j->night.time_ms = (uint64_t)(clock_wall() / NSEC_MSEC);
	*mended = j->target.fault;
	if (*mended)
		ctl_warn("warning: %s, and is written anew; see distcloud backup verify", j->target.fault);
	sweep(&j->target);
	if (!j->settings.each)
		back_up(j, &j->source);
	else if (!back_up_each(j))
		return false;
	has_any = has_row(j, NULL);
	if (!note_gone(j))
		return false;
	return has_any ||
	       fail(j->settings.each ? "%s has no guests: each is a directory in it that has files" : NO_FILES,
	            shown(j->source.dir, NULL));
}

/* Only this machine knows the target. */
static char *without_target(const struct job *j, const char *why)
{
	char *text = mem_printf("%s", why), *target = mem_printf("%s", shown(j->settings.to, NULL));
	const size_t len = strlen(target);

	for (char *at = text; len > 1 && (at = strstr(at, target));) {
		const size_t before = (size_t)(at - text);
		char *next = mem_printf("%.*sTARGET%s", (int)before, text, at + len);

		mem_free(text);
		text = next;
		at = text + before + strlen("TARGET");
	}
	mem_free(target);
	return text;
}

/* `why`: of the job as a whole, or NULL. */
static enum ctl_exit conclude(const struct job *j, enum ctl_exit code, const char *why)
{
	const char *failed = NULL, *warned = NULL, *incomplete = NULL;
	unsigned saved = 0;
	const json_t *row;
	char *text;
	size_t i;

	json_array_foreach(j->rows, i, row) {
		saved += ctl_is(row, "state", "saved");
		failed = failed ? failed : json_string_value(json_object_get(row, "why"));
		warned = warned ? warned
		                : json_string_value(json_array_get(json_object_get(row, "warnings"), 0));
		if (!incomplete && json_array_size(json_object_get(row, "lacks")) > 0)
			incomplete = ctl_text(row, "guest");
	}
	code = worse(code, failed ? CTL_FAILED : warned ? CTL_DEGRADED : CTL_OK);
	if (!j->scheduled)
		return code;
	text = without_target(j, failed ? failed : why ? why : warned ? warned : incomplete ? incomplete : "");
	if (!record_put(j->scheduled,
	                code != CTL_OK ? "failed"
	                : incomplete   ? "incomplete"
	                               : "ok",
	                saved, text))
		code = worse(code, CTL_DEGRADED);
	mem_free(text);
	return code;
}

static enum ctl_exit run_job(const struct ctl *c, const char *dir, const json_t *scheduled, json_t *all)
{
	struct job j = {c,
	                scheduled,
	                backup_settings(c, dir, scheduled),
	                .source.fd = -1,
	                .target = {.fd = -1, .lock = -1},
	                .rows = json_array()};
	bool mended = false;
	enum ctl_exit code;

	if (scheduled)
		j.settings.to = ctl_text(scheduled, "target");
	if (!j.settings.keep && ctl_has(c, &backup_min_age))
		ctl_warn("notice: --min-age has no effect, since nothing is deleted without --keep");
	if (run_guests(&j, &mended))
		code = conclude(&j, mended ? CTL_DEGRADED : CTL_OK, j.target.fault);
	else
		code = conclude(&j, CTL_FAILED, last_failure());
	json_array_extend(all, j.rows);
	json_decref(j.rows);
	target_detach(&j.target);
	place_close(&j.source);
	return code;
}

/* --- the command --- */

/* With the job's target it is that job, so that a run by hand keeps to its retention. */
static const json_t *job_meant(const struct ctl *c, const json_t *jobs, const char *dir)
{
	char *real, *target = NULL;
	size_t index;
	const json_t *job;

	shut(path_open(dir, &real));
	job = jobs_find(jobs, real, &index);
	if (job && ctl_has(c, &backup_to)) {
		shut(path_open(ctl_value(c, &backup_to), &target));
		job = ctl_is(job, "target", target) ? job : NULL;
	}
	mem_free(target);
	mem_free(real);
	return job;
}

static enum ctl_exit run_one(const struct ctl *c, const json_t *jobs, const char *dir, json_t *rows)
{
	const json_t *job = job_meant(c, jobs, dir);

	if (job || ctl_has(c, &backup_to))
		return run_job(c, job ? ctl_text(job, "path") : dir, job, rows);
	return fail_with(CTL_USAGE, "--to is missing, and this machine has no job for %s that you can read",
	                 shown(dir, NULL));
}

static enum ctl_exit run(struct ctl *c, const char *dir)
{
	json_t *jobs = jobs_load(c), *rows = json_array();
	enum ctl_exit code = !jobs ? CTL_FAILED : dir ? run_one(c, jobs, dir, rows) : CTL_OK;
	const json_t *job;
	size_t i;

	json_array_foreach(dir ? NULL : jobs, i, job)
		code = worse(code, run_job(c, ctl_text(job, "path"), job, rows));
	if (!dir && jobs && json_array_size(jobs) == 0) {
		fail("this machine has no job that you can read; name a directory and --to, or see "
		     "distcloud backup schedule");
		code = CTL_FAILED;
	}
	if (c->json && json_array_size(rows) > 0 && ctl_print_json(rows) != CTL_OK)
		code = CTL_FAILED;
	json_decref(rows);
	json_decref(jobs);
	return code;
}

static const char *check(const struct ctl *c)
{
	if (!c->arguments[0] && (ctl_has(c, &backup_to) || ctl_has(c, &backup_each)))
		return "--to and --each need a directory to back up";
	return backup_check(c);
}

static const char help[] =
	"usage: distcloud backup run [--each] [--keep NUMBER] [--min-age TIME] [--full-every TIME]\n"
	"                            --to DIRECTORY PATH\n"
	"       distcloud backup run [PATH]\n\n"
	"Backs up the files of a guest's directory at one instant, while it runs: whole at first, then only\n"
	"the changes. The target is a directory outside the datastore. Without --to it runs this machine's\n"
	"job for PATH, or all its jobs, as the timer does. Exit code 2 if a guest has no backup, and 1 if\n"
	"all have one but something is wrong, such as an older backup.\n\n"
	"  --each              every directory in PATH is a guest\n"
	"  --keep NUMBER       delete the chains that have none of the last NUMBER runs; default: none\n"
	"  --min-age TIME      ... and no run that is younger than this\n"
	"  --full-every TIME   begin a new chain so often; default: 7d\n"
	"  --yes               begin anew in a target that has lost all its backups\n";

const struct command command_backup_run = {
	.words = "backup run",
	.operands = "PATH",
	.summary = "back up a guest, or all, to a directory elsewhere",
	.help = help,
	.arguments_max = 1,
	.options = OPTIONS(SETTINGS_OPTIONS, &option_yes),
	.flags = COMMAND_LOCAL,
	.check = check,
	.run = run,
};
