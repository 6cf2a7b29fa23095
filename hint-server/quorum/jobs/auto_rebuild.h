/* Between the job that rebuilds dead disks (auto_rebuild.c), its rules (auto_rebuild_plan.c) and their words
 * (health_rebuild.c). */
#pragma once

#include "hint-server/catalog/rebuild.h"
#include "hint-server/quorum/state.h"

#define REBUILD_SPARE_PERCENT 15 /* of each disk stay free: well above the warning of low space */

enum rebuild_obstacle {
	OBSTACLE_NONE,
	OBSTACLE_SITE,       /* no other core server of its site works */
	OBSTACLE_UPGRADE,
	OBSTACLE_RESTORE,
	OBSTACLE_LINK_CUT,
	OBSTACLE_OTHER_DOWN, /* `peer`, of another machine */
	OBSTACLE_SAFETY,     /* of `project`, or with 0 of all files */
	OBSTACLE_LONE_WRITES,
	OBSTACLE_INTENT_LOG,
	OBSTACLE_CLASS,      /* data of `class` would go to other disks */
	OBSTACLE_UNKNOWN_USAGE,
	OBSTACLE_NO_ROOM,    /* on `peer` */
	OBSTACLE_OTHER_RUNS, /* the rebuild of `peer` */
	OBSTACLE_DRILL,
	OBSTACLE_PAUSE,
};

/* For the dead disks of one machine, which go together. */
struct rebuild_plan {
	const struct map_server *first;
	unsigned disks;
	uint64_t wait_ms; /* until the last of them has been dead for long enough */
	enum rebuild_obstacle obstacle;
	server_id_t peer;
	project_t project;
	struct disk_class class;
};

/* It is heard, and its disk answers. Only while hint_knows_sessions(). */
bool disk_works(const struct hint *h, server_id_t core);
uint64_t rebuild_after_ms(const struct hint *h); /* 0: never */
/* True if no time counts for that server of the map: it may only be slower to start than the others. */
bool rebuild_time_stands(const struct hint *h, const struct map_server *core);
/* False unless this server of the map is the first dead disk of its machine. */
bool rebuild_plan(struct hint *h, const struct map_server *core, struct rebuild_plan *out);
bool rebuild_includes(const struct hint *h, const struct rebuild_plan *p, const struct map_server *core);
