/* Small and unequal disks fill while a disk or a site is away, or before a disk dies. The operator then does
 * only what the status advises, and every file has to become whole (trap B18). */
#include <stdio.h>

#include "common/topology/classes.h"
#include "core-server/store/store.h"
#include "hint-server/catalog/classes.h"
#include "tests/sim/clients/importer.h"
#include "tests/sim/clients/tenants.h"
#include "tests/sim/operators/classing.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/scenarios/replicas/unattended.h"

#define KIB ((uint64_t)1 << 10)
#define MIB (KIB << 10)
#define DISKS_MAX 14                /* of a site, with those that the operator can buy */
#define WRITE_EVERY (700 * NSEC_MSEC)
#define PATIENCE (45 * NSEC_SEC)    /* from one remedy to the next */
#define WHOLE_MAX (12 * PATIENCE)

static const struct layout {
	unsigned sites;          /* 0: it is a small cluster */
	unsigned cores[SMALL_SITES], machines;
	bool four_copies;
} layouts[] = {
	{3, {1}, 0, false},    {3, {2}, 0, false},    {4, {1}, 0, false},   {4, {2}, 0, false},
	{0, {2, 2}, 2, true},  {0, {3, 3}, 3, true},  {0, {4, 4}, 2, true}, {0, {2, 2}, 2, false},
	{0, {2, 1}, 2, false}, {0, {1, 1}, 2, false}, {0, {3}, 3, false},   {0, {4}, 1, false},
	{0, {4}, 2, false},    {0, {2}, 2, false},    {0, {1}, 1, false},
};

struct story {
	struct cluster *c;
	struct random random;
	unsigned files;
	bool classes;
	bool changes_class;   /* the project goes back to the default class while the disks are full */
	bool writes;          /* the guest goes on with its first file */
	struct node *victim;  /* it is away, and perhaps its whole site */
	bool whole_site, dies;
	bool writer_dies;     /* with the victim, when the disks of another site are full */
	bool others_large;    /* only the victim's site has small disks */
	unsigned added[SITES_MAX + 1];
};

static unsigned draw(struct story *s, unsigned below)
{
	return (unsigned)random_below(&s->random, below);
}

static const struct layout *layout_of(const struct shape *s)
{
	return &layouts[s->seed % ARRAY_LEN(layouts)];
}

void shape_full_disks(struct shape *s)
{
	const struct layout *l = layout_of(s);

	shape_rooms(s);
	s->small = l->sites == 0;
	s->sites = s->small ? SMALL_SITES : l->sites;
	s->cores_per_site = DISKS_MAX;
	s->four_copies = l->four_copies;
	s->session_timeout = 2 * NSEC_SEC;
	s->recover_after = NSEC_SEC;
	s->exceptions_max = s->seed / ARRAY_LEN(layouts) / 2 % 2 ? 2 : 0; /* a server then lags as a whole */
	s->moves = false;
	s->follow = 0;
	for (unsigned i = 0; i < SMALL_SITES; i++) {
		s->cores[i] = l->cores[i];
		s->machines[i] = MAX(l->machines, 1u);
	}
}

/* --- the cluster fills --- */

static unsigned index_in_site(const struct node *n)
{
	return n->id - cluster_core_id(n->site, 0);
}

static uint64_t small_disk(struct story *s)
{
	return 6 * MIB + draw(s, 24) * 256 * KIB;
}

static bool is_away(const struct story *s, const struct node *n)
{
	return !n->later && (n == s->victim || (s->whole_site && n->site == s->victim->site));
}

