/* What the leader says of the groups with local durability, and of their files. */
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/path.h"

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

/* --- one group --- */

static const char *path_of(struct hint *h, struct arena *a, uint64_t ino, unsigned *entries)
{
	char path[HEALTH_PATH_BYTES];

	if (catalog_path_of(h->catalog, ino, path, sizeof(path), entries) != 0)
		return arena_printf(a, "inode %" PRIu64, ino);
	return arena_text(a, path);
}

static enum intent_state shown_state(enum log_state state)
{
	if (state == LOG_IN_USE)
		return INTENT_IN_USE;
	return state == LOG_RECOVERABLE ? INTENT_RECOVERABLE : INTENT_WAITS;
}

static struct logged_file describe_log(struct hint *h, struct arena *a, const struct catalog_log *log,
                                       unsigned *entries)
{
	static const enum intent_cause causes[] = {
		[LOG_HOME_SILENT] = INTENT_CAUSE_SILENT,
		[LOG_HOME_BLANK] = INTENT_CAUSE_NEW_DISK,
		[LOG_BAD_PAGE] = INTENT_CAUSE_BAD_PAGE,
	};
	const struct log_finding found = takeovers_find(h, log);
	const struct sess *writer = found.state == LOG_IN_USE ? local_writer(h, log) : NULL;
	struct logged_file o = {.path = path_of(h, a, log->ino, entries), .ino = log->ino,
	                        .home = arena_text(a, hint_site_name(h, log->site)),
	                        .state = log->home ? shown_state(found.state) : INTENT_TAKEN_OVER,
	                        .writer.id = writer ? writer->server : 0, .cause = causes[found.state]};

	for (unsigned k = 0; k < SLOTS && found.server[k]; k++)
		numbers_append(a, &o.servers, found.server[k]);
	if (found.state == LOG_HOME_SILENT)
		FIELD_SET(&o, silent_ms, (uint64_t)(found.silent / NSEC_MSEC));
	return o;
}

static struct group_setting setting_of(struct hint *h, struct arena *a, const struct catalog_group *g,
                                       unsigned *entries)
{
	struct group_setting o = {.path = path_of(h, a, g->ino, entries), .ino = g->ino,
	                          .durability = g->lag_ms ? DURABILITY_LOCAL : DURABILITY_DEFAULT,
	                          .lag_ms = g->lag_ms, .bound_ms = g->bound_ms, .takeover_s = g->takeover_s};

	if (g->taken_index)
		o.last_takeover = (struct last_takeover){
			.index = g->taken_index, .time_ms = g->taken_wall / NSEC_MSEC,
			.home = arena_text(a, hint_site_name(h, g->taken_site)), .files = g->taken_files,
			.bound_ms = g->taken_bound_ms, .timed = g->taken_timed};
	return o;
}

/* Files that wait come first, and are named even if others have used up the list. */
static void add_group(struct admin_call *call, struct groups_reply *out, const struct catalog_group *g,
                      unsigned *entries)
{
	struct hint *h = call->ctx;
	struct arena *a = call->arena;
	struct durability_group *o = LIST_NEW(a, &out->groups, .setting = setting_of(h, a, g, entries));
	struct logged_file_list others = {0};
	struct catalog_log log = {0};

	for (; catalog_log_next(h->catalog, g->ino, log.ino, &log); o->logs++) {
		const enum log_state state = takeovers_find(h, &log).state;
		const struct sess *writer = state == LOG_IN_USE ? local_writer(h, &log) : NULL;
		struct logged_file *file = NULL;

		if (writer && writer->stats.behind_group == g->ino)
			o->behind_ms = MAX(o->behind_ms, writer->stats.behind_ms);
		if (state >= LOG_HOME_SILENT && o->waiting++ < FILES_NAMED_MAX)
			file = LIST_NEW(a, &o->files, 0);
		else if (o->files.n + others.n < FILES_NAMED_MAX)
			file = LIST_NEW(a, &others, 0);
		if (file)
			*file = describe_log(h, a, &log, entries);
	}
	FOR_EACH_IN(file, &others)
		LIST_APPEND(a, &o->files, file);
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

struct file_group durability_of_file(struct hint *h, struct arena *a, uint64_t ino)
{
	unsigned entries = ENTRIES_LOOKED_AT;
	struct catalog_group g;
	struct catalog_log log;
	struct file_group o = {0};

	if (!catalog_settings(h->catalog) || (!group_of(h, ino, &g) && !catalog_group(h->catalog, ino, &g)))
		return o;
	o.setting = setting_of(h, a, &g, &entries);
	if (catalog_log(h->catalog, ino, &log))
		o.log = describe_log(h, a, &log, &entries);
	return o;
}

/* --- the list --- */

/* The directory of a group may be gone while a file that was in it still has its log. */
static void add_removed_groups(struct admin_call *call, uint64_t top, struct groups_reply *out,
                               unsigned *entries)
{
	struct hint *h = call->ctx;
	struct catalog_log log = {0}, first;
	struct catalog_group g;

	while (catalog_any_log_next(h->catalog, log.ino, &log)) {
		if (catalog_group(h->catalog, log.group, &g) || !project_sees(call->asker, log.group) ||
		    !catalog_log_next(h->catalog, log.group, 0, &first) || first.ino != log.ino ||
		    !local_lies_in(h, log.ino, top))
			continue;
		g = local_group(h, log.group);
		add_group(call, out, &g, entries);
	}
}

bool durability_run_show(struct admin_call *call, const struct groups_request *in, struct groups_reply *out)
{
	struct hint *h = call->ctx;
	struct catalog_group g = {.ino = in->after}, above;
	struct catalog_inode top = {.fields.ino = FILE_ROOT};
	unsigned entries = ENTRIES_LOOKED_AT;

	if (!hint_knows_sessions(h))
		return admin_reject(call, STATUS_NOT_LEADER, "this hint server does not lead");
	if (in->has.path && !admin_leader_lookup(call, in->path, &top))
		return false;
	if (!g.ino && group_of(h, top.fields.ino, &above) && above.ino != top.fields.ino)
		add_group(call, out, &above, &entries);
	while (catalog_group_next(h->catalog, g.ino, &g)) {
		if (project_sees(call->asker, g.ino) && local_lies_in(h, g.ino, top.fields.ino))
			add_group(call, out, &g, &entries);
		if (out->groups.n == GROUPS_PER_ANSWER) {
			out->next = g.ino;
			return true;
		}
	}
	add_removed_groups(call, top.fields.ino, out, &entries);
	return true;
}
