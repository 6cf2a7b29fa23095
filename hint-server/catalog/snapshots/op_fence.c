/* Prepares a rollback. The leader has asked all other access servers whether they have the file open. Clients
 * of NFS 3 open nothing, so their handles end with the file's generation, as after a takeover. */
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/snapshots/snapshots.h"

#include "common/base/mem.h"

#include <sys/stat.h>

/* The server of another session that has a lock on the file; 0: none. */
static server_id_t locked_at(struct catalog *c, uint64_t ino)
{
	struct catalog_lock *lock = mem_new_array(CATALOG_LOCKS_PER_FILE_MAX, sizeof(*lock));
	struct session_record s = {0};

	for (unsigned n = catalog_locks(c, ino, lock, CATALOG_LOCKS_PER_FILE_MAX); n > 0 && !s.server; n--)
		if (lock[n - 1].session != c->session.id)
			(void)session_load(c, lock[n - 1].session, &s);
	mem_free(lock);
	return s.server;
}

enum status op_fence(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_fence *op = &m->op_fence;
	struct msg_r_snapshot *r = &reply->m.r_snapshot;
	struct inode i;

	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	r->server = op->open_at ? op->open_at : locked_at(c, i.ino);
	if (catalog_level(c) < LEVEL_SNAPSHOTS)
		r->refusal = REFUSED_LEVEL;
	else if (!inode_is(&i, S_IFREG))
		r->refusal = REFUSED_NO_FILE;
	else if (i.uid != op->uid && !(op->flags & SNAPSHOT_PRIVILEGED))
		r->refusal = REFUSED_OWNER;
	else if (r->server)
		r->refusal = REFUSED_OPEN;
	else if (i.generation == UINT16_MAX)
		r->refusal = REFUSED_LIMIT;
	if (r->refusal)
		return STATUS_OK;
	if (i.holder)
		return STATUS_BUSY;
	if (!c->settings) /* NFS servers learn from that number that generations are in use */
		settings_raise(c);
	i.generation++;
	inode_store(c, &i);
	return STATUS_OK;
}
