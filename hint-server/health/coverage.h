/* What the count of guests and their backups (health_coverage.c) remembers for one term of leadership. */
#pragma once

#include "common/base/project.h"
#include "common/base/types.h"

#define COVERAGE_DEPTH_MAX 32 /* of directories */
#define COVERAGE_LARGE_MAX 128

struct coverage_count {
	uint64_t guests, fresh;
	uint64_t oldest_ms; /* 0: no guest has a backup of a known age */
};

/* A walk through a tree, depth first. Only cookies say where it is, so the catalog may change meanwhile. */
struct coverage_walk {
	unsigned depth; /* 0: it has ended */
	uint64_t records;
	struct coverage_level {
		uint64_t dir, parent, cookie;
		uint64_t records_before;
		bool is_guest, lacks_backup; /* by its files so far */
		uint64_t oldest_ms;
		struct coverage_count below;
	} level[COVERAGE_DEPTH_MAX];
};

struct coverage_tree {
	project_t project; /* 0: the whole datastore */
	bool is_large; /* a status cannot walk it */
	bool is_counted;
	struct coverage_count count;
};

struct coverage_term {
	struct coverage_walk walk; /* through the whole datastore, a part with each brief status */
	nsec_t rests_until;
	struct coverage_tree whole;
	unsigned projects;
	struct coverage_tree project[COVERAGE_LARGE_MAX]; /* those that a member's status has found large */
};
