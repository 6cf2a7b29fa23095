/* Something that happens only now and then. */
#pragma once

#include "common/base/random.h"

static inline bool random_chance(struct random *r, unsigned per_mille)
{
	return random_below(r, 1000) < per_mille;
}
