/* Trap A19 with projects: they keep their files, usage and sites, and stay apart. */
#include "tests/sim/scenarios/scenarios.h"

#include <stdio.h>

#include "hint-server/catalog/path.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/checks/check_projects.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/clients/tenants.h"

void shape_a19_projects(struct shape *s)
{
	shape_projects(s);
	s->cores_per_site = 1;
	s->notes = true;
}

void shape_restore_projects(struct shape *s)
{
	shape_projects_faults(s);
	s->disk_left = 0;
	s->notes = true;
}

static struct catalog *restored(struct cluster *c)
{
	return hint_catalog(stage_hint(c, 1)->hint);
}

static uint64_t ino_at(struct cluster *c, const char *path)
{
	uint64_t ino = 0;

	return catalog_path(restored(c), (struct span){(const uint8_t *)path, (uint32_t)strlen(path)}, &ino) < 0
	               ? 0 : ino;
}

static void write_for(struct node *n, nsec_t time)
{
	tenants_write(n, 20, false);
	stage_wait(n->c, time);
	tenants_rest(n->c);
}

static void lose_all(struct restorer *r)
{
	restorer_lose_all(r);
	for (unsigned i = 0; i < r->c->nodes; i++)
		r->c->tenants->writer[i].file_pages = 0;
}

static void end(struct restorer *r)
{
	r->check_end = projects_check_end;
	restorer_end(r);
}

/* "geo" is at its quota of files when it needs a lost+found. "bio" is younger than the copy, and has only
 * site 3. With even seeds the restore is repeated until a project's ids have no room for the incarnation. */
void scenario_a19_projects(struct cluster *c)
{
	struct catalog_project p;
	struct node *old, *young;
	struct restorer *r;

	tenants_begin(c, 0);
	old = tenants_join(c, 0, tenants_create(c, "geo", "'files_max': 4"), "geo");
	stage_wait(c, NSEC_SEC);
	r = restorer_new(c);
	restorer_copy(r);
	write_for(old, 4 * NSEC_SEC);
	young = tenants_join(c, 1, tenants_create(c, "bio", "'sites': ['site3']"), "bio");
	write_for(young, NSEC_SEC);
	lose_all(r);
	stage_crash(c, cluster_core_id(3, 0), true);
	stage_expect(c, restorer_try(r, true) == -ENODATA, "P12: no restore without a project's only site");
	stage_expect(c, strstr(r->result.why, "project number 2") != NULL, "the refusal names the project");
	stage_restart(c, cluster_core_id(3, 0));
	for (unsigned i = 0; c->shape.seed % 2 == 0 && i < PROJECT_INCARNATION_MASK; i++)
		stage_expect(c, restorer_try(r, true) == 0, "P12: a restore can be repeated");
	snprintf(young->project_name, sizeof(young->project_name), "lost-2");
	if (restorer_restore(r)) {
		stage_expect(c, catalog_project(restored(c), old->project, &p) && p.files_max == 4,
		             "P12: a project keeps its settings");
		stage_expect(c, file_project(ino_at(c, "/geo/lost+found")) == old->project &&
		                file_project(ino_at(c, "/lost-2/lost+found")) == young->project &&
		                !ino_at(c, "/lost+found"), "P11: each project has its own lost+found");
		stage_expect(c, map_project_sites(catalog_map(restored(c)), young->project) == 1 << 2,
		             "P11: a younger project keeps its sites");
		stage_expect(c, tenants_create(c, "new", "") == 3, "A19: no project's number comes twice");
		write_for(young, NSEC_SEC);
	}
	end(r);
}

/* Two projects at their quotas make and delete files. The copy is made at any moment, even before the second
 * project. */
void scenario_restore_projects(struct cluster *c)
{
	const unsigned copy_at = (unsigned)(c->shape.seed % 4);
	struct restorer *r;
	struct faults f;
	project_t p[2];

	tenants_begin(c, 0);
	p[0] = tenants_create(c, "geo", "'quota_bytes': 786432, 'sites': ['site2', 'site3', 'site4']");
	stage_wait(c, NSEC_SEC); /* until the hint servers' disks know of it */
	r = restorer_new(c);
	restorer_copy(r);
	p[1] = tenants_create(c, "bio", "'quota_bytes': 1048576");
	stage_wait(c, NSEC_SEC);
	for (unsigned i = 0; i < c->shape.sites && !c->w.failed; i++)
		tenants_write(tenants_join(c, i, p[i % 2], i % 2 ? "bio" : "geo"), 64, true);
	faults_start(&f, c, faults_draw(c, FAULT_ALL & ~(unsigned)FAULT_FULL));
	for (unsigned i = 1; i < 4; i++) {
		stage_wait(c, c->shape.faults_for / 3);
		if (i == copy_at)
			restorer_copy(r);
	}
	faults_heal(&f);
	lose_all(r);
	stage_wait(c, 2 * NSEC_SEC); /* faults that have begun pass */
	for (unsigned i = 1; i < c->shape.sites && copy_at == 0; i += 2)
		cluster_member(c, i)->project = 0; /* if it has stored nothing, "bio" is gone */
	if (!c->w.failed)
		(void)restorer_restore(r);
	end(r);
}
