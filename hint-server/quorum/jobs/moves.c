/* Files that must move to other core servers: who moves them, how many are left, and when that may begin.
 *
 * Files leave drained core servers at once, since that was an operator's order, and files become
 * safer at once where the map has more sites, machines or disks for them. Files that are only spread
 * over new or larger core servers wait until the map has been the same for `rebalance_after`, or for the
 * operator's order (catalog/placement/op_balance.c), and come after the others. They do not wait while a core
 * server is full, since writes to its files fail until some have left it.
 *
 * After each change of the map the leader walks over all inodes, a few at a time and for a tenth of its
 * time at most, again and again until a whole walk finds none to move. It gives what it finds to access
 * servers that ask for such work: files that nobody holds to any of them, held ones to their holder.
 * Whether a move is right and still wanted is decided by the catalog. All this is volatile: a new leader
 * walks anew, unless the newest map places all files.
 *
 * A file is not given out while its new place has no space for moves. The movers look at the space, too,
 * before each block (access-server/volume/rpc/credits.c). */
#include "common/base/bytes.h"
#include "hint-server/catalog/classes.h"
#include "hint-server/catalog/move_target.h"
#include "hint-server/quorum/state.h"

#define LOOKS 512                   /* inodes per tick if none is found */
#define FINDS 64                    /* files found per tick */
#define FINDS_FOR (5 * NSEC_MSEC)   /* ... or fewer, if they are far apart */
#define LOOK_EVERY NSEC_MSEC
#define WALK_PAUSE NSEC_SEC
#define PAUSE_RATIO 9               /* the pause between walks, in times of a walk's own duration */
#define GIVEN_FOR (3 * NSEC_SEC)    /* after that another server may get it */
#define SPEED_OVER (10 * NSEC_SEC)

void moves_reset(struct hint *h)
{
	h->leader->jobs.moves = (struct moves){.map_since = hint_now(h), .speed_at = hint_now(h)};
}

static bool spreads(struct hint *h)
{
	return catalog_balance(h->catalog) == CATALOG_BALANCE_ON;
}

/* A change of class was an order, so it does not wait again after each new map. */
static bool has_turn(struct hint *h, const struct catalog_move *move)
{
	return !move->spread || spreads(h) ||
	       (move->changes_class && catalog_balance(h->catalog) != CATALOG_BALANCE_OFF);
}

bool moves_done(const struct hint *h)
{
	return h->leader->jobs.moves.map_left == catalog_map(h->catalog)->version;
}

/* Files that leave a drained server are not counted in `grow`, though they may gain a copy too. */
bool moves_have_four_copies(const struct hint *h)
{
	return map_has_four_copies(catalog_map(h->catalog)) && h->leader->jobs.moves.left.grow == 0 &&
	       (moves_done(h) || !catalog_may_grow(h->catalog));
}

bool moves_may_need(struct hint *h, server_id_t core)
{
	const struct moves *m = &h->leader->jobs.moves;
	struct catalog_layout file;
	struct catalog_inode i;
	uint16_t two[2];

	if (catalog_policy(h->catalog).go_on && catalog_two_sites(h->catalog, two))
		return false;
	if (m->counted != catalog_map(h->catalog)->version)
		return catalog_may_grow(h->catalog);
	if (!m->left.latest_map)
		return false;
	return !catalog_inode(h->catalog, m->left.latest, &i) || !catalog_layout(h->catalog, &i, &file) ||
	       map_find_server(file.map, core);
}

/* A move under an older map has ended, or a file that an older map places got its first name. A walk by the
 * newest map may have passed it already, and found nothing to move: so walk again. */
void moves_placed(struct hint *h, uint64_t map)
{
	struct moves *m = &h->leader->jobs.moves;

	if (map == catalog_map(h->catalog)->version)
		return;
	m->left.files = MAX(m->left.files, 1u); /* a file may pass many maps, and the walk counts it */
	m->found.files = MAX(m->found.files, 1u);
	m->map_left = 0;
}

static bool among(uint64_t sites, uint16_t site)
{
	return site && site <= SITES_MAX && sites >> (site - 1) & 1;
}

/* Only the disks of the file's class count (trap C5). A file that has to leave a server is tried even if all of
 * those are full: the server may be of another class, and then nothing is copied. */
