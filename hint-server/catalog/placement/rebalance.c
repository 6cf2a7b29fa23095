/* Where a file's replicas should move (trap A4): away from core servers that left the map, and to new or
 * larger ones.
 *
 * A file goes from the map that places it to a later one in which at most one of its replicas lies
 * elsewhere, on another server of its site or in another site. Such a step is one op_move. All maps in
 * between are kept, and from one to the next a single server enters, leaves or changes, so there is always
 * a step. If a site stands for several replicas of a block, its best server has the first, its second best
 * the second, and so on: a step is then one such change, by which at most one of them moves.
 *
 * From LEVEL_QUORUMS on that holds only for files that have three sites before and after the step. All others
 * take the shape of the later map (op_reshape.c), which may have more or fewer replicas. So does one in a site
 * that its project may not use any more. Its own map allows its sites, so only files with old maps can be. */
#include "common/topology/classes.h"
#include "hint-server/catalog/move_target.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

#define BLOCKS_SAMPLED 256

struct sites {
	uint16_t at[SLOTS];
};

static struct sites sites_of(const struct inode *i)
{
	return (struct sites){{i->site0, i->site1, i->site2}};
}

/* Compares each site in the map `by` with the newest. Files with the same old map often come in a row. */
static void compare(struct catalog *c, const struct map *by, project_t project)
{
	const uint64_t had_sites = map_project_sites(by, project),
		       has_sites = map_project_sites(c->map, project);

	if (c->compared.by == by->version && c->compared.to == c->meta.map && c->compared.project == project)
		return;
	c->compared.project = project;
	c->compared.has_sites = has_sites;
	c->compared.by = by->version;
	c->compared.to = c->meta.map;
	c->compared.left = c->compared.differs = c->compared.renamed = 0;
	c->compared.had = map_safety_in(by, had_sites);
	c->compared.has = map_safety_in(c->map, has_sites);
	for (unsigned k = 0; k < by->servers; k++)
		if (!map_find_server(c->map, by->server[k].id))
			c->compared.left |= (uint64_t)1 << (by->server[k].site - 1);
	for (unsigned k = 0; k < c->map->sites; k++) {
		const uint16_t site = c->map->site[k].id;
		const unsigned changes = map_site_changes(by, c->map, project, site, SITES_WANTED);

		c->compared.differs |= (uint64_t)(changes > 0) << (site - 1);
		c->compared.renamed |= (uint64_t)(map_site_renamed(by, c->map, site) > 0) << (site - 1);
	}
}

/* The sites that have at least so many replicas. */
static uint64_t bits_of(const struct sites *s, unsigned replicas)
{
	uint64_t bits = 0;

	for (unsigned k = 0; k < SLOTS && s->at[k]; k++)
		if (slots_count(slots_in_site(s->at, s->at[k])) >= replicas)
			bits |= (uint64_t)1 << (s->at[k] - 1);
	return bits;
}

/* How many replicas of a block may be elsewhere by `to`; *which: the last of them. */
static unsigned differing(const struct map *by, const struct map *to, project_t project,
                          const struct sites *sites, unsigned *which)
{
	unsigned n = 0;

	for (unsigned k = 0; k < SLOTS; k++) {
		unsigned here = slots_in_site(sites->at, sites->at[k]);
		unsigned changes = map_site_changes(by, to, project, sites->at[k], slots_count(here));

		if (changes == 0 || (here & ((1u << k) - 1)))
			continue; /* that site has been counted */
		*which = k;
		n += MIN(changes, (unsigned)__builtin_popcount(here));
	}
	return n;
}

/* Finds the site for replica k by `to`. False: there is none. */
static bool find_site(const struct map *to, const struct inode *i, const struct sites *sites, unsigned k,
                      struct catalog_move *out)
{
	server_id_t server[SLOTS];

	out->from = out->to = sites->at[k];
	if (map_site_servers(to, sites->at[k]) == 0 && sites_distinct(sites->at))
		out->to = map_best_site(to, i->ino, sites->at, SLOTS);
	return out->to != out->from ? out->to != 0 : map_place(to, sites->at, i->ino, 0, server) == 0;
}

/* Blocks that are written during a step are at first only on the servers that stay. */
enum step_worth {
	STEP_NONE,
	STEP_BY_DEAD,    /* it needs a drained server without a session, which may never return */
	STEP_ALL_NEW,    /* no server stays: it succeeds only while the file is not written */
	STEP_BY_THREE,   /* the file would give up a fourth copy that it is to have in the end */
	STEP_BY_DRAINED, /* it needs a drained server, which may die */
	STEP_SOME_STAY,
	STEP_ONE_NEW,
};

