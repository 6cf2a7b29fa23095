/* Runs of pages of the data file. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct grain {
	uint64_t loc;
	uint64_t pages;
};

struct grains {
	struct grain *v;
	size_t n, max;
	uint64_t pages;            /* of all of them */
};

void grains_add(struct grains *g, uint64_t loc, uint64_t pages);
void grains_move(struct grains *to, struct grains *from);
void grains_clear(struct grains *g);
void grains_shorten(struct grains *g, uint64_t pages); /* the last run, which has at least so many */
