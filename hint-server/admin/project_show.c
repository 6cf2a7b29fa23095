/* What the leader says of projects: to administrators, and as the status to a project's members.
 * distcloud(8) lists the keys. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/certs.h"

#define NEARLY_PERCENT 95
#define WARNINGS_MAX 8
#define LAGGING_MAX 1000 /* files that are counted */

bool hint_project_next(struct hint *h, project_t after, struct catalog_project *out,
                       struct project_activity *activity)
{
	if (!h->leader->elected || !h->leader->ready || !catalog_project_next(h->catalog, after, out))
		return false;
	shares_activity(h, out->number, activity);
	return true;
}

bool project_called(struct hint *h, const char *name, struct catalog_project *out)
{
	const struct span text = {(const uint8_t *)name, (uint32_t)strlen(name)};

	return catalog_project_called(h->catalog, text, out);
}

/* --- one project --- */

static json_t *brief_json(struct hint *h, const struct catalog_project *p)
{
	const struct map *map = catalog_map(h->catalog);
	const uint64_t allowed = map_project_sites(map, p->number);
	json_t *o = json_object(), *sites = json_array();
	struct project_activity a;
	struct project_usage u;

	catalog_usage(h->catalog, p->number, &u);
	shares_activity(h, p->number, &a);
	for (unsigned i = 0; i < map->sites && allowed != SITES_ALL; i++)
		if (allowed >> (map->site[i].id - 1) & 1)
			(void)json_array_append_new(sites, admin_text(map->site[i].name));
	admin_put_text(o, "name", p->name);
	admin_put(o, "number", p->number);
	admin_put_bool(o, "removing", p->removing);
	admin_put(o, "bytes", u.pages * PAGE_BYTES);
	admin_put(o, "quota_bytes", p->quota_pages * PAGE_BYTES);
	admin_put(o, "files", u.files);
	admin_put(o, "files_max", p->files_max);
	admin_put(o, "ops_per_second", a.ops);
	admin_put(o, "iops", p->iops);
	admin_put(o, "bytes_per_second", a.bytes);
	admin_put(o, "rate", p->rate);
	admin_put(o, "throttled_permille", a.throttled_permille);
	admin_put(o, "throttled_ms", a.throttled_ms);
	(void)json_object_set_new(o, "sites", sites);
	return o;
}

/* Its access servers; with_cores: and the core servers that may store it. */
static void add_servers(struct hint *h, struct cluster_status *status, project_t number, bool with_cores)
{
	const struct map *map = catalog_map(h->catalog);
	struct catalog_server s = {0};
	struct catalog_cert cert;

	status->has.servers = true;
	while (catalog_server_next(h->catalog, s.id, &s)) {
		const bool member = sess_project(h, s.session) == number ||
		                    (catalog_cert(h->catalog, s.id, &cert) && cert.project == number);

		if (s.kind == SERVER_CORE ? with_cores && map_allows_site(map, project_root(number), s.site)
		                          : member)
			hint_add_server(h, status, &s);
	}
}

static json_t *members_json(struct hint *h, project_t number)
{
	LOCAL_ARENA(a);
	struct cluster_status *members = status_new(&a);
	json_t *list;

	add_servers(h, members, number, false);
	list = servers_to_json(&members->servers);
	return list;
}

static json_t *full_json(struct hint *h, const struct catalog_project *p)
{
	const uint64_t allowed = map_project_sites(catalog_map(h->catalog), p->number);
	json_t *o = brief_json(h, p), *networks = json_array();
	char text[PREFIX_TEXT_MAX];
	struct catalog_tls tls;

	catalog_tls(h->catalog, &tls);
	for (unsigned i = 0; i < p->networks; i++) {
		prefix_format(&p->network[i], text);
		(void)json_array_append_new(networks, admin_text(text));
	}
	admin_put(o, "data_sites", map_safety_in(catalog_map(h->catalog), allowed).sites);
	(void)json_object_set_new(o, "safety", json_sprintf("%s%s", safety_in(h, allowed),
	                                                    health_local_exception(h, p->number)));
	admin_put(o, "outside", catalog_outside(h->catalog, p->number));
	admin_put_bool(o, "old_sites_in_use", catalog_places_by_old_sites(h->catalog, p->number));
	admin_put_bool(o, "isolated", tls.mode == TLS_DEMANDED);
	(void)json_object_set_new(o, "nfs", networks);
	(void)json_object_set_new(o, "members", members_json(h, p->number));
	return o;
}

