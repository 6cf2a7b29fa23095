/* durability show: the groups as the leader knows them, and what their writers say. */
#include "cli/commands/durability.h"

#include "cli/mount/path.h"
#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdio.h>

json_t *durability_ask(struct ctl *c, const char *verb, const char *given, json_t *args)
{
	char *path = given ? ctl_datastore_path(given) : NULL;
	json_t *reply = NULL;
	int rc;

	if (path)
		admin_put_path(args, path);
	rc = ctl_ask_leader(c, verb, args, &reply);
	if (rc == -EREMOTEIO)
		fail("%s: %s", given ? ctl_shown(given) : "durability", ctl_text(reply, "error"));
	mem_free(path);
	if (rc == 0)
		return reply;
	json_decref(reply);
	return NULL;
}

json_t *durability_groups(struct ctl *c, const char *given)
{
	json_t *all = json_array(), *args = json_object(), *part;
	bool more = true;

	while (more && (part = durability_ask(c, "durability-show", given, args))) {
		json_array_extend(all, json_object_get(part, "groups"));
		more = ctl_number(part, "next") != 0;
		admin_put(args, "after", ctl_number(part, "next"));
		json_decref(part);
	}
	json_decref(args);
	if (!more)
		return all;
	json_decref(all);
	return NULL;
}

/* --- the writers --- */

static json_t *with_ino(const json_t *list, uint64_t ino)
{
	json_t *o;
	size_t i;

	json_array_foreach(list, i, o)
		if (ctl_number(o, "ino") == ino)
			return o;
	return NULL;
}

static void note_writer(json_t *group, uint64_t server, bool answers)
{
	const json_t *file;
	size_t i;

	json_array_foreach(json_object_get(group, "files"), i, file)
		if (ctl_number(file, "writer") == server && !answers)
			admin_put(group, "unheard", server);
}

static void take_file(json_t *group, uint64_t server, const json_t *told)
{
	const json_t *logs = json_object_get(group, "files");
	json_t *file = with_ino(logs, ctl_number(told, "ino"));

	admin_put(group, "told_ms", MAX(ctl_number(group, "told_ms"), ctl_number(told, "behind_ms")));
	if (!file && !json_is_true(json_object_get(told, "confirms")) && ctl_is(group, "durability", "local")) {
		file = json_pack("{s:o, s:O, s:I}", "path",
		                 *ctl_text(told, "path")
		                         ? json_string(ctl_text(told, "path"))
		                         : json_sprintf("inode %" PRIu64, ctl_number(told, "ino")),
		                 "ino", json_object_get(told, "ino"), "writer", (json_int_t)server);
		json_array_append_new(json_object_get(group, "unlogged"), file);
	}
	if (!file || ctl_number(file, "writer") != server)
		return;
	admin_put(file, "behind_ms", ctl_number(told, "behind_ms"));
	admin_put_text(file, "obstacle", ctl_text(told, "obstacle"));
}

static void take_answer(struct ctl *c UNUSED, const struct status_server *server, json_t *answer, void *groups)
{
	json_t *group, *told;
	size_t i;

	json_array_foreach(groups, i, group)
		note_writer(group, server->id, answer != NULL);
	json_array_foreach(json_object_get(answer, "files"), i, told)
		if ((group = with_ino(groups, ctl_number(told, "group"))))
			take_file(group, server->id, told);
}

/* The leader has the lag only as of a heartbeat, and for one group of each server. */
static bool ask_writers(struct ctl *c, json_t *groups)
{
	struct cluster_status *status = ctl_get_status(c);
	struct server_list running = {0};
	json_t *o;
	size_t i;

	if (!status)
		return false;
	FOR_EACH_IN(s, &status->servers)
		if (server_runs(s))
			LIST_APPEND(ctl_arena(), &running, s);
	json_array_foreach(groups, i, o)
		json_object_set_new(o, "unlogged", json_array());
	ctl_ask_all(c, &running, SERVER_ACCESS, "local-files", NULL, take_answer, groups);
	json_array_foreach(groups, i, o) {
		if (json_object_get(o, "told_ms") && !json_object_get(o, "unheard"))
			admin_put(o, "behind_ms", ctl_number(o, "told_ms"));
		json_object_del(o, "told_ms");
	}
	return true;
}

/* --- the command --- */

static void print_groups(const json_t *groups, const char *given)
{
	const json_t *group;
	size_t i;

	if (json_array_size(groups) == 0 && given)
		printf("%s has the default durability\n", ctl_shown(given));
	else if (json_array_size(groups) == 0)
		puts("no file or directory has local durability");
	json_array_foreach(groups, i, group) {
		printf("%s", i ? "\n" : "");
		durability_print_group(group);
	}
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	json_t *groups = durability_groups(c, given), *o;
	enum ctl_exit code = CTL_OK;

	if (!groups)
		return CTL_FAILED;
	o = json_pack("{s:o}", "groups", groups);
	if (json_array_size(groups) > 0 && !ask_writers(c, groups))
		code = CTL_FAILED;
	else if (c->json)
		code = ctl_print_json(o);
	else
		print_groups(groups, given);
	json_decref(o);
	return code;
}

static const char help[] =
	"usage: distcloud durability show [PATH]\n\n"
	"Shows the group that PATH is in, the groups below it, or all: the setting, on how many disks a\n"
	"commit is confirmed, how far the other sites are behind, why flushes still wait for another site,\n"
	"which files wait for their home, and the last takeover. PATH as in file show.\n";

const struct command command_durability_show = {
	.words = "durability show",
	.operands = "[PATH]",
	.summary = "what holds now, and how far the other sites are behind",
	.help = help,
	.arguments_max = 1,
	.run = run,
};
