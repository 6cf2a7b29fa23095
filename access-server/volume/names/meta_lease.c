/* Takes over inodes from the catalog's answers, with the leases that come along. */
#include "access-server/volume/names/deleg.h"

/* Neither the type of a file nor its block size ever changes, and the cached blocks depend on both. */
static bool same_kind(const struct file *f, const struct msg_r_inode *r)
{
	if (f->inode.catalog.mode == 0)
		return true;
	if (((f->inode.catalog.mode ^ r->mode) & 0170000) == 0 &&
	    f->inode.catalog.block_shift == r->block_shift)
		return true;
	vol_log(f->v, "volume.answer",
		"file=%" PRIu64 " mode=%o shift=%u: the catalog now says mode=%o shift=%u, ignored",
		f->ino, f->inode.catalog.mode, f->inode.catalog.block_shift, r->mode, r->block_shift);
	return false;
}

/* True if `r` has an older placement than `known`. */
static bool placed_before(const struct msg_r_inode *r, const struct msg_r_inode *known)
{
	uint32_t moves = MAX(r->moved0, MAX(r->moved1, r->moved2));

	return moves < MAX(known->moved0, MAX(known->moved1, known->moved2)) || r->map < known->map;
}

/* True if the known placement is kept: while there is a lease, or an operation that began under one, and if
 * the answer is older than what is known. Answers can overtake each other, and an older one counts fewer
 * moves (trap A4). */
static bool placement_stays(const struct file *f, const struct msg_r_inode *r)
{
	if (!f->inode.known)
		return false;
	return f->lease.mode != LEASE_NONE || (f->lease.phase != PHASE_IDLE && f->lease.phase != PHASE_ASK) ||
	       f->io.reads || f->blocks.scans || f->io.scan_ops || placed_before(r, &f->inode.catalog);
}

/* `sizes`: size and times in `r` are up to date. Otherwise the old ones stay, and the kernel is told these
 * again: with a smaller size it would drop pages. */
static void take_attr(struct file *f, const struct msg_r_inode *r, bool sizes)
{
	struct msg_r_inode old = f->inode.catalog;
	bool stays = placement_stays(f, r);

	f->inode.catalog = *r;
	if (!sizes && f->inode.known) {
		f->inode.catalog.size = old.size;
		f->inode.catalog.pages = old.pages;
		f->inode.catalog.atime = old.atime;
		f->inode.catalog.mtime = old.mtime;
		f->inode.catalog.ctime = MAX(old.ctime, r->ctime);
	}
	if (stays) {
		f->inode.catalog.map = old.map;
		f->inode.catalog.site0 = old.site0;
		f->inode.catalog.site1 = old.site1;
		f->inode.catalog.site2 = old.site2;
		f->inode.catalog.moved0 = old.moved0;
		f->inode.catalog.moved1 = old.moved1;
		f->inode.catalog.moved2 = old.moved2;
	}
	f->inode.known = true;
	f->names.attr_old = false;
}

/* `change`: `r` answers a change by this server, which is made even while it holds a lease. `late`: the inode
 * was recalled after the question. */
static struct file *take(struct volume *v, const struct msg_r_inode *r, bool late, bool change)
{
	struct file *f = file_get(v, r->ino);
	bool leases = session_shared_valid(v->session) || PLANTED(VOLUME_BUG_SERVES_LAPSED);

	v->names.newest_ino = MAX(v->names.newest_ino, r->ino);
	if (!change && file_unentered(f))
		return f; /* the catalog does not know yet what is known here */
	/* An older answer that was overtaken by a change or by the answer that granted the lease. What is
	 * known here is newer, since nobody changes it without a recall. */
	if (f->names.holder && !change && (late || !r->meta))
		f->names.meta = false; /* other servers could still change size and times */
	if (f->names.meta && (late || (!change && !r->meta && leases)))
		return f;
	if (!same_kind(f, r))
		return f;
	take_attr(f, r, r->meta != META_SIZE_AFAR);
	if (change)
		killpriv_known(f);
	else
		killpriv_heard(f);
	/* Nobody else changes size and times under a lease. A recovery needs those that came with the
	 * lease. */
	if (f->lease.mode == LEASE_NONE && f->lease.phase != PHASE_RELEASE && f->lease.phase != PHASE_RECOVER) {
		f->inode.current.size = f->inode.catalog.size;
		f->blocks.pages = f->inode.catalog.pages;
		f->inode.current.atime = f->inode.catalog.atime;
		f->inode.current.mtime = f->inode.catalog.mtime;
		f->inode.current.ctime = f->inode.catalog.ctime;
	}
	file_set_placement(f);
	/* Without a valid session the leader may forget what it granted without a recall. */
	if (late || !leases)
		return f;
	if (r->meta) {
		f->names.meta = true;
		f->names.holder = r->holder;
	}
	if (r->lease == LEASE_SHARED && f->lease.mode == LEASE_NONE && f->lease.phase == PHASE_IDLE &&
	    file_regular(f) && !(r->state & (INODE_STALE | INODE_HELD)) && (r->state & INODE_CLEAN)) {
		f->lease.epoch = r->epoch;
		uses_granted(f, LEASE_SHARED, r->watched);
		lease_granted(f, LEASE_SHARED, false);
		if (f->engine.waiting) /* for the same lease, which the leader has refused for the moment */
			file_wake(f);
	}
	return f;
}

struct file *file_take_inode(struct volume *v, const struct msg_r_inode *r, ticket_t ticket)
{
	return take(v, r, revoked_since(v, r->ino, ticket) || deleg_entered_since(v, r->ino, ticket), false);
}

struct file *file_take_change(struct volume *v, const struct msg_r_inode *r, ticket_t ticket)
{
	struct file *f = take(v, r, false, true);

	if (revoked_since(v, r->ino, ticket))
		f->names.meta = false;
	revoke_changed(f);
	return f;
}

struct file *file_created_with_lease(struct volume *v, const struct msg_r_inode *r, ticket_t ticket)
{
	struct msg_r_inode plain = *r;
	struct file *f;

	plain.lease = LEASE_NONE;
	f = file_take_change(v, &plain, ticket);
	/* If somebody wanted the file before this answer came, the lease may have been given back already
	 * (recall.c). */
	if (r->lease != LEASE_EXCLUSIVE || f->lease.mode != LEASE_NONE || f->lease.phase != PHASE_IDLE ||
	    revoked_unknown_lease_since(v, ticket))
		return f;
	f->lease.epoch = r->epoch;
	f->inode.reported = VERSION_NONE;
	f->inode.current.size = r->size;
	f->blocks.pages = 0;
	f->lease.announced = USE_WRITE;
	lease_granted(f, LEASE_EXCLUSIVE, true);
	return f;
}

bool file_believed(const struct file *f)
{
	const struct item *i;

	if (f->v->now < f->engine.attr_until + RUN_OUT)
		return true;
	DL_FOREACH2(f->names.items, i, also_next)
		if (f->v->now < i->believed_until + RUN_OUT)
			return true;
	return false;
}
