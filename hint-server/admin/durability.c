/* The verbs that change local durability: the setting, and a takeover. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

#include <sys/stat.h>

#define LAG_MS_DEFAULT 1000
#define WRITTEN_NAMED_MAX 16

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

static void add_shape(struct hint *h, struct arena *a, struct durability_stakes *o, uint64_t ino)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_server *machine[SITES_WANTED];

	for (const struct map_site *s = map->site; s < map->site + map->sites; s++) {
		const unsigned n =
			map_allows_site(map, ino, s->id) ? map_site_machines(map, s->id, machine) : 0;

		if (n == 1 || (n == 0 && has_access_server(h, s->id, ino)))
			LIST_APPEND(a, n ? &o->one_machine : &o->no_replica, arena_text(a, s->name));
	}
	o->data_sites = map_safety_in(map, map_project_sites(map, file_project(ino))).sites;
	o->goes_on = catalog_policy(h->catalog).go_on && sites_with_cores(map) == 2;
}

static void list_written(struct hint *h, struct arena *a, struct written_file_list *list,
                         const struct catalog_inode *i, server_id_t writer)
{
	const uint16_t site[SLOTS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	char path[HEALTH_PATH_BYTES];
	struct catalog_server s = {0};

	(void)catalog_server(h->catalog, writer, &s);
	LIST_NEW(a, list, .path = arena_text(a, health_path(h, i->fields.ino, path)), .ino = i->fields.ino,
	         .writer = writer, .site = arena_text(a, hint_site_name(h, s.site)),
	         .has_replica = s.site && slots_in_site(site, s.site));
}

static void add_written(struct hint *h, struct arena *a, struct durability_stakes *o, uint64_t top)
{
	struct catalog_session s = {0};
	struct catalog_inode i;
	unsigned n = 0;

	while (catalog_session_next(h->catalog, s.id, &s))
		for (uint64_t ino = 0; o->written.n < WRITTEN_NAMED_MAX && n++ < FILES_COUNTED_MAX &&
		                       catalog_lease_next(h->catalog, s.id, ino, &ino);)
			if (file_project(ino) == file_project(top) && local_lies_in(h, ino, top) &&
			    catalog_inode(h->catalog, ino, &i) && S_ISREG(i.fields.mode))
				list_written(h, a, &o->written, &i, s.server);
}

/* --- the verbs --- */

bool durability_run_set(struct admin_call *call, const struct durability_request *in,
                        struct durability_reply *out)
{
	struct hint *h = call->ctx;
	struct msg op = {.type = MSG_TYPE_op_durability, .op_durability.slot = 0xffff};
	struct catalog_group now = {0};
	struct catalog_inode i;
	char *why;

	if (!admin_leader_lookup(call, in->has.path ? in->path : NULL, &i))
		return false;
	(void)catalog_group(h->catalog, i.fields.ino, &now);
	if (in->local) {
		out->lag_ms = in->has.lag_ms ? MAX(in->lag_ms, 1u) : now.lag_ms ? now.lag_ms : LAG_MS_DEFAULT;
		out->takeover_s = in->has.takeover_s ? in->takeover_s : now.takeover_s;
	}
	if ((why = refusal(h, &i, out->lag_ms, out->takeover_s)))
		return admin_reject(call, STATUS_INVALID, "%s", arena_take_text(call->arena, why));
	out->ino = op.op_durability.ino = i.fields.ino;
	out->durability = in->local ? DURABILITY_LOCAL : DURABILITY_DEFAULT;
	out->directory = S_ISDIR(i.fields.mode);
	out->changed = out->lag_ms != now.lag_ms || out->takeover_s != now.takeover_s;
	op.op_durability.lag_ms = (uint32_t)out->lag_ms;
	op.op_durability.takeover_s = (uint32_t)out->takeover_s;
	if (!in->confirm) {
		out->has.stakes = true;
		add_shape(h, call->arena, &out->stakes, i.fields.ino);
		add_written(h, call->arena, &out->stakes, i.fields.ino);
	} else if (out->changed) {
		order_propose(h, &op);
	}
	return true;
}

bool durability_run_takeover(struct admin_call *call, const struct takeover_request *in,
                             struct takeover_reply *out)
{
	struct hint *h = call->ctx;
	struct catalog_group g;
	struct msg op;
	int files;

	if (!hint_knows_sessions(h))
		return admin_reject(call, STATUS_NOT_LEADER, "this hint server does not lead");
	if (catalog_group(h->catalog, in->ino, &g) && g.taken_index > in->after) {
		FIELD_SET(out, files, g.taken_files);
		return true;
	}
	files = takeovers_prepare(h, in->ino, 0, &op);
	if (files > 0)
		order_propose(h, &op);
	mem_free((void *)(uintptr_t)op.op_takeover.files.p);
	if (files == 0)
		return admin_reject(call, STATUS_NOT_FOUND, "none of its files waits for its home any more");
	out->again = files == -EAGAIN;
	out->files = out->again ? 0 : (uint64_t)files;
	return true;
}
