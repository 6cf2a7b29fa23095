/* Which directory a server's id belongs to. Each directory has a random identity. That of a core or access
 * server is registered with its session, as the server's disk. This file keeps what else must be
 * remembered: the directories of hint servers, and those that came with the id of a server that lived. */
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/servers/servers.h"

#define KEPT_MAX 8 /* for each server and word; then the oldest is dropped */

enum { ITS_OWN = 1, REPLACED = 2, REFUSED = 3 };

struct claim {
	uint8_t what;
	uint64_t index; /* of the log entry that brought it */
	struct span addr;
};

static bool take_claim(struct catalog *c, struct kv_span v, struct claim *out)
{
	struct cursor cur = {v.p, v.len, false};

	out->what = cursor_u8(&cur);
	out->index = cursor_u64(&cur);
	if (cur.bad || cur.left >= ADDR_TEXT_MAX || out->what < ITS_OWN || out->what > REFUSED) {
		db_corrupt(c);
		return false;
	}
	out->addr = (struct span){cur.p, (uint32_t)cur.left};
	return true;
}

static bool claim_load(struct catalog *c, server_id_t server, uint64_t identity, struct claim *out)
{
	struct key k = key2('j', server, identity);
	struct kv_span v;

	return db_get(c, &k, &v) && take_claim(c, v, out);
}

static void claim_store(struct catalog *c, server_id_t server, uint64_t identity, uint8_t what,
                        struct span addr)
{
	struct key k = key2('j', server, identity);
	uint8_t bytes[9 + ADDR_TEXT_MAX];

	bytes[0] = what;
	put_u64le(bytes + 1, c->index);
	if (addr.len > 0)
		memcpy(bytes + 9, addr.p, addr.len);
	db_put(c, &k, bytes, 9 + addr.len);
}

/* Finds the oldest one with that word; returns how many there are. */
static unsigned oldest(struct catalog *c, server_id_t server, uint8_t what, uint64_t *identity)
{
	uint64_t id = 0, index = UINT64_MAX;
	struct claim claim;
	unsigned n = 0;

	while (db_next2(c, 'j', server, id, &id)) {
		if (!claim_load(c, server, id, &claim) || claim.what != what)
			continue;
		if (claim.index < index)
			*identity = id;
		index = MIN(index, claim.index);
		n++;
	}
	return n;
}

static void keep(struct catalog *c, server_id_t server, uint64_t identity, uint8_t what, struct span addr)
{
	uint64_t first = 0;

	if (oldest(c, server, what, &first) >= KEPT_MAX) {
		struct key k = key2('j', server, first);

		db_del(c, &k);
	}
	claim_store(c, server, identity, what, addr);
}

/* --- what is known --- */

static enum catalog_identity registered(struct catalog *c, server_id_t server, uint64_t identity)
{
	struct server_record s;
	uint64_t own;

	if (oldest(c, server, ITS_OWN, &own) > 0)
		return CATALOG_IDENTITY_OTHER;
	if (!server_load(c, server, &s) || s.disk == 0)
		return CATALOG_IDENTITY_NONE;
	if (s.disk == identity)
		return CATALOG_IDENTITY_OWN;
	for (unsigned i = 0; i < SERVER_PAST_DISKS; i++)
		if (s.past_disk[i] == identity)
			return CATALOG_IDENTITY_REPLACED;
	return CATALOG_IDENTITY_OTHER;
}

enum catalog_identity catalog_identity(struct catalog *c, server_id_t server, uint64_t identity)
{
	struct claim claim;

	if (!claim_load(c, server, identity, &claim))
		return registered(c, server, identity);
	return claim.what == ITS_OWN ? CATALOG_IDENTITY_OWN
	     : claim.what == REPLACED ? CATALOG_IDENTITY_REPLACED : CATALOG_IDENTITY_REFUSED;
}

bool catalog_refused_next(struct catalog *c, struct catalog_refused *r)
{
	struct key k = key2('j', r->server, r->identity);
	struct claim claim;
	struct kv_span v;

	k.bytes[k.len++] = 0; /* the key behind it */
	while (db_seek(c, &k, 1, &v) && take_claim(c, v, &claim)) {
		if (claim.what == REFUSED) {
			*r = (struct catalog_refused){.server = (server_id_t)get_u64be(k.bytes + 1),
			                              .identity = get_u64be(k.bytes + 9)};
			if (claim.addr.len > 0)
				memcpy(r->addr, claim.addr.p, claim.addr.len);
			return true;
		}
		k.bytes[k.len++] = 0;
	}
	return false;
}

bool identities_sound(struct catalog *c)
{
	struct key k = {.bytes = {'j'}, .len = 1};
	struct claim claim;
	struct kv_span v;
	uint64_t own;

	for (; db_seek(c, &k, 1, &v); k.bytes[k.len++] = 0)
		if (k.len != 17 || !take_claim(c, v, &claim) ||
		    oldest(c, (server_id_t)get_u64be(k.bytes + 1), ITS_OWN, &own) > 1)
			return false;
	return c->rc == 0;
}

/* --- what changes --- */

/* An access server keeps no data, so one that was replaced may come back, too. */
static enum status pardon(struct catalog *c, server_id_t server)
{
	struct server_record s;
	uint64_t first;
	bool any = false;

	while (oldest(c, server, REFUSED, &first) > 0) {
		struct key k = key2('j', server, first);

		db_del(c, &k);
		any = true;
	}
	if (server_load(c, server, &s) && s.kind == SERVER_ACCESS) {
		memset(s.past_disk, 0, sizeof(s.past_disk));
		server_store(c, &s);
	}
	return any ? STATUS_OK : STATUS_EXISTS;
}

enum status op_identity(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_identity *op = &m->op_identity;
	enum catalog_identity is;
	struct claim claim;
	uint64_t own;

	(void)reply;
	if (op->what == IDENTITY_PARDON)
		return pardon(c, op->server);
	if (op->identity == 0 || op->addr.len >= ADDR_TEXT_MAX ||
	    (op->what != IDENTITY_TAKES && op->what != IDENTITY_REFUSE))
		return STATUS_INVALID;
	is = catalog_identity(c, op->server, op->identity);
	if (is == CATALOG_IDENTITY_OWN || is == CATALOG_IDENTITY_REPLACED || is == CATALOG_IDENTITY_REFUSED)
		return STATUS_EXISTS;
	if (op->what == IDENTITY_REFUSE) {
		keep(c, op->server, op->identity, REFUSED, op->addr);
		return STATUS_OK;
	}
	if (oldest(c, op->server, ITS_OWN, &own) > 0 && claim_load(c, op->server, own, &claim)) {
		char addr[ADDR_TEXT_MAX];

		memcpy(addr, claim.addr.p, claim.addr.len); /* valid until the store changes */
		keep(c, op->server, own, REPLACED, (struct span){(const uint8_t *)addr, claim.addr.len});
	}
	claim_store(c, op->server, op->identity, ITS_OWN, op->addr);
	return STATUS_OK;
}
