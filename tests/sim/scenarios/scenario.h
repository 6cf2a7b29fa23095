/* Named schedules: the traps of docs/internals/traps.md, each against the cores as they are, and the
 * table of planted bugs that must be found. */
#pragma once

#include "tests/sim/run.h"

struct scenario {
	const char *name;
	const char *text;        /* what it sets up */
	void (*shape)(struct shape *s);
	void (*run)(struct cluster *c);
};

extern const struct scenario scenarios[];
extern const unsigned scenarios_n;

const struct scenario *scenario_find(const char *name);
/* Before cluster_init(): the scenario's own sizes. */
void scenario_shape(const char *name, struct shape *s);
void scenario_run(struct cluster *c, const char *name);

struct planted_bug {
	const char *name;
	const char *text;        /* the rule it breaks */
	unsigned bugs[3];        /* from tests/planted; most need only one */
	const char *scenario;    /* finds it; NULL: random seeds do */
	unsigned seeds;          /* from 1 or from the first mixed one, up to this one */
	bool dense;              /* instead, the script of its name in dense/kept finds it */
};

extern const struct planted_bug planted_bugs[];
extern const unsigned planted_bugs_n;
const struct planted_bug *planted_bug_find(const char *name);
