/* The file is replaced as a whole:
 *
 *   u64 magic, identity of the disk, incarnation; for each map u32 length, the map; u64 XXH3 of all this
 *
 * Maps stay when the catalog drops them, since a restored catalog may be older. Only beyond MAPS_BYTES_MAX do
 * the oldest go. */
#include "core-server/notes.h"

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/mem.h"
#include "common/wire/attr_record.h"

#define MAGIC 0x317365746f6e6364ull /* "dcnotes1" */
#define HEAD_BYTES 24
#define MAPS_BYTES_MAX ((size_t)16 << 20)
#define INCARNATION_SHIFT 48 /* in a session's id */
#define RETRY NSEC_SEC

const struct map *notes_map(const struct notes *n, uint64_t version)
{
	for (unsigned i = n->maps; i-- > 0;)
		if (n->map[i]->version == version)
			return n->map[i];
	return NULL;
}

static size_t maps_bytes(const struct notes *n)
{
	size_t bytes = 0;

	for (unsigned i = 0; i < n->maps; i++)
		bytes += 4 + map_encoded_bytes(n->map[i]);
	return bytes;
}

static void add(struct notes *n, struct map *m)
{
	unsigned i = n->maps++;

	n->map = mem_resize(n->map, n->maps, sizeof(struct map *));
	for (; i > 0 && n->map[i - 1]->version > m->version; i--)
		n->map[i] = n->map[i - 1];
	n->map[i] = m;
}

static void on_map(struct session_call *call, const struct msg *m)
{
	struct notes *n = container_of(call, struct notes, call);
	struct map *map;

	n->asked = NULL;
	if (m && m->r_status.status == STATUS_NOT_FOUND) {
		n->wanted = 0; /* it keeps all from the oldest one that places a file */
		return;
	}
	if (!m || m->type != MSG_TYPE_r_bytes || m->r_bytes.status != STATUS_OK ||
	    map_decode(m->r_bytes.bytes.p, m->r_bytes.bytes.len, &map) != 0) {
		n->failed = true;
		return;
	}
	if (map->version != n->wanted) {
		map_free(map);
		n->failed = true;
		return;
	}
	add(n, map);
	n->changed = true;
	while (maps_bytes(n) > MAPS_BYTES_MAX) {
		if (n->map[0]->version >= n->wanted)
			n->wanted = 0;
		map_free(n->map[0]);
		memmove(n->map, n->map + 1, --n->maps * sizeof(struct map *));
	}
}

nsec_t notes_tick(struct notes *n, struct env *env, struct session *s, uint64_t newest)
{
	const uint64_t incarnation = session_id(s) >> INCARNATION_SHIFT;
	struct msg m = {.type = MSG_TYPE_q_map};

	if (env->levels.cluster < LEVEL_NOTES || n->asked)
		return NSEC_NEVER;
	if (incarnation > n->incarnation) {
		n->incarnation = incarnation;
		n->changed = true;
	}
	if (newest != n->newest)
		n->wanted = n->newest = newest;
	while (n->wanted && notes_map(n, n->wanted))
		n->wanted--;
	if (!n->wanted || !session_valid(s))
		return NSEC_NEVER;
	if (n->failed)
		n->pause_until = env->now(env) + RETRY;
	n->failed = false;
	if (env->now(env) < n->pause_until)
		return n->pause_until;
	m.q_map.map = n->wanted;
	n->asked = s;
	n->call.done = on_map;
	session_call(s, &n->call, &m);
	return NSEC_NEVER;
}

void notes_stop(struct notes *n)
{
	if (n->asked)
		session_cancel(n->asked, &n->call);
	n->asked = NULL;
}

void notes_free(struct notes *n)
{
	for (unsigned i = 0; i < n->maps; i++)
		map_free(n->map[i]);
	mem_free(n->map);
	*n = (struct notes){.disk = n->disk};
}

uint8_t *notes_encode(const struct notes *n, size_t *len)
{
	uint8_t *bytes, *p;

	*len = HEAD_BYTES + maps_bytes(n) + 8;
	bytes = mem_new(*len);
	put_u64le(bytes, MAGIC);
	put_u64le(bytes + 8, n->disk);
	put_u64le(bytes + 16, n->incarnation);
	p = bytes + HEAD_BYTES;
	for (unsigned i = 0; i < n->maps; i++) {
		const size_t map_bytes = map_encoded_bytes(n->map[i]);

		put_u32le(p, (uint32_t)map_bytes);
		map_encode(n->map[i], p + 4);
		p += 4 + map_bytes;
	}
	put_u64le(p, hash64(bytes, *len - 8));
	return bytes;
}

int notes_decode(struct notes *out, uint64_t disk, const uint8_t *p, size_t len)
{
	struct cursor c = {p, len - 8, false};

	*out = (struct notes){.disk = disk};
	if (len < HEAD_BYTES + 8 || get_u64le(p + len - 8) != hash64(p, len - 8) || cursor_u64(&c) != MAGIC)
		return ERR_CORRUPT;
	if (cursor_u64(&c) != disk && disk != NOTES_ANY_DISK)
		return -ENOENT;
	out->incarnation = cursor_u64(&c);
	while (c.left) {
		const struct span bytes = cursor_span(&c);
		struct map *map;

		if (c.bad || map_decode(bytes.p, bytes.len, &map) != 0) {
			notes_free(out);
			return ERR_CORRUPT;
		}
		add(out, map);
	}
	return 0;
}
