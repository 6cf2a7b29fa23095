/* Blocks lie where earlier releases put them. The reference takes every server's logarithm, as they did. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/topology/quorums.h"

#define FILE_ID 77

static uint64_t reference_cost(const struct map_server *s, uint64_t block)
{
	uint64_t x, log = 0;
	uint8_t key[24];
	unsigned zeros;

	put_u64le(key, s->id);
	put_u64le(key + 8, FILE_ID);
	put_u64le(key + 16, block);
	x = XXH3_64bits(key, sizeof(key)) | 1;
	zeros = (unsigned)__builtin_clzll(x);
	x <<= zeros;
	for (unsigned bit = 0; bit < 32; bit++) {
		const unsigned __int128 square = (unsigned __int128)x * x;
		const unsigned two = (unsigned)(square >> 127);

		x = (uint64_t)(square >> (63 + two));
		log = log << 1 | two;
	}
	return ((((uint64_t)(zeros + 1) << 32) - log) << 24) / s->weight;
}

/* One bit for each of the site's `n` replicas, by the server's place in the map. */
static uint64_t reference(const struct map *m, uint16_t site, unsigned n, uint64_t block)
{
	uint64_t chosen = 0;

	while (n-- > 0) {
		unsigned __int128 least = ~(unsigned __int128)0;

		for (unsigned i = 0; i < m->servers; i++) {
			const struct map_server *s = &m->server[i];
			unsigned __int128 shares = 0;

			for (unsigned k = 0; k < m->servers; k++)
				shares |= chosen >> k & 1 && strcmp(m->server[k].machine, s->machine) == 0;
			if (s->site == site && !(chosen >> i & 1))
				least = MIN(least, (shares << 64 | reference_cost(s, block)) << 8 | i);
		}
		chosen |= (uint64_t)1 << (least & 63);
	}
	return chosen;
}

static void compare(const struct map *m, const uint16_t sites[SLOTS], uint64_t block)
{
	uint64_t placed = 0, wanted = 0;
	server_id_t out[SLOTS];

	cr_assert_eq(map_place(m, sites, FILE_ID, block, out), 0);
	for (unsigned k = 0; k < SLOTS && sites[k]; k++) {
		placed |= (uint64_t)1 << (map_find_server(m, out[k]) - m->server);
		wanted |= reference(m, sites[k], slots_count(slots_in_site(sites, sites[k])), block);
	}
	if (placed != wanted)
		cr_assert_fail("block %" PRIu64 " among %u servers: %" PRIx64 ", not %" PRIx64, block,
		               m->servers, placed, wanted);
}

Test(placement, is_that_of_the_reference)
{
	const uint16_t shapes[][SLOTS] = {{1, 2, 3}, {1, 2, 1}, {2, 2, 2}};
	const uint32_t weights[] = {1, 900, 901, 3600, UINT32_MAX};

	for (unsigned servers = 9; servers <= 63; servers += 9) {
		struct map *m = map_new(servers);

		for (m->servers = 0; m->servers < servers; m->servers++) {
			struct map_server *s = &m->server[m->servers];

			s->id = 10 * m->servers + 1;
			s->site = (uint16_t)(m->servers % 3 + 1);
			s->weight = weights[(servers + m->servers % (servers / 9)) % ARRAY_LEN(weights)];
			snprintf(s->machine, sizeof(s->machine), "m%u-%u", s->site,
			         m->servers / 3 % (servers % 4 + 1));
		}
		for (uint64_t block = 0; block < 300; block++)
			compare(m, shapes[block % ARRAY_LEN(shapes)], block);
		map_free(m);
	}
}

struct drawn {
	uint64_t cost;
	server_id_t id;
};

static int by_cost(const void *p, const void *q)
{
	const struct drawn *a = p, *b = q;

	if (a->cost != b->cost)
		return a->cost < b->cost ? -1 : 1;
	return a->id < b->id ? -1 : a->id > b->id;
}

/* Among very many ids, some have the same cost for one block. */
Test(placement, breaks_ties_as_the_reference)
{
	const unsigned ids = 1u << 17;
	struct drawn *all = mem_new_array(ids, sizeof(*all));
	struct map *m = map_new(2);
	unsigned ties = 0;

	m->servers = 2;
	m->server[0] = m->server[1] = (struct map_server){.site = 1, .weight = UINT32_MAX};
	for (unsigned i = 0; i < ids; i++) {
		m->server[0].id = i + 1;
		all[i] = (struct drawn){reference_cost(&m->server[0], 5), i + 1};
	}
	qsort(all, ids, sizeof(*all), by_cost);
	for (unsigned i = 1; i < ids; i++) {
		if (all[i].cost > all[i - 1].cost + 1)
			continue;
		ties += all[i].cost == all[i - 1].cost;
		m->server[0].id = MIN(all[i - 1].id, all[i].id);
		m->server[1].id = MAX(all[i - 1].id, all[i].id);
		compare(m, (uint16_t[SLOTS]){1}, 5);
	}
	cr_assert_gt(ties, 100);
	map_free(m);
	mem_free(all);
}
