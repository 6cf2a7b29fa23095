/* Many seeds, each guarded by a child process: a run that dies (a failed CHECK, a sanitizer) is a
 * failed seed, not the end. */
#pragma once

#include "tests/sim/checks/probes.h"
#include "tests/sim/run.h"

#define JOBS_SHRUNK_MAX 3

struct jobs_options {
	uint64_t first, last;     /* seeds */
	unsigned jobs;            /* children at once */
	unsigned soak_seconds;    /* go on from `first` until then, 0: until `last` */
	struct run_options run;   /* seed and tracing are set by jobs */
	/* If given, each of these runs with all the seeds, and has a result of its own. They share children:
	 * a new process spends half its time on page faults. Not with soak_seconds or verbose. */
	const char *const *scenarios;
	unsigned scenarios_n;
	bool verbose;             /* replay the first failure */
	bool quiet;               /* no line per failing seed */
	bool stop_at_failure;     /* begin nothing more after it */
	bool stop_when_met;       /* ... or once every pair of features has met */
};

struct jobs_result {
	uint64_t passed, failed, in_part;
	uint64_t lost_alone[SLOTS + 1]; /* runs, by that value */
	uint64_t ops, events, leaseless, compared;
	uint64_t hash;            /* of all seeds and their replay hashes, in whatever order they end */
	nsec_t virtual_time;
	struct pairs pairs;       /* of mixed runs */
	uint64_t reached[RARE_PATHS]; /* runs */
	uint64_t first_failed;    /* seed */
	uint64_t failed_seed[JOBS_SHRUNK_MAX]; /* the first ones that were heard of */
	char why[160];            /* it failed; cut */
};

#define JOBS_MAX 16
#define JOBS_FAILED_MAX 64

/* One that nobody has tried, most likely. */
uint64_t jobs_new_seed(bool mixed);
/* Prints a line per failing seed and, for the first, the last events of its run. */
void jobs_run(const struct jobs_options *o, struct jobs_result *out);
