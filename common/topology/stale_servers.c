#include "common/topology/stale_servers.h"

#define PLACED_MAX (1u << 16) /* blocks */

static bool is_named(const void *stale, server_id_t id)
{
	return stale_has_server(stale, id);
}

/* False: the block has no replica in sync. */
static bool drop_in_block(struct stale_map *s, struct map_layout l, file_id_t file, uint64_t block)
{
	const unsigned mask = stale_get(s, block);
	server_id_t server[SLOTS];
	bool in_sync = false;

	if (map_place(l.map, l.site, file, block, server) < 0)
		return false;
	for (unsigned k = 0; k < SLOTS && server[k]; k++) {
		if (!is_named(s, server[k]))
			in_sync |= !(mask >> k & 1);
		else if (mask >> k & 1 && s->n + 2 <= STALE_RUNS_MAX)
			stale_clear(s, block, block, k);
	}
	return in_sync;
}

bool stale_drop_implied(struct stale_map *s, struct map_layout l, file_id_t file)
{
	const slot_sets_t left = slots_left(l, is_named, s);
	struct stale_run run = {0};
	unsigned placed = 0;

	if (left & slot_set(0))
		return false;
	for (uint64_t at = 0; run.last != BLOCK_ATTR && stale_next(s, at, &run); at = run.last + 1) {
		if (!slots_contain(run.mask, left))
			continue;
		run.last = run.first;
		if (++placed > PLACED_MAX || !drop_in_block(s, l, file, run.first))
			return false;
	}
	return true;
}
