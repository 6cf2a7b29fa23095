/* file recover: what is left of a file that lost two of its three replicas, and the word that this is
 * accepted. */
#include "cli/commands/durability.h"

#include "cli/mount/path.h"
#include "common/base/mem.h"

#include <stdio.h>
#include <string.h>

#define ASK_EVERY (250 * NSEC_MSEC)
#define ASKS_MAX 20

static void say_replicas(const json_t *file)
{
	json_t *r, *id;
	size_t i, k;

	json_array_foreach(json_object_get(file, "replicas"), i, r) {
		printf("- the replica in %s, core server", ctl_text(r, "site"));
		json_array_foreach(json_object_get(r, "servers"), k, id)
			printf("%s %" JSON_INTEGER_FORMAT, k > 0 ? "," : "", json_integer_value(id));
		printf(": %s\n", ctl_text(r, "state"));
	}
}

/* Prints which data may be missing. */
static void say_missing(const json_t *file)
{
	uint64_t bytes = ctl_number(file, "block_bytes"), size = ctl_number(file, "size");
	json_t *r;
	size_t i;

	json_array_foreach(json_object_get(file, "older"), i, r) {
		uint64_t from = ctl_number(r, "first") * bytes, last = ctl_number(r, "last");

		if (from < size)
			printf("- from byte %" PRIu64 " to %" PRIu64 " it is older than the last write\n",
			       from, last >= size / bytes ? size : (last + 1) * bytes);
	}
	if (json_is_true(json_object_get(file, "unclean")))
		printf("- its writer's session ended: what it wrote and synced since it last gave the file "
		       "back may be missing, where only the lost replicas had it\n");
}

static unsigned whole_replicas(const json_t *file)
{
	unsigned whole = 0;
	json_t *r;
	size_t i;

	json_array_foreach(json_object_get(file, "replicas"), i, r) whole +=
		strcmp(ctl_text(r, "state"), "whole") == 0;
	return whole;
}

/* The first byte of a page that has no good copy among so many replicas; UINT64_MAX: there is none. */
static uint64_t first_lost(const json_t *file, const json_t *bad, unsigned replicas)
{
	uint64_t first = UINT64_MAX;
	json_t *page, *other;
	size_t i, k;

	json_array_foreach(bad, i, page)
	{
		const uint64_t block = ctl_number(page, "block"), no = ctl_number(page, "page");
		unsigned copies = 0;

		if (ctl_number(page, "ino") != ctl_number(file, "ino") || block >= BLOCK_LOG)
			continue;
		json_array_foreach(bad, k, other) copies +=
			ctl_number(other, "ino") == ctl_number(file, "ino") &&
			ctl_number(other, "block") == block && ctl_number(other, "page") == no;
		if (copies >= replicas)
			first = MIN(first, block * ctl_number(file, "block_bytes") + no * PAGE_BYTES);
	}
	return first;
}

/* The leader's answer is about whole disks. Core servers know the bad pages. */
static void add_lost_pages(struct ctl *c, json_t *file)
{
	const unsigned whole = whole_replicas(file);
	struct cluster_status *status = whole > 0 ? ctl_get_status(c) : NULL;
	uint64_t first = UINT64_MAX;

	if (status) {
		ctl_add_bad_pages(c, status, ctl_number(file, "ino"));
		first = first_lost(file,
		json_object_get(arena_take_json(ctl_arena(), TO_JSON(cluster_status, status)), "bad_pages"),
		whole);
	}
	if (first == UINT64_MAX)
		return;
	json_object_set_new(file, "lost_page_at", json_integer((json_int_t)first));
	if (*ctl_text(file, "refused"))
		json_object_set_new(file, "refused",
		                    json_string("no recovery brings a lost page back: replace the file from a "
		                                "backup, or overwrite all 4096 bytes of each such page"));
}

static const json_t *waiting_log(const json_t *file)
{
	const json_t *log = json_object_get(json_object_get(file, "group"), "log");

	return intent_state_of(log) == INTENT_WAITS ? log : NULL;
}

/* Where more than the log is missing, a takeover does not help. */
static void say_log(const json_t *file)
{
	char *state = durability_log_state(waiting_log(file));
	char *choices = durability_choices(json_object_get(file, "group"), waiting_log(file));

	printf("- %s\n", state);
	if (*ctl_text(file, "refused"))
		printf("- %s\n", choices);
	mem_free(choices);
	mem_free(state);
}