static struct full_sites full_for(struct hint *h, struct full_sites full, const struct catalog_move *move)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_rule rule = map_rule_of(map, file_project(move->ino));
	const struct full_sites own = full.some && map_has_classes(map) ? space_full_sites(h, &rule) : full;

	return (struct full_sites){.some = own.some, .all = move->spread ? own.all : full.all};
}

/* False if the replica has to go to a site that is full, and no other site will do. Within a site one full
 * server does not stop all moves: those that take blocks from it give it space again. */
static bool has_space(struct hint *h, struct full_sites full, const struct catalog_move *move)
{
	struct catalog_move other = *move;
	uint16_t but[SITES_MAX];
	unsigned n = 0;

	full = full_for(h, full, move);
	if (move->from == move->to)
		return !among(full.all, move->to);
	if (!among(full.some, move->to))
		return true;
	for (uint16_t site = 1; site <= SITES_MAX; site++)
		if (among(full.some, site))
			but[n++] = site;
	return catalog_move_elsewhere(h->catalog, &other, but, n);
}

static bool takes_no_moves(const void *hint, server_id_t id)
{
	return space_stops_moves(space_heard(hint, id));
}

/* A full server that keeps the file from its next step; 0: none. */
static server_id_t full_target(struct hint *h, struct full_sites full, uint64_t ino)
{
	struct catalog_move move;

	if (!full.some || !catalog_move_wanted(h->catalog, ino, &move) || !move.map || !has_turn(h, &move) ||
	    (move.from != move.to && has_space(h, full, &move)) ||
	    !catalog_move_target(h->catalog, &move, takes_no_moves, h))
		return 0;
	route_around_full(h, &move);
	return catalog_move_target(h->catalog, &move, takes_no_moves, h);
}

struct setback moves_lack_space(struct hint *h, uint64_t ino)
{
	const server_id_t server = ino ? full_target(h, space_full_sites(h, NULL), ino) : 0;

	return server ? (struct setback){SETBACK_NO_SPACE, true, ino, server} : (struct setback){0};
}

/* --- counting --- */

static void walk_begin(struct moves *m, uint64_t map, nsec_t now)
{
	m->walking = true;
	m->map = map;
	m->cursor = 0;
	m->found = (struct moves_count){0};
	m->began = now;
}

static void end_class_changes(struct hint *h)
{
	const struct moves *m = &h->leader->jobs.moves;
	const struct map *map = catalog_map(h->catalog);
	const struct msg_op_classes_reached end = {.slot = 0xffff, .map = m->map, .moving = m->left.changing};
	const struct msg op = {.type = MSG_TYPE_op_classes_reached, .op_classes_reached = end};

	for (unsigned i = 0; i < map->rules && m->map == map->version; i++)
		if (rule_changes_class(&map->rule[i]) &&
		    !(m->left.changing & class_change_bit(map->rule[i].project))) {
			propose_own(h, &op);
			return;
		}
}

static void walk_end(struct hint *h, nsec_t now)
{
	struct moves *m = &h->leader->jobs.moves;

	m->walking = false;
	m->left = m->found;
	m->counted = m->map;
	m->due = now + MAX(WALK_PAUSE, PAUSE_RATIO * (now - m->began));
	m->filler = m->left.files > 0 || m->left.grow > 0 || m->left.spread > 0;
	if (m->found.files == 0)
		m->map_left = m->map;
	if (!m->filler)
		route_forget_full(h);
	end_class_changes(h);
}

static void take(struct hint *h, struct full_sites full, const struct catalog_move *move)
{
	struct moves *m = &h->leader->jobs.moves;

	if (move->map == 0 || m->n == MOVES_MAX || !has_turn(h, move) || !has_space(h, full, move))
		return;
	for (unsigned i = 0; i < m->n; i++)
		if (m->list[i].ino == move->ino)
			return;
	m->list[m->n++] = (struct move_to_do){.ino = move->ino, .pages = move->pages};
}

static bool stuck(struct hint *h, struct full_sites full, const struct catalog_move *move)
{
	if (move->nameless || move->spread || move->grows)
		return false;
	if (move->map == 0)
		return true;
	if (move->from == move->to)
		return among(full_for(h, full, move).some, move->to);
	return !has_space(h, full, move);
}

