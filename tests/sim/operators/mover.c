#include "tests/sim/operators/mover.h"

#include "access-server/volume/volume.h"
#include "common/base/mem.h"
#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/scenarios/stage.h"

#define PAUSE_MAX (600 * NSEC_MSEC)

struct move_event {
	struct event e; /* first */
	struct cluster *c;
};

bool mover_look(struct cluster *c)
{
	struct node *leader = stage_leader(c);
	struct catalog_inode i;

	for (unsigned f = 0; leader && f < c->hist.files; f++) {
		struct hist_file *file = &c->hist.file[f];

		if (!catalog_inode(hint_catalog(leader->hint), file->ino, &i))
			continue;
		file->site[0] = i.fields.site0;
		file->site[1] = i.fields.site1;
		file->site[2] = i.fields.site2;
	}
	return leader != NULL;
}

uint16_t mover_spare(const struct cluster *c, uint32_t file)
{
	const uint16_t *site = c->hist.file[file].site;

	for (uint16_t s = 1; s <= c->shape.sites; s++)
		if (s != site[0] && s != site[1] && s != site[2])
			return s;
	return 0;
}

void mover_ask(struct cluster *c, uint32_t file, uint16_t from, uint16_t to)
{
	for (unsigned i = 0; i < c->nodes; i++) {
		struct node *n = &c->node[i];

		if (n->kind != SERVER_ACCESS || n->tenant || !n->alive || !n->serving)
			continue;
		if (vol_move(n->volume, c->hist.file[file].ino, from, to, 0)) {
			world_trace(&c->w, "%u asks: file %u from site %u to %u", n->id, file, from, to);
			node_after(n);
			return;
		}
	}
}

static uint64_t draw(struct cluster *c, uint64_t below)
{
	return random_below(&c->w.stream[STREAM_OPERATOR], below);
}

static void next(struct cluster *c);

static void move_one(struct cluster *c)
{
	uint32_t file = (uint32_t)draw(c, MAX(c->hist.files, 1u));
	uint16_t from, to = (uint16_t)(1 + draw(c, c->shape.sites));

	if (file >= c->hist.files || !mover_look(c))
		return;
	from = c->hist.file[file].site[draw(c, SITES_WANTED)];
	if (from != to)
		mover_ask(c, file, from, to);
}

/* Some core server leaves the map, or one that left it comes back; at times a whole site. */
static void drain_one(struct cluster *c)
{
	struct node *leader = stage_leader(c);
	uint16_t site = (uint16_t)(1 + draw(c, c->shape.sites));
	server_id_t id = cluster_core_id(site, (unsigned)draw(c, c->shape.cores_per_site));
	bool drain = draw(c, 2), whole = draw(c, 4) == 0;
	enum status s;

	if (!leader)
		return;
	s = whole ? hint_drain_site(leader->hint, site, drain) : hint_drain(leader->hint, id, drain);
	if (s == STATUS_OK)
		world_trace(&c->w, "%s %u %s", whole ? "site" : "core server", whole ? site : id,
		            drain ? "is drained" : "comes back");
	node_after(leader);
}

/* A core server is added, or one comes back with another disk size. Files go there, or leave some of it, and
 * now and then the operator says whether they may. */
static void grow_one(struct cluster *c)
{
	server_id_t id = cluster_core_id((unsigned)(1 + draw(c, c->shape.sites)), c->shape.cores_per_site - 1);
	struct node *n = cluster_find(c, id), *leader = stage_leader(c);
	bool start = draw(c, 4);

	if (draw(c, 3) == 0 && leader) {
		if (hint_rebalance(leader->hint, start) == STATUS_OK)
			world_trace(&c->w, "rebalancing %s", start ? "starts" : "stops");
		node_after(leader);
	} else if (n->later) {
		world_trace(&c->w, "core server %u is added", id);
		n->later = false;
		node_start(n);
	} else if (n->serving) {
		n->gib = (unsigned)draw(c, 4);
		world_trace(&c->w, "core server %u gets %u GiB more than it had at first", id, n->gib);
		node_crash(n, false);
		node_start(n);
	}
}

/* Files that still have to go to another core server, and can. */
uint64_t mover_left(struct cluster *c)
{
	struct node *leader = stage_leader(c);
	struct catalog_move m;
	uint64_t ino = 0;

	while (leader && (c->shape.moves || c->shape.small || c->shape.features & FEATURE(REBUILD)) &&
	       catalog_move_next(hint_catalog(leader->hint), &ino, UINT32_MAX, &m))
		if (m.map != 0)
			return ino;
	return 0;
}

/* In the end everything goes where it belongs. The word for it is lost with the leader that got it, and a new
 * one may not know yet that files were to stay: one goes on looking. */
static void go_on(struct cluster *c)
{
	struct node *leader = stage_leader(c);

	if (!leader || catalog_balance(hint_catalog(leader->hint)) == CATALOG_BALANCE_ON)
		return;
	if (hint_rebalance(leader->hint, true) == STATUS_OK)
		world_trace(&c->w, "rebalancing starts for the end");
	node_after(leader);
}

static void fire(struct event *e)
{
	struct cluster *c = ((struct move_event *)e)->c;

	mem_free(e);
	if (c->quiet)
		go_on(c);
	else if (c->shape.small)
		shapes_change(c);
	else if (draw(c, 4) == 0)
		drain_one(c);
	else if (c->shape.added && draw(c, 4) == 0)
		grow_one(c);
	else
		move_one(c);
	next(c);
}

static void drop(struct event *e)
{
	mem_free(e);
}

static void next(struct cluster *c)
{
	struct move_event *m = mem_new(sizeof(*m));

	*m = (struct move_event){{.fire = fire, .drop = drop}, c};
	world_at(&c->w, c->w.now + 1 + (nsec_t)draw(c, PAUSE_MAX), &m->e);
}

void mover_start(struct cluster *c)
{
	if (c->shape.moves || c->shape.rooms)
		next(c);
}
