/* Where the attributes come from: the catalog, a grant, a recovery, the holder elsewhere. */
#include "access-server/volume/inode/copies.h"

#include <sys/stat.h>

void inode_init(struct file *f, void (*on_timer)(struct volume *v, struct vol_timer *t))
{
	f->inode.trim_from = UINT64_MAX;
	f->inode.timer.fire = on_timer;
}

/* Such an inode may come before the heartbeat's reply that tells the level. Below that level stamps would be
 * left out of all requests (trap S23). */
static void see_sharing(struct file *f)
{
	if (f->inode.catalog.sharing)
		levels_learn(&f->v->env->levels, LEVEL_SNAPSHOTS);
}

static void use_catalog(struct file *f)
{
	const struct msg_r_inode *c = &f->inode.catalog;

	f->inode.current = (struct sizes){c->size, c->atime, c->mtime, c->ctime};
	usage_set(f, c->pages);
}

/* --- from the catalog --- */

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
void inode_from_catalog(struct file *f, const struct msg_r_inode *r, bool sizes)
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
	see_sharing(f);
	/* Nobody else changes size and times under a lease. A recovery needs those that came with the lease. */
	if (f->lease.mode == LEASE_NONE && f->lease.phase != PHASE_RELEASE && f->lease.phase != PHASE_RECOVER)
		use_catalog(f);
	file_set_placement(f);
}

void inode_granted(struct file *f, const struct msg_r_lease *r)
{
#define X(kind, name, ...) f->inode.catalog.name = r->name;
	INODE_FIELDS(X)
#undef X
	f->inode.known = true;
	see_sharing(f);
	f->inode.reported = r->told;
	use_catalog(f);
	file_set_placement(f);
}

void inode_created(struct file *f, uint64_t size)
{
	f->inode.reported = VERSION_NONE;
	f->inode.current.size = size;
	usage_set(f, 0);
}

void inode_dir_changed(struct file *f, uint64_t size, uint64_t mtime, uint64_t ctime)
{
	f->inode.current.size = f->inode.catalog.size = size;
	f->inode.current.mtime = f->inode.catalog.mtime = mtime;
	f->inode.current.ctime = f->inode.catalog.ctime = ctime;
}

void inode_links_changed(struct file *f, uint32_t nlink, uint64_t ctime)
{
	f->inode.catalog.nlink = nlink;
	f->inode.catalog.ctime = MAX(ctime, f->inode.catalog.ctime);
}

void inode_unlink_undone(struct file *f)
{
	f->inode.catalog.nlink = S_ISDIR(f->inode.catalog.mode) ? 2 : f->inode.catalog.nlink + 1;
	f->inode.catalog.state &= (uint8_t)~INODE_ORPHAN;
}

/* --- from other places --- */

void inode_from_holder(struct file *f, const struct msg_peer_attr_reply *r)
{
	const struct sizes s = {r->size, r->atime, r->mtime, r->ctime};

	catalog_takes(f, &s, r->pages);
	use_catalog(f);
}

void inode_recovered(struct file *f, const struct attr_record *a)
{
	f->inode.current = (struct sizes){a->size, a->atime, a->mtime, a->ctime};
}

/* --- with the lease --- */

void inode_lease_begins(struct file *f)
{
	f->inode.durable.size = f->inode.current.size;
	f->inode.durable.firm_n = 0;
	f->inode.n_reported = false;
	durable_times_current(f);
}

void inode_drop_changes(struct file *f)
{
	f->inode.size_dirty = f->inode.times_dirty = false;
	f->inode.trim_n = TRIM_DROPPED;
}

void inode_lease_ends(struct file *f)
{
	f->inode.size_dirty = f->inode.times_dirty = f->inode.times_set = false;
	f->inode.noted = f->inode.ends_in_hole = f->inode.unrecorded = false;
	f->inode.trim_from = UINT64_MAX;
	f->inode.trim_n = 0;
	timer_stop(f->v, &f->inode.timer);
}
