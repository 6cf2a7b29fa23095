/* Problems of the stored data: replicas that lag, space, sites, and where files lie. */
#include "common/base/mem.h"
#include "common/topology/classes.h"
#include "hint-server/catalog/uncompared.h"
#include "hint-server/health/health.h"

#include <stdio.h>

#define UNCOMPARED_NAMED_MAX 8 /* files */

#define NEARLY_FULL_PART 20 /* less than one part in so many is left */
#define LOW_PART 10

static void judge_repairs(struct hint *h, struct cluster_status *status)
{
	struct catalog_server s = {0};
	uint64_t stale = 0;

	while (catalog_server_next(h->catalog, s.id, &s)) {
		const struct sess *sess = sessions_of_server(h, s.id);

		/* A dying disk reports its bad pages, which nobody mends once it is rebuilt. */
		if (sess && hint_server_state(h, &s) != SERVER_DRAINED)
			stale += sess->stats.stale_blocks;
	}
	if (stale)
		PROBLEM_ADD(status, BLOCKS_STALE, .n = stale);
	if (catalog_refilling(h->catalog))
		PROBLEM_ADD(status, DISK_REFILLING);
}

const char *health_which_disk(unsigned which)
{
	if (which == WHICH_DISK_INDEX)
		return " (its index disk)";
	return which == WHICH_DISK_DATA ? " (its data disk)" : "";
}

/* Only a disk of the same class helps. While another class has space, only some projects are concerned. */
static void judge_by_class(struct hint *h, struct problem *p, struct arena *a)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_server *core = map_find_server(map, p->server);

	if (!core || !map_has_classes(map) || map->servers <= SITES_WANTED)
		return;
	p->detail = arena_printf(a, "add --class %s", class_text(&core->class));
	if (p->code == PROBLEM_CORE_SPACE_LOW || !health_other_class_has_space(h, core))
		return;
	p->code = PROBLEM_CLASS_FULL;
	p->name = arena_printf(a, "%s in %s", class_text(&core->class), hint_site_name(h, core->site));
}

static bool is_low(const struct sess *core)
{
	return core && core->stats.total && core->stats.free < MAX(core->stats.total / LOW_PART, FULL_BYTES);
}

/* Reported before writers get errors, also for those who only look at exit codes. Each of a cluster's first
 * three disks has all data, so until then only a larger disk helps. */
static void judge_space(struct hint *h, struct cluster_status *status)
{
	const bool few = catalog_map(h->catalog)->servers < SITES_WANTED;
	struct catalog_server s = {0};
	char replace[32];

	while (catalog_server_next(h->catalog, s.id, &s)) {
		const struct sess *sess = sessions_of_server(h, s.id);
		const uint64_t total = sess ? sess->stats.total : 0, left = sess ? sess->stats.free : 0;

		if (s.kind != SERVER_CORE || !is_low(sess))
			continue;
		/* To delete files would help neither. One that is starved is named for that. */
		if (sess->stats.starved || hint_server_state(h, &s) == SERVER_DRAINED)
			continue;
		struct problem p = {PROBLEM_CORE_SPACE_LOW, .server = s.id, .n = 100 * left / total};

		snprintf(replace, sizeof(replace), "replace %" PRIu32, s.id);
		p.detail = few && !(s.flags & CATALOG_SERVER_DRAINED) ? replace : "add";
		if (!(s.flags & CATALOG_SERVER_DRAINED) && left < MAX(total / NEARLY_FULL_PART, FULL_BYTES))
			p.code = left < FULL_BYTES ? PROBLEM_CORE_FULL : PROBLEM_CORE_NEARLY_FULL;
		p.other = health_which_disk(sess->stats.free_disk);
		judge_by_class(h, &p, status->arena);
		problem_add(status, &p);
	}
}

/* The free space that such a server reports is what its index allows, however empty its data disk is. */
static void judge_indexes(struct hint *h, struct cluster_status *status)
{
	struct catalog_server s = {0};

	while (catalog_server_next(h->catalog, s.id, &s)) {
		const struct sess *sess = sessions_of_server(h, s.id);

		if (s.kind == SERVER_CORE && sess && sess->stats.free_disk == WHICH_DISK_INDEX &&
		    !sess->stats.starved && hint_server_state(h, &s) != SERVER_DRAINED)
			PROBLEM_ADD(status, INDEX_SPACE_LOW, .server = s.id);
	}
}

/* Writes go on without a disk that is away, also beyond what it can take. */
static void judge_absent_space(struct hint *h, struct cluster_status *status)
{
	const struct map *map = catalog_map(h->catalog);
	uint64_t *left = hint_knows_sessions(h) ? space_left_on_return(h) : NULL;
	struct catalog_server s;

	for (unsigned i = 0; left && i < map->servers; i++) {
		if (!catalog_server(h->catalog, map->server[i].id, &s) || left[i] >= s.total / LOW_PART ||
		    is_low(sessions_of_server(h, s.id)))
			continue;
		struct problem p = {PROBLEM_CORE_SPACE_LOW, .server = s.id, .n = 100 * left[i] / s.total,
		                    .other = ", counting what it has to catch up on", .detail = "add"};

		judge_by_class(h, &p, status->arena);
		problem_add(status, &p);
	}
	mem_free(left);
}

