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

/* `change`: `r` answers a change by this server, which is made even while it holds a lease. `late`: the inode
 * was recalled after the question. */
static struct file *take(struct volume *v, const struct msg_r_inode *r, bool late, bool change)
{
	struct file *f = file_get(v, r->ino);
	bool leases = session_shared_valid(v->session);

	v->names.newest_ino = MAX(v->names.newest_ino, file_order(r->ino));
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
	inode_from_catalog(f, r, r->meta != META_SIZE_AFAR);
	f->names.attr_old = false;
	if (change)
		killpriv_known(f);
	else
		killpriv_heard(f);
	/* Without a valid session the leader may forget what it granted without a recall. */
	if (late || !leases)
		return f;
	if (r->meta) {
		if (r->nlink > 0)
			f->names.unlinked_at = 0; /* it may have been restored from the trash */
		f->names.meta = true;
		f->names.holder = r->holder;
	}
	if (r->lease == LEASE_SHARED)
		lease_came_along(f, r);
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
	if (r->lease == LEASE_EXCLUSIVE && !revoked_unknown_lease_since(v, ticket))
		lease_came_along(f, r);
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

void meta_lease_drop(struct file *f)
{
	f->names.meta = false;
}

void meta_lease_expired(struct file *f)
{
	f->names.meta = false;
	f->names.attr_old = true;
}

bool holder_known(const struct file *f)
{
	return f->names.meta && f->names.holder && f->lease.mode == LEASE_NONE &&
	       session_shared_valid(f->v->session);
}

void holder_forget(struct file *f)
{
	f->names.holder = 0;
}
