/* The result of a run for one guest, and its words. */
#include "cli/backup/private.h"

struct guest_result *guest_row(const char *name, const char *source, enum guest_state state)
{
	const struct guest_result row = {
		.guest = path_as_utf8(name), .source = path_as_utf8(source), .state = state};

	return arena_dup(ctl_arena(), &row, sizeof(row));
}

void row_warn(struct guest_result *row, const char *fmt, ...)
{
	char text[4 * PATH_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	ctl_warn("warning: %s", text);
	paths_append(&row->warnings, text);
}

static const char *const chain_words[] = {
	[CHAIN_CONTINUES] = "its changes",
	[CHAIN_FIRST] = "its first backup",
	[CHAIN_INTERVAL] = "a new chain, as is due",
	[CHAIN_REPLACED] = "a new chain, since all its files have new names",
	[CHAIN_OTHER_JOB] = "a new chain, since the last is another job's",
	[CHAIN_DAMAGED] = "a new chain, since the last is damaged",
	[CHAIN_NO_SNAPSHOT] = "a new chain, since the last run's snapshot is gone",
	[CHAIN_CATALOG_RESTORED] = "a new chain, since the catalog was restored",
	[CHAIN_LOSS_ACCEPTED] = "a new chain, since a loss was accepted",
};

static void print_runs(FILE *to, const struct guest_result *row, const struct text_list *runs,
                       const char *words)
{
	if (runs->n > 0)
		fprintf(to, "%s: %s: %zu run%s, from %s to %s\n", shown(row->guest, NULL), words, runs->n,
		        runs->n == 1 ? "" : "s", runs->at[0], runs->at[runs->n - 1]);
}

void row_print_retention(FILE *to, const struct guest_result *row, const char *words)
{
	print_runs(to, row, &row->deleted, words);
	FOR_EACH_IN(spared, &row->spared)
		fprintf(to, "%s: the chain %s stays until you delete it: it %s\n", shown(row->guest, NULL),
		        spared->chain, spared->why);
	FOR_EACH_IN(chain, &row->restoring)
		fprintf(to, "%s: the chain %s stays for now, since it is being restored\n",
		        shown(row->guest, NULL), chain);
}

void row_print(const struct ctl *c, const struct guest_result *row)
{
	FOR_EACH_IN(lack, &row->lacks)
		ctl_warn("notice: the backup of %s is incomplete: it lacks %s", shown(row->guest, NULL),
		         shown(lack, NULL));
	if (c->json)
		return;
	if (row->state == GUEST_SAVED)
		printf("%s: %s has %s of data: %s\n", shown(row->guest, NULL), row->run,
		       ctl_size_text(row->data_bytes), chain_words[row->new_chain]);
	row_print_retention(stdout, row, "deleted");
	print_runs(stdout, row, &row->former,
	           row->state == GUEST_GONE
	                   ? "it is gone, and its backups stay until you delete them"
	                   : "the backups of an earlier guest of this name stay until you delete them");
	fflush(stdout);
}