/* The disks of the victim's site are small, and some of the others. */
static void draw_disks(struct story *s)
{
	struct cluster *c = s->c;
	const struct layout *l = layout_of(&c->shape);
	const unsigned sites = l->sites ? l->sites : 1 + (l->cores[1] > 0), site = 1 + draw(s, sites);
	const unsigned disks = l->cores[l->sites ? 0 : site - 1], others_small = draw(s, 3);

	s->victim = stage_core(c, site, draw(s, disks));
	s->dies = disks > (sites == 1 ? 3 : l->sites ? 1 : 2) && draw(s, 2);
	s->whole_site = !s->dies && sites > 1 && draw(s, 2);
	s->writer_dies = s->dies && sites > 1 && c->shape.seed % 2;
	s->others_large = others_small == 0;
	s->classes = disks > 1 && draw(s, 3) == 0;
	if (s->classes)
		c->shape.rebalance_after = NSEC_SEC; /* for the disks that get their class */
	FOR_EACH_NODE(c, n, SERVER_CORE) {
		n->later = index_in_site(n) >= l->cores[l->sites ? 0 : n->site - 1];
		if (!n->later && (n == s->victim || (n->site == site && (sites > 1 || s->dies)) ||
		                  draw(s, 4) < others_small))
			sim_disk_set_bytes(n->disk, small_disk(s));
		if (!n->later && s->writer_dies)
			sim_disk_set_bytes(n->disk, (n->site == site % sites + 1 ? 6 : 24) * MIB);
	}
}

/* Returns the directory of a project whose class the later disks of each site have. */
static uint64_t make_class(struct story *s)
{
	struct cluster *c = s->c;
	const struct layout *l = layout_of(&c->shape);
	const project_t project = tenants_create(c, "archive", "");

	FOR_EACH_NODE(c, n, SERVER_CORE)
		if (!n->later && index_in_site(n) >= MAX(l->cores[l->sites ? 0 : n->site - 1] / 2, 1u))
			must(c, classing_set_disk(c, n->id, "bulk") == STATUS_OK, "a disk gets its class");
	stage_wait(c, NSEC_SEC);
	must(c, classing_set_project(c, "archive", "bulk") == STATUS_OK, "the project gets its class");
	classing_check_end(c);
	return project_root(project);
}

static void fill_while_away(struct story *s)
{
	struct cluster *c = s->c;
	const unsigned all = IMPORTER_BLOCKS - draw(s, IMPORTER_BLOCKS / 2);
	const unsigned before = s->dies && (draw(s, 2) || s->writer_dies) ? all : draw(s, all / 4);

	importer_fill(before);
	stage_wait(c, 2 * NSEC_SEC);
	FOR_EACH_NODE(c, n, SERVER_CORE)
		if (is_away(s, n))
			node_crash(n, true);
	if (importer_is_idle() && ((draw(s, 2) && before < all) || s->writer_dies))
		importer_crash(); /* so those that are away miss a recovery */
	importer_fill(all - before);
	if (!s->writes && importer_is_idle()) {
		importer_close();
		vol_give_back(stage_access(c, 1)->volume);
		node_after(stage_access(c, 1));
	}
	stage_wait(c, 2 * NSEC_SEC);
	FOR_EACH_NODE(c, n, SERVER_CORE)
		if (is_away(s, n) && !s->dies)
			node_start(n);
}

/* What happens before the operator reads the status. */
static void complicate(struct story *s)
{
	struct cluster *c = s->c;

	if (s->classes && draw(s, 2)) {
		stage_wait(c, 2 * NSEC_SEC);
		s->changes_class = classing_set_project(c, "archive", "default") == STATUS_OK;
	}
	if (s->dies && draw(s, 3) == 0) { /* as if the disks had filled just after the estimate */
		struct node *leader = stage_need_leader(c);

		world_trace(&c->w, "the operator drains %u before there is a new disk", s->victim->id);
		if (hint_drain(leader->hint, s->victim->id, DRAIN_CONFIRMED) == STATUS_OK)
			node_after(leader);
	}
	if (s->writes && draw(s, 2)) {
		for (unsigned i = 0; i < 8; i++) {
			importer_overwrite();
			stage_wait(c, WRITE_EVERY);
		}
		if (importer_is_idle())
			importer_crash(); /* the recovery meets a full disk that lacks many blocks */
	}
}

/* --- the goal --- */

