/* The verbs that change local durability: the setting, and a takeover. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

#include <sys/stat.h>

#define LAG_MS_DEFAULT 1000
#define WRITTEN_NAMED_MAX 16

static uint64_t number(const json_t *args, const char *key, uint64_t otherwise)
{
	const json_t *n = json_object_get(args, key);

	return n ? (uint64_t)json_integer_value(n) : otherwise;
}

/* --- where the promise cannot be kept: each returns NULL, or a sentence for mem_free() --- */

static char *wrong_shape(struct hint *h, uint64_t ino)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_safety n = map_safety_in(map, map_project_sites(map, file_project(ino)));

	if (n.sites >= 2)
		return NULL;
	return mem_printf("%s, so no other site could take over. It would gain nothing either: fsync waits for "
	                  "no other site as it is",
	                  map_safety(map).sites >= 2 ? "its project stores data in one site only"
	                  : n.copies <= 1            ? "files have only one copy"
	                                             : "only one site has core servers");
}

/* A file is in one group, and the order of writes holds only within that. */
static char *overlaps(struct hint *h, uint64_t ino)
{
	char path[HEALTH_PATH_BYTES];
	struct catalog_group g = {0};
	struct catalog_deleted d;

	if (catalog_group_of(h->catalog, ino, &g) && g.ino == ino)
		return NULL;
	if (g.ino)
		return mem_printf("it lies in the group %s, whose setting holds for all its files: "
		                  "change that one", health_path(h, g.ino, path));
	while (catalog_group_next(h->catalog, g.ino, &g))
		if (local_in_force(h, &g) && file_project(g.ino) == file_project(ino) &&
		    local_lies_in(h, g.ino, ino))
			return mem_printf("%s below it has a setting of its own, and groups do not nest: "
			                  "%s first", health_path(h, g.ino, path),
			                  catalog_deleted(h->catalog, g.ino, &d) ? "run distcloud trash purge"
			                                                         : "set that to default");
	return NULL;
}

static char *refusal(struct hint *h, const struct catalog_inode *i, uint64_t lag_ms, uint64_t takeover_s)
{
	char *why;

	if (!S_ISREG(i->fields.mode) && !S_ISDIR(i->fields.mode))
		return mem_printf(
			"it is no regular file or directory; if it is a symbolic link, name its target");
	if (lag_ms > GROUP_LAG_MS_MAX || takeover_s > UINT32_MAX)
		return mem_printf("the lag or the time of the takeover is too long");
	why = lag_ms ? wrong_shape(h, i->fields.ino) : NULL;
	return why ? why : overlaps(h, i->fields.ino);
}

/* --- what is at stake --- */

static bool has_access_server(struct hint *h, uint16_t site, uint64_t ino)
{
	struct catalog_server s = {0};

	while (catalog_server_next(h->catalog, s.id, &s))
		if (s.kind == SERVER_ACCESS && s.site == site && project_sees(sess_project(h, s.session), ino))
			return true;
	return false;
}

/* "one_machine": the sites that may store it, on only one. "no_replica": those that may not, but write. */
static void add_shape(struct hint *h, json_t *o, uint64_t ino)
{
	const struct map *map = catalog_map(h->catalog);
	json_t *one = json_array(), *none = json_array();
	const struct map_server *machine[REPLICAS];

	for (const struct map_site *s = map->site; s < map->site + map->sites; s++) {
		const unsigned n =
			map_allows_site(map, ino, s->id) ? map_site_machines(map, s->id, machine) : 0;

		if (n == 1 || (n == 0 && has_access_server(h, s->id, ino)))
			(void)json_array_append_new(n ? one : none, admin_text(s->name));
	}
	(void)json_object_set_new(o, "one_machine", one);
	(void)json_object_set_new(o, "no_replica", none);
	admin_put(o, "data_sites", map_safety_in(map, map_project_sites(map, file_project(ino))).sites);
	admin_put_bool(o, "goes_on", catalog_policy(h->catalog).go_on && sites_with_cores(map) == 2);
}

