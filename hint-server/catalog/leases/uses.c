/* What others did with a file while a client was away (trap A9). For each kind of use the inode has the server
 * that announced one last, the log index of that, and the index of the last one by any other server. So each
 * server can be told whether another one came after the end of its session.
 *
 * A use is announced before it happens: with the request for the lease, or by op_use under a lease that was
 * asked for less. Shared leases are not logged, so reads are announced only while the file is watched: from
 * when a session ends with its lease or locks, until the first use, which fences all writers that are away.
 *
 * Below LEVEL_USES every lease and lock counts as a write, and the inode's record keeps its old form. */
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

bool uses_known(const struct catalog *c)
{
	return catalog_level(c) >= LEVEL_USES;
}

static void mark(const struct catalog *c, uint32_t *by, uint64_t *index, uint64_t *other)
{
	if (*by != c->session.server) {
		*other = *index;
		*by = c->session.server;
	}
	*index = c->index;
}

void uses_note(struct catalog *c, struct inode *i, enum file_use use)
{
	if (!uses_known(c))
		use = USE_WRITE;
	mark(c, &i->taken_by, &i->taken_index, &i->other_index);
	if (use == USE_LOOK)
		return;
	mark(c, &i->used_by, &i->used_index, &i->used_other);
	if (use == USE_WRITE) {
		mark(c, &i->wrote_by, &i->wrote_index, &i->wrote_other);
		i->flags &= (uint16_t)~INO_UNWRITTEN;
		i->same = 0;
	}
	i->watched = 0;
	if (uses_known(c))
		left_used(c, i->ino, use);
}

void uses_watch(struct catalog *c, uint64_t ino)
{
	struct inode i;

	if (!uses_known(c) || !inode_load(c, ino, &i) || i.watched || !inode_is(&i, S_IFREG))
		return;
	i.watched = 1;
	inode_store(c, &i);
}

bool uses_taken(const struct inode *i, server_id_t mine, uint64_t index)
{
	return (i->taken_by == mine ? i->other_index : i->taken_index) > index;
}

bool uses_fence(const struct inode *i, server_id_t mine, uint64_t index, bool writer)
{
	if (writer)
		return (i->used_by == mine ? i->used_other : i->used_index) > index;
	return (i->wrote_by == mine ? i->wrote_other : i->wrote_index) > index;
}

bool uses_other_writer(const struct catalog *c, const struct inode *i)
{
	const server_id_t mine = c->session.server;

	return catalog_level(c) >= LEVEL_OTHER_WRITER &&
	       ((i->used_by && i->used_by != mine) || (i->wrote_by && i->wrote_by != mine));
}

/* The lease may have been granted for a repair, which keeps no file from being purged (traps T5, S19). */
static enum status use_deleted(struct catalog *c, uint64_t ino)
{
	struct inode i;

	if (!inode_load(c, ino, &i) || i.pinning & PIN_KEPT)
		return STATUS_STALE;
	trash_reopen(c, &i);
	return STATUS_OK;
}

enum status op_use(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	struct inode i;

	(void)reply;
	if (m->op_use.use == USE_LOOK && catalog_level(c) >= LEVEL_DELETED_USE)
		return use_deleted(c, m->op_use.ino);
	if (m->op_use.use >= USE_LOOK || !uses_known(c))
		return STATUS_INVALID;
	if (!inode_load(c, m->op_use.ino, &i))
		return STATUS_STALE;
	if (!inode_is(&i, S_IFREG))
		return STATUS_INVALID;
	uses_note(c, &i, (enum file_use)m->op_use.use);
	inode_store(c, &i);
	return STATUS_OK;
}