/* False if the replicas that are whole and in reach may lack synced data. Only regular files have any. */
static bool is_complete(const json_t *file)
{
	const unsigned whole = whole_replicas(file);

	if (json_object_get(file, "lost_page_at") || waiting_log(file))
		return false;
	if (whole == 1)
		return !json_is_true(json_object_get(file, "unclean")) &&
		       json_array_size(json_object_get(file, "older")) == 0;
	return whole > 1 || !json_object_get(file, "replicas");
}

static enum ctl_exit verdict(const json_t *file, bool accept)
{
	if (*ctl_text(file, "refused"))
		return accept ? CTL_FAILED : is_complete(file) ? CTL_OK : CTL_DEGRADED;
	return accept ? CTL_OK : CTL_DEGRADED;
}

static void say_dependents(const json_t *file)
{
	const json_t *all = json_object_get(file, "dependents"), *paths = json_object_get(all, "paths");
	json_t *path;
	size_t i;

	if (all && !*ctl_text(file, "refused"))
		printf("- snapshots and clones that read from it: %" PRIu64 ". With the loss, those that may "
		       "lack data become damaged, and each then needs its own --accept-loss\n",
		       ctl_number(all, "total"));
	json_array_foreach(paths, i, path)
		printf("- %s reads from it, and is damaged\n", json_string_value(path));
	if (ctl_number(all, "damaged") > i)
		printf("- so are %" PRIu64 " more\n", ctl_number(all, "damaged") - i);
}

/* The leader answers before its entry has marked them. */
static void add_damaged_dependents(struct ctl *c, json_t *args, json_t *file)
{
	bool marked = !json_object_get(file, "dependents") || *ctl_text(file, "refused");

	json_object_set_new(args, "accept_loss", json_false());
	for (unsigned asks = 0; !marked && asks < ASKS_MAX; asks++) {
		json_t *now = NULL;

		ask_pause(c->ask, ASK_EVERY);
		marked = ctl_ask_leader(c, "recover", args, &now) < 0 ||
		         json_object_get(now, "accepted_in_epoch");
		if (json_object_get(now, "dependents"))
			json_object_set(file, "dependents", json_object_get(now, "dependents"));
		json_decref(now);
	}
}

static void say(const json_t *file, bool accept)
{
	const char *refused = ctl_text(file, "refused");

	printf("%s, inode %" PRIu64 ":\n", ctl_text(file, "path"), ctl_number(file, "ino"));
	say_replicas(file);
	say_dependents(file);
	if (waiting_log(file))
		say_log(file);
	if (json_object_get(file, "lost_page_at"))
		printf("- it has pages that are bad on every replica in reach, the first at byte %" PRIu64 "\n",
		       ctl_number(file, "lost_page_at"));
	if (*refused) {
		printf("- %s\n", refused);
		return;
	}
	if (json_is_true(json_object_get(file, "damaged")) &&
	    json_is_true(json_object_get(file, "has_origin"))) {
		printf("- data of it or of its origin was lost: %s, with older data, zeros or EIO\n",
		       accept ? "it can be read again" : "with --accept-loss it can be read again");
		return;
	}
	if (json_is_true(json_object_get(file, "damaged"))) {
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

static enum ctl_exit ctl_file_recover(struct ctl *c, const char *given)
{
	const bool accept = ctl_has(c, &option_accept_loss);
	char *path = ctl_datastore_path(given);
	json_t *args = ctl_path_args(path), *file = NULL;
	enum ctl_exit code = CTL_FAILED;
	int rc;

	json_object_set_new(args, "accept_loss", json_boolean(accept));
	rc = ctl_ask_leader(c, "recover", args, &file);
	if (rc == -EREMOTEIO)
		fail("%s: %s", ctl_shown(given), ctl_text(file, "error"));
	if (rc == 0 && accept)
		add_damaged_dependents(c, args, file);
	if (rc == 0)
		add_lost_pages(c, file);
	if (rc == 0 && !c->json)
		say(file, accept);
	if (rc == 0 && (!c->json || ctl_print_json(file) == CTL_OK))
		code = verdict(file, accept);
	json_decref(args);
	json_decref(file);
	mem_free(path);
	return code;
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
	.operands = "PATH",
	.summary = "what is left of a file that lost its replicas; --accept-loss recovers that",
	.help = file_recover_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_accept_loss),
	.run = ctl_file_recover,
};
