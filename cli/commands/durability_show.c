/* durability show: the groups as the leader knows them, and what their writers say. */
#include "cli/commands/durability.h"

#include <stdio.h>

bool durability_groups(struct ctl *c, const char *given, struct durability_group_list *out)
{
	struct groups_request request = {.path = given ? file_path_argument(given) : NULL, .has.path = given};
	const char *about = given ? ctl_shown(given) : "durability";
	struct groups_reply part;

	*out = (struct durability_group_list){0};
	do {
		if (!CALL_LEADER_ABOUT(c, about, durability_show, &request, &part))
			return false;
		FOR_EACH_IN(group, &part.groups)
			LIST_APPEND(ctl_arena(), out, group);
		request.after = part.next;
	} while (part.next);
	return true;
}

struct durability_group *durability_find(const struct durability_group_list *groups, uint64_t ino)
{
	FOR_EACH_IN(group, groups)
		if (group->setting.ino == ino)
			return group;
	return NULL;
}

/* --- the writers --- */

static void take_file(struct durability_group *group, server_id_t server, const struct local_file *told)
{
	const struct writer_report writer = {.id = server, .behind_ms = told->behind_ms,
	                                     .obstacle = FIELD_TEXT_OF(local_file, told, obstacle),
	                                     .has = {.behind_ms = true, .obstacle = true}};
	struct arena *a = ctl_arena();

	FIELD_SET(group, writers_behind_ms, MAX(group->writers_behind_ms, told->behind_ms));
	FOR_EACH_IN(file, &group->files) {
		if (file->ino != told->ino)
			continue;
		if (file->writer.id == server)
			file->writer = writer;
		return;
	}
	if (!told->confirms && group->setting.durability == DURABILITY_LOCAL)
		LIST_NEW(a, &group->unlogged, .ino = told->ino, .writer = writer,
		         .path = *told->path ? told->path : arena_printf(a, "inode %" PRIu64, told->ino));
}

static void take_answer(struct ctl *c UNUSED, const struct status_server *server, struct local_files *answer,
                        void *ctx)
{
	const struct durability_group_list *groups = ctx;

	FOR_EACH_IN(group, groups)
		FOR_EACH_IN(file, &group->files)
			if (file->writer.id == server->id && !answer)
				group->unheard = server->id;
	if (!answer)
		return;
	FOR_EACH_IN(told, &answer->files) {
		struct durability_group *group = durability_find(groups, told->group);

		if (group)
			take_file(group, server->id, told);
	}
}

/* The leader has the lag only as of a heartbeat, and for one group of each server. */
static bool ask_writers(struct ctl *c, struct durability_group_list *groups)
{
	struct cluster_status *status = ctl_get_status(c);
	struct server_list running = {0};

	if (!status)
		return false;
	FOR_EACH_IN(s, &status->servers)
		if (server_runs(s))
			LIST_APPEND(ctl_arena(), &running, s);
	CALL_ALL(c, &running, SERVER_ACCESS, local_files, NULL, take_answer, groups);
	FOR_EACH_IN(group, groups) {
		group->has.unlogged = true;
		if (group->has.writers_behind_ms && !group->unheard)
			group->behind_ms = group->writers_behind_ms;
	}
	return true;
}

/* --- the command --- */

static enum ctl_exit run(struct ctl *c, const char *given)
{
	struct groups_reply all = {0};

	if (!durability_groups(c, given, &all.groups) || (all.groups.n > 0 && !ask_writers(c, &all.groups)))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(groups_reply, &all);
	if (all.groups.n == 0 && given)
		printf("%s has the default durability\n", ctl_shown(given));
	else if (all.groups.n == 0)
		puts("no file or directory has local durability");
	for (size_t i = 0; i < all.groups.n; i++) {
		printf("%s", i ? "\n" : "");
		durability_print_group(all.groups.at[i]);
	}
	return CTL_OK;
}

static const char help[] =
	"usage: distcloud durability show [PATH]\n\n"
	"Shows the group that PATH is in, the groups below it, or all: the setting, on how many disks a\n"
	"commit is confirmed, how far the other sites are behind, why flushes still wait for another site,\n"
	"which files wait for their home, and the last takeover. PATH as in file show.\n";

const struct command command_durability_show = {
	.words = "durability show",
	.effect = COMMAND_READS,
	.operands = "[PATH]",
	.summary = "what holds now, and how far the other sites are behind",
	.help = help,
	.arguments_max = 1,
	.results = RESULT(groups_reply),
	.run = run,
};
