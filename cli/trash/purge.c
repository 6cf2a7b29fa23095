/* trash purge, which removes only what it has shown and nothing that is open, and the like question before the
 * trash's time is shortened. */
#include "cli/trash/private.h"

#include "common/admin/verbs/policy.h"
#include "common/base/clock.h"

#define CLOSED_WITHIN (5 * NSEC_SEC) /* the leader has to ask who has a deleted file open */
#define ASK_EVERY (250 * NSEC_MSEC)
#define NAMED_MAX 20
#define SOON_S 3600 /* so that 7m for 7d is asked about, too */

#define PURGE_RESULT_FIELDS(X) \
	X(NUMBER, purged, DOC("entries")) X(NUMBER, bytes) X(NUMBER, open, DOC("entries that stay for that"))
SCHEMA(purge_result, PURGE_RESULT_FIELDS);

static size_t count_open(const struct trash_nodes *nodes)
{
	size_t n = 0;

	FOR_EACH_IN(node, nodes)
		n += node->entry->open;
	return n;
}

static const char *path_shown(const struct ctl *c, const struct trash_entry *e)
{
	return c->json ? ctl_shown(e->path) : e->path;
}

/* Without the open ones, and the directories that stay for them. Entries come before their directories. */
static struct trash_entry_list leave_open(const struct ctl *c, const struct trash_nodes *chosen)
{
	struct trash_entry_list rows = {0};

	FOR_EACH_IN(node, chosen) {
		if (!node->entry->open && !node->stays)
			LIST_APPEND(ctl_arena(), &rows, node->entry);
		else if (node->directory)
			node->directory->stays = true;
		if (node->entry->open)
			ctl_warn("%s is still open, and stays; end the program that has it (lsof +L1)",
			         path_shown(c, node->entry));
	}
	return rows;
}

static uint64_t bytes_of(const struct trash_entry_list *rows)
{
	uint64_t bytes = 0;

	FOR_EACH_IN(e, rows)
		bytes += e->bytes;
	return bytes;
}

static bool consent(const struct ctl *c, const struct trash_entry_list *rows, const char *when)
{
	FILE *out = c->json ? stderr : stdout;
	const size_t n = rows->n;

	if (n == 0)
		return true;
	fprintf(out, "This deletes %zu %s of the trash, with %s, for good%s:\n", n,
	        n == 1 ? "entry" : "entries", ctl_size_text(bytes_of(rows)), when);
	for (size_t i = 0; i < MIN(n, (size_t)NAMED_MAX); i++)
		fprintf(out, "- %s\n", path_shown(c, rows->at[n - 1 - i]));
	if (n > NAMED_MAX)
		fprintf(out, "- and %zu more\n", n - NAMED_MAX);
	return ctl_confirm(c);
}

/* The time of a file that is open has not begun. */
static enum ctl_exit ask_for_shorter(struct ctl *c, uint64_t keep_s)
{
	struct trash_entry_list rows = {0};
	struct trash_nodes chosen;
	struct trash_page all;

	if (!trash_fetch(c, "/", &all))
		return CTL_FAILED;
	chosen = choose_to_purge(&all, 0);
	FOR_EACH_IN(node, &chosen) {
		const uint64_t age_s = node->entry->open ? 0 : all.keep_s - node->entry->left_s;

		if (age_s + SOON_S >= keep_s)
			LIST_APPEND(ctl_arena(), &rows, node->entry);
	}
	return consent(c, &rows, keep_s ? ", now or within an hour" : "") ? CTL_OK : CTL_DEGRADED;
}

enum ctl_exit trash_confirm_time(struct ctl *c, uint64_t keep_s)
{
	policy_reply_t policy;

	if (ctl_has(c, &option_yes))
		return CTL_OK;
	if (!CALL_LEADER(c, policy, &(policy_request_t){0}, &policy))
		return CTL_FAILED;
	return keep_s < policy.trash_s ? ask_for_shorter(c, keep_s) : CTL_OK;
}

static bool purge_all(struct ctl *c, const struct trash_entry_list *rows, uint64_t seen)
{
	for (size_t i = 0; i < rows->n;) {
		struct trash_order order = {.seen = seen};

		while (i < rows->n && order.ids.n < TRASH_IDS_MAX)
			numbers_append(ctl_arena(), &order.ids, rows->at[i++]->id);
		if (!CALL_LEADER(c, trash_purge, &order, &(struct no_fields){0}))
			return false;
	}
	return true;
}

static enum ctl_exit purge_chosen(struct ctl *c, const struct trash_nodes *chosen, uint64_t seen)
{
	const struct trash_entry_list rows = leave_open(c, chosen);
	const struct purge_result r = {.purged = rows.n, .bytes = bytes_of(&rows), .open = count_open(chosen)};

	if (!consent(c, &rows, ""))
		return CTL_DEGRADED;
	if (!purge_all(c, &rows, seen) || (c->json && PRINT_JSON(purge_result, &r) != CTL_OK))
		return CTL_FAILED;
	if (!c->json && rows.n > 0)
		printf("%zu %s purged; the space is freed in the background\n", rows.n,
		       rows.n == 1 ? "entry is" : "entries are");
	else if (!c->json)
		puts("nothing is purged");
	return r.open > 0 ? CTL_DEGRADED : CTL_OK;
}

static enum ctl_exit purge(struct ctl *c, const char *given, const char *path)
{
	for (const nsec_t end = clock_boottime() + CLOSED_WITHIN;; ask_pause(c->ask, ASK_EVERY)) {
		CTL_ARENA_SCOPE;
		struct trash_nodes chosen;
		struct trash_page all;

		if (!trash_fetch(c, path, &all))
			return CTL_FAILED;
		chosen = choose_to_purge(&all, trash_id(c));
		if (chosen.n == 0 && c->arguments[0])
			return fail_with(CTL_FAILED,
			                 "%s is not in the trash%s; distcloud trash list says what is",
			                 ctl_shown(given), trash_id(c) ? " with that ID" : "");
		if (count_open(&chosen) == 0 || clock_boottime() >= end)
			return purge_chosen(c, &chosen, all.seen);
	}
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
	.effect = COMMAND_CHANGES,
	.operands = "[PATH]",
	.summary = "delete for good what is in the trash",
	.help = help,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes, &option_trash_id),
	.check = trash_check_id,
	.results = RESULT(purge_result),
	.run = run,
};
