/* file recover: what is left of a file that lost two of its three replicas, and the word that this is
 * accepted. */
#include "cli/commands/durability.h"

#include <stdio.h>

#define ASK_EVERY (250 * NSEC_MSEC)
#define ASKS_MAX 20

#define RECOVER_RESULT_FIELDS(X) \
	X(INLINE(recover_reply), file) \
	X(NUMBER, lost_page_at, OPTIONAL, DOC("the first byte of a page that is bad on every replica in reach"))
SCHEMA(recover_result, RECOVER_RESULT_FIELDS);

static void say_replicas(const struct file_loss *file)
{
	FOR_EACH_IN(r, &file->replicas) {
		printf("- the replica in %s, core server", r->site);
		for (size_t k = 0; k < r->servers.n; k++)
			printf("%s %" PRIu64, k > 0 ? "," : "", r->servers.at[k]);
		printf(": %s\n", FIELD_TEXT_OF(recover_replica, r, state));
	}
}

/* Prints which data may be missing. */
static void say_missing(const struct file_loss *file)
{
	const uint64_t bytes = file->block_bytes, size = file->size;

	FOR_EACH_IN(r, &file->older)
		if (r->first * bytes < size)
			printf("- from byte %" PRIu64 " to %" PRIu64 " it is older than the last write\n",
			       r->first * bytes, r->last >= size / bytes ? size : (r->last + 1) * bytes);
	if (file->unclean)
		printf("- its writer's session ended: what it wrote and synced since it last gave the file "
		       "back may be missing, where only the lost replicas had it\n");
}

static unsigned whole_replicas(const struct file_loss *file)
{
	unsigned whole = 0;

	FOR_EACH_IN(r, &file->replicas)
		whole += r->state == LEFT_WHOLE;
	return whole;
}

/* The first byte of a page that has no good copy among so many replicas; UINT64_MAX: there is none. */
static uint64_t first_lost(const struct recover_reply *file, const struct cluster_status *status,
                           unsigned replicas)
{
	uint64_t first = UINT64_MAX;

	FOR_EACH_IN(bad, &status->bad_pages) {
		unsigned copies = 0;

		if (bad->at.ino != file->ino || bad->at.block >= BLOCK_LOG)
			continue;
		FOR_EACH_IN(other, &status->bad_pages)
			copies += other->at.ino == bad->at.ino && other->at.block == bad->at.block &&
			          other->at.page == bad->at.page;
		if (copies >= replicas)
			first = MIN(first, bad->at.block * file->loss.block_bytes + bad->at.page * PAGE_BYTES);
	}
	return first;
}

/* The leader's answer is about whole disks. Core servers know the bad pages. */
static void add_lost_pages(struct ctl *c, struct recover_result *r)
{
	const unsigned whole = whole_replicas(&r->file.loss);
	struct cluster_status *status = whole > 0 ? ctl_get_status(c) : NULL;
	uint64_t first;

	if (!status)
		return;
	ctl_add_bad_pages(c, status, r->file.ino);
	first = first_lost(&r->file, status, whole);
	if (first == UINT64_MAX)
		return;
	FIELD_SET(r, lost_page_at, first);
	if (*r->file.refused)
		r->file.refused = "no recovery brings a lost page back: replace the file from a backup, or "
		                  "overwrite all 4096 bytes of each such page";
}

/* Where more than the log is missing, a takeover does not help. */
static void say_log(const struct file_group *group, bool refused)
{
	printf("- %s\n", durability_log_state(&group->log));
	if (refused)
		printf("- %s\n", durability_choices(&group->setting, &group->log));
}

/* False if the replicas that are whole and in reach may lack synced data. Only regular files have any. */
static bool is_complete(const struct recover_result *r)
{
	const struct file_loss *file = &r->file.loss;
	const unsigned whole = whole_replicas(file);

	if (r->has.lost_page_at || file->group.log.state == INTENT_WAITS)
		return false;
	if (whole == 1)
		return !file->unclean && file->older.n == 0;
	return whole > 1 || !file->has.replicas;
}

static enum ctl_exit verdict(const struct recover_result *r, bool accept)
{
	if (*r->file.refused)
		return accept ? CTL_FAILED : is_complete(r) ? CTL_OK : CTL_DEGRADED;
	return accept ? CTL_OK : CTL_DEGRADED;
}

