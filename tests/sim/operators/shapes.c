#include "tests/sim/operators/shapes.h"

#include <stdio.h>

#include "hint-server/quorum/hint.h"
#include "tests/sim/run.h"
#include "tests/sim/scenarios/stage.h"
#include "tests/support/chance.h"

#define SMALL_FROM_SEED 7000000 /* lower seeds keep their shapes: seeds.txt has some */
#define ROOMS_FROM_SEED 1000461000u
#define CORES_MAX 3
#define ROOM_CORES_MAX 4

static const unsigned first_cores[][SMALL_SITES] = {
        {1}, {1}, {2}, {2}, {3}, {3}, {1, 1}, {1, 1}, {1, 1}, {2, 1}, {2, 1}, {2, 1}, {1, 2}, {2, 2}, {3, 1},
        {1, 1, 1},
};

static unsigned servers_of(const struct shape *s)
{
	return s->cores[0] + s->cores[1] + s->cores[2];
}

/* Two to four machines in each room. */
static void draw_rooms(struct shape *s, struct random *r)
{
	s->rooms = true;
	s->four_copies = random_chance(r, 700);
	s->names &= s->four_copies; /* beside new files with three copies, faults_rooms.c loses no disk */
	s->cores_per_site = ROOM_CORES_MAX;
	s->cores[2] = 0;
	for (unsigned i = 0; i < 2; i++) {
		s->cores[i] = 2 + (unsigned)random_below(r, ROOM_CORES_MAX - 1);
		s->machines[i] = 2 + (unsigned)random_below(r, s->cores[i] - 1);
	}
	s->moves = random_chance(r, 300);
}

void shapes_draw(struct shape *s, const struct run_options *o)
{
	struct random r;

	random_seed(&r, o->seed ^ 0x5a11);
	s->go_on = !o->scenario && random_chance(&r, 700);
	s->small = o->shapes || (o->seed > SMALL_FROM_SEED && random_chance(&r, 700));
	s->small &= !o->scenario && !o->sites && !o->lasting && !o->local;
	if (!s->small)
		return;
	s->sites = s->hints = SMALL_SITES;
	s->cores_per_site = CORES_MAX;
	memcpy(s->cores, first_cores[random_below(&r, ARRAY_LEN(first_cores))], sizeof(s->cores));
	for (unsigned i = 0; i < SMALL_SITES; i++)
		s->machines[i] = 1 + (unsigned)random_below(&r, CORES_MAX);
	s->moves = s->cores[2] || random_chance(&r, 500);
	if (o->rooms || (o->seed >= ROOMS_FROM_SEED && random_chance(&r, 500)))
		draw_rooms(s, &r);
	s->added = false;
	s->rebalance_after = NSEC_SEC;
	s->upgrade = servers_of(s) >= SITES_WANTED && !o->hostile && (o->upgrade || random_chance(&r, 100));
	s->old_programs = s->upgrade;
	if (!o->until)
		s->faults_for = MAX(s->faults_for, (s->upgrade ? 9 : 5) * NSEC_SEC);
}

/* True when the leader has it, or cannot have it before an upgrade. */
static bool set_copies(struct node *leader, bool four)
{
	enum status s;

	if (catalog_level(hint_catalog(leader->hint)) < LEVEL_FOUR_COPIES)
		return true;
	s = hint_set_copies(leader->hint, four ? SLOTS : SITES_WANTED);
	if (s == STATUS_OK)
		world_trace(&leader->c->w, "the policy is %s copies", four ? "four" : "three");
	node_after(leader);
	return s == STATUS_EXISTS;
}

bool shapes_set_policy(struct cluster *c)
{
	struct node *leader = stage_leader(c);
	enum status s;

	if (c->shape.four_copies && (!leader || !set_copies(leader, true)))
		return false;
	if (c->shape.go_on || (!c->shape.small && c->shape.sites != 2))
		return true;
	if (!leader)
		return false;
	s = hint_set_policy(leader->hint, false, 0);
	node_after(leader);
	return s == STATUS_EXISTS;
}

bool shapes_survive_disk(const struct shape *s)
{
	return servers_of(s) > 1 && !s->moves && !s->upgrade && !(s->go_on && s->cores[1]);
}

