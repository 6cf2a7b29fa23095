#include "tests/sim/clients/guests.h"

#include "hint-server/quorum/hint.h"
#include "tests/sim/checks/check_replicas.h"
#include "tests/sim/scenarios/stage.h"

#define GUESTS 2 /* the other files are idle */
#define RESTARTS_MAX 4
#define WRITE_EVERY (700 * NSEC_MSEC)
#define LOOK_EVERY (50 * NSEC_MSEC)
#define WHOLE_MAX (60 * NSEC_SEC)

struct guests {
	struct cluster *c;
	struct random random;
	struct client *guest[GUESTS]; /* each has the file of its number */
	nsec_t write_at;
	server_id_t to_drain;
	bool rot;
};

static unsigned draw(struct guests *g, unsigned below)
{
	return (unsigned)random_below(&g->random, below);
}

static struct node *any_access(struct guests *g)
{
	return cluster_find(g->c, cluster_access_id(1 + draw(g, g->c->shape.sites)));
}

static void nothing(struct client *cl)
{
	(void)cl;
}

/* A guest whose host has died starts again on any. */
static void guest_step(struct guests *g, uint32_t file)
{
	struct client *cl = g->guest[file];
	const uint32_t units = (1u << FILE_BLOCK_SHIFT) / g->c->hist.file[file].unit_bytes;

	if (!cl || cl->dead)
		cl = g->guest[file] = client_new(g->c, any_access(g), CLIENT_SCRIPT);
	if (cl->busy)
		return;
	if (!cl->handle[file])
		client_open(cl, file, nothing);
	else if (cl->rc < 0)
		client_close(cl, file, nothing);
	else
		client_write(cl, file, draw(g, 2) * units + draw(g, 2), 1, true, nothing);
	node_after(cl->n);
}

/* The order is lost with a leader, so it is repeated. */
static void order_drain(struct guests *g)
{
	struct node *leader = stage_leader(g->c);

	if (!leader || !g->to_drain || !map_find_server(catalog_map(hint_catalog(leader->hint)), g->to_drain))
		return;
	if (hint_drain(leader->hint, g->to_drain, DRAIN_CONFIRMED) == STATUS_OK)
		world_trace(&g->c->w, "core server %u is drained", g->to_drain);
	node_after(leader);
}

static void go_on(struct guests *g, nsec_t t)
{
	for (const nsec_t until = g->c->w.now + t; g->c->w.now < until && !g->c->w.failed;) {
		if (g->c->w.now >= g->write_at) {
			g->write_at = g->c->w.now + WRITE_EVERY;
			for (uint32_t file = 0; file < GUESTS; file++)
				guest_step(g, file);
			order_drain(g);
		}
		stage_wait(g->c, LOOK_EVERY);
	}
}

/* A deleted file stays on a drained server for as long as it is open (the problem `stall-deleted`). */
static bool stays_on_drained(struct catalog *catalog, uint64_t ino)
{
	struct catalog_move move;

	return catalog_move_wanted(catalog, ino, &move) && move.nameless && !move.damaged;
}

bool guests_whole(struct cluster *c)
{
	struct catalog *catalog = stage_catalog(c);
	uint64_t excused = 0; /* sites whose access server holds such a file */
	struct catalog_session holder;
	struct catalog_inode i;
	struct vol_stats s;

	for (uint32_t file = 0; catalog && file < c->hist.files; file++) {
		if (!catalog_inode(catalog, c->hist.file[file].ino, &i))
			continue;
		if (!c->hist.file[file].gone || !stays_on_drained(catalog, i.fields.ino)) {
			if (i.fields.state & INODE_STALE || i.unclean)
				return false;
		} else if (i.holder && catalog_session(catalog, i.holder, &holder)) {
			excused |= (uint64_t)1 << cluster_find(c, holder.server)->site;
		}
	}
	for (unsigned site = 1; site <= c->shape.sites; site++) {
		vol_get_stats(cluster_find(c, cluster_access_id(site))->volume, &s);
		if (s.stale_blocks && !(excused >> site & 1))
			return false;
	}
	return replicas_settled(c);
}

static bool all_write(const struct guests *g)
{
	for (uint32_t file = 0; file < GUESTS; file++) {
		const struct client *cl = g->guest[file];

		if (!cl || cl->dead || cl->busy || cl->rc < 0 || cl->req.op == VOL_OPEN || !cl->handle[file])
			return false;
	}
	return true;
}

static bool become_whole(struct guests *g, const char *when)
{
	struct cluster *c = g->c;
	char text[300];

	for (const nsec_t until = c->w.now + WHOLE_MAX; c->w.now < until && !c->w.failed; go_on(g, LOOK_EVERY))
		if (all_write(g) && guests_whole(c))
			return true;
	if (c->w.failed)
		return false;
	replicas_differ(c, text, sizeof(text));
	world_fail(&c->w, "liveness: files do not regain their copies under guests %s: %s", when,
	           text[0]           ? text
	           : guests_whole(c) ? "a guest waits"
	                             : "one counts as stale");
	return false;
}

