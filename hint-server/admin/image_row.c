/* One row of `distcloud image list`, from the catalog alone. distcloud-json(7) lists the keys. */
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

/* Of a file that is deleted, but open or in the trash, it is the former one. */
static bool put_path(struct hint *h, json_t *o, const char *key, uint64_t ino, unsigned *entries)
{
	char path[TREE_PATH_BYTES];

	return catalog_deleted_path(h->catalog, ino, path, sizeof(path), entries) == 0 &&
	       json_object_set_new(o, key, admin_path(path)) == 0;
}

static json_t *origin_json(struct hint *h, uint64_t ino)
{
	unsigned entries = ENTRIES_LOOKED_AT;
	json_t *o = json_object();
	struct catalog_inode i;

	admin_put(o, "ino", ino);
	admin_put_bool(o, "deleted", !catalog_inode(h->catalog, ino, &i) || i.fields.nlink == 0);
	(void)put_path(h, o, "path", ino, &entries);
	return o;
}

/* A deleted origin has no name, so one of its snapshots or clones has to say what it was. */
static void add_needed_by(struct hint *h, json_t *row, uint64_t ino)
{
	unsigned entries = ENTRIES_LOOKED_AT;
	uint64_t user = 0;

	for (unsigned n = 0; n < USERS_LOOKED_AT && catalog_user_next(h->catalog, ino, user, &user); n++)
		if (put_path(h, row, "needed_by", user, &entries))
			return;
}

static void add_former_path(struct hint *h, json_t *row, uint64_t ino)
{
	unsigned entries = ENTRIES_LOOKED_AT;

	(void)put_path(h, row, "former_path", ino, &entries);
}

/* --- how it is protected --- */

static void add_durability(struct hint *h, json_t *row, const struct catalog_inode *i)
{
	const uint16_t site[REPLICAS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	json_t *sites = json_array();
	struct catalog_group g;
	struct catalog_log log;
	const bool local = catalog_group_of(h->catalog, i->fields.ino, &g) && g.lag_ms;

	admin_put_text(row, "durability", local ? "local" : "default");
	if (local)
		(void)json_object_set_new(row, "group",
		                          json_pack("{s:I, s:I, s:I}", "ino", (json_int_t)g.ino, "lag_ms",
		                                    (json_int_t)g.lag_ms, "takeover_s",
		                                    (json_int_t)g.takeover_s));
	if (catalog_log(h->catalog, i->fields.ino, &log) && log.home)
		(void)json_object_set_new(row, "log",
		                          json_pack("{s:o, s:b}", "home",
		                                    admin_text(hint_site_name(h, log.site)), "waits",
		                                    takeovers_find(h, &log).state >= LOG_HOME_SILENT));
	for (unsigned k = 0; k < REPLICAS && site[k]; k++)
		(void)json_array_append_new(sites, admin_text(hint_site_name(h, site[k])));
	admin_put_text(row, "home", hint_site_name(h, site[0]));
	(void)json_object_set_new(row, "sites", sites);
	LOCAL_ARENA(a);
	const struct quorum_report quorums = file_quorum_report(h, &a, i);

	(void)json_object_update_new(row, TO_JSON(quorum_report, &quorums));
	(void)json_object_del(row, "quorums");
}

struct schedule_list {
	json_t *list;
	uint64_t now_s;
};

static void add_schedule(void *ctx, const struct schedule *s)
{
	const struct schedule_list *to = ctx;
	json_t *o = json_object();

	admin_put_text(o, "every", schedule_period_word(s->period));
	admin_put(o, "keep", s->keep);
	admin_put_text(o, "state", schedule_state_word(schedule_state_at(s, to->now_s)));
	(void)json_array_append_new(to->list, o);
}

/* --- who uses it --- */

static json_t *server_json(struct hint *h, const struct catalog_server *s)
{
	json_t *o = json_object();
	char machine[HOST_BYTES];

	hint_host_of(h, s->id, s->addr, machine);
	admin_put(o, "server", s->id);
	admin_put_text(o, "machine", machine);
	admin_put_text(o, "site", hint_site_name(h, s->site));
	admin_put_bool(o, "up", state_is_heard(hint_server_state(h, s)));
	return o;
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

static void add_users(struct hint *h, json_t *row, const struct catalog_inode *i, server_id_t wrote_by)
{
	struct catalog_server s;
	const bool written = wrote_by && catalog_server(h->catalog, wrote_by, &s);

	admin_put_text(row, "held", written ? held_by(h, i, &s) : "no");
	if (written)
		(void)json_object_set_new(row, "writer", server_json(h, &s));
	if (i->holder && catalog_server(h->catalog, catalog_server_of(h->catalog, i->holder), &s))
		(void)json_object_set_new(row, "holder", server_json(h, &s));
}

json_t *image_row(struct hint *h, const struct catalog_inode *i, const struct image_name *name)
{
	json_t *row = json_object();
	struct schedule_list schedules = {json_array(), h->env->wall(h->env) / (uint64_t)NSEC_SEC};
	struct catalog_history history = {0};

	(void)catalog_history(h->catalog, i->fields.ino, &history);
	if (name) {
		(void)json_object_set_new(row, "path", admin_path(name->path));
		catalog_schedules_of(h->catalog, name->dir, name->file, add_schedule, &schedules);
	} else {
		add_former_path(h, row, i->fields.ino);
		add_needed_by(h, row, i->fields.ino);
	}
	admin_put(row, "ino", i->fields.ino);
	admin_put_text(row, "state", name ? "named" : i->kept ? "trash" : history.kept ? "deleted" : "open");
	admin_put(row, "size", i->fields.size);
	admin_put(row, "own_bytes", i->fields.pages * PAGE_BYTES);
	admin_put(row, "snapshots", history.snapshots);
	admin_put(row, "snapshot_bytes", i->retained * PAGE_BYTES);
	admin_put_bool(row, "may_be_old", i->holder || i->unclean);
	admin_put_bool(row, "damaged", i->damaged);
	if (history.origin)
		(void)json_object_set_new(row, "origin", origin_json(h, history.origin));
	(void)json_object_set_new(row, "schedules", schedules.list);
	add_durability(h, row, i);
	add_users(h, row, i, history.wrote_by);
	return row;
}
