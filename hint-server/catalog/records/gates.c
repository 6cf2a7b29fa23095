/* The value of a record O: u8 how many gates, then each as GATE_RECORD. */
#include "hint-server/catalog/records/gates.h"

#include "common/base/hash.h"
#include "common/base/record.h"
#include "hint-server/catalog/names/acl.h"
#include "hint-server/catalog/path.h"

#include <sys/stat.h>

#define GATES_MAX 16

/* It lets in root, its owner, and with these flags its group and the others. acl: a hash; 0: it has none. */
#define GATE_RECORD(X) X(u32, uid) X(u32, gid) X(u8, group) X(u8, others) X(u64, acl)

#define X(kind, name) FIELD_##kind(name)
struct gate {
	GATE_RECORD(X)
};
#undef X

RECORD_CODEC(gate, GATE_RECORD)

struct gates {
	unsigned n;
	struct gate at[GATES_MAX];
};

/* bits: those of the others, of which any lets a user in. */
static struct gate gate_of(struct catalog *c, const struct inode *i, uint32_t bits)
{
	const struct span name = {(const uint8_t *)XATTR_ACL, sizeof(XATTR_ACL) - 1};
	struct gate g = {i->uid, i->gid, (i->mode & bits << 3) != 0, (i->mode & bits) != 0, 0};
	struct span acl;

	if ((g.group || g.others) && catalog_xattr(c, i->ino, name, &acl))
		g.acl = hash64_seeded(acl.p, acl.len, bits) | 1;
	return g;
}

/* All who pass `a` pass `b`. */
static bool is_within(const struct gate *a, const struct gate *b)
{
	if (b->group && b->others && !b->acl)
		return true;
	if (a->uid != 0 && a->uid != b->uid)
		return false;
	if (!a->group && !a->others)
		return true;
	return a->gid == b->gid && a->acl == b->acl && a->group <= b->group && a->others <= b->others;
}

static bool any_within(const struct gates *all, const struct gate *g)
{
	for (unsigned k = 0; k < all->n; k++)
		if (is_within(&all->at[k], g))
			return true;
	return false;
}

/* Those for which there is no room join the last one, which then is only like the same row of gates. */
static void add(struct gates *all, struct gate g)
{
	struct gate *last = &all->at[GATES_MAX - 1];
	uint8_t bytes[RECORD_BYTES_MAX];

	if ((g.group && g.others && !g.acl) || any_within(all, &g))
		return;
	if (all->n < GATES_MAX) {
		all->at[all->n++] = g;
		return;
	}
	if (!g.group && !g.others && g.uid == 0) {
		*last = g;
		return;
	}
	const uint8_t *end = put_gate(&g, put_gate(last, bytes));

	*last = (struct gate){.group = 1, .acl = hash64(bytes, (size_t)(end - bytes)) | 1};
}

static struct gates gates_of(struct catalog *c, uint64_t dir)
{
	struct gates all = {0};
	struct inode i;

	for (unsigned n = 0; n < CATALOG_PATH_DEPTH_MAX && inode_load(c, dir, &i); n++) {
		add(&all, gate_of(c, &i, S_IXOTH));
		if (dir == FILE_ROOT)
			break;
		dir = i.parent;
	}
	return all;
}

void gates_note(struct catalog *c, uint64_t dir, uint64_t ino)
{
	const struct gates all = gates_of(c, dir);
	const struct key k = key2('O', dir, ino);
	uint8_t bytes[RECORD_BYTES_MAX], *end = bytes;

	*end++ = (uint8_t)all.n;
	for (unsigned n = 0; n < all.n; n++)
		end = put_gate(&all.at[n], end);
	db_put(c, &k, bytes, (size_t)(end - bytes));
}

static bool load(struct catalog *c, const struct catalog_deleted *d, struct gates *out)
{
	const struct key k = key2('O', d->dir, d->ino);
	struct kv_span v;

	if (!db_get(c, &k, &v) || v.len == 0)
		return false;
	const uint8_t *bytes = v.p;
	struct cursor cur = {bytes + 1, v.len - 1, false};

	for (out->n = 0; out->n < MIN(bytes[0], GATES_MAX); out->n++)
		take_gate(&out->at[out->n], &cur);
	return cursor_done(&cur);
}

bool gates_noted(struct catalog *c, const struct catalog_deleted *d)
{
	struct gates all;

	return load(c, d, &all);
}

bool gates_hold(struct catalog *c, const struct catalog_deleted *d, const struct inode *i, uint64_t home)
{
	const struct gates now = gates_of(c, home);
	const struct gate own = gate_of(c, i, S_IRWXO);
	struct gates then;

	if (!load(c, d, &then))
		return false;
	for (unsigned k = 0; k < then.n; k++)
		if (!any_within(&now, &then.at[k]) && !is_within(&own, &then.at[k]))
			return false;
	return true;
}
