/* trash restore. Each entry comes back by itself, so an interrupted command is just repeated. */
#include "cli/trash/private.h"

#define ON_ITS_WAY NSEC_SEC /* a deletion may return before the catalog has it */
#define NAMED_MAX 20

#define REFUSED_ENTRY_FIELDS(X) \
	X(INLINE(trash_entry), entry) \
	X(TEXT, why, \
	  DOC("taken, other-rights, more-users, reused, other-group, too-many-snapshots, " \
	      "no-directory or gone"))
SCHEMA(refused_entry, REFUSED_ENTRY_FIELDS);
#define RESTORE_DOUBTS(X) \
	X(DOUBT_TRASH_OFF, "trash-off") X(DOUBT_UNRECORDED, "unrecorded") X(DOUBT_GAVE_WAY, "gave-way")
SCHEMA_ENUM(restore_doubt, DOUBT_NONE, RESTORE_DOUBTS);
#define TRASH_RESTORE_RESULT_FIELDS(X) \
	X(LIST(trash_entry), restored) \
	X(LIST(trash_entry), merged) \
	X(LIST(refused_entry), refused) \
	X(LIST(trash_omission), missing, DEFAULTED, DOC("what would have come back, and is not in the trash")) \
	X(ENUM(restore_doubt), doubt, OPTIONAL, DOC("why more may be missing than is listed")) \
	X(LOCAL(uint64_t), left_below) /* so many entries lie in directories that are refused */
SCHEMA(trash_restore_result, TRASH_RESTORE_RESULT_FIELDS);

static const char *why_text(enum trash_outcome outcome)
{
	static const char *const texts[] = {
		[TRASH_TAKEN] = "that name is taken; move away what has it, and repeat the command",
		[TRASH_OTHER_RIGHTS] =
			"its path, or that of its directory, leads to something with another owner, "
			"group, mode or ACL; move that away, and repeat the command",
		[TRASH_MORE_USERS] =
			"users might reach it who could not when it was deleted, since a directory on its "
			"path has been opened or moved; undo that, or make one of them root's with "
			"mode 700, and repeat the command",
		[TRASH_REUSED] =
			"a new directory with other files of the same names has its path, as when a guest's "
			"number is used again; move that away, or merge the two with --id",
		[TRASH_OTHER_GROUP] =
			"it would come into another group of local durability; move away the directory "
			"that took the place of its own, or set that group to default",
		[TRASH_TOO_MANY_SNAPSHOTS] = "its file has 256 snapshots; delete some, and repeat the command",
		[TRASH_NO_DIRECTORY] = "its directory has just been deleted; repeat the command",
	};

	return outcome < ARRAY_LEN(texts) && texts[outcome] ? texts[outcome] : "it has just been purged";
}

/* The outcome comes as its name, since it may be one of a later release. */
static void note(struct trash_restore_result *r, struct trash_node *node, const char *name)
{
	const enum trash_outcome outcome = trash_outcome_named(name);

	node->stays = outcome != TRASH_RESTORED && outcome != TRASH_MERGED;
	if (node->stays)
		LIST_NEW(ctl_arena(), &r->refused, .entry = *node->entry, .why = name);
	else
		LIST_APPEND(ctl_arena(), outcome == TRASH_RESTORED ? &r->restored : &r->merged, node->entry);
}

/* An order whose answer is late is sent again, and its copy is refused since the entries are back by then. The
 * leader counts those as restored when it is asked once more. */
static bool send_order(struct ctl *c, const struct trash_order *request, struct trash_restore_reply *reply)
{
	struct admin_refusal refusal;
	const int rc = TRY_LEADER(c, trash_restore, request, reply, &refusal);

	if (rc == -EREMOTEIO && strcmp(refusal.code, "STALE") == 0)
		return CALL_LEADER(c, trash_restore, request, reply);
	return rc == -EREMOTEIO ? fail("%s", refusal.error) : rc == 0;
}