static json_t *written_json(struct hint *h, const struct catalog_inode *i, server_id_t writer)
{
	const uint16_t site[REPLICAS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	char path[HEALTH_PATH_BYTES];
	struct catalog_server s = {0};

	(void)catalog_server(h->catalog, writer, &s);
	return json_pack("{s:o, s:I, s:I, s:o, s:b}", "path", admin_path(health_path(h, i->fields.ino, path)),
	                 "ino", (json_int_t)i->fields.ino, "writer", (json_int_t)writer, "site",
	                 admin_text(hint_site_name(h, s.site)), "has_replica",
	                 s.site && slots_in_site(site, s.site));
}

/* "written": some of its files that are held now. */
static void add_written(struct hint *h, json_t *o, uint64_t top)
{
	json_t *list = json_array();
	struct catalog_session s = {0};
	struct catalog_inode i;
	unsigned n = 0;

	while (catalog_session_next(h->catalog, s.id, &s))
		for (uint64_t ino = 0; json_array_size(list) < WRITTEN_NAMED_MAX && n++ < FILES_COUNTED_MAX &&
		                       catalog_lease_next(h->catalog, s.id, ino, &ino);)
			if (file_project(ino) == file_project(top) && local_lies_in(h, ino, top) &&
			    catalog_inode(h->catalog, ino, &i) && S_ISREG(i.fields.mode))
				(void)json_array_append_new(list, written_json(h, &i, s.server));
	(void)json_object_set_new(o, "written", list);
}

/* --- the verbs --- */

json_t *durability_run_set(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	struct msg op = {.type = MSG_TYPE_op_durability, .op_durability.slot = 0xffff};
	const bool local = json_is_true(json_object_get(args, "local"));
	struct catalog_group now = {0};
	uint64_t lag_ms, takeover_s;
	struct catalog_inode i;
	bool changed;
	json_t *o;
	char *why;

	if ((o = admin_find_path(h, args, &i, status)))
		return o;
	(void)catalog_group(h->catalog, i.fields.ino, &now);
	lag_ms = local ? MAX(number(args, "lag_ms", now.lag_ms ? now.lag_ms : LAG_MS_DEFAULT), 1u) : 0;
	takeover_s = local ? number(args, "takeover_s", now.takeover_s) : 0;
	if ((why = refusal(h, &i, lag_ms, takeover_s)))
		return admin_refuse_with(status, STATUS_INVALID, why);
	changed = lag_ms != now.lag_ms || takeover_s != now.takeover_s;
	o = json_pack("{s:I, s:s, s:I, s:I, s:b, s:b}", "ino", (json_int_t)i.fields.ino, "durability",
	              local ? "local" : "default", "lag_ms", (json_int_t)lag_ms, "takeover_s",
	              (json_int_t)takeover_s, "directory", S_ISDIR(i.fields.mode), "changed", changed);
	op.op_durability.ino = i.fields.ino;
	op.op_durability.lag_ms = (uint32_t)lag_ms;
	op.op_durability.takeover_s = (uint32_t)takeover_s;
	if (!json_is_true(json_object_get(args, "confirm"))) {
		add_shape(h, o, i.fields.ino);
		add_written(h, o, i.fields.ino);
	} else if (changed) {
		order_propose(h, &op);
	}
	return o;
}

json_t *durability_run_takeover(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const uint64_t group = number(args, "ino", 0);
	struct catalog_group g;
	struct msg op;
	int files;

	if (!hint_knows_sessions(h))
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	if (catalog_group(h->catalog, group, &g) && g.taken_index > number(args, "after", UINT64_MAX))
		return json_pack("{s:I}", "files", (json_int_t)g.taken_files);
	files = takeovers_prepare(h, group, 0, &op);
	if (files > 0)
		order_propose(h, &op);
	mem_free((void *)(uintptr_t)op.op_takeover.files.p);
	if (files == -EAGAIN)
		return json_pack("{s:b}", "again", true);
	if (files == 0)
		return admin_refuse(status, STATUS_NOT_FOUND, "none of its files waits for its home any more");
	return json_pack("{s:i}", "files", files);
}