static enum step_worth judge_reshape(struct catalog *c, const struct inode *i, const struct map *by,
                                     const struct map *to)
{
	uint16_t site[SLOTS];
	const struct map_layout now = {by, INODE_SLOTS(by, i)}, then = {to, site};
	struct catalog_server known;
	bool drained = false, dead = false;
	unsigned stay;

	map_fit_sites(to, i->ino, now.site, site);
	if (!site[0] && file_project(i->ino))
		return STEP_NONE;
	for (const struct map_server *s = to->server; s < to->server + to->servers; s++) {
		if (!map_layout_uses(then, s->id))
			continue;
		if (map_layout_uses(now, s->id) && map_find_server(by, s->id)->site != s->site)
			return STEP_NONE; /* it cannot have the replicas of two sites at once */
		if (map_find_server(c->map, s->id))
			continue;
		drained = true;
		dead |= !catalog_server(c, s->id, &known) || !known.session;
	}
	if (dead)
		return STEP_BY_DEAD;
	stay = map_layouts_share(i->ino, now, then);
	if (stay > 0 && slots_are_four(now.site) && !slots_are_four(site) && map_has_four_copies(c->map))
		return STEP_BY_THREE;
	if (stay == 0 || drained)
		return stay == 0 ? STEP_ALL_NEW : STEP_BY_DRAINED;
	if (stay + 1 >= MIN(slots_count(slots_used(now.site)), slots_count(slots_used(site))))
		return STEP_ONE_NEW;
	return STEP_SOME_STAY;
}

/* Finds the longest of the best steps that are possible. */
static bool find_step(struct catalog *c, const struct inode *i, struct catalog_move *out)
{
	const struct sites sites = sites_of(i);
	const uint64_t allowed = map_project_sites(c->map, file_project(i->ino));
	const bool outside = !map_allows(c->map, i->ino, sites.at);
	enum step_worth best = STEP_NONE, worth;
	const struct map *by, *to;

	for (uint64_t version = c->meta.map; version > i->map && best != STEP_ONE_NEW; version--) {
		struct catalog_move step = {.ino = i->ino, .map = version};
		unsigned k = 0, n;

		by = map_cached(c, i->map);
		to = map_cached(c, version);
		if (!by || !to || map_project_sites(to, file_project(i->ino)) != allowed)
			continue;
		if (catalog_level(c) >= LEVEL_QUORUMS &&
		    (outside || !sites_distinct(sites.at) || map_safety_in(to, allowed).sites < SITES_WANTED)) {
			step.from = step.to = SITE_FITTED;
			worth = judge_reshape(c, i, by, to);
		} else if ((n = differing(by, to, file_project(i->ino), &sites, &k)) > 1) {
			continue;
		} else if (n == 0 || find_site(to, i, &sites, k, &step)) {
			worth = best <= STEP_ALL_NEW ? STEP_ONE_NEW : STEP_NONE;
		} else {
			break;
		}
		if (worth > best) {
			best = worth;
			*out = step;
		}
	}
	/* The maps with other sites for its project were left out, so the steps may be too long. */
	if (best == STEP_NONE && file_project(i->ino) && (by = map_cached(c, i->map))) {
		*out = (struct catalog_move){i->ino, SITE_FITTED, SITE_FITTED, .map = c->meta.map};
		best = judge_reshape(c, i, by, c->map);
	}
	return best != STEP_NONE;
}

/* True if the newest map has the file on more sites, machines or disks. Names of machines that are new may have
 * the same effect. */
static bool grows(const struct catalog *c, const struct sites *sites)
{
	const struct map_safety had = c->compared.had, has = c->compared.has;

	if (catalog_level(c) < LEVEL_QUORUMS || sites_distinct(sites->at))
		return false;
	return has.sites > sites_count(sites->at) || has.copies > slots_count(slots_used(sites->at)) ||
	       has.machines > had.machines || c->compared.renamed & bits_of(sites, 2);
}

static bool changes_class(const struct catalog *c, const struct map *by, project_t project)
{
	const struct map_rule had = map_rule_of(by, project), has = map_rule_of(c->map, project);

	return rule_changes_class(&has) && (by->step.site || !class_same(&had.class, &has.class));
}

