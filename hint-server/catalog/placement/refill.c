/* A core server came back with a new disk (trap A8). Every older file with a replica in its site is stale
 * there as a whole, until a lease holder has refilled it. As in expired_leases.c one record counts at once (the
 * server answers UNKNOWN), and the inodes follow, a few with each entry.
 *
 * A file that is held keeps a flag for the site meanwhile, and the mark enters the stale map when the file is
 * given back. The flag also stays while the mark would leave a block without a replica, or below LEVEL_ONE_COPY
 * with only one. The site's other core servers are compared as well, since the catalog does not know which
 * blocks were on the lost disk.
 *
 * With fewer than three sites that could leave a block without a replica that counts. So the stale map of such
 * a file names the server itself. */
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"

#include "common/topology/stale_servers.h"

#include <sys/stat.h>

static void write_cursor(struct catalog *c, server_id_t server, uint64_t after)
{
	struct key k = key1('b', server);
	uint8_t bytes[8];

	put_u64le(bytes, after);
	db_put(c, &k, bytes, sizeof(bytes));
}

int refill_read(struct catalog *c)
{
	uint64_t server;

	c->refilling = db_next(c, 'b', 0, &server);
	return c->rc;
}

void refill_forget(struct catalog *c)
{
	c->refilling = false;
}

void refill_add(struct catalog *c, server_id_t server)
{
	write_cursor(c, server, 0);
	ids_age(c);
	c->refilling = true;
}

static bool names_servers(const struct catalog *c, const struct inode *i)
{
	return catalog_level(c) >= LEVEL_QUORUMS && !sites_distinct(INODE_SITES(i));
}

static bool is_newer(struct catalog *c, server_id_t id, uint64_t ino)
{
	struct server_record s;

	return server_load(c, id, &s) && s.flags & CATALOG_SERVER_BLANK && s.complete_from >= file_order(ino);
}

/* With three sites the mark is on the slot of the server's site. */
static bool marks_site_of(struct catalog *c, uint64_t ino, const struct stale_map *stale, server_id_t id)
{
	struct server_record s;
	struct inode i;

	if (!inode_load(c, ino, &i) || !sites_distinct(INODE_SITES(&i)) || !server_load(c, id, &s))
		return false;
	const struct replica_marks marks = inode_marks(c, &i, stale);

	return s.site && marks_wholly_behind(&marks) & slots_in_site(marks.site, s.site);
}

bool catalog_is_blank(struct catalog *c, uint64_t ino, const struct stale_map *stale, server_id_t id)
{
	return is_newer(c, id, ino) && (stale_has_server(stale, id) || marks_site_of(c, ino, stale, id));
}

/* A flag without a named server is from an older level, or from the creation of the file: any new disk of its
 * site may be meant. If a block is left without a replica, a recovery has to see what there is. */
static void apply_to_servers(struct catalog *c, struct inode *i, struct stale_map *stale)
{
	const struct map *map = map_cached(c, i->map);
	unsigned flagged = inode_flagged(i);
	bool has_replicas;

	for (unsigned k = 0; map && k < map->servers; k++)
		if (stale_has_server(stale, map->server[k].id) && is_newer(c, map->server[k].id, i->ino))
			flagged &= ~slots_in_site(INODE_SITES(i), map->server[k].site);
	for (unsigned k = 0; map && k < map->servers; k++)
		if (flagged & slots_in_site(INODE_SITES(i), map->server[k].site) &&
		    is_newer(c, map->server[k].id, i->ino))
			stale_add_server(stale, map->server[k].id);
	i->flags &= (uint16_t)~INO_REFILL;
	has_replicas = map && catalog_level(c) >= LEVEL_FOUR_COPIES &&
	               stale_drop_implied(stale, (struct map_layout){map, INODE_SLOTS(map, i)}, i->ino);
	inode_set_stale(c, i, stale);
	if (map && !has_replicas && quorums_in_sync(c, i, map) & slot_set(0))
		i->flags |= INO_UNCLEAN;
}

bool refill_has_new_disk(struct catalog *c, const struct inode *i, unsigned k)
{
	const struct map *map = map_cached(c, i->map);

	for (unsigned s = 0; map && s < map->servers; s++)
		if (map->server[s].site == INODE_SITES(i)[k] && is_newer(c, map->server[s].id, i->ino))
			return true;
	return false;
}

