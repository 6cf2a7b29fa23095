/* Draws the cluster of a dense run. Most runs have few features, so that their faults meet. */
#include "tests/sim/dense/private.h"

static struct random chance;

static uint32_t draw(uint32_t below)
{
	return (uint32_t)random_below(&chance, below);
}

static bool one_in(uint32_t n)
{
	return draw(n) == 0;
}

static void draw_small(struct script_settings *s)
{
	static const uint8_t rooms[][2] = {{2, 0}, {3, 0}, {1, 1}, {2, 1}, {1, 2}, {2, 2},
	                                   {2, 2}, {2, 2}, {2, 2}, {3, 2}, {2, 3}, {3, 3}};
	const uint8_t *room = rooms[draw(ARRAY_LEN(rooms))];

	s->room1 = room[0];
	s->room2 = room[1];
	s->cores = 1 + draw(3);
	s->machines = one_in(3) ? 3 : 2;
	s->copies = room[0] > 1 && room[1] > 1 ? 3 + draw(2) : 3;
	s->waits = one_in(4);
}

void draw_settings(struct script_settings *s, uint32_t seed)
{
	random_seed(&chance, seed ^ 0xde25eu);
	*s = script_defaults;
	s->seed = seed;
	if (one_in(4)) {
		draw_small(s);
	} else {
		s->sites = one_in(2) ? 3 : 4 + one_in(3);
		s->cores = s->sites == 3 ? 2 + one_in(5) : s->sites == 4 ? 1 + one_in(3) : 1;
		s->voters = one_in(5) ? 3 : 1;
	}
	s->older = one_in(8) ? 1 + one_in(3) * draw(3) : 0;
	s->older = s->room1 ? MIN(s->older, 1u) : s->older;
	s->classes = s->older <= 1 && MAX(s->cores, s->room1) > 1 && one_in(12);
	s->local = (!s->room1 || s->room2) && one_in(10);
	s->files = 1 + one_in(6);
	s->blocks = one_in(8) ? VIEW_DATA_BLOCKS : s->blocks;
	s->sectors = one_in(6);
	s->fsync = one_in(3);
	s->distance_ms = 1 + draw(one_in(4) ? 40 : 8);
	s->recovers = one_in(2);
	s->follows = one_in(6);
	s->exceptions = one_in(8) ? 2 + 2 * draw(4) : 0;
	s->evicts = one_in(6);
	s->keepers = one_in(4);
	s->beyond = one_in(4);
	s->converges = one_in(10);
	s->last_site = one_in(s->room2 ? 3 : 16) ? 1 + draw(s->room1 ? 2 : s->sites) : 0;
	s->relays = !one_in(3) ? 0 : one_in(4) ? 2 * PAGE_BYTES : 1;
}
