#include "common/base/planted.h"

#include <string.h>

bool planted[PLANTED_END];

void plant(unsigned bug)
{
	CHECK(bug < PLANTED_END);
	planted[bug] = bug != 0;
}

void plant_only(unsigned bug)
{
	memset(planted, 0, sizeof(planted));
	plant(bug);
}