static bool order(struct ctl *c, struct trash_restore_result *r, const struct trash_nodes *batch)
{
	struct trash_order request = {0};
	struct trash_restore_reply reply;

	FOR_EACH_IN(node, batch)
		numbers_append(ctl_arena(), &request.ids, node->entry->id);
	if (!send_order(c, &request, &reply))
		return false;
	for (size_t i = 0; i < batch->n; i++)
		note(r, batch->at[i],
		     i < reply.outcomes.n ? reply.outcomes.at[i] : trash_outcome_name(TRASH_GONE));
	return true;
}

static bool restore_all(struct ctl *c, struct trash_restore_result *r, const struct trash_nodes *chosen)
{
	struct trash_nodes batch = {0};

	for (size_t i = 0; i < chosen->n; i++) {
		struct trash_node *node = chosen->at[i], *next = chosen->at[i + 1];

		if (node->directory && node->directory->stays) {
			node->stays = true;
			r->left_below++;
		} else if (node->reused && node->entry->id != trash_id(c)) {
			note(r, node, trash_outcome_name(TRASH_REUSED));
		} else {
			LIST_APPEND(ctl_arena(), &batch, node);
		}
		if (batch.n == 0 || (next && same_step(node->entry, next->entry) && batch.n < TRASH_IDS_MAX))
			continue;
		if (!order(c, r, &batch))
			return false;
		batch = (struct trash_nodes){0};
	}
	return true;
}

static void print_without_file(const struct trash_entry_list *restored)
{
	size_t n = 0;

	FOR_EACH_IN(e, restored)
		if (e->file_gone && n++ < NAMED_MAX)
			printf("notice: the file of the snapshot %s is gone for good; "
			       "distcloud clone makes a new one from the snapshot\n",
			       e->path);
	if (n > NAMED_MAX)
		printf("notice: so are those of %zu more snapshots\n", n - NAMED_MAX);
}

static void print(const struct trash_restore_result *r, size_t others)
{
	FOR_EACH_IN(e, &r->merged)
		printf("%s exists again, and keeps its own schedules and settings\n", e->path);
	for (size_t i = 0; i < r->restored.n && i < NAMED_MAX; i++)
		printf("restored %s\n", r->restored.at[i]->path);
	if (r->restored.n > NAMED_MAX)
		printf("and %zu more\n", r->restored.n - NAMED_MAX);
	print_without_file(&r->restored);
	if (r->doubt == DOUBT_TRASH_OFF)
		puts("notice: the trash is off, so only what was still open has come back");
	if (r->doubt == DOUBT_UNRECORDED)
		puts("notice: see that nothing is missing: before level 29 the cluster kept no record of what "
		     "expired, was purged or given up, or had another hard link");
	if (r->restored.n + r->refused.n + r->missing.n == 0)
		puts("it has its name, and nothing is left to restore");
	if (others > 0)
		printf("%zu %s of other deletions %s in the trash; distcloud trash list shows the numbers for "
		       "--id\n",
		       others, others == 1 ? "entry" : "entries", others == 1 ? "stays" : "stay");
}

static void say_missing(const struct text_list *lines)
{
	for (size_t i = 0; i < lines->n; i++)
		fail("missing: %s", lines->at[i]);
}

static enum ctl_exit report(const struct ctl *c, struct trash_restore_result *r, size_t others)
{
	const struct text_list missing = omission_lines(c, &r->missing);

	if (c->json)
		PRINT_JSON(trash_restore_result, r);
	else
		print(r, others);
	FOR_EACH_IN(one, &r->refused)
		fail("%s is not restored: %s", c->json ? ctl_shown(one->entry.path) : one->entry.path,
		     why_text(trash_outcome_named(one->why)));
	if (r->left_below > 0)
		fail("what was in it stays in the trash too (entries: %" PRIu64 ")", r->left_below);
	say_missing(&missing);
	if (r->doubt == DOUBT_GAVE_WAY)
		fail("files may be missing: the trash has given up some in the last hour, and before level 29 "
		     "the cluster kept no record of their names");
	if (r->refused.n > 0 && r->restored.n == 0)
		return CTL_FAILED;
	return r->refused.n + r->missing.n > 0 || r->doubt == DOUBT_GAVE_WAY ? CTL_DEGRADED : CTL_OK;
}

