/* Losing a lease, with unwritten data and open handles (trap A9). The last losses are kept for the
 * administrator: which file, when it was noticed, and who took it. */
#include "access-server/volume/lease/machine.h"

void loss_note(struct file *f, const char *why, server_id_t by)
{
	struct volume *v = f->v;

	v->lease.loss[v->lease.next_loss++ % LOSSES_MAX] =
	    (struct vol_loss){f->ino, f->lease.epoch, v->now, by, why, 0};
}

/* Trap A9: if acknowledged data cannot be made durable any more, no later success may hide that. Every handle
 * gives -EIO until it is closed; if none is open, the next fsync does. Handles that only read and hold no
 * lock go on; below LEVEL_USES only if the file had neither a lease nor a lock. */
void file_fail(struct file *f)
{
	struct volume *v = f->v;
	bool dropped = f->blocks.records > 0 || f->inode.size_dirty || f->names.in_doubt ||
	               file_inherited_owes(f);
	bool held = f->lease.mode == LEASE_EXCLUSIVE || f->ledger.inherited || locks_held(f);
	struct handle *h;

	inode_drop_changes(f);
	replay_stop(f);
	entries_drop(f, true);
	file_sizes_lost(f);
	if (f->lease.mode == LEASE_EXCLUSIVE && !f->lease.unserved)
		file_inherited_no_more(f);
	holder_attr_refuse(f); /* what they wait for is not going to be durable */
	writer_drop(f);
	file_count_loss(f);
	if (held && uses_known(v))
		handles_fail_syncs(f);
	DL_FOREACH(f->engine.handles, h)
		if (!h->read_only || (uses_known(v) ? locks_held_through(f, h->id) : held))
			handle_lose(h);
	if (dropped && !f->engine.handles && !f->repair.background)
		file_keep_error(f, LOST_WRITES);
	flush_fail(f);
	file_waiting_fail(f);
}

void lease_log_loss(struct file *f, const char *why, server_id_t by)
{
	bool told = !f->repair.background || f->engine.handles; /* otherwise nobody here used the file */

	if (told && by)
		vol_log(f->v, "volume.lost",
		        "file=%" PRIu64 " epoch=%" PRIu64
		        ": lease lost to access server %u, open handles fail until closed: %s",
		        f->ino, f->lease.epoch, by, why);
	else if (told)
		vol_log(f->v, "volume.lost",
		        "file=%" PRIu64 " epoch=%" PRIu64
		        ": lease lost, open handles fail until closed: %s",
		        f->ino, f->lease.epoch, why);
	if (told)
		loss_note(f, why, by);
}

void lease_lost(struct file *f, const char *why, server_id_t by)
{
	lease_log_loss(f, why, by);
	file_fail(f);
	locks_lost(f);
	lease_none(f);
	cache_invalidate(f);
	file_wake(f);
}

void lease_sealed(struct file *f, uint64_t seal)
{
	f->lease.above = MAX(f->lease.above, seal);
	if (f->lease.phase == PHASE_RECOVER) {
		release_unrecovered(f);
		return;
	}
	if (f->lease.mode == LEASE_EXCLUSIVE) {
		if (!reclaim_sealed(f))
			lease_lost(f, "a core server is sealed at a higher epoch", 0);
		return;
	}
	lease_drop_shared(f);
	reads_abort(f);
	scans_abort(f);
	file_wake(f);
}

uint64_t vol_losses(const struct volume *v)
{
	return v->engine.losses;
}

bool vol_get_loss(struct volume *v, uint64_t ino, struct vol_loss *out)
{
	const struct file *f = file_find(v, ino);
	const struct handle *h;

	for (unsigned i = 1; i <= LOSSES_MAX; i++) {
		const struct vol_loss *l = &v->lease.loss[(v->lease.next_loss - i) % LOSSES_MAX];

		if (l->ino != ino || !l->why) /* unused entries have the inode 0 */
			continue;
		*out = *l;
		if (f)
			DL_FOREACH(f->engine.handles, h)
				out->handles += h->lost;
		return true;
	}
	return false;
}
