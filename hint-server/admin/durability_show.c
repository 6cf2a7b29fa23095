/* What the leader says of the groups with local durability, and of their files. distcloud(8) lists the keys. */
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/path.h"

#include <stdio.h>

#define GROUPS_PER_ANSWER 64
#define FILES_NAMED_MAX 32        /* of one group */
#define ENTRIES_LOOKED_AT 400000u /* for all paths of one answer */

bool local_lies_in(struct hint *h, uint64_t ino, uint64_t top)
{
	struct catalog_inode i;

	for (unsigned depth = 0; ino != top && top != FILE_ROOT; depth++) {
		if (depth == CATALOG_PATH_DEPTH_MAX || ino == FILE_ROOT || !catalog_inode(h->catalog, ino, &i))
			return false;
		ino = i.parent;
	}
	return true;
}

static json_t *servers_json(const struct log_finding *found)
{
	json_t *list = json_array();

	for (unsigned k = 0; k < REPLICAS && found->server[k]; k++)
		(void)json_array_append_new(list, json_integer(found->server[k]));
	return list;
}

/* --- one group --- */

static json_t *named(struct hint *h, uint64_t ino, unsigned *entries)
{
	char path[HEALTH_PATH_BYTES];

	if (catalog_path_of(h->catalog, ino, path, sizeof(path), entries) != 0)
		snprintf(path, sizeof(path), "inode %" PRIu64, ino);
	return json_pack("{s:o, s:I}", "path", admin_path(path), "ino", (json_int_t)ino);
}

static enum intent_state shown_state(enum log_state state)
{
	if (state == LOG_IN_USE)
		return INTENT_IN_USE;
	return state == LOG_RECOVERABLE ? INTENT_RECOVERABLE : INTENT_WAITS;
}

static json_t *log_json(struct hint *h, const struct catalog_log *log, unsigned *entries)
{
	static const enum intent_cause causes[] = {
		[LOG_HOME_SILENT] = INTENT_CAUSE_SILENT,
		[LOG_HOME_BLANK] = INTENT_CAUSE_NEW_DISK,
		[LOG_BAD_PAGE] = INTENT_CAUSE_BAD_PAGE,
	};
	const struct log_finding found = takeovers_find(h, log);
	const struct sess *writer = found.state == LOG_IN_USE ? local_writer(h, log) : NULL;
	json_t *o = named(h, log->ino, entries);

	admin_put_text(o, "home", hint_site_name(h, log->site));
	admin_put_text(o, "state", intent_state_name(log->home ? shown_state(found.state) : INTENT_TAKEN_OVER));
	(void)json_object_set_new(o, "servers", servers_json(&found));
	if (writer)
		admin_put(o, "writer", writer->server);
	if (found.state >= LOG_HOME_SILENT)
		admin_put_text(o, "cause", intent_cause_name(causes[found.state]));
	if (found.state == LOG_HOME_SILENT)
		admin_put(o, "silent_ms", (uint64_t)(found.silent / NSEC_MSEC));
	return o;
}

static json_t *takeover_json(struct hint *h, const struct catalog_group *g)
{
	json_t *o = json_object();

	admin_put(o, "index", g->taken_index);
	admin_put(o, "time_ms", g->taken_wall / NSEC_MSEC);
	admin_put_text(o, "home", hint_site_name(h, g->taken_site));
	admin_put(o, "files", g->taken_files);
	admin_put(o, "bound_ms", g->taken_bound_ms);
	admin_put_bool(o, "timed", g->taken_timed);
	return o;
}

static json_t *setting_json(struct hint *h, const struct catalog_group *g, unsigned *entries)
{
	json_t *o = named(h, g->ino, entries);

	admin_put_text(o, "durability", g->lag_ms ? "local" : "default");
	admin_put(o, "lag_ms", g->lag_ms);
	admin_put(o, "bound_ms", g->bound_ms);
	admin_put(o, "takeover_s", g->takeover_s);
	if (g->taken_index)
		(void)json_object_set_new(o, "last_takeover", takeover_json(h, g));
	return o;
}

