/* The operator accepts that data which only a file's lost replicas had may be missing (`file recover
 * --accept-loss`).
 *
 * This is kept in a record of its own, key 'a': the next grants of the file are recoveries that take what
 * is left for the whole (access-server/volume/recovery/recovery.c), until one of them has given the file back
 * clean. Then the record says in which epoch that was, for as long as the file exists. */
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"

#include "common/base/trace.h"

#include <sys/stat.h>

static bool accept_load(struct catalog *c, uint64_t ino, uint64_t *epoch)
{
	struct key k = key1('a', ino);
	struct kv_span v;

	if (!c->accepts || !db_get(c, &k, &v))
		return false;
	if (v.len != 8) {
		db_corrupt(c);
		return false;
	}
	*epoch = get_u64le(v.p);
	return true;
}

static void accept_store(struct catalog *c, uint64_t ino, uint64_t epoch)
{
	struct key k = key1('a', ino);
	uint8_t bytes[8];

	put_u64le(bytes, epoch);
	db_put(c, &k, bytes, sizeof(bytes));
	c->accepts = true;
}

int accept_read(struct catalog *c)
{
	uint64_t ino;

	c->accepts = db_next(c, 'a', 0, &ino);
	return c->rc;
}

void accept_ask(struct catalog *c, uint64_t ino)
{
	accept_store(c, ino, 0);
}

bool accept_asked(struct catalog *c, uint64_t ino)
{
	uint64_t epoch;

	return accept_load(c, ino, &epoch) && epoch == 0;
}

void accept_done(struct catalog *c, const struct inode *i)
{
	if (accept_asked(c, i->ino))
		accept_store(c, i->ino, i->epoch);
}

bool catalog_accepted(struct catalog *c, uint64_t ino, uint64_t *epoch)
{
	return accept_load(c, ino, epoch);
}

/* If somebody holds the file, the leader asks for it back. If it comes back whole, no such recovery is
 * needed. */
enum status op_accept(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	struct inode i;

	(void)reply;
	if (!inode_load(c, m->op_accept.ino, &i) || !inode_in_use(c, &i))
		return STATUS_STALE;
	if (!inode_is(&i, S_IFREG))
		return STATUS_INVALID;
	TRACE("catalog.accept_loss file", i.ino, 0, 0, 0);
	if (i.flags & INO_DAMAGED)
		base_renew(c, &i);
	inode_set_damaged(c, &i, false);
	if (!(i.sharing & SHARING_SNAPSHOT)) { /* which has nothing to recover */
		accept_ask(c, i.ino);
		i.flags &= (uint16_t)~INO_ACCEPTING;
		pins_lose(c, &i);
		if (i.holder == 0)
			i.flags |= INO_UNCLEAN;
		else if (catalog_level(c) >= LEVEL_CONSENT_KEPT)
			i.flags &= (uint16_t)~INO_UNWRITTEN; /* or the holder's death would leave it clean */
	}
	inode_store(c, &i);
	return STATUS_OK;
}