static bool block_is_whole(struct cluster *c, const struct catalog_layout *file, uint64_t ino, uint64_t block)
{
	struct version first = VERSION_NONE;
	server_id_t id[SLOTS];

	CHECK(map_place(file->map, file->site, ino, block, id) == 0);
	for (unsigned k = 0; k < SLOTS && id[k]; k++) {
		const struct node *n = cluster_find(c, id[k]);
		struct store_block b;

		if (!n->serving)
			return false;
		if (!store_get_block(n->store, ino, block, &b))
			b.version = VERSION_NONE;
		if (k == 0)
			first = b.version;
		if (!version_eq(b.version, first))
			return false;
	}
	return true;
}

/* The first file that the catalog marks, or whose replicas differ; 0: there is none. */
static uint64_t first_degraded(struct story *s)
{
	for (unsigned f = 0; f < s->files; f++) {
		struct catalog *catalog = stage_catalog(s->c);
		const uint64_t ino = importer_ino(f);
		struct catalog_layout file;
		struct catalog_inode i;

		if (!catalog || !catalog_inode(catalog, ino, &i) || !catalog_layout(catalog, &i, &file) ||
		    i.unclean || i.fields.state & INODE_STALE || !block_is_whole(s->c, &file, ino, BLOCK_ATTR))
			return ino;
		for (uint64_t block = 0; block < IMPORTER_BLOCKS; block++)
			if (!block_is_whole(s->c, &file, ino, block))
				return ino;
	}
	return s->changes_class && !classing_reached(s->c) ? importer_ino(0) : 0;
}

/* --- the operator --- */

/* Disks go to a site's machines by turns. With two classes that would give each machine only one of them. */
static bool is_free_beside(const struct story *s, const struct node *n, const struct node *beside)
{
	const unsigned machines = MAX(layout_of(&s->c->shape)->machines, 1u);

	return n->later && (!s->classes || index_in_site(n) % machines == index_in_site(beside) % machines);
}

/* The first disk that a site gets may be too small again. */
static struct node *add_disk(struct story *s, const struct node *beside)
{
	struct cluster *c = s->c;
	const struct disk_class class = catalog_class(stage_catalog(c), beside->id);
	const bool small = s->added[beside->site]++ == 0 && draw(s, 2);
	const uint64_t bytes = small ? small_disk(s) : (2 + draw(s, 7)) * 1024 * MIB + 64 * MIB;
	struct node *n = stage_core(c, beside->site, 0);
	char order[160];

	while (!is_free_beside(s, n, beside) && index_in_site(n) + 1 < DISKS_MAX)
		n++;
	if (!is_free_beside(s, n, beside))
		return NULL;
	snprintf(order, sizeof(order),
	         "{'servers': [%u], 'class': '%s', 'site': 'site%u', 'total': %" PRIu64 "}", n->id,
	         class_text(&class), n->site, bytes);
	if (s->classes && tenants_verb(c, "disk-class", order, NSEC_SEC) != STATUS_OK)
		return NULL;
	world_trace(&c->w, "the operator adds core server %u with %" PRIu64 " bytes", n->id, bytes);
	sim_disk_set_bytes(n->disk, bytes);
	n->later = false;
	node_start(n);
	stage_wait(c, 2 * NSEC_SEC);
	return n;
}

static void drain(struct story *s, server_id_t id, const struct node *replacement)
{
	char order[96];

	snprintf(order, sizeof(order), "{'server': %u, 'drain': true, 'replaced_by': %u}", id,
	         replacement ? replacement->id : 0);
	(void)tenants_verb(s->c, "drain", order, NSEC_SEC);
}

/* A move without a place names no server, but only the dead one is being drained. */
static struct node *culprit(const struct story *s, const struct status_problem *p)
{
	return p->code == PROBLEM_STALL_NO_PLACE ? s->victim : cluster_find(s->c, p->server);
}

/* It reads the remedy as a person would, and takes the first way out. Only where a disk is dead does it also
 * take a stall's last resort. In all other runs adding disks has to be enough. Returns whether it has acted. */
