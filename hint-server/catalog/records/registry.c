/* Records of servers and sessions, and the versions of the map. */
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"

#include "common/base/record.h"

RECORD_CODEC(session_record, SESSION_RECORD)
RECORD_CODEC(server_record, SERVER_RECORD)

bool session_load(struct catalog *c, session_id_t id, struct session_record *out)
{
	struct key k = key1('s', id);
	struct kv_span v;

	if (id == 0 || !db_get(c, &k, &v))
		return false;
	struct cursor cur = {v.p, v.len, false};

	take_session_record(out, &cur);
	out->project = cur.left > 0 ? cursor_u16(&cur) : 0;
	if (!cursor_done(&cur) || out->id != id)
		db_corrupt(c);
	return c->rc == 0;
}

void session_store(struct catalog *c, const struct session_record *s)
{
	uint8_t bytes[RECORD_BYTES_MAX], *end = put_session_record(s, bytes);
	struct key k = key1('s', s->id);

	put_u16le(end, s->project);
	db_put(c, &k, bytes, (size_t)(end - bytes) + (s->project ? 2 : 0));
}

static void take_address_and_rest(struct server_record *out, struct cursor *cur)
{
	const size_t len = cur->bad ? 0 : strnlen((const char *)cur->p, cur->left);

	cur->bad |= len >= sizeof(out->addr);
	if (cur->bad)
		return;
	memcpy(out->addr, cursor_take(cur, len), len);
	if (cur->left == 0)
		return;
	(void)cursor_u8(cur);
	for (unsigned i = 0; i < SERVER_PAST_BOOTS; i++)
		out->past_lacked[i] = cursor_u64(cur);
	cur->bad |= cur->left > 0;
}

bool server_load(struct catalog *c, server_id_t id, struct server_record *out)
{
	struct key k = key1('v', id);
	struct kv_span v;

	*out = (struct server_record){0};
	if (!db_get(c, &k, &v))
		return false;
	struct cursor cur = {v.p, v.len, false};

	take_server_record(out, &cur);
	for (unsigned i = 0; i < CATALOG_ENDED_MAX; i++) {
		out->ended[i].id = cursor_u64(&cur);
		out->ended[i].index = cursor_u64(&cur);
	}
	for (unsigned i = 0; i < SERVER_PAST_BOOTS; i++)
		out->past[i] = cursor_u64(&cur);
	for (unsigned i = 0; i < SERVER_PAST_DISKS; i++)
		out->past_disk[i] = cursor_u64(&cur);
	take_address_and_rest(out, &cur);
	if (cur.bad || out->id != id)
		db_corrupt(c);
	return c->rc == 0;
}

void server_store(struct catalog *c, const struct server_record *s)
{
	uint8_t bytes[RECORD_BYTES_MAX], *end = put_server_record(s, bytes);
	struct key k = key1('v', s->id);
	size_t len = strlen(s->addr);
	bool any_lacked = false;

	for (unsigned i = 0; i < CATALOG_ENDED_MAX; i++, end += 16) {
		put_u64le(end, s->ended[i].id);
		put_u64le(end + 8, s->ended[i].index);
	}
	for (unsigned i = 0; i < SERVER_PAST_BOOTS; i++, end += 8)
		put_u64le(end, s->past[i]);
	for (unsigned i = 0; i < SERVER_PAST_DISKS; i++, end += 8)
		put_u64le(end, s->past_disk[i]);
	memcpy(end, s->addr, len + 1);
	for (unsigned i = 0; i < SERVER_PAST_BOOTS; i++) {
		put_u64le(end + len + 1 + 8 * (size_t)i, s->past_lacked[i]);
		any_lacked |= s->past_lacked[i] != 0;
	}
	db_put(c, &k, bytes, (size_t)(end - bytes) + len + (any_lacked ? 1 + sizeof(s->past_lacked) : 0));
}

void machine_load(struct catalog *c, server_id_t id, char out[MACHINE_NAME_MAX])
{
	const struct key k = key1('N', id);
	struct kv_span v;

	memset(out, 0, MACHINE_NAME_MAX);
	if (db_get(c, &k, &v))
		memcpy(out, v.p, MIN(v.len, (size_t)MACHINE_NAME_MAX - 1));
}

bool machine_store(struct catalog *c, server_id_t id, struct span name)
{
	const struct key k = key1('N', id);

	if (name.len == 0 || name.len >= MACHINE_NAME_MAX || memchr(name.p, 0, name.len))
		return false;
	db_put(c, &k, name.p, name.len);
	return true;
}

/* --- maps --- */

