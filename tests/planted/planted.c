#include "tests/planted/planted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef WITH_BUGS
const bool has_planted_bugs = true;
#else
const bool has_planted_bugs = false;
#endif

bool planted[PLANTED_END];

void plant(unsigned bug)
{
	if (bug >= PLANTED_END) {
		fprintf(stderr, "there is no planted bug %u\n", bug);
		exit(2);
	}
	if (bug != 0 && !has_planted_bugs) {
		fputs("This program has the shipped code, without bugs to plant. Run the one whose name "
		      "ends in _with_bugs, and mark a unit test with PLANTS.\n",
		      stderr);
		exit(2);
	}
	planted[bug] = bug != 0;
}

void plant_only(unsigned bug)
{
	memset(planted, 0, sizeof(planted));
	plant(bug);
}
