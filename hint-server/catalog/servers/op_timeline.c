/* Timelines (trap A16): how the catalog tells whether it is the one that a server has seen before.
 *
 * A log index names a state only as long as nobody starts hint servers on a copy of their directories: the copy
 * uses the same indexes and terms again. So the log is divided into timelines with ids that never repeat, and a
 * state is (timeline, index). quorum/sessions/timeline.c decides when one begins. Until then the timeline is 0.
 *
 *   T      the present timeline: u64 id, u64 index of its first entry
 *   T id   an earlier one: u64 index of its last entry */
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/servers/servers.h"

static const struct key present_key = {.bytes = {'T'}, .len = 1};

struct catalog_timeline catalog_timeline(struct catalog *c)
{
	struct kv_span v;

	if (!db_get(c, &present_key, &v))
		return (struct catalog_timeline){0};
	if (v.len != 16) {
		db_corrupt(c);
		return (struct catalog_timeline){0};
	}
	return (struct catalog_timeline){get_u64le(v.p), get_u64le((const uint8_t *)v.p + 8)};
}

/* The last entry that belongs to the timeline so far; 0: it is not one of this catalog. */
static uint64_t last_entry(struct catalog *c, uint64_t timeline)
{
	const struct key k = key1('T', timeline);
	struct kv_span v;

	if (catalog_timeline(c).id == timeline)
		return c->meta.applied;
	if (!db_get(c, &k, &v))
		return 0;
	if (v.len != 8) {
		db_corrupt(c);
		return 0;
	}
	return get_u64le(v.p);
}

bool catalog_went_through(struct catalog *c, uint64_t timeline, uint64_t index)
{
	return catalog_level(c) >= LEVEL_TIMELINES && index <= last_entry(c, timeline);
}

enum status timeline_begin(struct catalog *c, uint64_t id)
{
	const struct key ended = key1('T', catalog_timeline(c).id);
	uint8_t bytes[16];

	if (last_entry(c, id) != 0)
		return STATUS_EXISTS;
	put_u64le(bytes, c->index - 1);
	db_put(c, &ended, bytes, 8);
	put_u64le(bytes, id);
	put_u64le(bytes + 8, c->index);
	db_put(c, &present_key, bytes, sizeof(bytes));
	return STATUS_OK;
}

void timeline_begin_history(struct catalog *c, uint64_t id)
{
	struct key k = key1('T', 0);
	struct kv_span v;

	(void)timeline_begin(c, id);
	while (db_seek(c, &k, 1, &v))
		db_del(c, &k);
}

enum status op_timeline(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	(void)reply;
	return catalog_level(c) < LEVEL_TIMELINES ? STATUS_INVALID : timeline_begin(c, m->op_timeline.timeline);
}