static void map_write(struct catalog *c, const struct map *m)
{
	struct key k = key1('M', m->version);
	size_t len = map_encoded_bytes(m);
	uint8_t *bytes = catalog_scratch(c, len);

	map_encode(m, bytes);
	db_put(c, &k, bytes, len);
}

static void map_delete(struct catalog *c, uint64_t version)
{
	struct key k = key1('M', version);

	db_del(c, &k);
	k = key1('n', version);
	db_del(c, &k);
	for (unsigned i = 0; i < ARRAY_LEN(c->old_map); i++) {
		if (c->old_map[i] && c->old_map[i]->version == version) {
			map_free(c->old_map[i]);
			c->old_map[i] = NULL;
		}
	}
}

static void map_write_count(struct catalog *c, uint64_t version, uint64_t files)
{
	struct key k = key1('n', version);
	uint8_t bytes[8];

	put_u64le(bytes, files);
	db_put(c, &k, bytes, sizeof(bytes));
}

/* Keeps all versions from the oldest that places a file: files move from one version to the next in steps
 * that change one replica at most (rebalance.c), and need those in between. */
static void map_forget_old(struct catalog *c)
{
	struct key oldest = key1('M', 0);
	struct kv_span v;

	while (db_seek(c, &oldest, 1, &v)) {
		uint64_t version = get_u64be(oldest.bytes + 1);
		struct key k = key1('n', version);

		if (version == c->meta.map)
			return;
		if (!db_get(c, &k, &v) || v.len != 8) {
			db_corrupt(c);
			return;
		}
		if (get_u64le(v.p) > 0)
			return;
		map_delete(c, version);
	}
}

bool catalog_has_old_maps(struct catalog *c)
{
	uint64_t version;

	return db_next(c, 'n', 0, &version);
}

/* For the current version the count is in the meta record, so that a new file costs no write of its own. */
void map_count(struct catalog *c, uint64_t version, int files)
{
	struct key k = key1('n', version);
	struct kv_span v;
	uint64_t n;

	if (version == c->meta.map) {
		c->meta.map_files += (uint64_t)(int64_t)files;
		meta_changed(c);
		return;
	}
	if (!db_get(c, &k, &v) || v.len != 8) {
		db_corrupt(c);
		return;
	}
	n = get_u64le(v.p) + (uint64_t)(int64_t)files;
	map_write_count(c, version, n);
	if (n == 0)
		map_forget_old(c);
}

void map_publish(struct catalog *c, struct map *next)
{
	struct map *before = c->map;

	c->map = next;
	if (before) {
		CHECK(next->version > before->version);
		map_write_count(c, before->version, c->meta.map_files);
		policy_map_changed(c, before);
		map_free(before);
	}
	map_write(c, next);
	c->meta.map = next->version;
	c->meta.map_files = 0;
	map_forget_old(c);
	meta_changed(c);
	if (c->watch && c->watch->map_changed)
		c->watch->map_changed(c->watch_ctx, next->version);
}

int catalog_map_get(struct catalog *c, uint64_t version, struct map **out)
{
	struct key k = key1('M', version);
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return c->rc < 0 ? c->rc : -ENOENT;
	return map_decode(v.p, v.len, out);
}

void map_cache_drop(struct catalog *c)
{
	for (unsigned i = 0; i < ARRAY_LEN(c->old_map); i++) {
		map_free(c->old_map[i]);
		c->old_map[i] = NULL;
	}
}

/* Maps other than the current one are looked at for one file after the other: some are kept decoded.
 * They never change. */
const struct map *map_cached(struct catalog *c, uint64_t version)
{
	struct map *m;

	if (version == c->map->version)
		return c->map;
	for (unsigned i = 0; i < ARRAY_LEN(c->old_map); i++)
		if (c->old_map[i] && c->old_map[i]->version == version) {
			c->used_old_map = i;
			return c->old_map[i];
		}
	if (catalog_map_get(c, version, &m) < 0)
		return NULL;
	c->used_old_map = (c->used_old_map + 1) % ARRAY_LEN(c->old_map);
	map_free(c->old_map[c->used_old_map]);
	c->old_map[c->used_old_map] = m;
	return m;
}

int map_read(struct catalog *c)
{
	struct map *m;
	int rc = catalog_map_get(c, c->meta.map, &m);

	if (rc < 0)
		return rc == -ENOENT ? ERR_CORRUPT : rc;
	map_free(c->map);
	c->map = m;
	return 0;
}

const struct map *catalog_map(const struct catalog *c)
{
	return c->map;
}

unsigned catalog_copies(const struct catalog *c)
{
	if (catalog_level(c) < LEVEL_QUORUMS)
		return SITES_WANTED;
	return MAX(map_safety(c->map).copies, 1u);
}
