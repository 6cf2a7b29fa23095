/* What the leader says of projects: to administrators, and as the status to a project's members. */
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

static void summarise(struct hint *h, struct arena *arena, const struct catalog_project *p,
                      struct project_summary *o)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_rule rule = map_rule_of(map, p->number);
	const uint64_t allowed = rule.sites;
	struct project_activity a;
	struct project_usage u;

	catalog_usage(h->catalog, p->number, &u);
	shares_activity(h, p->number, &a);
	for (unsigned i = 0; i < map->sites && allowed != SITES_ALL; i++)
		if (allowed >> (map->site[i].id - 1) & 1)
			LIST_APPEND(arena, &o->sites, map->site[i].name);
	if (map_has_classes(map))
		FIELD_SET(o, class, arena_text(arena, class_text(&rule.class)));
	if (rule_changes_class(&rule))
		FIELD_SET(o, former_class, arena_text(arena, class_text(&rule.former)));
	o->name = arena_text(arena, p->name);
	o->number = p->number;
	o->removing = p->removing;
	o->bytes = u.pages * PAGE_BYTES;
	o->quota_bytes = p->quota_pages * PAGE_BYTES;
	o->files = u.files;
	o->files_max = p->files_max;
	o->ops_per_second = a.ops;
	o->iops = p->iops;
	o->bytes_per_second = a.bytes;
	o->rate = p->rate;
	o->throttled_permille = a.throttled_permille;
	o->throttled_ms = a.throttled_ms;
}

static bool is_member(struct hint *h, const struct catalog_server *s, project_t number)
{
	struct catalog_cert cert;

	return s->kind != SERVER_CORE && (sess_project(h, s->session) == number ||
	                                  (catalog_cert(h->catalog, s->id, &cert) && cert.project == number));
}

static void describe(struct hint *h, struct arena *a, const struct catalog_project *p,
                     struct project_details *o)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_rule rule = map_rule_of(map, p->number);
	const uint64_t allowed = rule.sites;
	struct catalog_server s = {0};
	char text[PREFIX_TEXT_MAX];
	struct catalog_tls tls;

	summarise(h, a, p, &o->summary);
	catalog_tls(h->catalog, &tls);
	for (unsigned i = 0; i < p->networks; i++) {
		prefix_format(&p->network[i], text);
		LIST_APPEND(a, &o->nfs, arena_text(a, text));
	}
	o->has.sites_outside_class = map_has_classes(map);
	for (const struct map_site *site = map->site; site < map->site + map->sites; site++)
		if (map_outside_class(map, &rule, site->id) > 0)
			LIST_APPEND(a, &o->sites_outside_class, site->name);
	o->data_sites = map_safety_in(map, allowed).sites;
	o->safety = arena_printf(a, "%s%s", safety_in(h, allowed), health_local_exception(h, p->number));
	o->outside = catalog_outside(h->catalog, p->number);
	o->old_sites_in_use = catalog_places_by_old_sites(h->catalog, p->number);
	o->isolated = tls.mode == TLS_DEMANDED;
	while (catalog_server_next(h->catalog, s.id, &s))
		if (is_member(h, &s, p->number))
			LIST_NEW(a, &o->members, .id = s.id, .kind = SERVER_ACCESS,
			         .state = hint_server_state(h, &s), .site = hint_site_name(h, s.site),
			         .addr = arena_text(a, s.addr));
}

/* --- the verbs --- */

bool project_run_list(struct admin_call *call, const struct no_fields *in UNUSED,
                      struct project_list_reply *out)
{
	struct hint *h = call->ctx;
	struct catalog_project p = {0};

	if (!admin_leads(call))
		return false;
	while (catalog_project_next(h->catalog, p.number, &p))
		if (project_sees(call->asker, project_root(p.number)))
			summarise(h, call->arena, &p, LIST_NEW(call->arena, &out->projects, 0));
	return true;
}

bool project_run_show(struct admin_call *call, const struct project_query *in, struct project_details *out)
{
	struct catalog_project p;

	if (!admin_leads(call))
		return false;
	if (!project_called(call->ctx, in->name, &p) || !project_sees(call->asker, project_root(p.number)))
		return admin_reject(call, STATUS_NOT_FOUND, NO_SUCH_PROJECT);
	describe(call->ctx, call->arena, &p, out);
	return true;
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
	describe(h, call->arena, &p, &root->project);
	root->has.servers = true; /* its access servers, and the core servers that may store it */
	for (struct catalog_server s = {0}; catalog_server_next(h->catalog, s.id, &s);)
		if (s.kind == SERVER_CORE
		            ? map_allows_site(catalog_map(h->catalog), project_root(number), s.site)
		            : is_member(h, &s, number))
			hint_add_server(h, root, &s);
	problems_begin(root);
	judge_project(h, number, root);
	health_judge_local(h, root, number);
	health_judge_snapshots(h, root, number);
	health_judge_backups(h, root, number);
	health_count_guests(h, root, number, FILES_COUNTED_MAX);
	health_judge_trash(h, root, number, FILES_COUNTED_MAX);
	warn(h, &p, root, true);
	warn(h, &p, root, false);
	if (root->problems.n > 0)
		FIELD_SET(root, health, "degraded");
	*out = *root;
	return true;
}
