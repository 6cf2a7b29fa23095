/* Planted bugs: a test breaks one rule of a server on purpose, to prove that a checker notices.
 *
 * Each component has a list of bugs here, and entries that put PLANTED() into copies of its files. Only
 * programs whose names end in _with_bugs have these copies. A bug is planted for the whole process: in the
 * simulator, in every server. Plant before any thread starts. */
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
	PLANTED_CTL = 14 * PLANTED_RANGE,
	PLANTED_END = 15 * PLANTED_RANGE,
};

extern const bool has_planted_bugs; /* this program has the copies */
extern bool planted[PLANTED_END];

#define PLANTED(bug) ((bool)__builtin_expect(planted[bug], false))

/* Marks a unit test that plants a bug: Test(suite, name, PLANTS). */
#define PLANTS .description = PLANTS_A_BUG
#define PLANTS_A_BUG "plants a bug"

/* Adds a bug to those that are planted. 0 adds none; any other ends a program that lacks the copies. */
void plant(unsigned bug);
/* Removes all others first. */
void plant_only(unsigned bug);
