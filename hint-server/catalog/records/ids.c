/* The ids that sessions were given for new files and have not used yet (op_delegation.c). */
#include "hint-server/catalog/records/db.h"

#include "common/base/mem.h"

#define IDS_BYTES 25 /* u64 first, u64 end, u64 map, u8 old */

static unsigned ids_decode(struct catalog *c, const struct kv_span *v, struct ids out[IDS_RANGES_MAX])
{
	unsigned n = (unsigned)(v->len / IDS_BYTES);

	if (v->len % IDS_BYTES != 0 || n > IDS_RANGES_MAX) {
		db_corrupt(c);
		return 0;
	}
	for (unsigned i = 0; i < n; i++) {
		const uint8_t *p = (const uint8_t *)v->p + (size_t)i * IDS_BYTES;

		out[i] = (struct ids){get_u64le(p), get_u64le(p + 8), get_u64le(p + 16), p[24]};
	}
	return n;
}

unsigned ids_load(struct catalog *c, session_id_t s, struct ids out[IDS_RANGES_MAX])
{
	struct key k = key1('f', s);
	struct kv_span v;

	return db_get(c, &k, &v) ? ids_decode(c, &v, out) : 0;
}

void ids_store(struct catalog *c, session_id_t s, const struct ids *ids, unsigned n)
{
	uint8_t bytes[IDS_BYTES * IDS_RANGES_MAX], *p = bytes;
	struct key k = key1('f', s);

	c->given_known = false;
	for (unsigned i = 0; i < n; i++, p += IDS_BYTES) {
		put_u64le(p, ids[i].first);
		put_u64le(p + 8, ids[i].end);
		put_u64le(p + 16, ids[i].map);
		p[24] = ids[i].old;
	}
	if (n > 0)
		db_put(c, &k, bytes, (size_t)(p - bytes));
	else
		db_del(c, &k);
}

void ids_drop(struct catalog *c, session_id_t s)
{
	struct ids ids[IDS_RANGES_MAX];
	unsigned n = ids_load(c, s, ids);

	ids_store(c, s, NULL, 0);
	for (unsigned i = 0; i < n; i++)
		map_count(c, ids[i].map, -1);
}

void ids_age(struct catalog *c)
{
	struct ids ids[IDS_RANGES_MAX];
	uint64_t s = 0;

	while (db_next(c, 'f', s, &s)) {
		unsigned n = ids_load(c, s, ids);

		for (unsigned i = 0; i < n; i++)
			ids[i].old = true;
		ids_store(c, s, ids, n);
	}
}

/* Every core server asks for about a thousand files a second, so the records are cached. */
static void read_given(struct catalog *c)
{
	struct ids ids[IDS_RANGES_MAX];
	uint64_t s = 0;

	c->givens = 0;
	while (db_next(c, 'f', s, &s)) {
		unsigned n = ids_load(c, s, ids);

		c->given = mem_resize(c->given, c->givens + n + 1, sizeof(*c->given));
		for (unsigned i = 0; i < n; i++)
			c->given[c->givens++] = (struct given){s, ids[i].first, ids[i].end, ids[i].map};
	}
	c->given_known = true;
}

session_id_t catalog_id_owner(struct catalog *c, uint64_t ino)
{
	if (!c->given_known)
		read_given(c);
	for (size_t i = 0; i < c->givens; i++)
		if (ino >= c->given[i].first && ino < c->given[i].end)
			return c->given[i].session;
	return 0;
}

uint64_t ids_of_project(struct catalog *c, project_t number)
{
	uint64_t n = 0;

	if (!c->given_known)
		read_given(c);
	for (const struct given *g = c->given; g < c->given + c->givens; g++)
		n += file_project(g->first) == number ? g->end - g->first : 0;
	return n;
}

bool catalog_places_by_old_sites(struct catalog *c, project_t number)
{
	const uint64_t allowed = map_project_sites(c->map, number);

	if (!c->given_known)
		read_given(c);
	for (const struct given *g = c->given; g < c->given + c->givens; g++) {
		const struct map *map = file_project(g->first) == number ? map_cached(c, g->map) : NULL;

		if (map && map_project_sites(map, number) & ~allowed)
			return true;
	}
	return false;
}

void ids_used(struct catalog *c, uint64_t last)
{
	struct ids ids[IDS_RANGES_MAX];
	unsigned n = ids_load(c, c->session.id, ids), gone = 0;
	uint64_t map[IDS_RANGES_MAX];

	while (gone < n && ids[gone].end <= last + 1) {
		map[gone] = ids[gone].map;
		gone++;
	}
	if (gone < n)
		ids[gone].first = MAX(ids[gone].first, last + 1);
	ids_store(c, c->session.id, ids + gone, n - gone);
	while (gone > 0)
		map_count(c, map[--gone], -1);
}
