/* Recoveries, repairs, drains and moves that make no progress, as jobs/stalls.c finds them. */
#include "common/topology/classes.h"
#include "hint-server/health/health.h"

static const enum problem_code codes[] = {
	[SETBACK_LOST_PAGE] = PROBLEM_STALL_LOST_PAGE, [SETBACK_NO_SPACE] = PROBLEM_STALL_NO_SPACE,
	[SETBACK_UNREACHED] = PROBLEM_STALL_UNREACHED, [SETBACK_REFUSED] = PROBLEM_STALL_REFUSED,
	[SETBACK_BEHIND] = PROBLEM_STALL_BEHIND,       [SETBACK_NO_PLACE] = PROBLEM_STALL_NO_PLACE,
	[SETBACK_DAMAGED] = PROBLEM_STALL_DAMAGED,     [SETBACK_NAMELESS] = PROBLEM_STALL_DELETED,
	[SETBACK_UNCLEAN] = PROBLEM_STALL_UNCLEAN,     [SETBACK_UNTAKEN] = PROBLEM_STALL_UNTAKEN,
	[SETBACK_RECOVERY_SPACE] = PROBLEM_STALL_RECOVERY,
};

/* Only a disk of the right class makes space. A project that changes its class can also go back. */
static void advise_on_space(struct hint *h, const struct setback *s, struct problem *p, struct arena *a)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_server *core = map_find_server(map, s->server);
	const struct map_rule rule = map_rule_of(map, file_project(s->ino));
	const struct disk_class *class = core ? &core->class : &rule.class;
	struct catalog_project project;

	p->detail = map_has_classes(map) ? arena_printf(a, "add --class %s", class_text(class)) : "add";
	if (rule_changes_class(&rule) && class_same(class, &rule.class) &&
	    catalog_level(h->catalog) >= LEVEL_CLASS_REVERSED &&
	    catalog_project(h->catalog, rule.project, &project))
		p->option = arena_printf(a, "go back with distcloud project set %s --class %s, ", project.name,
		                         class_text(&rule.former));
}

static void add(struct hint *h, struct cluster_status *status, struct setback s)
{
	char path[HEALTH_PATH_BYTES];

	if (s.cause == SETBACK_NONE || (s.cause == SETBACK_UNREACHED && restored_needs(h, s.server)))
		return;
	if (s.cause == SETBACK_REFUSED && space_is_full(h, s.server)) /* copies ask for no space first */
		s.cause = SETBACK_NO_SPACE;
	struct problem p = {codes[s.cause], .server = s.server, .kind = SERVER_CORE, .ino = s.ino,
	                    .name = health_path(h, s.ino, path), .other = s.moves ? "move" : "repair"};

	advise_on_space(h, &s, &p, status->arena);
	problem_add(status, &p);
}

void health_judge_stalls(struct hint *h, struct cluster_status *status)
{
	add(h, status, stalls_find_recovery(h));
	add(h, status, stalls_find(h, false));
	add(h, status, stalls_find(h, true));
}

void health_judge_file_stalls(struct hint *h, struct cluster_status *status, uint64_t ino)
{
	const struct setback repair = stalls_find(h, false), move = stalls_find(h, true);

	if (stalls_find_recovery(h).ino == ino)
		add(h, status, stalls_find_recovery(h));
	if (repair.ino == ino)
		add(h, status, repair);
	add(h, status, move.cause && move.ino == ino ? move : moves_lack_space(h, ino));
}