static bool follow(struct story *s, const struct status_problem *p)
{
	struct node *n = culprit(s, p), *added;

	if (!n || n->kind != SERVER_CORE)
		return false;
	if (p->code == PROBLEM_STALL_NO_SPACE && s->dies && s->added[n->site] > 1)
		drain(s, n->id, NULL);
	if (p->code == PROBLEM_STALL_RECOVERY)
		must(s->c, s->dies || !s->others_large, "a recovery avoids a single full disk");
	if (strstr(p->remedy, "distcloud disk add") || strstr(p->remedy, "add a disk"))
		return add_disk(s, n) != NULL;
	if (p->code == PROBLEM_REBUILD_BLOCKED && strstr(p->remedy, "replace")) {
		stage_replace_disk(s->c, n->id);
		return true;
	}
	if (!strstr(p->remedy, "space in its site with distcloud disk replace") || !(added = add_disk(s, n)))
		return false;
	drain(s, n->id, added);
	return true;
}

static bool is_bulk(struct story *s, const struct node *n)
{
	return catalog_class(hint_catalog(stage_need_leader(s->c)->hint), n->id).name[0] != 0;
}

static bool says_stuck(const struct status_problem *p)
{
	return p->code == PROBLEM_STALL_NO_SPACE || p->code == PROBLEM_STALL_NO_PLACE ||
	       p->code == PROBLEM_STALL_RECOVERY || p->code == PROBLEM_REBUILD_BLOCKED;
}

/* One remedy for each class of a site, and first those for what is stuck. */
static void follow_status(struct story *s)
{
	LOCAL_ARENA(a);
	struct cluster_status *status = hint_brief_status(stage_need_leader(s->c)->hint, &a);
	uint64_t helped = 0;

	for (unsigned pass = 0; status && pass < 2; pass++) {
		FOR_EACH_IN(p, &status->checks) {
			const struct node *n = culprit(s, p);
			const uint64_t bit = n ? (uint64_t)1 << (2 * n->site + is_bulk(s, n)) : 0;

			if (says_stuck(p) != (pass == 0))
				continue;
			world_trace(&s->c->w, "the status says: %s", p->text);
			if (bit & ~helped && follow(s, p))
				helped |= bit;
		}
	}
}

static void become_whole(struct story *s)
{
	struct cluster *c = s->c;
	const nsec_t until = c->w.now + WHOLE_MAX;
	nsec_t act_at = c->w.now + PATIENCE / 3;
	uint64_t ino;

	while ((ino = first_degraded(s)) != 0) {
		if (c->w.now >= until)
			world_fail(&c->w, "liveness: no remedy makes file %" PRIu64 " whole: %s", ino,
			           health_problem(c, ""));
		stage_stop_if_failed(c);
		if (c->w.now >= act_at) {
			follow_status(s);
			act_at = c->w.now + PATIENCE;
		}
		if (s->writes)
			importer_overwrite();
		stage_wait(c, WRITE_EVERY);
	}
}

void scenario_full_disks(struct cluster *c)
{
	struct story s = {.c = c};
	uint64_t dir[2] = {FILE_ROOT, FILE_ROOT};
	struct unattended u;

	random_seed(&s.random, c->shape.seed ^ 0xf011);
	draw_disks(&s);
	s.files = draw(&s, 2) ? 1 : 2 + draw(&s, IMPORTER_FILES_MAX - 1);
	s.writes = draw(&s, 2);
	tenants_init(c);
	stage_start(c);
	c->quiet = true; /* mounts that restart get no clients */
	if (s.dies)
		unattended_begin(&u, c);
	if (s.classes)
		dir[draw(&s, 2)] = make_class(&s);
	world_trace(&c->w, "%u is to be away: dies %d, with its site %d, classes %d, %u files, writes %d",
	            s.victim->id, s.dies, s.whole_site, s.classes, s.files, s.writes);
	importer_start(stage_access(c, 1), dir, s.files);
	fill_while_away(&s);
	complicate(&s);
	become_whole(&s);
	importer_end(stage_access(c, s.victim->site));
	c->shape.moves = true; /* the final checks follow files that still move */
	mover_start(c);
	stage_end(c);
}