static bool wanted(struct catalog *c, uint64_t ino, struct catalog_move *out, struct inode *i)
{
	const struct map *by;

	if (!inode_load(c, ino, i) || !inode_is(i, S_IFREG) || i->map == c->meta.map)
		return false;
	by = map_cached(c, i->map);
	if (!by)
		return false;
	struct sites sites = sites_of(i);
	const bool four = slots_are_four(map_slots(by, sites.at));

	compare(c, by, file_project(ino));
	*out = (struct catalog_move){.ino = ino, .nameless = !inode_in_use(c, i) || i->flags & INO_DAMAGED,
	                             .damaged = i->flags & INO_DAMAGED && inode_in_use(c, i),
	                             .changes_class = changes_class(c, by, file_project(ino)),
	                             .pages = i->pages + i->retained, .placed_by = i->map};
	if ((c->compared.left | ~c->compared.has_sites) & bits_of(&sites, 1)) {
		out->gains = grows(c, &sites) && !(i->flags & INO_DAMAGED);
		return true;
	}
	out->grows = grows(c, &sites);
	out->spread = !out->grows;
	if (out->nameless) /* it does not move, but `status` must not call it as safe as new files */
		return out->grows && !(i->flags & INO_DAMAGED);
	if (four && c->compared.has.copies < SLOTS)
		return true;
	return out->grows || c->compared.differs & bits_of(&sites, 1);
}

bool catalog_may_grow(struct catalog *c)
{
	const struct map *oldest;
	uint64_t version;

	if (catalog_level(c) < LEVEL_QUORUMS || !db_next(c, 'n', 0, &version) ||
	    !(oldest = map_cached(c, version)))
		return false;
	compare(c, oldest, 0);
	return c->compared.has.sites > c->compared.had.sites ||
	       c->compared.has.copies > c->compared.had.copies ||
	       c->compared.has.machines > c->compared.had.machines;
}

bool catalog_move_wanted(struct catalog *c, uint64_t ino, struct catalog_move *out)
{
	struct catalog_move step;
	struct inode i;

	if (!wanted(c, ino, out, &i))
		return false;
	if (!out->nameless && find_step(c, &i, &step)) {
		out->from = step.from;
		out->to = step.to;
		out->map = step.map;
	}
	return true;
}

bool catalog_move_elsewhere(struct catalog *c, struct catalog_move *move, const uint16_t *but, unsigned n)
{
	uint16_t taken[SLOTS + SITES_MAX];
	const struct map *map = map_cached(c, move->map);
	struct inode i;

	if (!map || move->to == move->from || n > SITES_MAX || !inode_load(c, move->ino, &i))
		return false;
	memcpy(taken, sites_of(&i).at, sizeof(uint16_t[SLOTS]));
	memcpy(taken + SLOTS, but, n * sizeof(*but));
	move->to = map_best_site(map, i.ino, taken, SLOTS + n);
	return move->to != 0;
}

server_id_t catalog_move_target(struct catalog *c, const struct catalog_move *move,
                                bool (*test)(const void *ctx, server_id_t id), const void *ctx)
{
	server_id_t now[SLOTS], then[SLOTS];
	const struct map *by, *to;
	struct sites had, gets;
	struct inode i;

	if (!move->from || !inode_load(c, move->ino, &i) || !(by = map_cached(c, i.map)) ||
	    !(to = map_cached(c, move->map)))
		return 0;
	had = gets = sites_of(&i);
	if (move->from == SITE_FITTED)
		map_fit_sites(to, i.ino, had.at, gets.at);
	for (unsigned k = 0; k < SITES_WANTED; k++)
		gets.at[k] = gets.at[k] == move->from ? move->to : gets.at[k];
	(void)map_slots(by, had.at);
	/* The catalog does not know the size of a file that is being written. */
	const uint64_t last = i.holder ? UINT64_MAX : (MAX(i.size, (uint64_t)1) - 1) >> i.block_shift;

	for (uint64_t block = 0; block <= last && block < BLOCKS_SAMPLED; block++) {
		if (map_place(by, had.at, i.ino, block, now) < 0 ||
		    map_place(to, gets.at, i.ino, block, then) < 0)
			return 0;
		for (unsigned k = 0; k < SLOTS && then[k]; k++)
			if (slot_of_server(now, then[k]) == SLOTS && test(ctx, then[k]))
				return then[k];
	}
	return 0;
}

bool catalog_move_next(struct catalog *c, uint64_t *ino, unsigned max, struct catalog_move *out)
{
	struct inode i;

	for (unsigned n = 0; n < max; n++) {
		if (!db_next(c, 'i', *ino, ino)) {
			*ino = 0;
			return false;
		}
		if (!wanted(c, *ino, out, &i))
			continue;
		out->map = c->meta.map; /* within a site there is always a step */
		return out->spread || catalog_move_wanted(c, *ino, out);
	}
	return false;
}