bool refill_has_only_new_disks(struct catalog *c, const struct inode *i, unsigned k)
{
	const struct map *map = map_cached(c, i->map);

	for (unsigned s = 0; map && s < map->servers; s++)
		if (map->server[s].site == INODE_SITES(i)[k] && !is_newer(c, map->server[s].id, i->ino))
			return false;
	return map != NULL;
}

unsigned catalog_new_disk_slots(struct catalog *c, uint64_t ino)
{
	unsigned slots = 0;
	struct inode i;

	for (unsigned k = 0; k < SITES_WANTED && inode_load(c, ino, &i); k++)
		if (refill_has_new_disk(c, &i, k))
			slots |= slots_in_site(INODE_SLOTS(map_cached(c, i.map), &i), INODE_SITES(&i)[k]);
	return slots;
}

/* Below LEVEL_MOVE_REFUSED a flag may also stand for a replica that only lagged, and then stays
 * (uncompared.c). */
static bool may_leave_one(struct catalog *c, const struct inode *i, unsigned k)
{
	if (catalog_level(c) < LEVEL_ONE_COPY || i->flags & INO_QUORUMS)
		return false;
	return catalog_level(c) >= LEVEL_MOVE_REFUSED || refill_has_new_disk(c, i, k);
}

static bool mark_slot(struct catalog *c, const struct inode *i, struct stale_map *stale, unsigned k)
{
	return stale_set(stale, 0, BLOCK_ATTR, k) == 0 ||
	       (may_leave_one(c, i, k) && stale_add_beside(stale, 0, BLOCK_ATTR, k) == 0);
}

bool refill_wanted(struct catalog *c, const struct inode *i)
{
	struct stale_map stale;
	const struct replica_marks marks = marks_of_map(INODE_SITES(i), &stale);
	bool whole;

	if (!(i->flags & INO_STALE) || i->flags & INO_QUORUMS || !sites_distinct(INODE_SITES(i)))
		return false;
	stale_init(&stale);
	(void)catalog_stale(c, i->ino, &stale);
	whole = marks_wholly_behind(&marks) & SLOTS_STORED;
	stale_fini(&stale);
	return whole;
}

/* The slots in whose sites a disk has gone back. */
static unsigned slots_refused(struct catalog *c, const struct inode *i)
{
	const struct map *map = catalog_level(c) >= LEVEL_REFUSED_MARKED ? map_cached(c, i->map) : NULL;
	struct server_record s;
	unsigned slots = 0;

	for (unsigned k = 0; map && k < map->servers; k++) {
		const unsigned here = slots_in_site(INODE_SITES(i), map->server[k].site) & inode_flagged(i);

		if (here && server_load(c, map->server[k].id, &s) && s.flags & CATALOG_SERVER_REFUSED)
			slots |= here;
	}
	return slots;
}

static void mark_flagged(struct catalog *c, struct inode *i, struct stale_map *stale, unsigned slots)
{
	for (unsigned k = 0; k < SITES_WANTED; k++)
		if (slots >> k & 1 && i->flags & INO_REFILL_0 << k && mark_slot(c, i, stale, k))
			i->flags &= (uint16_t)~(INO_REFILL_0 << k);
}

/* There may be room for only one more mark. A new disk says what it lacks, but one that has gone back serves
 * old data until it learns of its refusal, so it comes first. */
void refill_apply(struct catalog *c, struct inode *i)
{
	struct stale_map stale;

	if (!(i->flags & INO_REFILL))
		return;
	stale_init(&stale);
	(void)catalog_stale(c, i->ino, &stale);
	if (names_servers(c, i)) {
		apply_to_servers(c, i, &stale);
	} else {
		mark_flagged(c, i, &stale, slots_refused(c, i));
		mark_flagged(c, i, &stale, SLOTS_STORED);
		inode_set_stale(c, i, &stale);
	}
	stale_fini(&stale);
}

/* A fourth slot has no flag of its own: that of its site's other slot stands for both (trap F3). */
static void flag_site(struct inode *i, uint16_t site)
{
	i->flags |= (uint16_t)(slots_in_site(INODE_SITES(i), site) * INO_REFILL_0);
}

void refill_carry(struct catalog *c, const struct inode *i, struct stale_map *to)
{
	struct stale_map stale;

	if (!(i->flags & INO_REFILL) || !names_servers(c, i))
		return;
	stale_init(&stale);
	(void)catalog_stale(c, i->ino, &stale);
	for (unsigned k = 0; k < stale.servers_n; k++)
		if (is_newer(c, stale.servers[k], i->ino))
			stale_add_server(to, stale.servers[k]);
	stale_fini(&stale);
}

