/* What happens when one of exactly two data sites is away: the administrator's policy, and the leader's verdict
 * while only the link between the two is cut (trap R9). Neither is needed for safety. They decide which quorums
 * op_quorums.c lists for flushes.
 *
 * The record: u8 go_on, u16 prefer, u16 verdict, u32 number. A cluster from before LEVEL_QUORUMS has none, and
 * waits. Compression is on while a second, empty record exists. Each time that was set has a record too:
 * u32 seconds. So has the policy on links, once it was set: u8. The number of copies is in the map, since files
 * keep it until they have moved. */
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"

#define POLICY_BYTES 9
#define KEY_LINKS 256 /* beyond those of the times */

static struct key time_key(unsigned which)
{
	return key1('P', 2 + which);
}

static int times_read(struct catalog *c)
{
	c->policy.time[POLICY_SCRUB_EVERY].seconds = SCRUB_EVERY_DEFAULT_S;
	for (unsigned which = 0; which < POLICY_TIMES; which++) {
		const struct key k = time_key(which);
		struct kv_span v;

		if (!db_get(c, &k, &v))
			continue;
		if (v.len != sizeof(uint32_t))
			return ERR_CORRUPT;
		c->policy.time[which] = (struct catalog_policy_time){get_u32le(v.p), true};
	}
	return c->rc;
}

static int links_read(struct catalog *c)
{
	const struct key k = key1('P', KEY_LINKS);
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return 0;
	if (v.len != 1 || *(const uint8_t *)v.p >= LINKS_POLICIES)
		return ERR_CORRUPT;
	c->policy.links = *(const uint8_t *)v.p;
	return 0;
}

int policy_read(struct catalog *c)
{
	const struct key k = key1('P', 0), compress = key1('P', 1);
	const uint8_t *p;
	struct kv_span v;

	c->policy = (struct catalog_policy){.compress = db_get(c, &compress, &v)};
	if (links_read(c) < 0)
		return ERR_CORRUPT;
	if (!db_get(c, &k, &v))
		return times_read(c);
	if (v.len != POLICY_BYTES)
		return ERR_CORRUPT;
	p = v.p;
	c->policy.go_on = p[0] != 0;
	c->policy.prefer = get_u16le(p + 1);
	c->policy.verdict = get_u16le(p + 3);
	c->policy.number = get_u32le(p + 5);
	return times_read(c);
}

static void policy_changed(struct catalog *c)
{
	const struct key k = key1('P', 0);
	uint8_t bytes[POLICY_BYTES] = {c->policy.go_on};

	put_u16le(bytes + 1, c->policy.prefer);
	put_u16le(bytes + 3, c->policy.verdict);
	put_u32le(bytes + 5, ++c->policy.number);
	db_put(c, &k, bytes, sizeof(bytes));
}

void policy_begin(struct catalog *c)
{
	c->policy.go_on = true;
	policy_changed(c);
}

void policy_lift_verdict(struct catalog *c)
{
	c->policy.verdict = 0;
	policy_changed(c);
}

void policy_drain_undone(struct catalog *c)
{
	if (catalog_level(c) >= LEVEL_DRAIN_UNDONE)
		policy_changed(c);
}

struct catalog_policy catalog_policy(const struct catalog *c)
{
	return c->policy;
}

static bool two_sites(const struct map *m, uint16_t out[2])
{
	out[0] = out[1] = 0;
	for (unsigned i = 0; i < m->servers; i++) {
		const uint16_t site = m->server[i].site;

		if (site == out[0] || site == out[1])
			continue;
		if (out[1])
			return false;
		out[1] = out[0] && site > out[0] ? site : out[0];
		out[0] = out[1] == site ? out[0] : site;
	}
	return out[1] != 0;
}

bool catalog_two_sites(const struct catalog *c, uint16_t out[2])
{
	return two_sites(c->map, out);
}

void policy_map_changed(struct catalog *c, const struct map *before)
{
	uint16_t had[2], has[2];

	if (!c->policy.go_on || !two_sites(before, had) || two_sites(c->map, has))
		return;
	c->policy.verdict = 0;
	policy_changed(c);
}

static bool is_site(const struct map *m, uint16_t site)
{
	for (unsigned i = 0; i < m->sites; i++)
		if (m->site[i].id == site)
			return true;
	return false;
}

enum status op_policy(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_policy *op = &m->op_policy;

	(void)reply;
	if (op->go_on > 1 || (op->prefer && !is_site(c->map, op->prefer)))
		return STATUS_INVALID;
	if (op->go_on == c->policy.go_on && op->prefer == c->policy.prefer)
		return STATUS_EXISTS;
	c->policy.go_on = op->go_on;
	c->policy.prefer = op->prefer;
	if (!op->go_on)
		c->policy.verdict = 0;
	policy_changed(c);
	return STATUS_OK;
}

enum status op_compression(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct key k = key1('P', 1);

	(void)reply;
	if (m->op_compression.on > 1)
		return STATUS_INVALID;
	if (m->op_compression.on == c->policy.compress)
		return STATUS_EXISTS;
	c->policy.compress = m->op_compression.on;
	if (c->policy.compress)
		db_mark(c, &k);
	else
		db_del(c, &k);
	return STATUS_OK;
}

enum status op_links(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct key k = key1('P', KEY_LINKS);

	if (m->op_links.links >= LINKS_POLICIES)
		return STATUS_INVALID;
	if (m->op_links.links == c->policy.links)
		return STATUS_EXISTS;
	c->policy.links = m->op_links.links;
	db_put(c, &k, &m->op_links.links, 1);
	return STATUS_OK;
}

/* Files gain their fourth copy at once, as they gain any safety. They give it up as part of rebalancing. */
enum status op_copies(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const bool four = m->op_copies.copies == SLOTS;
	const bool balances = catalog_balance(c) == CATALOG_BALANCE_ON || map_has_four_copies(c->map);
	struct map *next;

	if (!four && m->op_copies.copies != SITES_WANTED)
		return STATUS_INVALID;
	if (four == c->map->four_copies)
		return STATUS_EXISTS;
	next = map_copy(c->map, c->map->servers);
	next->four_copies = four;
	map_change(c, next);
	if (balances)
		balance_at_once(c, c->meta.map);
	return STATUS_OK;
}

enum status op_policy_time(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_policy_time *op = &m->op_policy_time;
	const struct key k = time_key(op->which);
	uint8_t bytes[sizeof(uint32_t)];

	if (op->which >= POLICY_TIMES)
		return STATUS_INVALID;
	if (c->policy.time[op->which].set && c->policy.time[op->which].seconds == op->seconds)
		return STATUS_EXISTS;
	c->policy.time[op->which] = (struct catalog_policy_time){op->seconds, true};
	if (op->which == POLICY_REBUILD_AFTER && op->seconds == 0)
		rebuild_forget_all(c);
	put_u32le(bytes, op->seconds);
	db_put(c, &k, bytes, sizeof(bytes));
	return STATUS_OK;
}

enum status op_side(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const uint16_t site = m->op_side.site;
	uint16_t two[2];

	(void)reply;
	if (site == c->policy.verdict)
		return STATUS_EXISTS;
	if (site && (!c->policy.go_on || !catalog_two_sites(c, two) || (site != two[0] && site != two[1])))
		return STATUS_INVALID;
	c->policy.verdict = site;
	policy_changed(c);
	return STATUS_OK;
}
