/* What a restored catalog remembers of that (trap A19), and the administrator's order that ends the restore.
 *
 *   R 0     the last restore: struct catalog_restored
 *   D ino   the file has lost blocks. Nobody gets its lease until that is accepted (op_accept_loss.c) */
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/servers/servers.h"

#include "common/base/record.h"

#define RESTORED_RECORD(X) \
	X(u8, open) X(u32, server) X(u64, timeline) X(u64, index) \
	X(u64, wall) X(u64, source_wall) X(u64, reported)

RECORD_CODEC(catalog_restored, RESTORED_RECORD)

int restored_read(struct catalog *c)
{
	const struct key k = key1('R', 0);
	struct kv_span v;

	c->restored = (struct catalog_restored){0};
	if (!db_get(c, &k, &v))
		return c->rc;
	struct cursor cur = {v.p, v.len, false};

	take_catalog_restored(&c->restored, &cur);
	return cursor_done(&cur) ? 0 : ERR_CORRUPT;
}

void restored_store(struct catalog *c, struct catalog_restored restored)
{
	uint8_t bytes[RECORD_BYTES_MAX], *end = put_catalog_restored(&restored, bytes);
	const struct key k = key1('R', 0);

	c->restored = restored;
	db_put(c, &k, bytes, (size_t)(end - bytes));
}

struct catalog_restored catalog_restored(const struct catalog *c)
{
	return c->restored;
}

enum status op_restored(struct catalog *c, const struct msg *m UNUSED, struct catalog_reply *reply UNUSED)
{
	if (!c->restored.open)
		return STATUS_EXISTS;
	c->restored.open = false;
	restored_store(c, c->restored);
	return STATUS_OK;
}

bool catalog_damaged_next(struct catalog *c, uint64_t after, uint64_t *ino)
{
	return db_next(c, 'D', after, ino);
}
