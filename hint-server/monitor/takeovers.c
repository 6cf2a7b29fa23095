/* A record for each takeover, from this server's copy of the catalog. All hint servers make the same one. */
#include "hint-server/monitor/state.h"

#include <stdio.h>

#include "common/base/text.h"
#include "hint-server/catalog/durability.h"
#include "hint-server/catalog/path.h"

#define ENTRIES_LOOKED_AT 20000u

static void name(struct catalog *c, uint64_t ino, char out[REPORT_PATH_BYTES])
{
	unsigned entries = ENTRIES_LOOKED_AT;
	char path[4096];

	report_path(out, catalog_path_of(c, ino, path, sizeof(path), &entries) == 0 ? path : "", ino);
}

static void describe(struct catalog *c, const struct catalog_group *g, struct incident *i)
{
	const uint64_t file[] = {g->taken_ino0, g->taken_ino1, g->taken_ino2};
	const struct map *map = catalog_map(c);
	char group[REPORT_PATH_BYTES];

	for (const struct map_site *s = map->site; s < map->site + map->sites; s++)
		if (s->id == g->taken_site)
			text_escape(i->site[0], sizeof(i->site[0]), s->name);
	i->sites = 1;
	for (; i->files < ARRAY_LEN(file) && file[i->files]; i->files++) {
		name(c, file[i->files], i->file[i->files]);
		i->file_project[i->files] = file_project(file[i->files]);
	}
	name(c, g->ino, group);
	snprintf(i->text, sizeof(i->text),
	         "%s was taken over from its home %s, %s. %" PRIu32 " %s as a power cut could have left %s. "
	         "Confirmed commits of up to %g s may be lost.", group, i->site[0],
	         g->taken_timed ? "because its takeover time had passed" : "by the operator's command",
	         g->taken_files, g->taken_files == 1 ? "file is" : "files are",
	         g->taken_files == 1 ? "it" : "them", g->taken_bound_ms / 1000.0);
}

static void record(struct monitor *m, struct catalog *c, const struct catalog_group *g)
{
	const int64_t at = (int64_t)(g->taken_wall / NSEC_MSEC);
	struct incident i = {.began_ms = at, .ended_ms = at, .author = m->self, .witness = WITNESS_WHOLE,
	                     .loss = LOSS_SOME, .takeover = (uint32_t)(g->taken_index % UINT32_MAX) + 1};

	if (journal_has(m->journal, &i))
		return;
	describe(c, g, &i);
	journal_add(m->journal, &i, monitor_wall_ms(m));
}

void takeovers_record(struct monitor *m)
{
	struct catalog_group g = {0};
	struct hint_status status;

	hint_get_status(m->hint, &status);
	if (status.failed || status.applied <= m->recorded_to)
		return;
	while (catalog_group_next(hint_catalog(m->hint), g.ino, &g))
		if (g.taken_index > m->recorded_to)
			record(m, hint_catalog(m->hint), &g);
	m->recorded_to = status.applied;
}
