/* Wire levels: how servers of two neighbouring releases work in one cluster.
 *
 * The catalog has one level for the whole cluster, and the administrator raises it once every server runs
 * the new release. Everybody sends at the cluster's level and reads every level that it knows. New behaviour
 * depends on the cluster's level, never on a peer's release, so a mixed cluster behaves as the old release
 * does. Each release has one level; the level of an unreleased version may change freely.
 *
 *   25  0.1.0 (commit 8171c3a)
 *   26  0.2.0 (commit b82d76bf)
 *   27  0.3.0 (commit 0a1e1cad)
 *   28  0.4.0 (commit b19c7470)
 *   29  0.5.0
 *
 * Greetings keep the form of WIRE_LEVEL_OLDEST for ever. */
#pragma once

#include <stdint.h>

#define WIRE_LEVEL_OLDEST 25
#define WIRE_LEVEL 29

#define LEVEL_TIMELINES 26 /* hint-server/quorum/sessions/timeline.c */
#define LEVEL_VOTES 26     /* common/topology/hint_list.h */
#define LEVEL_NAMED_SITES 26 /* sites without a prefix of their own; a core server keeps its site */
#define LEVEL_PARTS 26     /* common/net/outbox.c, READ_BACKGROUND, and the payload of snapshot_chunk */
#define LEVEL_UNCOUNTED 27 /* a core server registers though it has no room to count its start */
#define LEVEL_COMPRESSION 27 /* common/net/compressor.h */
#define LEVEL_DRILLS 27 /* hint-server/catalog/drills.h */
#define LEVEL_DATA_DIRECTORY 29 /* a core server keeps its data apart from its journal and index */
#define LEVEL_LARGE_STORES 29   /* a store has more than 16 TiB */

struct msg;

/* What one process knows. */
struct levels {
	uint8_t known;   /* the newest level that its program speaks */
	uint8_t cluster; /* the cluster's level as far as it has learned: never too high, and it only rises */
};

/* A process has started, and assumes the oldest level until it learns better. */
static inline struct levels levels_at_start(unsigned known)
{
	return (struct levels){(uint8_t)known, WIRE_LEVEL_OLDEST};
}

/* The cluster has reached `level`. Only the catalog and hint servers may be believed. */
void levels_learn(struct levels *l, unsigned level);
/* Before server `self` sends *m: its own messages get the cluster's level, relayed ones keep theirs. */
void levels_stamp(const struct levels *l, uint32_t self, struct msg *m);
/* The version that introduced a level, such as "0.2.0"; "a later release" for an unknown one. */
const char *level_version(unsigned level);
