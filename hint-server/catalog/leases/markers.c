/* Markers: an NFS client has the file open for writing (trap A9). From LEVEL_USES on.
 *
 * A marker is kept as a claimable lock of the flavour LOCK_MARKER. So it ends with its session, is remembered,
 * and is passed on by the writes of others (reclaimable_locks.c). It conflicts with nothing, and is no lock to
 * anybody else. Its range begins at 0, and ends at the index of the log entry that set it.
 *
 *   F_WRLCK  the client writes alone: it loses the file to who uses it while the client is away
 *   F_RDLCK  it shares the file with other writers: nothing is remembered, and no claim refused
 *
 * Which of the two holds is for the client's access server to say, as only that one hears the client. */
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/leases/locks.h"
#include "hint-server/catalog/records/db.h"

#include <fcntl.h>

bool marker_prepare(const struct catalog *c, struct catalog_lock *l)
{
	l->start = 0;
	l->end = l->type == F_UNLCK ? UINT64_MAX : c->index;
	return uses_known(c) && l->pid & LOCK_PID_CLAIMABLE;
}

const struct catalog_lock *marker_elsewhere(const struct lock_table *held, const struct catalog_lock *m)
{
	const struct catalog_lock *newest = NULL;

	for (const struct catalog_lock *l = held->lock; l && l < held->lock + held->n; l++)
		if (l->flavour == LOCK_MARKER && l->pid == m->pid &&
		    (l->session != m->session || l->owner != m->owner) && (!newest || l->end > newest->end))
			newest = l;
	return newest;
}

/* False: the file or the marker's session is gone. */
static bool load(struct catalog *c, uint64_t ino, const struct catalog_lock *m, struct inode *i,
                 server_id_t *server)
{
	struct session_record s;

	if (!session_load(c, m->session, &s))
		return false;
	*server = s.server;
	return inode_load(c, ino, i);
}

/* A rival that began before the client was missed goes on under its lease, and announces nothing any more. */
bool marker_overwritten(struct catalog *c, uint64_t ino, const struct catalog_lock *m)
{
	server_id_t mine;
	struct inode i;

	return load(c, ino, m, &i, &mine) && i.wrote_by != mine && i.wrote_index > m->end;
}

bool marker_lost_elsewhere(struct catalog *c, uint64_t ino, const struct catalog_lock *claimed)
{
	const struct catalog_lock *old;
	struct lock_table held;
	bool lost;

	locks_load(c, 'l', ino, &held);
	old = marker_elsewhere(&held, claimed);
	lost = old && old->type == F_WRLCK && marker_overwritten(c, ino, old);
	lock_table_fini(&held);
	return lost;
}

/* A file stays shared while the other writer has its lease, as its writes are not announced. */
static bool others_write(struct catalog *c, uint64_t ino, const struct catalog_lock *m)
{
	struct session_record holder;
	server_id_t mine;
	struct inode i;

	if (!load(c, ino, m, &i, &mine))
		return false;
	if ((i.wrote_by == mine ? i.wrote_other : i.wrote_index) > m->end)
		return true;
	return m->type == F_RDLCK && i.wrote_by != mine && i.holder && session_load(c, i.holder, &holder) &&
	       holder.server == i.wrote_by;
}

const struct catalog_lock *marker_test(struct catalog *c, uint64_t ino, const struct lock_table *held,
                                       const struct catalog_lock *want)
{
	for (const struct catalog_lock *l = held->lock; l && l < held->lock + held->n; l++)
		if (l->flavour == LOCK_MARKER && l->session == want->session && l->owner == want->owner)
			return others_write(c, ino, l) ? l : NULL;
	return NULL;
}
