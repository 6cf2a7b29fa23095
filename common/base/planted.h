/* Planted bugs: a test breaks one rule of a server on purpose, to prove that a checker notices.
 *
 * Each component lists its bugs in a bugs.h, and asks with PLANTED() at the place of the rule. That code is
 * part of the release, so that the simulator runs what ships, but only tests call plant(). A bug is planted
 * for the whole process: in the simulator, in every server. Plant before any thread starts. */
#pragma once

#include "common/base/base.h"

#define PLANTED_RANGE 256

/* Each enum of bugs begins at one of these, so no two bugs have the same number. 0 is no bug. */
enum {
	PLANTED_SCHEDULE = 0 * PLANTED_RANGE,
	PLANTED_STORE = 1 * PLANTED_RANGE,
	PLANTED_REPLICA = 2 * PLANTED_RANGE,
	PLANTED_RAFT = 3 * PLANTED_RANGE,
	PLANTED_CATALOG = 4 * PLANTED_RANGE,
	PLANTED_HINT = 5 * PLANTED_RANGE,
	PLANTED_VOLUME = 6 * PLANTED_RANGE,
	PLANTED_LEASELESS = 7 * PLANTED_RANGE,
	PLANTED_NFS = 8 * PLANTED_RANGE,
	PLANTED_FUSE = 9 * PLANTED_RANGE,
	PLANTED_WIRE = 10 * PLANTED_RANGE,
	PLANTED_DISK = 11 * PLANTED_RANGE,
	PLANTED_NBD = 12 * PLANTED_RANGE,
	PLANTED_SESSION = 13 * PLANTED_RANGE,
	PLANTED_END = 14 * PLANTED_RANGE,
};

extern bool planted[PLANTED_END];

#define PLANTED(bug) ((bool)__builtin_expect(planted[bug], false))

/* Adds a bug to those that are planted. 0 adds none. */
void plant(unsigned bug);
/* Removes all others first. */
void plant_only(unsigned bug);
