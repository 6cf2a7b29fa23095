#include "tests/sim/operators/renting.h"

#include <stdio.h>

#include "hint-server/quorum/hint.h"
#include "tests/sim/checks/check_projects.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/operators/classing.h"
#include "tests/sim/scenarios/stage.h"
#include "tests/sim/clients/tenants.h"
#include "tests/support/chance.h"

#define FROM_SEED 7400000 /* lower seeds keep their shapes: seeds.txt has some */
#define REMOVAL_MAX (60 * NSEC_SEC)

enum { HOME = 1, GEO, BIO }; /* in the order of their making */
static const char *const names[] = {[HOME] = "home", [GEO] = "geo", [BIO] = "bio"};

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], below);
}

void renting_draw(struct shape *s, const struct run_options *o)
{
	struct random r;

	random_seed(&r, o->seed ^ 0x9e27);
	if (o->scenario || o->nfs || o->upgrade || o->lasting || o->hostile ||
	    !(o->projects || (o->seed > FROM_SEED && !s->old_programs && random_chance(&r, 500))))
		return;
	s->projects = true;
	s->members = 1;
	s->old_programs = s->upgrade = false;
}

bool renting_move_in(struct cluster *c)
{
	static const char *const settings[] = {"", "'quota_bytes': 67108864", "'iops': 150",
	                                       "'rate': 1048576, 'quota_bytes': 67108864, 'files_max': 5000"};

	if (!c->shape.projects)
		return false;
	tenants_init(c);
	c->root = project_root(tenants_create(c, names[HOME], settings[draw(c, ARRAY_LEN(settings))]));
	c->root_path = "/home";
	if (c->w.failed || draw(c, 2))
		return false;
	for (unsigned site = 1; site <= c->shape.sites; site++) {
		struct node *n = cluster_find(c, cluster_access_id(site));

		node_crash(n, true);
		n->project = HOME;
		snprintf(n->project_name, sizeof(n->project_name), "%s", names[HOME]);
		node_start(n);
	}
	return true;
}

/* Where disks forget, a project keeps as many sites as the promises need. */
static void change_sites(struct cluster *c, project_t p)
{
	const unsigned all = c->shape.sites, first = draw(c, all);
	const unsigned n = c->tenants->disks_forget ? MIN(3u, all) : 1 + draw(c, MIN(4u, all));
	char text[80] = "'sites': [";
	uint64_t sites = 0;

	if (c->tenants->disks_forget &&
	    (c->shape.moves || c->shape.small || c->shape.features & FEATURE(REBUILD)))
		return;
	for (unsigned i = 0; i < n; i++) {
		sites |= (uint64_t)1 << (first + i) % all;
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "'site%u'%s", 1 + (first + i) % all,
		         i + 1 < n ? ", " : "]");
	}
	c->tenants->promise[p] = (struct tenant_promise){.ordered = sites};
	(void)tenants_try(c, PROJECT_SET, names[p], text);
}

void renting_start(struct cluster *c, unsigned fault_classes)
{
	if (!c->shape.projects)
		return;
	c->tenants->disks_forget = fault_classes & (FAULT_WIPE | FAULT_ROLLBACK | FAULT_ROT);
	tenants_create(c, names[GEO], "'quota_bytes': 786432, 'iops': 20");
	tenants_create(c, names[BIO], draw(c, 3) ? "'quota_bytes': 524288" : "'files_max': 6");
	classing_start(c);
	classing_act(c, names[GEO]);
	change_sites(c, GEO);
	for (unsigned i = 0; i < MIN(c->shape.sites, 4u) && !c->w.failed; i++)
		tenants_write(tenants_join(c, i, GEO + i % 2, names[GEO + i % 2]), 64, true);
}

void renting_act(struct cluster *c, unsigned thirds)
{
	classing_act(c, names[HOME]);
	classing_act(c, names[GEO + thirds % 2]);
	if (c->shape.projects && thirds == 1)
		change_sites(c, GEO + (project_t)draw(c, 2));
	if (c->shape.projects && thirds == 2 && draw(c, 3) == 0) {
		c->calm = false;
		c->tenants->removing = true;
		(void)tenants_try(c, PROJECT_PURGE, names[BIO], "");
	}
}

void renting_run(struct cluster *c, nsec_t time)
{
	const nsec_t began = c->w.now;

	for (unsigned thirds = 1; thirds <= 3; thirds++) {
		projects_watch(c, began + time * thirds / 3 - c->w.now);
		renting_act(c, thirds);
	}
}

/* Sites go back to those of the copy. A project that was being removed may be in that, or not. */
void renting_lose_catalog(struct cluster *c)
{
	if (!c->shape.projects)
		return;
	memset(c->tenants->promise, 0, sizeof(c->tenants->promise));
	for (struct node *n = c->node; n < c->node + c->nodes; n++) {
		c->tenants->writer[n->index].file_pages = 0;
		if (n->project == BIO && c->tenants->removing)
			n->project = 0;
	}
	for (struct tenant_file *f = c->tenants->file; f < c->tenants->file + c->tenants->files; f++)
		f->removed |= c->tenants->removing && file_project(f->ino) == BIO;
}

static bool is_removed(struct cluster *c)
{
	struct catalog_project p;

	return stage_leader(c) && !catalog_project(hint_catalog(stage_leader(c)->hint), BIO, &p);
}

static void finish_removal(struct cluster *c)
{
	(void)tenants_order(c, PROJECT_PURGE, names[BIO], "");
	if (!cluster_wait(c, REMOVAL_MAX, is_removed))
		world_fail(&c->w, "liveness: a project is not removed");
	for (struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->project == BIO)
			tenants_leave(n);
	for (struct tenant_file *f = c->tenants->file; f < c->tenants->file + c->tenants->files; f++)
		f->removed |= file_project(f->ino) == BIO;
}

bool renting_finish(struct cluster *c)
{
	if (!c->shape.projects)
		return true;
	c->quiet = true;
	if (c->tenants->removing)
		finish_removal(c);
	tenants_rest(c);
	return !c->w.failed;
}

bool renting_check(struct cluster *c)
{
	if (c->shape.classes)
		classing_check_end(c);
	if (c->shape.projects)
		projects_check_end(c);
	return !c->w.failed;
}
