/* Disk classes in the status: their space, where a site lacks one, and projects that change theirs. */
#include "hint-server/catalog/classes.h"
#include "hint-server/health/health.h"

#define CHANGES_NAMED_MAX 8

static void add_space(struct hint *h, struct cluster_status *status)
{
	const struct map *map = catalog_map(h->catalog);
	struct map_rule rule = map_rule_of(map, 0);
	struct msg_r_statfs usable;

	do {
		const unsigned disks = map_class_servers(map, &rule.class, 0);

		if (disks > 0 && space_told(h, &rule, &usable))
			LIST_NEW(status->arena, &status->classes, .disks = disks, .total = usable.total,
			         .free = usable.free, .name = status_keep(status, class_text(&rule.class)));
	} while (map_class_next(map, &rule.class));
}

/* `named` has the rules that were judged for earlier projects, and what was reported of them. */
static void judge_sites(const struct map *map, const struct map_rule *rule, struct text_list *named,
                        struct cluster_status *status)
{
	const char *kind = arena_printf(status->arena, "%" PRIx64 " %s", rule->sites, rule->class.name);

	if (texts_have(named, kind))
		return;
	LIST_APPEND(status->arena, named, kind);
	for (const struct map_site *s = map->site; s < map->site + map->sites; s++) {
		if (map_outside_class(map, rule, s->id) == 0)
			continue;
		const char *class = class_text(&rule->class);
		const char *name = arena_printf(status->arena, "class %s in %s", class, s->name);

		if (texts_have(named, name))
			continue;
		LIST_APPEND(status->arena, named, name);
		PROBLEM_ADD(status, CLASS_MISSING, .name = name, .detail = class,
		            .other = map_class_servers(map, &rule->class, s->id) ? "too few disks or machines"
		                                                                 : "no disk");
	}
}

void health_judge_classes(struct hint *h, struct cluster_status *status)
{
	const struct map *map = catalog_map(h->catalog);
	uint64_t in_projects = 0;
	struct catalog_project p = {0};
	struct text_list named = {0};
	struct project_usage u;
	struct map_rule rule;
	unsigned changes = 0;

	if (!h->leader->ready || !map_has_classes(map))
		return;
	add_space(h, status);
	while (catalog_project_next(h->catalog, p.number, &p)) {
		catalog_usage(h->catalog, p.number, &u);
		in_projects += u.files + 1;
		rule = map_rule_of(map, p.number);
		judge_sites(map, &rule, &named, status);
		if (rule_changes_class(&rule) && changes++ < CHANGES_NAMED_MAX)
			PROBLEM_ADD(status, CLASS_CHANGING, .name = p.name, .detail = class_text(&rule.former),
			            .other = class_text(&rule.class));
	}
	rule = map_rule_of(map, 0);
	if (status->inodes > in_projects + 1)
		judge_sites(map, &rule, &named, status);
}

bool health_other_class_has_space(struct hint *h, const struct map_server *core)
{
	const struct map *map = catalog_map(h->catalog);

	for (const struct map_server *s = map->server; s < map->server + map->servers; s++)
		if (s->site == core->site && !class_same(&s->class, &core->class) && space_heard(h, s->id) &&
		    !space_is_full(h, s->id))
			return true;
	return false;
}
