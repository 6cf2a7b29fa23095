/* Gives a file the shape of a later map: more or fewer replicas, sites or machines (trap A4). This is how all
 * files move that do not have three sites before and after.
 *
 * As in op_move.c, the holder has filled the new places and its release is the move. The stale map in it is
 * that of the new places. It names the blocks that were written in the last moments, and the replicas that stay
 * and lag. Where the current replicas of a block contain no usual quorum, they are listed as one: a recovery
 * has to meet them.
 *
 * Such a release does not say what lags at the old places. So if the file cannot move any more, it is refused,
 * and the holder sends an ordinary one. */
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

/* A site that stays keeps the number of its move, and a new one gets the next. Only the first slot of a site
 * counts. The others keep the highest number, so that none is used twice. */
static void set_sites(struct inode *i, const uint16_t site[SLOTS], uint32_t last)
{
	const uint32_t before[SLOTS] = {i->moved0, i->moved1, i->moved2};
	uint32_t moved[SLOTS];

	for (unsigned k = 0; k < SLOTS; k++) {
		const unsigned had = slots_in_site(INODE_SITES(i), site[k]);

		if (!slots_first_in_site(site, k))
			moved[k] = last;
		else
			moved[k] = had ? before[__builtin_ctz(had)] : last + 1;
	}
	i->site0 = site[0];
	i->site1 = site[1];
	i->site2 = site[2];
	i->moved0 = moved[0];
	i->moved1 = moved[1];
	i->moved2 = moved[2];
}

static uint32_t last_move(const struct inode *i)
{
	return MAX(i->moved0, MAX(i->moved1, i->moved2));
}

/* Finds its sites by `map`. False: it may not go there. */
static bool find_sites(struct catalog *c, const struct inode *i, const struct map *map, uint16_t site[SLOTS])
{
	const struct replica_marks marks = inode_marks(c, i, NULL);

	if (!map || map->version <= i->map || map->servers == 0 || last_move(i) == UINT32_MAX ||
	    !inode_in_use(c, i) || !marks_are_in_map(&marks))
		return false;
	map_fit_sites(map, i->ino, INODE_SITES(i), site);
	return site[0] && map_allows(c->map, i->ino, site); /* its project's sites may have changed meanwhile */
}

bool reshape_refused(struct catalog *c, const struct inode *i, const struct msg_op_release *op)
{
	uint16_t site[SLOTS];

	return catalog_level(c) >= LEVEL_ONE_COPY && inode_is(i, S_IFREG) &&
	       !find_sites(c, i, map_cached(c, op->map), site);
}

static bool reshape(struct catalog *c, struct inode *i, const struct map *map)
{
	const uint32_t last = last_move(i);
	uint16_t site[SLOTS];
	struct inode next = *i;
	slot_sets_t usual, list, in_sync;

	if (!find_sites(c, i, map, site))
		return false;
	set_sites(&next, site, last);
	in_sync = quorums_in_sync(c, &next, map);
	if (in_sync & slot_set(0))
		return false;
	list = usual = quorums_usual((struct map_layout){map, site});
	FOR_EACH_SLOT_SET(slots, in_sync)
		if (!slots_contain(slots, usual))
			list |= slot_set(slots);
	quorums_store(c, i, 0);
	set_sites(i, site, last);
	quorums_store(c, i, list == usual ? 0 : list);
	inode_set_map(c, i, map->version);
	return true;
}

void reshape_released(struct catalog *c, struct inode *i, const struct msg_op_release *op)
{
	/* Below LEVEL_ONE_COPY nothing is refused, and a recovery has to find out what lags. */
	if (inode_is(i, S_IFREG) && !reshape(c, i, map_cached(c, op->map)))
		i->flags |= INO_UNCLEAN;
}