static void count(struct hint *h, struct full_sites full, const struct catalog_move *move)
{
	struct moves_count *c = &h->leader->jobs.moves.found;

	c->files += !move->spread && !move->grows;
	c->gaining += move->gains;
	c->grow += move->grows && !move->nameless;
	c->ungrown += move->grows && move->nameless;
	if ((move->grows || move->gains) && !move->nameless && move->placed_by > c->latest_map) {
		c->latest = move->ino;
		c->latest_map = move->placed_by;
	}
	c->spread += move->spread;
	if (stuck(h, full, move))
		c->stuck++;
	else if (full_target(h, full, move->ino) && c->no_space++ == 0)
		c->first_no_space = move->ino;
	c->nameless += move->nameless && !move->damaged;
	c->damaged += move->damaged;
	if (move->changes_class && !move->nameless)
		c->changing |= class_change_bit(file_project(move->ino));
	if (move->grows && move->nameless)
		c->an_ungrown = move->ino;
	else if (!c->first && !move->spread)
		c->first = move->ino;
	c->pages += move->nameless ? 0 : move->pages;
	take(h, full, move);
}

/* The walk's next few files. The cursor is 0 at its end. */
static void walk_on(struct hint *h)
{
	const nsec_t until = hint_now(h) + FINDS_FOR;
	const struct full_sites full = space_full_sites(h, NULL);
	struct moves *m = &h->leader->jobs.moves;
	struct catalog_move move;

	if (!catalog_has_old_maps(h->catalog)) {
		m->cursor = 0;
		return;
	}
	for (unsigned n = 0; n < FINDS && catalog_move_next(h->catalog, &m->cursor, LOOKS, &move); n++) {
		count(h, full, &move);
		if (hint_now(h) >= until)
			break;
	}
}

/* Refills the list between two walks, from where it was last filled. */
static void fill(struct hint *h)
{
	const nsec_t until = hint_now(h) + FINDS_FOR;
	const struct full_sites full = space_full_sites(h, NULL);
	struct moves *m = &h->leader->jobs.moves;
	struct catalog_move move;

	for (unsigned n = 0; n < FINDS && m->n < MOVES_MAX; n++) {
		if (!catalog_move_next(h->catalog, &m->next, LOOKS, &move))
			break;
		take(h, full, &move);
		if (hint_now(h) >= until)
			break;
	}
	m->filler = m->next != 0;
}

/* Allows spreading, once the map has been the same for long enough. */
static nsec_t start_spreading(struct hint *h, nsec_t now)
{
	struct moves *m = &h->leader->jobs.moves;
	struct msg op = {.type = MSG_TYPE_op_balance};
	nsec_t after = h->config.rebalance_after;

	if (m->left.spread == 0 || after == NSEC_NEVER || catalog_balance(h->catalog) != CATALOG_BALANCE_WAITS)
		return NSEC_NEVER;
	if (space_full_sites(h, NULL).some)
		after = MIN(after, WALK_PAUSE);
	if (now < m->map_since + after)
		return m->map_since + after;
	op.op_balance.slot = 0xffff;
	op.op_balance.map = m->map;
	op.op_balance.what = BALANCE_DUE;
	propose_own(h, &op);
	m->map_since = now; /* do not repeat it at once */
	return now + WALK_PAUSE;
}

static void measure(struct moves *m, nsec_t now)
{
	if (now < m->speed_at + SPEED_OVER)
		return;
	m->speed = (m->speed + m->pages * NSEC_SEC / (uint64_t)(now - m->speed_at)) / (m->speed ? 2 : 1);
	m->pages = 0;
	m->speed_at = now;
}

nsec_t moves_tick(struct hint *h, nsec_t now)
{
	struct moves *m = &h->leader->jobs.moves;
	const uint64_t map = catalog_map(h->catalog)->version;
	bool more = m->left.files > 0 || m->left.grow > 0 || m->left.ungrown > 0 || m->left.changing ||
	            (m->left.spread > 0 && spreads(h));
	nsec_t begins;

	if (!h->leader->ready)
		return NSEC_NEVER;
	if (m->map_seen != map) {
		m->map_seen = map;
		m->map_since = now;
	}
	measure(m, now);
	if (!m->walking) {
		/* also while others still have to leave a server, as those may have nowhere to go */
		begins = m->counted == map ? start_spreading(h, now) : NSEC_NEVER;
		if (m->counted == map && !more)
			return begins;
		if (now < m->due && m->counted == map) {
			if (!m->filler || m->n > MOVES_MAX / 2)
				return MIN(m->due, begins);
			fill(h);
			return now + LOOK_EVERY;
		}
		walk_begin(m, map, now);
	}
	walk_on(h);
	if (m->cursor == 0)
		walk_end(h, now);
	return now + LOOK_EVERY;
}

