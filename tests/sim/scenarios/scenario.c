#include "tests/sim/scenarios/scenarios.h"

#include "tests/sim/scenarios/scenario.h"

const struct scenario scenarios[] = {
#define SCENARIO(name, text, shape, run) {name, text, shape, run},
#include "tests/sim/scenarios/table.def"
#undef SCENARIO
};
const unsigned scenarios_n = ARRAY_LEN(scenarios);

const struct scenario *scenario_find(const char *name)
{
	for (unsigned i = 0; i < scenarios_n; i++) {
		if (strcmp(scenarios[i].name, name) == 0)
			return &scenarios[i];
	}
	return NULL;
}

void scenario_shape(const char *name, struct shape *s)
{
	const struct scenario *sc = scenario_find(name);

	CHECK(sc);
	sc->shape(s);
}

void scenario_run(struct cluster *c, const char *name)
{
	const struct scenario *sc = scenario_find(name);

	CHECK(sc);
	stage_play(c, sc->run);
}

const struct planted_bug *planted_bug_find(const char *name)
{
	for (unsigned i = 0; i < planted_bugs_n; i++) {
		if (strcmp(planted_bugs[i].name, name) == 0)
			return &planted_bugs[i];
	}
	return NULL;
}