void shapes_cut_link(struct cluster *c, unsigned a, unsigned b, bool cut)
{
	world_trace(&c->w, "the link between sites %u and %u is %s", a, b, cut ? "cut" : "mended");
	for (unsigned i = 0; i < c->nodes; i++)
		for (unsigned k = 0; k < c->nodes; k++)
			if (c->node[i].site == a && c->node[k].site == b)
				stage_cut(c, c->node[i].id, c->node[k].id, cut);
}

/* --- the operator --- */

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], below);
}

/* Some are dead by then, and stay so until all is healed. */
static void drain(struct cluster *c, struct node *leader, struct node *n)
{
	const bool whole = draw(c, 4) == 0;

	if ((whole ? hint_drain_site(leader->hint, n->site, DRAIN_CONFIRMED)
	           : hint_drain(leader->hint, n->id, DRAIN_CONFIRMED)) != STATUS_OK)
		return;
	world_trace(&c->w, "%s %u is drained", whole ? "site" : "core server", whole ? n->site : n->id);
	if (draw(c, 3) == 0 && !c->level.finishing && !c->voting.finishing && /* all is healed by then */
	    !c->wrong_catalog) {
		c->calm = false;
		node_crash(n, true);
	}
}

static void order(struct cluster *c, struct node *leader, struct node *n)
{
	const unsigned what = draw(c, 8);
	const bool go_on = draw(c, 3);

	if (what < 5)
		drain(c, leader, n);
	else if (what < 7 && hint_drain(leader->hint, n->id, DRAIN_UNDO) == STATUS_OK)
		world_trace(&c->w, "core server %u comes back", n->id);
	else if (what == 7 && catalog_level(hint_catalog(leader->hint)) >= LEVEL_QUORUMS &&
	         hint_set_policy(leader->hint, go_on, (uint16_t)draw(c, SMALL_SITES + 1)) == STATUS_OK)
		world_trace(&c->w, "the policy is to %s", go_on ? "go on" : "wait");
	node_after(leader);
}

void shapes_change(struct cluster *c)
{
	const unsigned cores = c->shape.rooms ? ROOM_CORES_MAX : CORES_MAX;
	struct node *n = cluster_find(c, cluster_core_id(1 + draw(c, SMALL_SITES), draw(c, cores)));
	struct node *leader = stage_leader(c);

	if (c->shape.rooms && (!c->shape.moves || draw(c, 2))) {
		if (leader && !c->disks_healed && draw(c, 5) == 0)
			(void)set_copies(leader, c->shape.four_copies == (draw(c, 3) > 0));
	} else if (n->later && draw(c, 4) == 0) {
		world_trace(&c->w, "core server %u is added", n->id);
		n->later = false;
		node_start(n);
	} else if (!n->later && leader) {
		order(c, leader, n);
	}
}

/* --- in the end --- */

static struct map_safety block_safety(struct cluster *c, const struct catalog_layout *file, uint64_t ino)
{
	struct map_safety n = {0};
	server_id_t id[SLOTS];

	if (map_place(file->map, file->site, ino, BLOCK_ATTR, id) < 0)
		return n;
	for (unsigned k = 0; k < SLOTS && id[k]; k++) {
		const unsigned site = cluster_find(c, id[k])->site, machines = c->shape.machines[site - 1];
		bool new_site = true, new_machine = true;

		for (unsigned j = 0; j < k; j++) {
			const bool beside = cluster_find(c, id[j])->site == site;

			new_site &= !beside;
			new_machine &= !beside || id[j] % machines != id[k] % machines;
		}
		n = (struct map_safety){n.sites + new_site, n.machines + new_machine, n.copies + 1};
	}
	return n;
}

bool shapes_settled(struct cluster *c, char *out, size_t size)
{
	struct catalog *catalog = hint_catalog(stage_leader(c)->hint);
	const struct map_safety due = map_safety(catalog_map(catalog));

	for (unsigned f = 0; f < c->hist.files; f++) {
		struct catalog_layout file;
		struct catalog_inode i;
		struct map_safety has;

		if (c->hist.file[f].gone || !catalog_inode(catalog, c->hist.file[f].ino, &i) ||
		    !catalog_layout(catalog, &i, &file))
			continue;
		has = c->shape.small ? block_safety(c, &file, i.fields.ino) : due;
		if (!i.quorums && memcmp(&has, &due, sizeof(has)) == 0)
			continue;
		snprintf(out, size, "file %u has the quorums %#x, and %u copies on %u machines in %u sites", f,
		         file.quorums, has.copies, has.machines, has.sites);
		return false;
	}
	return true;
}