static void say_dependents(const struct file_dependents *all, bool refused)
{
	if (all->total > 0 && !refused)
		printf("- snapshots and clones that read from it: %" PRIu64 ". With the loss, those that may "
		       "lack data become damaged, and each then needs its own --accept-loss\n", all->total);
	FOR_EACH_IN(one, &all->paths)
		printf("- %s reads from it, and is damaged\n", one->path);
	if (all->damaged > all->paths.n)
		printf("- so are %" PRIu64 " more\n", all->damaged - all->paths.n);
}

/* The leader answers before its entry has marked them. */
static void add_damaged_dependents(struct ctl *c, struct recover_request request, struct recover_reply *file)
{
	bool marked = !file->loss.has.dependents || *file->refused;
	struct recover_reply now;

	request.accept_loss = false;
	for (unsigned asks = 0; !marked && asks < ASKS_MAX; asks++) {
		ask_pause(c->ask, ASK_EVERY);
		marked = TRY_LEADER(c, recover, &request, &now, NULL) < 0 || now.loss.has.accepted_in_epoch;
		if (now.loss.has.dependents)
			file->loss.dependents = now.loss.dependents;
	}
}

static void say(const struct recover_result *r, bool accept)
{
	const struct file_loss *file = &r->file.loss;
	const char *refused = r->file.refused;

	printf("%s, inode %" PRIu64 ":\n", r->file.path, r->file.ino);
	say_replicas(file);
	say_dependents(&file->dependents, *refused);
	if (file->group.log.state == INTENT_WAITS)
		say_log(&file->group, *refused);
	if (r->has.lost_page_at)
		printf("- it has pages that are bad on every replica in reach, the first at byte %" PRIu64 "\n",
		       r->lost_page_at);
	if (*refused) {
		printf("- %s\n", refused);
		return;
	}
	if (file->damaged && file->has_origin) {
		printf("- data of it or of its origin was lost: %s, with older data, zeros or EIO\n",
		       accept ? "it can be read again" : "with --accept-loss it can be read again");
		return;
	}
	if (file->damaged) {
		printf("- a restore of the catalog did not find all its blocks: %s\n",
		       accept ? "the gaps now read as zeros" : "with --accept-loss the gaps read as zeros");
		return;
	}
	say_missing(file);
	if (accept)
		printf("- this loss is accepted: the file is recovered when somebody opens it, or in the "
		       "background; the log of that access server says how much had one replica left "
		       "(volume.loss_accepted)\n");
	else
		printf("- it waits for one of the lost replicas; if they are lost for good, file recover "
		       "--accept-loss recovers it from what is left\n");
}

/* The declaration cannot require these keys, since a refused or damaged file may have no replicas. */
static bool tells_the_loss(const struct recover_reply *file)
{
	if (file->loss.replicas.n > 0 ? file->loss.has.older : *file->refused || file->loss.damaged)
		return true;
	return fail("the leader's answer does not say what is left of %s; use the distcloud of its release",
	            file->path);
}

static enum ctl_exit ctl_file_recover(struct ctl *c, const char *given)
{
	const bool accept = ctl_has(c, &option_accept_loss);
	const struct recover_request request = {.path = file_path_argument(given), .has.path = true,
	                                        .accept_loss = accept};
	struct recover_result r = {0};

	if (!CALL_LEADER_ABOUT(c, ctl_shown(given), recover, &request, &r.file) || !tells_the_loss(&r.file))
		return CTL_FAILED;
	if (accept)
		add_damaged_dependents(c, request, &r.file);
	add_lost_pages(c, &r);
	if (!c->json)
		say(&r, accept);
	else
		PRINT_JSON(recover_result, &r);
	return verdict(&r, accept);
}

static const char file_recover_help[] =
	"usage: distcloud file recover [--accept-loss] PATH\n\n"
	"If the writer of a file died, and its core servers in two of its three sites lost their disks, the\n"
	"file is not recovered by itself, because data that was synced may be missing. status names such\n"
	"files; this says what is left and what may be missing. With --accept-loss the file is recovered\n"
	"from what is left, once the core servers of one more replica run again, on new disks. Data that\n"
	"only the lost replicas had is gone then, even if they come back. Exit code 1 if --accept-loss is\n"
	"needed, 2 if it was refused. With two sites the same holds for a file that was written in one site\n"
	"alone, if that site is lost; the other site can then go on alone, by policy or after a drain.\n";

const struct command command_file_recover = {
	.words = "file recover",
	.effect = COMMAND_CHANGES,
	.changes_with = &option_accept_loss,
	.operands = "PATH",
	.summary = "what is left of a file that lost its replicas; --accept-loss recovers that",
	.help = file_recover_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_accept_loss),
	.results = RESULT(recover_result),
	.run = ctl_file_recover,
};