static enum ctl_exit say_none(const struct ctl *c, const char *given, const struct trash_page *all,
                              struct trash_omission_list *missing)
{
	const struct text_list lines = omission_lines(c, missing);
	const uint64_t id = trash_id(c);

	if (c->json && missing->n > 0)
		PRINT_JSON(trash_restore_result, &(struct trash_restore_result){.missing = *missing});
	if (id)
		fail("the trash has no entry %" PRIu64 " with the path %s; see distcloud trash list", id,
		     ctl_shown(given));
	else
		fail("%s is not in the trash%s", ctl_shown(given),
		     all->keep_s ? "; distcloud trash list says what is"
		                 : ", which is off: it has only files that are still open");
	say_missing(&lines);
	return CTL_FAILED;
}

/* A single file comes back whole, or not at all. */
static enum restore_doubt find_doubt(const struct trash_page *all, const struct trash_nodes *chosen)
{
	bool is_tree = false, unrecorded = !all->has.omissions_from, gave_way = false;

	FOR_EACH_IN(node, chosen) {
		const struct trash_entry *e = node->entry;

		is_tree |= e->depth > 0 || (e->depth == 0 && e->type == TRASH_DIRECTORY);
		unrecorded |= e->index < all->omissions_from;
		gave_way |= e->gave_way;
	}
	if (!is_tree)
		return DOUBT_NONE;
	if (gave_way)
		return DOUBT_GAVE_WAY;
	return all->keep_s == 0 ? DOUBT_TRASH_OFF : unrecorded ? DOUBT_UNRECORDED : DOUBT_NONE;
}

/* The other name of a hard link may have come back just now. */
static void follow_links(struct trash_restore_result *r)
{
	FOR_EACH_IN(o, &r->missing)
		for (size_t i = 0; o->other_deleted && i < r->restored.n; i++)
			if (r->restored.at[i]->id == o->id)
				o->other_deleted = o->has.other_deleted = false;
}

/* Those at and below the path that are not chosen. */
static size_t count_others(const struct trash_page *all, const struct trash_nodes *chosen)
{
	size_t n = 0;

	FOR_EACH_IN(e, &all->entries)
		n += e->depth >= 0;
	FOR_EACH_IN(node, chosen)
		n -= node->entry->depth >= 0;
	return n;
}

/* The deletion of the path itself reaches the catalog after those of its entries. So it is all there if the
 * path is, and otherwise more may be on its way. */
static bool fetch_settled(struct ctl *c, const char *path, struct trash_page *out)
{
	const bool fetched = trash_fetch(c, path, out);

	if (!fetched || !out->named)
		return fetched;
	ask_pause(c->ask, ON_ITS_WAY);
	return trash_fetch(c, path, out);
}

static enum ctl_exit restore(struct ctl *c, const char *given, const char *path)
{
	const uint64_t id = trash_id(c);
	struct trash_restore_result r = {0};
	struct trash_omission_list omissions;
	struct trash_nodes chosen;
	struct trash_page all;

	if (!fetch_settled(c, path, &all) || !trash_fetch_omissions(c, path, &all, &omissions))
		return CTL_FAILED;
	chosen = choose_to_restore(&all, id);
	r.missing = choose_missing(&all, &chosen, &omissions, id);
	r.doubt = find_doubt(&all, &chosen);
	if (chosen.n == 0 && (id ? id != all.named : !all.was_restored))
		return say_none(c, given, &all, &r.missing);
	if (!restore_all(c, &r, &chosen))
		return fail_with(CTL_FAILED,
		                 "the restore is not complete (entries so far: %zu); repeat the command",
		                 r.restored.n);
	follow_links(&r);
	return report(c, &r, count_others(&all, &chosen));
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
	"no file of the same name. It can be repeated. For root.\n\n"
	"It names what is missing: what the trash has given up, what has expired or was purged, and hard\n"
	"links whose file lives on under another name. Exit code 1 if only a part came back.\n";

const struct command command_trash_restore = {
	.words = "trash restore",
	.effect = COMMAND_CHANGES,
	.operands = "PATH",
	.summary = "bring a deleted file or directory back",
	.help = help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_trash_id),
	.check = trash_check_id,
	.results = RESULT(trash_restore_result),
	.run = run,
};