/* --- the verbs --- */

json_t *project_run_list(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	struct catalog_project p = {0};
	json_t *list;

	if (!h->leader->elected || !h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	list = json_array();
	while (catalog_project_next(h->catalog, p.number, &p))
		if (project_sees(admin_asker(args), project_root(p.number)))
			(void)json_array_append_new(list, brief_json(h, &p));
	return json_pack("{s:o}", "projects", list);
}

json_t *project_run_show(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const char *name = json_string_value(json_object_get(args, "name"));
	struct catalog_project p;

	if (!h->leader->elected || !h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	if (name && project_called(h, name, &p) && project_sees(admin_asker(args), project_root(p.number)))
		return full_json(h, &p);
	return admin_refuse(status, STATUS_NOT_FOUND, NO_SUCH_PROJECT);
}

/* --- status --- */

/* full: only if it is used up, and otherwise only if it nearly is. */
static void warn_of_quota(struct cluster_status *status, struct problem p, uint64_t used, uint64_t most,
                          bool full)
{
	if (!most || used < most / 100 * NEARLY_PERCENT + DIV_UP(most % 100 * NEARLY_PERCENT, 100))
		return;
	p.n = (uint64_t)(100.0 * (double)used / (double)most + 0.5);
	p.code = full ? PROBLEM_PROJECT_FULL : PROBLEM_PROJECT_NEARLY_FULL;
	if ((p.n >= 100) == full)
		problem_add(status, &p);
}

static void warn(struct hint *h, const struct catalog_project *p, struct cluster_status *status, bool full)
{
	const struct problem bytes = {.name = p->name, .detail = "bytes", .other = "quota SIZE"};
	const struct problem files = {.name = p->name, .detail = "files", .other = "files NUMBER"};
	struct project_usage u;

	catalog_usage(h->catalog, p->number, &u);
	warn_of_quota(status, bytes, u.pages, p->quota_pages, full);
	warn_of_quota(status, files, u.files, p->files_max, full);
	if (!full && catalog_outside(h->catalog, p->number) > 0 && !p->removing)
		PROBLEM_ADD(status, PROJECT_MISPLACED, .name = p->name);
}

/* Those that are full come first, so that no others push them off the list. */
void projects_warn(struct hint *h, struct cluster_status *status)
{
	const size_t most = status->warnings.n + WARNINGS_MAX;

	for (int full = 1; full >= 0; full--) {
		struct catalog_project p = {0};

		while (status->warnings.n < most && catalog_project_next(h->catalog, p.number, &p))
			warn(h, &p, status, full);
	}
}

static void judge_project(struct hint *h, project_t number, struct cluster_status *root)
{
	uint64_t ino = project_root(number);
	unsigned lagging = 0;

	FOR_EACH_IN(s, &root->servers) {
		const bool core = s->kind == SERVER_CORE;
		const struct problem p = {core ? PROBLEM_PROJECT_CORE_DOWN : PROBLEM_PROJECT_ACCESS_DOWN,
		                          .server = s->id};

		if (!state_is_not_missed(s->state))
			problem_add(root, &p);
	}
	while (lagging < LAGGING_MAX && catalog_repair_next(h->catalog, ino, &ino) &&
	       file_project(ino) == number)
		lagging++;
	if (lagging > 0)
		PROBLEM_ADD(root, PROJECT_FILES_STALE, .n = lagging);
}

bool project_status(struct admin_call *call, struct cluster_status *out)
{
	struct hint *h = call->ctx;
	const project_t number = call->asker;
	struct cluster_status *root = status_new(call->arena);
	struct catalog_project p;

	if (!h->leader->elected)
		return admin_reject(call, STATUS_NOT_LEADER, "this hint server does not lead");
	if (!catalog_project(h->catalog, number, &p))
		return admin_reject(call, STATUS_NOT_FOUND, "this machine's project was removed");
	(void)json_object_set_new(root->other, "project", full_json(h, &p));
	add_servers(h, root, number, true);
	problems_begin(root);
	judge_project(h, number, root);
	health_judge_local(h, root, number);
	health_judge_snapshots(h, root, number);
	health_judge_backups(h, root, number);
	health_judge_trash(h, root, number, FILES_COUNTED_MAX);
	warn(h, &p, root, true);
	warn(h, &p, root, false);
	if (root->problems.n > 0)
		FIELD_SET(root, health, "degraded");
	*out = *root;
	return true;
}