/* --- giving --- */

static bool server_up(const struct hint *h, server_id_t id)
{
	const struct sess *s = sessions_of_server(h, id);

	return s && !sess_lapsed(h, s);
}

/* True if all servers that the map has in the site are up. */
static bool site_up(const struct hint *h, uint16_t site)
{
	const struct map *map = catalog_map(h->catalog);

	for (unsigned i = 0; i < map->servers; i++)
		if (map->server[i].site == site && !server_up(h, map->server[i].id))
			return false;
	return true;
}

/* All servers of the sites that it will have must be well: those that are not drained have its data or get
 * it. */
static bool can_fit(struct hint *h, const struct catalog_inode *i, const uint16_t now[SLOTS])
{
	uint16_t site[SLOTS];

	map_fit_sites(catalog_map(h->catalog), i->fields.ino, now, site);
	for (unsigned k = 0; k < SLOTS; k++)
		if (!site_up(h, site[k]))
			return false;
	return true;
}

/* Two replicas stay and must be complete, since the new one is filled from them; and its site must be well. */
static bool can_go(struct hint *h, struct full_sites full, const struct catalog_inode *i,
                   struct catalog_move *move)
{
	const uint16_t site[SLOTS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	uint16_t down[SITES_MAX];
	unsigned n = 0;

	if (i->unclean || i->refill)
		return false;
	if (move->from == SITE_FITTED)
		return can_fit(h, i, site);
	for (unsigned k = 0; k < SITES_WANTED; k++)
		if (site[k] != move->from && !site_up(h, site[k]))
			return false;
	full = full_for(h, full, move);
	while (move->to && (!site_up(h, move->to) || (move->to != move->from && among(full.some, move->to)))) {
		down[n++] = move->to;
		if (n == SITES_MAX || !catalog_move_elsewhere(h->catalog, move, down, n))
			return false;
	}
	return true;
}

static bool can_store(const struct hint *h, server_id_t id)
{
	return server_up(h, id) && sessions_of_server(h, id)->stats.disk_ms * NSEC_MSEC < DISK_HANGS_AFTER;
}

/* True if the file would still use a drained server that is down, or whose disk hangs. */
static bool keeps_dead(const struct hint *h, struct map_layout then)
{
	for (const struct map_server *s = then.map->server; s < then.map->server + then.map->servers; s++)
		if (map_layout_uses(then, s->id) && !map_find_server(catalog_map(h->catalog), s->id) &&
		    !can_store(h, s->id))
			return true;
	return false;
}

/* True if one of its servers is in another site now. That cannot have the replicas of both at once. */
static bool changes_site(const struct hint *h, struct map_layout now)
{
	for (const struct map_server *s = now.map->server; s < now.map->server + now.map->servers; s++) {
		const struct map_server *then = map_find_server(catalog_map(h->catalog), s->id);

		if (then && then->site != s->site && map_layout_uses(now, s->id))
			return true;
	}
	return false;
}

/* A step to an earlier map waits for the repair of every replica that stays, and that of a dead server never
 * ends. So the file is fitted to the newest map instead. Access servers below LEVEL_ONE_COPY would leave a
 * block with one replica if two move at once. */
static void pass_dead(struct hint *h, struct catalog_move *move)
{
	const struct map *newest = catalog_map(h->catalog);
	struct map *by = NULL, *to = NULL;
	struct catalog_inode i;

	if (move->from == SITE_FITTED || move->map == newest->version ||
	    catalog_level(h->catalog) < LEVEL_ONE_COPY || !catalog_inode(h->catalog, move->ino, &i))
		return;
	const uint16_t site[SLOTS] = {i.fields.site0, i.fields.site1, i.fields.site2};

	if (catalog_map_get(h->catalog, move->map, &to) == 0 && keeps_dead(h, (struct map_layout){to, site}) &&
	    catalog_map_get(h->catalog, i.fields.map, &by) == 0 &&
	    !changes_site(h, (struct map_layout){by, site}) && can_fit(h, &i, site)) {
		move->from = move->to = SITE_FITTED;
		move->map = newest->version;
	}
	map_free(by);
	map_free(to);
}

/* A core server that is down, of the sites that the file has or would get. */
static server_id_t server_down(struct hint *h, const struct catalog_inode *i, const struct catalog_move *move)
{
	const struct map *map = catalog_map(h->catalog);
	const uint16_t now[SLOTS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	uint16_t then[SLOTS];

	map_fit_sites(map, move->ino, now, then);
	for (const struct map_server *s = map->server; s < map->server + map->servers; s++)
		if ((slots_in_site(then, s->site) || s->site == move->to) && !server_up(h, s->id))
			return s->id;
	return 0;
}

struct setback moves_obstacle(struct hint *h, uint64_t ino)
{
	struct setback s = {.moves = true, .ino = ino};
	struct catalog_move move;
	struct catalog_inode i;

	if (!catalog_move_wanted(h->catalog, ino, &move) || !catalog_inode(h->catalog, ino, &i))
		return s;
	if (move.nameless)
		s.cause = move.damaged ? SETBACK_DAMAGED : SETBACK_NAMELESS;
	else if (move.map != 0 && (s.server = server_down(h, &i, &move)) != 0)
		s.cause = SETBACK_UNREACHED;
	else if (move.map == 0 || stuck(h, space_full_sites(h, NULL), &move))
		s.cause = SETBACK_NO_PLACE;
	else if (i.unclean || (i.holder && (!sess_find(h, i.holder) || sess_lapsed(h, sess_find(h, i.holder)))))
		s.cause = SETBACK_UNCLEAN;
	else
		s.cause = i.refill ? SETBACK_BEHIND : SETBACK_UNTAKEN;
	return s;
}

static void drop(struct moves *m, unsigned i)
{
	m->list[i] = m->list[--m->n];
}

/* False: the file need not move any more, or cannot now. */
static bool still(struct hint *h, struct full_sites full, const struct move_to_do *t, struct catalog_move *out)
{
	struct moves *m = &h->leader->jobs.moves;

	if (!catalog_move_wanted(h->catalog, t->ino, out)) {
		m->pages += t->pages;
		return false;
	}
	return out->map != 0 && has_turn(h, out) && has_space(h, full, out);
}

/* Finds a file for that session to move; false: none. Those that have to leave a server come first. */
static bool find(struct hint *h, struct full_sites full, session_id_t asker, struct catalog_move *out)
{
	struct moves *m = &h->leader->jobs.moves;
	struct move_to_do *best = NULL;
	const nsec_t now = hint_now(h);
	struct catalog_move move;
	struct catalog_inode i;
	uint64_t by = 0;

	for (unsigned k = 0; k < m->n && (!best || (out->spread && m->left.files + m->left.grow > 0));) {
		struct move_to_do *t = &m->list[k];

		if (catalog_inode(h->catalog, t->ino, &i) && i.fields.map == t->by && now < t->given) {
			k++;
			continue;
		}
		if (!still(h, full, t, &move) || !catalog_inode(h->catalog, t->ino, &i)) {
			drop(m, k);
			continue;
		}
		k++;
		if ((best && move.spread) || (i.holder && i.holder != asker) ||
		    !project_sees(sess_project(h, asker), t->ino) || !can_go(h, full, &i, &move))
			continue;
		best = t;
		by = i.fields.map;
		*out = move;
	}
	if (best) {
		best->given = now + GIVEN_FOR;
		best->by = by;
		pass_dead(h, out);
		route_around_full(h, out);
	}
	hint_wake(h, now); /* the list may have room now */
	return best != NULL;
}

void moves_answer(struct hint *h, const struct msg *q, struct msg *reply)
{
	struct moves *m = &h->leader->jobs.moves;
	const struct msg_q_move *ask = &q->q_move;
	const struct full_sites full = m->n ? space_full_sites(h, NULL) : (struct full_sites){0};
	uint8_t *p = m->answer;
	struct catalog_move move = {0};

	if (full.some)
		route_note_full(h);
	for (unsigned n = 0; n < MIN(ask->max, Q_MOVE_MAX) && find(h, full, ask->session, &move); n++) {
		put_u64le(p, move.ino);
		put_u16le(p + 8, move.from);
		put_u16le(p + 10, move.to);
		put_u64le(p + 12, move.map);
		p += Q_MOVE_BYTES;
	}
	*reply = (struct msg){.type = MSG_TYPE_r_bytes};
	reply->r_bytes.status = STATUS_OK;
	reply->r_bytes.session = ask->session;
	reply->r_bytes.slot = ask->slot;
	reply->r_bytes.seq = ask->seq;
	reply->r_bytes.bytes = (struct span){m->answer, (uint32_t)(p - m->answer)};
}