static bool site_serves(struct hint *h, uint16_t site)
{
	struct catalog_server s = {0};
	bool cores = false;

	while (catalog_server_next(h->catalog, s.id, &s)) {
		if (s.kind != SERVER_CORE || s.site != site || hint_server_state(h, &s) == SERVER_DRAINED)
			continue;
		if (state_is_heard(hint_server_state(h, &s)))
			return true;
		cores = true;
	}
	return !cores;
}

/* A flush needs two sites of its file, unless the file has only one. */
static void judge_sites(struct hint *h, struct cluster_status *status)
{
	const struct map *map = catalog_map(h->catalog);
	char *names = NULL, *old;
	unsigned n = 0;

	for (unsigned i = 0; i < map->sites; i++) {
		if (site_serves(h, map->site[i].id))
			continue;
		old = names;
		names = old ? mem_printf("%s, %s", old, map->site[i].name)
		            : mem_printf("%s", map->site[i].name);
		mem_free(old);
		n++;
	}
	if (n >= 2)
		PROBLEM_ADD(status, SITES_DOWN, .count = n, .detail = names);
	else if (n == 1 && sites_with_cores(map) == 2 && catalog_policy(h->catalog).go_on)
		PROBLEM_ADD(status, NO_SECOND_SITE, .name = names);
	else if (n == 1 && sites_with_cores(map) == 2)
		PROBLEM_ADD(status, FLUSHES_WAIT, .name = names);
	mem_free(names);
}

static void judge_files(struct cluster_status *status, bool three)
{
	if (status->files_stale)
		PROBLEM_ADD(status, FILES_STALE, .n = status->files_stale);
	if (status->files_unclean)
		PROBLEM_ADD(status, FILES_UNCLEAN, .n = status->files_unclean);
	if (status->files_lost)
		PROBLEM_ADD(status, FILES_LOST, .n = status->files_lost,
		            .detail = three ? "two of three disks" : "the disks that had the newest data");
}

static void judge_uncompared(struct hint *h, struct cluster_status *status, unsigned files_max)
{
	char path[HEALTH_PATH_BYTES], *paths = NULL;
	uint64_t ino = 0, n = 0;

	while (status->files_stale && files_max-- > 0 && catalog_repair_next(h->catalog, ino, &ino)) {
		char *before = paths;

		if (!catalog_is_uncompared(h->catalog, ino) || ++n > UNCOMPARED_NAMED_MAX + 1)
			continue;
		paths = mem_printf("%s%s%s", before ? before : "", before ? ", " : "",
		                   n > UNCOMPARED_NAMED_MAX ? "and others" : health_path(h, ino, path));
		mem_free(before);
	}
	if (n)
		PROBLEM_ADD(status, FILES_UNCOMPARED, .n = n, .detail = paths);
	mem_free(paths);
}

/* Each call goes on where the last found nothing, until they have looked as far as `status` does. */
static void count_crowded_briefly(struct hint *h, struct cluster_status *status, unsigned files_max,
                                  struct catalog_crowded *out)
{
	struct health_term *t = &h->leader->health;

	catalog_count_crowded(h->catalog, t->uncrowded_to, files_max, out);
	if (out->files || !out->more || t->uncrowded + files_max >= FILES_COUNTED_MAX)
		return;
	t->uncrowded_to = out->last;
	t->uncrowded += files_max;
	FIELD_SET(status, partial, true);
}

static void judge_placement(struct hint *h, struct cluster_status *status, unsigned files_max)
{
	const struct map *map = catalog_map(h->catalog);
	struct catalog_crowded crowded = {0};
	char why[64];

	if (catalog_level(h->catalog) >= LEVEL_QUORUMS) { /* safety.c */
		FIELD_SET(status, files_crowded,
		           sites_with_cores(map) >= SITES_WANTED ? h->leader->jobs.moves.left.grow : 0);
		if (map->servers == 0)
			PROBLEM_ADD(status, TOO_FEW_CORES, .detail = "there is no core server");
		return;
	}
	snprintf(why, sizeof(why), "a file needs %u core servers, and there are %u", SITES_WANTED,
	         map->servers);
	if (map->servers < SITES_WANTED)
		PROBLEM_ADD(status, TOO_FEW_CORES, .detail = why);
	if (sites_with_cores(map) >= SITES_WANTED && files_max < FILES_COUNTED_MAX)
		count_crowded_briefly(h, status, files_max, &crowded);
	else if (sites_with_cores(map) >= SITES_WANTED)
		catalog_count_crowded(h->catalog, 0, files_max, &crowded);
	FIELD_SET(status, files_crowded, crowded.files);
	if (crowded.files)
		PROBLEM_ADD(status, FILES_CROWDED, .ino = crowded.first, .n = crowded.files,
		            .or_more = crowded.more);
}

void health_judge_data(struct hint *h, struct cluster_status *status, unsigned files_max)
{
	judge_repairs(h, status);
	judge_space(h, status);
	judge_indexes(h, status);
	judge_absent_space(h, status);
	judge_sites(h, status);
	judge_files(status, sites_with_cores(catalog_map(h->catalog)) >= SITES_WANTED);
	judge_uncompared(h, status, files_max);
	judge_placement(h, status, files_max);
}