/* The file was free when the disk was replaced, so the stale map has the mark. But if its last holder
 * reclaims it, that one will give back a stale map of its own: so keep the mark as a flag. */
void refill_keep(struct catalog *c, struct inode *i)
{
	const uint32_t moved[] = {i->moved0, i->moved1, i->moved2}; /* a restore may have emptied such a slot */
	struct server_record s;
	struct stale_map stale;

	stale_init(&stale);
	(void)catalog_stale(c, i->ino, &stale);
	for (unsigned k = 0; k < SITES_WANTED; k++)
		if (stale_whole(&stale, k) &&
		    (catalog_level(c) < LEVEL_MOVE_REFUSED || moved[k] || refill_has_new_disk(c, i, k)))
			i->flags |= (uint8_t)(INO_REFILL_0 << k);
	for (unsigned k = 0; k < stale.servers_n; k++)
		if (is_newer(c, stale.servers[k], i->ino) && server_load(c, stale.servers[k], &s))
			flag_site(i, s.site);
	stale_fini(&stale);
}

static void name_server(struct catalog *c, struct inode *i, server_id_t id)
{
	const struct map *map = map_cached(c, i->map);
	struct stale_map stale;

	if (!map || !map_layout_uses((struct map_layout){map, INODE_SITES(i)}, id))
		return;
	flag_site(i, map_find_server(map, id)->site);
	stale_init(&stale);
	(void)catalog_stale(c, i->ino, &stale);
	stale_add_server(&stale, id);
	inode_set_stale(c, i, &stale);
	stale_fini(&stale);
}

static bool is_placed_on(struct catalog *c, const struct inode *i, server_id_t id)
{
	const struct map *map = map_cached(c, i->map);

	return map && map_layout_uses((struct map_layout){map, INODE_SITES(i)}, id);
}

/* The mark covers a whole site. So a server that the file has left must not hide the replica there. */
static void mark_server(struct catalog *c, struct inode *i, const struct server_record *s)
{
	if (catalog_level(c) >= LEVEL_REFUSED_MARKED && !is_placed_on(c, i, s->id))
		return;
	if (names_servers(c, i))
		name_server(c, i, s->id);
	else
		flag_site(i, s->site);
	if (i->holder == 0)
		refill_apply(c, i);
}

void refill_mark_refused(struct catalog *c, struct inode *i, server_id_t id)
{
	struct server_record s;

	if (catalog_level(c) >= LEVEL_REFUSED_MARKED && inode_is(i, S_IFREG) && server_load(c, id, &s))
		mark_server(c, i, &s);
}

static void mark(struct catalog *c, uint64_t ino, const struct server_record *s)
{
	struct inode i;

	if (!inode_load(c, ino, &i) || !inode_is(&i, S_IFREG) || i.sharing & SHARING_SNAPSHOT ||
	    (!inode_in_use(c, &i) && !inode_nameless(c, &i) && !inode_deleted(c, &i)))
		return;
	i.whole = 0;
	pins_due(c, &i);
	mark_server(c, &i, s);
	if (i.holder && catalog_level(c) >= LEVEL_MOVE_REFUSED)
		i.flags |= INO_DISK_CAME;
	inode_store(c, &i);
}

/* The next inode that is older than the disk. Each project's inodes are in the order of their age. */
static bool next_older(struct catalog *c, const struct server_record *s, uint64_t *ino)
{
	while (db_next(c, 'i', *ino, ino)) {
		if (file_order(*ino) <= s->complete_from)
			return true;
		*ino = MAX(*ino, project_last_id(file_project(*ino)));
	}
	return false;
}

/* Marks at most `max` files; true when all files of this server are done. */
static bool sweep_server(struct catalog *c, server_id_t id, uint32_t max)
{
	struct key k = key1('b', id);
	struct server_record s;
	struct kv_span v;
	uint64_t ino;

	if (!server_load(c, id, &s) || !db_get(c, &k, &v) || v.len != 8) {
		db_corrupt(c);
		return true;
	}
	ino = get_u64le(v.p);
	for (uint32_t n = 0; n < max; n++) {
		if (!next_older(c, &s, &ino)) {
			db_del(c, &k);
			return true;
		}
		mark(c, ino, &s);
	}
	write_cursor(c, id, ino);
	return false;
}

void refill_sweep(struct catalog *c)
{
	uint64_t server;

	if (!c->refilling)
		return;
	if (db_next(c, 'b', 0, &server) && !sweep_server(c, (server_id_t)server, c->meta.sweep))
		return;
	(void)refill_read(c);
}
