/* Groups: the files and directories that ask for local durability.
 *
 * A setting recalls nothing. It raises a number that heartbeats bring to all access servers, and these doubt
 * what they knew (access-server/volume/blocks/gate.c). Otherwise an inode changes its group only by a new name:
 * a file's lease is recalled for that, and a directory is refused. */
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/path.h"
#include "hint-server/catalog/records/db.h"
#include "common/base/record.h"

#include <sys/stat.h>

RECORD_CODEC(catalog_group, GROUP_RECORD)

int groups_read(struct catalog *c)
{
	const struct key k = key1('S', 0);
	struct kv_span v;

	c->settings = 0;
	if (!db_get(c, &k, &v))
		return c->rc;
	if (v.len != 4)
		return ERR_CORRUPT;
	c->settings = get_u32le(v.p);
	return 0;
}

void settings_raise(struct catalog *c)
{
	const struct key k = key1('S', 0);
	uint8_t bytes[4];

	put_u32le(bytes, ++c->settings);
	db_put(c, &k, bytes, sizeof(bytes));
}

uint32_t catalog_settings(const struct catalog *c)
{
	return c->settings;
}

bool catalog_group(struct catalog *c, uint64_t ino, struct catalog_group *out)
{
	const struct key k = key1('S', ino);
	struct kv_span v;
	struct cursor cur;

	if (!c->settings || !ino || !db_get(c, &k, &v))
		return false;
	cur = (struct cursor){v.p, v.len, false};
	take_catalog_group(out, &cur);
	if (cursor_done(&cur) && out->ino == ino)
		return true;
	db_corrupt(c);
	return false;
}

bool catalog_group_next(struct catalog *c, uint64_t after, struct catalog_group *out)
{
	uint64_t ino;

	return c->settings && db_next(c, 'S', after, &ino) && catalog_group(c, ino, out);
}

/* While a group has logs its files keep their order, although the setting is gone. */
static bool in_force(struct catalog *c, const struct catalog_group *g)
{
	uint64_t ino;

	return g->lag_ms || db_next2(c, 'H', g->ino, 0, &ino);
}

/* The nearest group from the inode upwards that is in force, or has had a takeover after that entry. */
static bool find(struct catalog *c, const struct inode *i, uint64_t taken_after, struct catalog_group *out)
{
	struct inode at = *i;

	for (unsigned depth = 0; c->settings && depth < CATALOG_PATH_DEPTH_MAX; depth++) {
		if (catalog_group(c, at.ino, out) && (out->taken_index > taken_after || in_force(c, out)))
			return true;
		if (at.ino == FILE_ROOT || file_is_project(at.ino) || !inode_load(c, at.parent, &at))
			break;
	}
	*out = (struct catalog_group){0};
	return false;
}

bool group_find(struct catalog *c, const struct inode *i, struct catalog_group *out)
{
	return find(c, i, UINT64_MAX, out);
}

bool group_to_tell(struct catalog *c, const struct inode *i, struct catalog_group *out)
{
	return group_find(c, i, out) || find(c, i, 0, out);
}

/* The setting may have ended since. */
bool taken_over_since(struct catalog *c, const struct inode *i, uint64_t index)
{
	struct catalog_group g;

	return find(c, i, index, &g) && g.taken_index > index;
}

bool catalog_group_of(struct catalog *c, uint64_t ino, struct catalog_group *out)
{
	struct inode i;

	*out = (struct catalog_group){0};
	return c->settings && inode_load(c, ino, &i) && group_find(c, &i, out);
}

bool group_changes(struct catalog *c, const struct inode *i, uint64_t dir)
{
	struct catalog_group before, after;
	struct inode moved = *i;

	if (!c->settings || i->parent == dir)
		return false;
	moved.parent = dir;
	(void)group_find(c, i, &before);
	(void)group_find(c, &moved, &after);
	return before.ino != after.ino;
}

bool group_would_nest(struct catalog *c, const struct inode *i, const struct inode *dir)
{
	struct catalog_group g;

	return i->parent != dir->ino && catalog_group(c, i->ino, &g) && in_force(c, &g) &&
	       group_find(c, dir, &g);
}

void group_remove(struct catalog *c, uint64_t ino)
{
	const struct key k = key1('S', ino);

	if (c->settings)
		db_del(c, &k);
}

void group_store(struct catalog *c, const struct catalog_group *g)
{
	const struct key k = key1('S', g->ino);
	struct catalog_group stored = *g;
	uint8_t bytes[RECORD_BYTES_MAX];
	uint64_t ino;

	stored.bound_ms = db_next2(c, 'H', g->ino, 0, &ino) ? MAX(g->bound_ms, g->lag_ms) : g->lag_ms;
	if (g->taken_index || in_force(c, g))
		db_put(c, &k, bytes, (size_t)(put_catalog_group(&stored, bytes) - bytes));
	else
		db_del(c, &k);
}

enum status op_durability(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_durability *op = &m->op_durability;
	struct catalog_group g = {.ino = op->ino};
	struct inode i;

	if (!inode_load(c, op->ino, &i) || i.nlink == 0)
		return STATUS_STALE;
	if ((!inode_is(&i, S_IFREG) && !inode_is(&i, S_IFDIR)) || op->lag_ms > GROUP_LAG_MS_MAX ||
	    (op->takeover_s && !op->lag_ms))
		return STATUS_INVALID;
	(void)catalog_group(c, op->ino, &g);
	if (g.lag_ms == op->lag_ms && g.takeover_s == op->takeover_s)
		return STATUS_EXISTS;
	g.lag_ms = op->lag_ms;
	g.takeover_s = op->takeover_s;
	settings_raise(c);
	group_store(c, &g);
	return STATUS_OK;
}
