/* What `distcloud why` asks about one file: what keeps others from using it. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "common/wire/snapshot.h"
#include "hint-server/admin/private.h"
#include "hint-server/health/loss.h"

#include <fcntl.h>
#include <sys/stat.h>

/* --- its replicas --- */

static json_t *server_json(struct hint *h, const struct catalog_server *s)
{
	json_t *o = json_object();

	admin_put(o, "id", s->id);
	admin_put_text(o, "state", server_state_name(hint_server_state(h, s)));
	return o;
}

/* Replica k: its site, the core servers that may have its blocks, and whether any of it is stale. */
static json_t *replica_json(struct hint *h, const struct map *map, const struct stale_map *stale, unsigned k,
                            uint16_t site)
{
	json_t *o = json_object(), *servers = json_array();
	struct catalog_server s;
	bool lags = false;

	for (unsigned i = 0; i < map->servers; i++)
		if (map->server[i].site == site && catalog_server(h->catalog, map->server[i].id, &s))
			(void)json_array_append_new(servers, server_json(h, &s));
	for (unsigned n = 0; n < stale->n; n++)
		lags |= stale->runs[n].mask >> k & 1;
	admin_put_text(o, "site", hint_site_name(h, site));
	admin_put_bool(o, "stale", lags);
	(void)json_object_set_new(o, "servers", servers);
	return o;
}

static void add_replicas(struct hint *h, json_t *o, const struct catalog_inode *i)
{
	const uint16_t site[REPLICAS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	const uint64_t allowed = map_project_sites(catalog_map(h->catalog), file_project(i->fields.ino));
	json_t *list = json_array();
	struct stale_map stale;
	struct map *map;

	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	if (catalog_map_get(h->catalog, i->fields.map, &map) == 0) {
		for (unsigned k = 0; k < REPLICAS && site[k]; k++)
			(void)json_array_append_new(list, replica_json(h, map, &stale, k, site[k]));
		map_free(map);
	}
	stale_fini(&stale);
	(void)json_object_set_new(o, "replicas", list);
	file_add_quorums(h, o, i);
	admin_put_bool(o, "goes_on",
	               catalog_policy(h->catalog).go_on && sites_with_cores(catalog_map(h->catalog)) == 2);
	admin_put_bool(o, "crowded",
	               map_safety_in(catalog_map(h->catalog), allowed).sites >= REPLICAS &&
	               !sites_distinct(site));
}

/* --- who has it, or had it --- */

static void add_server(struct hint *h, json_t *o, const char *key, server_id_t id)
{
	struct catalog_server s;
	json_t *server;

	if (id == 0 || !catalog_server(h->catalog, id, &s))
		return;
	server = server_json(h, &s);
	admin_put_text(server, "site", hint_site_name(h, s.site));
	(void)json_object_set_new(o, key, server);
}

static void add_lease(struct hint *h, json_t *o, const struct catalog_inode *i)
{
	struct ilease *il;

	if (i->holder)
		add_server(h, o, "holder", catalog_server_of(h->catalog, i->holder));
	if (i->unclean && i->lost_by) {
		add_server(h, o, "lost_by", catalog_server_of(h->catalog, i->lost_by));
		admin_put(o, "recovered_in_ms", (uint64_t)(reclaim_grace_left(h, i->lost_by) / NSEC_MSEC));
	}
	add_server(h, o, "taken_by", i->taken_by);
	il = lease_find(h, i->fields.ino);
	if (il && i->holder && il->ex_from == i->holder)
		admin_put(o, "asked_back_ms", (uint64_t)((hint_now(h) - il->ex_at) / NSEC_MSEC));
}

#define LOCKS_SHOWN_MAX 16

/* "locks": a limited number of them; "locks_total" */
static void add_locks(struct hint *h, json_t *o, uint64_t ino)
{
	struct catalog_lock *all = mem_new_array(CATALOG_LOCKS_PER_FILE_MAX, sizeof(*all));
	unsigned n = catalog_locks(h->catalog, ino, all, CATALOG_LOCKS_PER_FILE_MAX);
	json_t *list = json_array();

	for (unsigned i = 0; i < MIN(n, LOCKS_SHOWN_MAX); i++) {
		const struct catalog_lock *l = &all[i];
		json_t *lock = json_object();

		add_server(h, lock, "holder", catalog_server_of(h->catalog, l->session));
		admin_put_bool(lock, "write", l->type == F_WRLCK);
		admin_put_text(lock, "kind", l->flavour == LOCK_FLOCK ? "flock"
		                             : l->flavour == LOCK_TURN ? "turn"
		                                                       : "fcntl");
		admin_put(lock, "start", l->start);
		admin_put(lock, "end", MIN(l->end, (uint64_t)INT64_MAX));
		admin_put(lock, "pid", l->pid & LOCK_PID_CLAIMABLE ? 0 : l->pid);
		(void)json_array_append_new(list, lock);
	}
	(void)json_object_set_new(o, "locks", list);
	admin_put(o, "locks_total", n);
	mem_free(all);
}

/* --- its project --- */

/* Only the quota that concerns it: a directory is where files are made. */
static void add_project(struct hint *h, json_t *o, const struct catalog_inode *i)
{
	struct project_activity activity;
	struct catalog_project p;
	struct project_usage u;
	json_t *project;

	if (!file_project(i->fields.ino) || !catalog_project(h->catalog, file_project(i->fields.ino), &p))
		return;
	catalog_usage(h->catalog, p.number, &u);
	shares_activity(h, p.number, &activity);
	project = json_object();
	admin_put_text(project, "name", p.name);
	admin_put(project, "bytes", u.pages * PAGE_BYTES);
	admin_put(project, "quota_bytes", p.quota_pages * PAGE_BYTES);
	if (S_ISDIR(i->fields.mode)) {
		admin_put(project, "files", u.files);
		admin_put(project, "files_max", p.files_max);
	}
	admin_put(project, "throttled_permille", p.iops || p.rate ? activity.throttled_permille : 0);
	(void)json_object_set_new(o, "project", project);
}

json_t *hint_why_json(struct hint *h, uint64_t ino)
{
	struct catalog_inode i;
	json_t *o;

	if (!catalog_inode(h->catalog, ino, &i))
		return NULL;
	o = json_object();
	admin_put(o, "ino", ino);
	admin_put(o, "epoch", i.fields.epoch);
	admin_put_bool(o, "snapshot", i.fields.sharing & SHARING_SNAPSHOT);
	admin_put_bool(o, "unclean", i.unclean);
	admin_put_bool(o, "damaged", i.damaged);
	admin_put_bool(o, "rollback_interrupted", health_rollback_interrupted(h, ino));
	admin_put_bool(o, "lost_two_disks", hint_file_lost(h, &i));
	if (i.fields.site0 != 0)
		add_replicas(h, o, &i);
	add_lease(h, o, &i);
	add_locks(h, o, ino);
	add_project(h, o, &i);
	durability_add_file(h, o, ino);
	return o;
}