/* Which replica of the file the map has on the server; SLOTS: none. */
static unsigned replica_at(const struct map *m, server_id_t server, const struct sites *sites)
{
	const struct map_server *s = map_find_server(m, server);
	unsigned k = 0;

	while (k < SLOTS && (!s || sites->at[k] != s->site))
		k++;
	return k;
}

static void put_answer(uint8_t *out, const struct inode *i, uint64_t newest, enum q_files_what what, unsigned k)
{
	const uint32_t moved[SLOTS + 1] = {i->moved0, i->moved1, i->moved2, 0};

	put_u64le(out, i->ino | (uint64_t)what << Q_FILES_WHAT_SHIFT);
	put_u64le(out + 8, placement_id(i->map, moved[k]));
	put_u64le(out + 16, newest);
	put_u16le(out + 24, i->site0);
	put_u16le(out + 26, i->site1);
	put_u16le(out + 28, i->site2);
}

/* True if the server is to get blocks of one in its site that has left the map. */
static bool inherits(const struct catalog *c, const struct map *by, const struct sites *sites, server_id_t id)
{
	const unsigned k = replica_at(c->map, id, sites);

	for (const struct map_server *s = by->server; k < SLOTS && s < by->server + by->servers; s++)
		if (s->site == sites->at[k] && !map_find_server(c->map, s->id))
			return true;
	return false;
}

/* A core server may delete what it has of a file that is complete elsewhere: everything, if no replica of the
 * file belongs there, or single blocks (collect_moved.c). It must not while somebody
 * creates a replica there. That happens in an epoch in which the file is sealed there, and ends with the lease
 * of that epoch. Where the newest map has the file, blocks from an earlier epoch are kept for the next holder
 * to go on with, unless the file has no name and so does not move.
 *
 * Nothing goes while a replica lags, unless the asker inherits from a drained server. If that one is dead the
 * lag ends only with the move, which may need the space. So may the repair, if the asker is `full` and keeps a
 * part of the file (trap B18). If it keeps one and no later map exists, nobody can be creating a replica there,
 * and the answer says so by naming 0 as the newest map. */
bool placing_may_go(struct catalog *c, const uint8_t *asked, server_id_t asker, bool full, uint8_t *answer)
{
	const uint64_t seal = get_u64le(asked + 8), tidy = get_u64le(asked + 16);
	const struct map *by;
	struct inode i;
	unsigned now, next;
	bool held, moves, keeps;

	if (!inode_load(c, get_u64le(asked), &i) || !inode_is(&i, S_IFREG) ||
	    i.flags & (INO_UNCLEAN | INO_RECOVER) || inode_flagged(&i))
		return false;
	by = map_cached(c, i.map);
	if (!by || i.epoch < seal)
		return false;
	held = i.epoch == seal && i.holder != 0;
	const struct sites sites = sites_of(&i);

	keeps = replica_at(c->map, asker, &sites) < SLOTS && catalog_level(c) >= LEVEL_MOVE_REFUSED;
	if (i.flags & INO_STALE && !(full && keeps) && !inherits(c, by, &sites, asker))
		return false;
	now = replica_at(by, asker, &sites);
	moves = inode_in_use(c, &i);
	next = moves ? replica_at(c->map, asker, &sites) : now;
	const uint64_t newest = keeps && i.map == c->meta.map ? 0 : moves ? c->meta.map : i.map;

	if (now == SLOTS && next == SLOTS) {
		put_answer(answer, &i, newest, Q_FILES_LEFT, now);
		return !held;
	}
	put_answer(answer, &i, newest, held ? Q_FILES_HELD : Q_FILES_PLACED, now < SLOTS ? now : next);
	return tidy != i.map;
}

/* Below LEVEL_QUORUMS only. Ids and placement are given together, a cluster never falls below three sites
 * again, and such a file never changes its sites. So all of them come before the first file that has three
 * sites. */
void catalog_count_crowded(struct catalog *c, uint64_t after, unsigned inodes_max, struct catalog_crowded *out)
{
	uint64_t ino = after;
	struct inode i;

	*out = (struct catalog_crowded){0};
	while (db_next(c, 'i', ino, &ino)) {
		out->more = inodes_max-- == 0;
		if (out->more)
			return;
		out->last = ino;
		if (!inode_load(c, ino, &i) || !inode_is(&i, S_IFREG))
			continue;
		if (sites_distinct(INODE_SITES(&i)))
			return;
		if (inode_in_use(c, &i) && out->files++ == 0)
			out->first = ino;
	}
}
