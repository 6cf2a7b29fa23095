/* Encoded: u64 origin, u64 version, u8 servers; for each u32 id, u8 vote, u8 goal, u8 length, address,
 * u16 site. */
#include "common/topology/hint_list.h"

#include "common/base/bytes.h"

const struct hint_entry *hint_list_find(const struct hint_list *l, server_id_t id)
{
	FOR_EACH_HINT(l, e)
		if (e->id == id)
			return e;
	return NULL;
}

bool hint_list_has_vote(const struct hint_list *l, server_id_t id)
{
	const struct hint_entry *e = hint_list_find(l, id);

	return e && e->vote;
}

unsigned hint_list_votes(const struct hint_list *l)
{
	unsigned n = 0;

	FOR_EACH_HINT(l, e)
		n += e->vote;
	return n;
}

void hint_list_add(struct hint_list *l, server_id_t id, bool vote, const char *addr)
{
	struct hint_entry *e = &l->entry[l->n];

	if (l->n == HINT_LIST_MAX || hint_list_find(l, id))
		return;
	*e = (struct hint_entry){.id = id, .vote = vote, .goal = vote ? HINT_GOAL_VOTE : HINT_GOAL_NO_VOTE};
	memcpy(e->addr, addr, strnlen(addr, ADDR_TEXT_MAX - 1));
	l->n++;
}

bool hint_entry_arrived(const struct hint_entry *e)
{
	return e->goal == (e->vote ? HINT_GOAL_VOTE : HINT_GOAL_NO_VOTE);
}

bool hint_list_arrived(const struct hint_list *l)
{
	FOR_EACH_HINT(l, e)
		if (!hint_entry_arrived(e))
			return false;
	return true;
}

uint64_t hint_list_tag(const struct hint_list *l)
{
	return l->origin + l->version;
}

size_t hint_list_encode(const struct hint_list *l, uint8_t out[HINT_LIST_BYTES_MAX])
{
	uint8_t *p = out + 17;

	put_u64le(out, l->origin);
	put_u64le(out + 8, l->version);
	out[16] = (uint8_t)l->n;
	FOR_EACH_HINT(l, e) {
		const size_t len = strlen(e->addr);

		put_u32le(p, e->id);
		p[4] = e->vote;
		p[5] = (uint8_t)e->goal;
		p[6] = (uint8_t)len;
		memcpy(p + 7, e->addr, len);
		put_u16le(p + 7 + len, e->site);
		p += 9 + len;
	}
	return (size_t)(p - out);
}

static bool take_entry(struct cursor *c, struct hint_list *l)
{
	const server_id_t id = cursor_u32(c);
	const uint8_t vote = cursor_u8(c), goal = cursor_u8(c), len = cursor_u8(c);
	const uint8_t *addr = cursor_take(c, len);
	const uint16_t site = cursor_u16(c);
	struct hint_entry *e = &l->entry[l->n];

	if (c->bad || id == 0 || id == SERVER_LEADER || hint_list_find(l, id) || vote > 1 ||
	    goal > HINT_GOAL_GONE || len >= ADDR_TEXT_MAX)
		return false;
	*e = (struct hint_entry){.id = id, .vote = vote, .goal = goal, .site = site};
	for (unsigned i = 0; i < len; i++) {
		if (addr[i] == '\0')
			return false;
		e->addr[i] = (char)addr[i];
	}
	l->n++;
	return true;
}

int hint_list_decode(struct span bytes, struct hint_list *out)
{
	struct cursor c = {.p = bytes.p, .left = bytes.len};
	unsigned n;

	*out = (struct hint_list){0};
	out->origin = cursor_u64(&c);
	out->version = cursor_u64(&c);
	n = cursor_u8(&c);
	if (!out->origin || !out->version || n > HINT_LIST_MAX)
		return ERR_CORRUPT;
	while (out->n < n)
		if (!take_entry(&c, out))
			return ERR_CORRUPT;
	return cursor_done(&c) && hint_list_votes(out) > 0 ? 0 : ERR_CORRUPT;
}
