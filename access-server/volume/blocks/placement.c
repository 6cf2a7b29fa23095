/* Which core servers have the replicas of a block, and which of them is nearest. */
#include "access-server/volume/blocks/writer.h"

/* If a map has no server in one of the file's sites, requests wait for another map. */
void file_set_map(struct file *f, struct map *map)
{
	server_id_t server[SLOTS];

	(void)map_slots(map, f->blocks.site);
	if (map && map_place(map, f->blocks.site, f->ino, 0, server) < 0) {
		vol_log(f->v, "volume.placement",
			"file=%" PRIu64 " sites=%u,%u,%u: map %" PRIu64 " has no core server there", f->ino,
			f->inode.catalog.site0, f->inode.catalog.site1, f->inode.catalog.site2, map->version);
		map = NULL;
	}
	f->blocks.map = map;
	f->blocks.usual = map ? quorums_usual(file_layout(f)) : 0;
}

void file_set_placement(struct file *f)
{
	f->blocks.site[0] = f->inode.catalog.site0;
	f->blocks.site[1] = f->inode.catalog.site1;
	f->blocks.site[2] = f->inode.catalog.site2;
	f->blocks.moved[0] = f->inode.catalog.moved0;
	f->blocks.moved[1] = f->inode.catalog.moved1;
	f->blocks.moved[2] = f->inode.catalog.moved2;
	file_set_map(f, file_regular(f) ? maps_get(f->v, f->inode.catalog.map) : NULL);
}

bool file_place(struct file *f, uint64_t no, server_id_t out[SLOTS])
{
	return f->blocks.map && map_place(f->blocks.map, f->blocks.site, f->ino, no, out) == 0;
}

uint64_t file_placement(const struct file *f, server_id_t s)
{
	const struct map_server *server = f->blocks.map ? map_find_server(f->blocks.map, s) : NULL;
	uint64_t id;

	if (fill_placement(f, s, &id))
		return id;
	for (unsigned i = 0; server && i < SLOTS; i++)
		if (f->blocks.site[i] == server->site)
			return placement_id(f->inode.catalog.map, f->blocks.moved[i]);
	return placement_id(f->inode.catalog.map, 0);
}

struct rpc *file_rpc(struct file *f, const struct msg *m,
                     bool (*done)(struct rpc *rpc, const struct msg *reply), void *ctx, unsigned tag)
{
	return rpc_start_leased(f, file_placement(f, m->dst), m, done, ctx, tag);
}

/* Order in which replicas are asked: our own site first, then by round trip, servers that are down last. A
 * server in our site is asked first even if it is busy; if it does not answer soon, the next one is asked as
 * well. Several in our site take turns from block to block. */
static nsec_t distance(struct file *f, uint64_t no, unsigned i, server_id_t s)
{
	struct volume *v = f->v;
	const unsigned slots = slots_rotation(f->blocks.site);
	nsec_t rtt = peer_rtt(v, s);

	if (peer_unwell(v, s))
		return NSEC_NEVER;
	if (peer_may_have_gone_back(v, s))
		return NSEC_NEVER - 1;
	if (f->blocks.site[i] == v->config.site)
		return file_list_varies(f) ? (nsec_t)((no % slots + i) % slots) : 0;
	return rtt ? rtt : NSEC_SEC;
}

unsigned replicas_by_nearness(struct file *f, uint64_t no, unsigned order[SLOTS],
                              server_id_t server[SLOTS])
{
	unsigned n = 0;
	uint8_t mask;

	if (!file_place(f, no, server))
		return 0;
	mask = stale_mask(f, no, server);
	for (unsigned i = 0; i < SLOTS; i++) {
		unsigned at = n;

		if (mask >> i & 1)
			continue;
		while (at > 0 && distance(f, no, order[at - 1], server[order[at - 1]]) >
				     distance(f, no, i, server[i])) {
			order[at] = order[at - 1];
			at--;
		}
		order[at] = i;
		n++;
	}
	return n;
}
