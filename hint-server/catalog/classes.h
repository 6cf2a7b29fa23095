/* What the catalog knows of disk classes beside its map (common/topology/classes.h). */
#pragma once

#include "common/topology/classes.h"

struct catalog;

/* Also of a core server that is drained, or has not registered yet. */
struct disk_class catalog_class(struct catalog *c, server_id_t server);

struct class_crossing {
	uint16_t site; /* 0: there is none */
	struct disk_class class;
};

/* A site in which more data of a class would lie on other disks by `then` than by `now` (trap C3). */
struct class_crossing catalog_crossing(struct catalog *c, const struct map *now, const struct map *then);

/* For op_classes_reached. Projects share these bits, so one may wait for the files of another. */
static inline uint64_t class_change_bit(project_t project)
{
	return (uint64_t)1 << project % 64;
}
