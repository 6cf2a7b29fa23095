/* The last steps of a handover (recall.c): PHASE_SETTLE, the release, and its answer (trap A5). */
#include "access-server/volume/lease/machine.h"

#include "common/wire/release.h"

bool release_is_void(enum status status)
{
	return status == STATUS_BUSY || status == STATUS_NOT_LEADER || status == STATUS_MOVED;
}

void lease_released(struct file *f, enum status status, ticket_t ticket)
{
	enum lease_mode kept;
	struct stale_map stale;

	if (status == STATUS_MOVED)
		move_refused(f);
	if (release_is_void(status)) {
		lease_set_phase(f, PHASE_SETTLE);
		timer_set(f->v, &f->lease.timer, f->v->now + 50 * NSEC_MSEC);
		return;
	}
	if (status == STATUS_STALE)
		file_deleted(f);
	if (status != STATUS_OK) {
		if (f->lease.mode != LEASE_NONE)
			lease_lost(f, "taken by another before it was given back", 0);
		else
			file_wake(f);
		return;
	}
	kept = f->lease.release_to;
	stale_copy(&stale, &f->blocks.stale);
	report_released(f);
	lease_none(f);
	/* The remaining lease may have been recalled or expired before this answer came. */
	if (kept == LEASE_SHARED && session_shared_valid(f->v->session) &&
	    !revoked_since(f->v, f->ino, ticket)) {
		lag_keep(f, &stale);
		lease_move(f, PHASE_IDLE, LEASE_SHARED);
	}
	stale_fini(&stale);
	revoke_changed(f); /* answers that are on their way may have the size from before (trap A14) */
	if (f->repair.background)
		background_ended(f);
	file_wake(f);
}

static void on_release(struct session_call *c, const struct msg *m)
{
	ticket_t ticket;
	struct file *f = lease_call_end(c, &ticket);

	if (f && m) /* without a session op_reclaim finds out whether it was taken */
		lease_released(f, (enum status)m->r_status.status, ticket);
}

/* Collects how far the file's servers acknowledged writes to this server. The catalog may not have heard it
 * in their heartbeats, and then would not notice a disk that forgets. */
struct span servers_shown(struct file *f)
{
	unsigned servers = f->blocks.map ? f->blocks.map->servers : 0;
	server_id_t *id = mem_new_array(servers + 1, sizeof(*id));
	unsigned n = f->blocks.map ? file_servers(f, id, servers, -1) : 0;
	uint8_t *bytes = mem_new_array(n + 1, PEER_SHOWN_MAX), *p = bytes;

	for (unsigned k = 0; k < n; k++)
		p = peer_shown(peer_get(f->v, id[k]), p);
	mem_free(id);
	return (struct span){bytes, (uint32_t)(p - bytes)};
}

/* False: the file turns out to be unclean, so an attribute record has to be written first. The stale map stays
 * as it was then: that of a release may mark servers that are needed for the record. */
static bool prepare(struct file *f)
{
	struct stale_map before;
	bool ready;

	stale_copy(&before, &f->blocks.stale);
	lag_prepare_release(f);
	ready = report_suffices(f) || !(f->inode.size_dirty || f->inode.times_dirty);
	if (!ready)
		lag_keep(f, &before);
	stale_fini(&before);
	return ready;
}

static void release_send(struct file *f)
{
	struct msg m = {.type = MSG_TYPE_op_release};
	struct stale_map stale;
	size_t len;
	uint8_t *bytes;

	releases_leave(f);
	fill_confirm(f);
	if (!prepare(f)) {
		release_step(f);
		return;
	}
	stale_copy(&stale, &f->blocks.stale);
	if (fill_release(f, &m.op_release, &stale) || f->blocks.unclean)
		f->lease.recall_to = LEASE_NONE;
	CHECK(f->lease.mode == LEASE_EXCLUSIVE);
	CHECK(!f->blocks.records); /* all replicas have everything, or are marked (trap A5) */
	lease_set_phase(f, PHASE_RELEASE);
	f->lease.release_to = f->lease.recall_to;
	len = stale_encoded_bytes(&stale);
	bytes = mem_new(len ? len : 1);
	stale_encode(&stale, bytes);
	stale_fini(&stale);
	m.op_release.to = (uint8_t)f->lease.recall_to;
	report_fill(f, REPORT_CURRENT, &m.op_release);
	m.op_release.stale = (struct span){bytes, (uint32_t)len};
	timer_stop(f->v, &f->lease.timer);
	if (!f->lease.recall_id && release_is_plain(&m.op_release) && !deleg_find_new(f->v, f->ino)) {
		releases_add(f, &m.op_release);
	} else {
		m.op_release.shown = servers_shown(f);
		lease_call(f, &m, on_release);
	}
	mem_free(bytes);
	mem_free((void *)m.op_release.shown.p);
}

/* A repair runs in this phase only for records that lack a quorum. Its copies keep the records of their blocks,
 * and one that replays snapshots from a slow disk takes minutes (trap B14). */
static void end_needless_repair(struct file *f)
{
	if (!f->repair.run || f->blocks.unflushed || writer_stuck_block(f))
		return;
	repair_stop(f);
	file_settle(f);
}

/* False: the version of its block is not known yet. If no replica in sync can tell it, only the recovery after
 * this release can, and times that no program has set are dropped, as by a crash. */
static bool record_attributes(struct file *f)
{
	if (report_suffices(f) || !(f->inode.size_dirty || f->inode.times_dirty) || attr_write(f))
		return true;
	if (f->inode.size_dirty || f->inode.times_set || !lag_lacks_replica(f))
		return false;
	attr_drop_times(f);
	return true;
}

void release_step(struct file *f)
{
	if (f->lease.call)
		return; /* the catalog is being told size and times; this is called again afterwards */
	if (!record_attributes(f))
		return;
	end_needless_repair(f);
	file_hurry(f);
	if (local_release_waits(f) || f->blocks.records ||
	    (f->inode.trim_from != UINT64_MAX && !f->recovery.partial && f->inode.trim_n != TRIM_DROPPED))
		return;
	if (f->lease.again || resume_must_keep(f))
		lease_again(f);
	else if (!fill_holds_release(f))
		release_send(f);
}
