/* One row of `distcloud image list`, from the catalog alone. */
#include "common/server/admin.h"
#include "common/wire/snapshot.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/inventory.h"
#include "hint-server/catalog/path.h"
#include "hint-server/catalog/schedules.h"
#include "hint-server/catalog/trash.h"

#define ENTRIES_LOOKED_AT 10000u /* for the path of another file; some milliseconds */
#define USERS_LOOKED_AT 4

/* --- relatives --- */

/* Of a file that is deleted, but open or in the trash, it is the former one. NULL: it was not found. */
static const char *path_of(struct hint *h, struct arena *a, uint64_t ino, unsigned *entries)
{
	char path[TREE_PATH_BYTES];

	return catalog_deleted_path(h->catalog, ino, path, sizeof(path), entries) == 0 ? arena_text(a, path)
	                                                                               : NULL;
}

static struct image_origin origin_of(struct hint *h, struct arena *a, uint64_t ino)
{
	unsigned entries = ENTRIES_LOOKED_AT;
	struct catalog_inode i;
	const bool deleted = !catalog_inode(h->catalog, ino, &i) || i.fields.nlink == 0;

	return (struct image_origin){.ino = ino, .deleted = deleted, .path = path_of(h, a, ino, &entries)};
}

/* A deleted origin has no name, so one of its snapshots or clones has to say what it was. */
static const char *needed_by(struct hint *h, struct arena *a, uint64_t ino)
{
	unsigned entries = ENTRIES_LOOKED_AT;
	const char *path = NULL;
	uint64_t user = 0;

	for (unsigned n = 0; !path && n < USERS_LOOKED_AT && catalog_user_next(h->catalog, ino, user, &user);
	     n++)
		path = path_of(h, a, user, &entries);
	return path;
}

/* --- how it is protected --- */

static void add_durability(struct hint *h, struct arena *a, struct image_row *row,
                           const struct catalog_inode *i)
{
	const uint16_t *site = health_file_sites(h, i, (uint16_t[SLOTS]){0});
	struct catalog_group g;
	struct catalog_log log;
	const bool local = catalog_group_of(h->catalog, i->fields.ino, &g) && g.lag_ms;

	row->durability = local ? "local" : "default";
	if (local)
		row->group = (struct image_group){.ino = g.ino, .lag_ms = g.lag_ms, .takeover_s = g.takeover_s};
	row->has.log = catalog_log(h->catalog, i->fields.ino, &log) && log.home;
	if (row->has.log)
		row->log = (struct image_log){.home = hint_site_name(h, log.site),
		                              .waits = takeovers_find(h, &log).state >= LOG_HOME_SILENT};
	for (unsigned k = 0; k < SLOTS && site[k]; k++)
		LIST_APPEND(a, &row->sites, hint_site_name(h, site[k]));
	row->home = hint_site_name(h, site[0]);
	row->alone = file_quorum_report(h, a, i).alone;
}

struct schedule_sink {
	struct arena *arena;
	struct image_schedule_list *list;
	uint64_t now_s;
};

static void add_schedule(void *ctx, const struct schedule *s)
{
	const struct schedule_sink *to = ctx;

	LIST_NEW(to->arena, to->list, .every = schedule_period_word(s->period), .keep = s->keep,
	         .state = schedule_state_word(schedule_state_at(s, to->now_s)));
}

/* --- who uses it --- */

static struct image_user user_of(struct hint *h, struct arena *a, const struct catalog_server *s)
{
	char *machine = arena_alloc(a, HOST_BYTES);

	hint_host_of(h, s->id, s->addr, machine);
	return (struct image_user){.server = s->id,
	                           .machine = machine,
	                           .site = hint_site_name(h, s->site),
	                           .up = state_is_heard(hint_server_state(h, s))};
}

/* A guest's host has no lease between a snapshot and the next write, so locks count as well. Those of an ended
 * session outlast the file's recovery. Shared ones even outlast a new start, so they count only until then. */
static const char *held_by(struct hint *h, const struct catalog_inode *i, const struct catalog_server *writer)
{
	const uint64_t ino = i->fields.ino;
	uint64_t locked;

	if (writer->session &&
	    (i->holder == writer->session ||
	     (catalog_locked_next(h->catalog, writer->session, ino - 1, &locked) && locked == ino)))
		return state_is_heard(hint_server_state(h, writer)) ? "yes" : "silent";
	if (i->unclean && i->lost_by && catalog_server_of(h->catalog, i->lost_by) == writer->id)
		return "lost";
	return !writer->session && catalog_left_locks(h->catalog, ino, writer->ended[0]) ? "lost" : "no";
}

void image_describe(struct hint *h, struct arena *a, const struct catalog_inode *i,
                    const struct image_name *name, struct image_row *row)
{
	struct schedule_sink schedules = {a, &row->schedules, h->env->wall(h->env) / (uint64_t)NSEC_SEC};
	struct catalog_history history = {0};
	unsigned entries = ENTRIES_LOOKED_AT;
	struct catalog_server s;

	(void)catalog_history(h->catalog, i->fields.ino, &history);
	if (name) {
		row->path = arena_text(a, name->path);
		catalog_schedules_of(h->catalog, name->dir, name->file, add_schedule, &schedules);
	} else {
		row->former_path = path_of(h, a, i->fields.ino, &entries);
		row->needed_by = needed_by(h, a, i->fields.ino);
	}
	row->ino = i->fields.ino;
	row->state = name ? IMAGE_NAMED : i->kept ? IMAGE_IN_TRASH : history.kept ? IMAGE_DELETED : IMAGE_OPEN;
	row->size = i->fields.size;
	row->own_bytes = i->fields.pages * PAGE_BYTES;
	row->snapshots = history.snapshots;
	row->snapshot_bytes = i->retained * PAGE_BYTES;
	row->may_be_old = i->holder || i->unclean;
	row->damaged = i->damaged;
	if (history.origin)
		row->origin = origin_of(h, a, history.origin);
	add_durability(h, a, row, i);
	if (history.wrote_by && catalog_server(h->catalog, history.wrote_by, &s))
		FIELD_SET(row, writer, user_of(h, a, &s));
	row->held = row->has.writer ? held_by(h, i, &s) : "no";
	if (i->holder && catalog_server(h->catalog, catalog_server_of(h->catalog, i->holder), &s))
		row->holder = user_of(h, a, &s);
}
