/* The records of rebuild.h. The leader decides; this refuses only what an operator's order has overtaken.
 *
 *   A 0       u64 ms that are left of the pause
 *   A server  u8 known, u64 used, u64 silent ms. None while the policy says never, or they would age */
#include "hint-server/catalog/classes.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/rebuild.h"
#include "hint-server/catalog/records/db.h"

#define DISK_BYTES 17

static const uint8_t *load(struct catalog *c, server_id_t server, size_t len)
{
	const struct key k = key1('A', server);
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return NULL;
	if (v.len != len)
		db_corrupt(c);
	return v.len == len ? v.p : NULL;
}

struct catalog_disk catalog_disk(struct catalog *c, server_id_t server)
{
	const uint8_t *p = load(c, server, DISK_BYTES);

	if (!p)
		return (struct catalog_disk){0};
	return (struct catalog_disk){p[0] != 0, get_u64le(p + 1), get_u64le(p + 9)};
}

uint64_t catalog_rebuild_pause_ms(struct catalog *c)
{
	const uint8_t *p = load(c, 0, sizeof(uint64_t));

	return p ? get_u64le(p) : 0;
}

static void disk_store(struct catalog *c, server_id_t server, struct catalog_disk d)
{
	const struct key k = key1('A', server);
	uint8_t bytes[DISK_BYTES] = {d.known};

	put_u64le(bytes + 1, d.used);
	put_u64le(bytes + 9, d.silent_ms);
	db_put(c, &k, bytes, sizeof(bytes));
}

static enum status pause_store(struct catalog *c, uint64_t ms)
{
	const struct key k = key1('A', 0);
	uint8_t bytes[sizeof(ms)];

	put_u64le(bytes, ms);
	if (ms)
		db_put(c, &k, bytes, sizeof(bytes));
	else
		db_del(c, &k);
	return STATUS_OK;
}

void rebuild_reset(struct catalog *c, server_id_t server)
{
	struct catalog_disk d = catalog_disk(c, server);

	if (!d.silent_ms)
		return;
	d.silent_ms = 0;
	disk_store(c, server, d);
}

void rebuild_forget_all(struct catalog *c)
{
	for (uint64_t server = 0; db_next(c, 'A', server, &server);) {
		const struct key k = key1('A', server);

		db_del(c, &k);
	}
}

bool rebuild_sound(struct catalog *c)
{
	struct catalog_server s = {0};
	bool sound = catalog_rebuild_pause_ms(c) <= REBUILD_PAUSE_MAX_S * (uint64_t)1000;

	for (uint64_t id = 0; db_next(c, 'A', id, &id);)
		sound &= catalog_server(c, (server_id_t)id, &s) && s.kind == SERVER_CORE &&
		         load(c, s.id, DISK_BYTES);
	for (s.id = 0; catalog_server_next(c, s.id, &s);)
		if (s.flags & SERVER_BY_LEADER)
			sound &= s.flags & CATALOG_SERVER_DRAINED && s.flags & CATALOG_SERVER_GIVEN_UP;
	return sound;
}

static enum status note(struct catalog *c, const struct msg_op_rebuild *op)
{
	struct catalog_disk d = catalog_disk(c, op->server);

	if (!c->policy.time[POLICY_REBUILD_AFTER].seconds)
		return STATUS_BUSY;
	if (op->what == REBUILD_USES)
		d = (struct catalog_disk){true, op->value, d.silent_ms};
	else
		d.silent_ms += op->value;
	disk_store(c, op->server, d);
	return STATUS_OK;
}

static bool crosses_classes(struct catalog *c, server_id_t server)
{
	struct map *then = map_without(c->map, server, 0);
	const bool crosses = catalog_crossing(c, c->map, then).site != 0;

	map_free(then);
	return crosses;
}

static enum status begin(struct catalog *c, const struct server_record *s)
{
	if (s->flags & CATALOG_SERVER_DRAINED)
		return STATUS_EXISTS;
	if (!catalog_disk(c, s->id).silent_ms || catalog_rebuild_pause_ms(c) || crosses_classes(c, s->id))
		return STATUS_BUSY;
	return drain_server(c, s->id, DRAIN_SAFE, CATALOG_SERVER_GIVEN_UP);
}

/* If its site was given up for four copies meanwhile, the drain becomes the operator's. */
static enum status back(struct catalog *c, const struct server_record *s)
{
	const enum drain_word word = catalog_is_third_site(c, s->site) ? DRAIN_SAFE : DRAIN_UNDO;

	rebuild_reset(c, s->id);
	return s->flags & CATALOG_SERVER_GIVEN_UP ? drain_server(c, s->id, word, 0) : STATUS_OK;
}

static enum status done(struct catalog *c, struct server_record *s)
{
	if ((s->flags & SERVER_BY_LEADER) != CATALOG_SERVER_GIVEN_UP)
		return STATUS_EXISTS;
	s->flags |= CATALOG_SERVER_REBUILT;
	server_store(c, s);
	return STATUS_OK;
}

enum status op_rebuild(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_rebuild *op = &m->op_rebuild;
	const uint64_t pause = catalog_rebuild_pause_ms(c);
	struct server_record s;

	if (op->what > REBUILD_PAUSED)
		return STATUS_INVALID;
	if (op->what == REBUILD_PAUSE)
		return pause_store(c, MIN(op->value, REBUILD_PAUSE_MAX_S * (uint64_t)1000));
	if (op->what == REBUILD_PAUSED)
		return pause_store(c, pause - MIN(pause, op->value));
	if (!server_load(c, op->server, &s) || s.kind != SERVER_CORE)
		return STATUS_NOT_FOUND;
	if (op->what == REBUILD_BEGIN)
		return begin(c, &s);
	if (op->what == REBUILD_BACK)
		return back(c, &s);
	return op->what == REBUILD_DONE ? done(c, &s) : note(c, op);
}
