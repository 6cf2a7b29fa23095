/* Which part of a site's data each of its core servers holds. Pure.
 *
 * With one replica in the site that goes by weight. Several replicas keep apart, whatever the weights, so a
 * small machine may hold as much as a large one. Sample blocks are placed to find that out. */
#pragma once

#include "common/topology/map.h"

/* Of a block in one site. They differ where the site of a file's writer has two of three replicas. */
struct replica_range {
	unsigned least, most;
};

struct server_share {
	double least, most;
	unsigned samples; /* that it has; the same blocks are taken for every map */
};

struct replica_range map_replica_range(const struct map *m, uint16_t site);
/* One entry for each of m->server; mem_free() them. With a class, its disks share the data of a site among
 * themselves, and the others have 0. */
struct server_share *map_shares(const struct map *m, const struct disk_class *class);