/* --- faults --- */

/* A core server that runs and is in the map, outside that site. NULL: none was found. */
static struct node *any_core(struct guests *g, const struct map *map, uint16_t not_site)
{
	for (unsigned tries = 0; tries < 20; tries++) {
		struct node *n = cluster_find(g->c, map->server[draw(g, map->servers)].id);

		if (n->site != not_site && n->alive)
			return n;
	}
	return NULL;
}

static void replace_disk(struct node *n)
{
	world_trace(&n->c->w, "%u gets a new disk under guests", n->id);
	node_crash(n, true);
	node_wipe(n);
	node_start(n);
}

static void restart_one(struct guests *g)
{
	struct node *n = any_access(g), *leader = stage_leader(g->c);
	const unsigned what = draw(g, 5);

	if (what < 2 && !g->c->shape.nfs) {
		keeper_kill(n);
		return;
	}
	if (what == 4 && leader)
		n = leader;
	node_crash(n, draw(g, 2));
	node_start(n);
}

/* Below LEVEL_QUORUMS a flush needs two sites, whatever is drained. */
static bool bears_fault(const struct guests *g, struct catalog *catalog)
{
	const struct map_safety safety = map_safety(catalog_map(catalog));

	return safety.copies > 1u + g->rot &&
	       (safety.sites == SITES_WANTED || catalog_level(catalog) >= LEVEL_QUORUMS);
}

/* With one copy left a writer must not die, and its replica must not be on its way to another site. */
static bool bears_two_faults(const struct cluster *c, struct catalog *catalog)
{
	return catalog_level(catalog) >= LEVEL_ONE_COPY &&
	       map_safety(catalog_map(catalog)).sites == SITES_WANTED &&
	       (c->shape.sites == SITES_WANTED || !c->shape.follow_writer);
}

/* A file whose writer died earlier, and that nobody has opened since, would need --accept-loss after two. */
static bool some_unclean(struct catalog *catalog)
{
	struct catalog_inode i;

	for (uint64_t ino = 0; catalog_repair_next(catalog, ino, &ino);)
		if (catalog_inode(catalog, ino, &i) && i.unclean)
			return true;
	return false;
}

/* The history does not follow all files. One that lags may have its only copy on the disk that is to die. */
static bool some_lag(struct cluster *c)
{
	struct catalog *catalog = stage_catalog(c);
	struct catalog_inode i;

	for (uint64_t ino = 0; catalog && catalog_repair_next(catalog, ino, &ino);)
		if (catalog_inode(catalog, ino, &i) && i.fields.nlink > 0 && !i.damaged &&
		    i.fields.state & INODE_STALE)
			return true;
	return !catalog;
}

static void break_some(struct guests *g)
{
	struct catalog *catalog = hint_catalog(stage_leader(g->c)->hint);
	const struct map *map = catalog_map(catalog);
	struct node *n = bears_fault(g, catalog) ? any_core(g, map, 0) : NULL;
	const bool two = n && !g->rot && bears_two_faults(g->c, catalog) && draw(g, 3) == 0;
	struct node *second = two && !some_unclean(catalog) ? any_core(g, map, n->site) : NULL;
	const unsigned restarts = second ? 0 : draw(g, RESTARTS_MAX + 1), drain_at = draw(g, restarts + 1);

	if (!n)
		return;
	if (draw(g, 4) && catalog_can_drain(catalog, n->id, DRAIN_CONFIRMED) == STATUS_OK) {
		world_trace(&g->c->w, "%u dies for good", n->id);
		node_crash(n, true);
	} else {
		replace_disk(n);
	}
	if (second)
		replace_disk(second);
	for (unsigned k = 0; k <= restarts; k++) {
		go_on(g, (nsec_t)draw(g, 3000) * NSEC_MSEC);
		if (k == drain_at && !n->alive)
			g->to_drain = n->id;
		if (k < restarts)
			restart_one(g);
	}
}

void guests_run(struct cluster *c, bool rot)
{
	struct guests g = {.c = c, .rot = rot};

	if (c->w.failed || c->clients + GUESTS * (RESTARTS_MAX + 1) > CLIENTS_MAX - CLIENTS_LAST)
		return;
	random_seed(&g.random, c->shape.seed ^ 0x9e57);
	c->calm = false;
	c->quiet = true;
	if (!become_whole(&g, "before anything breaks"))
		return;
	for (const nsec_t until = c->w.now + WHOLE_MAX; some_lag(c) && c->w.now < until && !c->w.failed;)
		go_on(&g, LOOK_EVERY);
	break_some(&g);
	if (!become_whole(&g, "after a loss"))
		return;
	replicas_check(c);
	for (uint32_t file = 0; file < GUESTS && !c->w.failed; file++)
		stage_expect(c, stage_read(g.guest[file], file, 0, 2) == 0, "a guest reads");
}