/* Files that wait come first, and are named even if others have used up the list. */
static json_t *group_json(struct hint *h, const struct catalog_group *g, unsigned *entries)
{
	json_t *o = setting_json(h, g, entries), *files = json_array();
	unsigned logs = 0, waiting = 0, behind_ms = 0;
	struct catalog_log log = {0};

	for (; catalog_log_next(h->catalog, g->ino, log.ino, &log); logs++) {
		const enum log_state state = takeovers_find(h, &log).state;
		const struct sess *writer = state == LOG_IN_USE ? local_writer(h, &log) : NULL;

		if (writer && writer->stats.behind_group == g->ino)
			behind_ms = MAX(behind_ms, writer->stats.behind_ms);
		if (state >= LOG_HOME_SILENT && waiting++ < FILES_NAMED_MAX)
			(void)json_array_insert_new(files, waiting - 1, log_json(h, &log, entries));
		else if (json_array_size(files) < FILES_NAMED_MAX)
			(void)json_array_append_new(files, log_json(h, &log, entries));
	}
	admin_put(o, "logs", logs);
	admin_put(o, "waiting", waiting);
	admin_put(o, "behind_ms", behind_ms);
	(void)json_object_set_new(o, "files", files);
	return o;
}

/* A log stays in the group for which it was listed. False: the inode is in none. */
static bool group_of(struct hint *h, uint64_t ino, struct catalog_group *out)
{
	struct catalog_log log;

	if (!catalog_log(h->catalog, ino, &log))
		return catalog_group_of(h->catalog, ino, out);
	*out = local_group(h, log.group);
	return true;
}

void durability_add_file(struct hint *h, json_t *o, uint64_t ino)
{
	unsigned entries = ENTRIES_LOOKED_AT;
	struct catalog_group g;
	struct catalog_log log;
	json_t *group;

	if (!catalog_settings(h->catalog) || (!group_of(h, ino, &g) && !catalog_group(h->catalog, ino, &g)))
		return;
	group = setting_json(h, &g, &entries);
	if (catalog_log(h->catalog, ino, &log))
		(void)json_object_set_new(group, "log", log_json(h, &log, &entries));
	(void)json_object_set_new(o, "group", group);
}

/* --- the list --- */

/* The directory of a group may be gone while a file that was in it still has its log. */
static void add_removed_groups(struct hint *h, const json_t *args, uint64_t top, json_t *list,
                               unsigned *entries)
{
	struct catalog_log log = {0}, first;
	struct catalog_group g;

	while (catalog_any_log_next(h->catalog, log.ino, &log)) {
		if (catalog_group(h->catalog, log.group, &g) || !project_sees(admin_asker(args), log.group) ||
		    !catalog_log_next(h->catalog, log.group, 0, &first) || first.ino != log.ino ||
		    !local_lies_in(h, log.ino, top))
			continue;
		g = local_group(h, log.group);
		(void)json_array_append_new(list, group_json(h, &g, entries));
	}
}

json_t *durability_run_show(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	struct catalog_group g = {.ino = (uint64_t)json_integer_value(json_object_get(args, "after"))}, above;
	struct catalog_inode top = {.fields.ino = FILE_ROOT};
	unsigned entries = ENTRIES_LOOKED_AT;
	json_t *o, *list;

	if (!hint_knows_sessions(h))
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	if (json_object_get(args, "path") && (o = admin_find_path(h, args, &top, status)))
		return o;
	list = json_array();
	if (!g.ino && group_of(h, top.fields.ino, &above) && above.ino != top.fields.ino)
		(void)json_array_append_new(list, group_json(h, &above, &entries));
	while (catalog_group_next(h->catalog, g.ino, &g)) {
		if (project_sees(admin_asker(args), g.ino) && local_lies_in(h, g.ino, top.fields.ino))
			(void)json_array_append_new(list, group_json(h, &g, &entries));
		if (json_array_size(list) == GROUPS_PER_ANSWER)
			return json_pack("{s:o, s:I}", "groups", list, "next", (json_int_t)g.ino);
	}
	add_removed_groups(h, args, top.fields.ino, list, &entries);
	return json_pack("{s:o}", "groups", list);
}
