/* What the target of a migration asks for before its requests come, so that the round trips of one disk overlap
 * with each other, and with those of the next disk. Nothing here is needed for correctness.
 *
 * A write that is announced fences a writer that is away (trap A9). So that is done only for a program that has
 * passed QEMU's test for other writers, or whose write is there already (trap M8). */
#include "access-server/volume/lease/machine.h"

#define NEXT_DISKS_MAX 16
#define OPENED_TOGETHER (2 * NSEC_SEC)

/* Its last holder has probably released it, and the leader's answer then brings a shared lease. */
void ahead_will_stat(struct file *f)
{
	if (!file_regular(f) || f->lease.mode != LEASE_NONE || f->lease.phase != PHASE_IDLE ||
	    f->ledger.inherited)
		return;
	meta_lease_drop(f);
	holder_forget(f);
	inode_prefetch(f);
}

/* A guest's disks were opened one after the other, and their source has given up all of them at once. */
static void ask_for_next_disks(const struct handle *first)
{
	const struct handle *h = first, *next;

	for (unsigned n = 0; n < NEXT_DISKS_MAX && (next = h->hh.next); n++, h = next) {
		if (next->opened_at - h->opened_at > OPENED_TOGETHER)
			return;
		if (next->f != first->f && !handles_write(next->f) && !next->f->engine.ops)
			ahead_will_stat(next->f);
	}
}

void ahead_reopened(struct file *f)
{
	const struct handle *reader = f->engine.handles;

	if (reader && reader->read_only && reader->opened_at)
		ask_for_next_disks(reader);
}

static bool may_write(const struct file *f)
{
	return f->inode.known && file_regular(f) && !f->ledger.inherited && handles_write(f);
}

void ahead_will_write(struct file *f)
{
	f->lease.will_write = f->lease.mode != LEASE_EXCLUSIVE && f->lease.phase == PHASE_IDLE && may_write(f);
}

bool ahead_wants_lease(const struct file *f)
{
	return f->lease.will_write && may_write(f);
}

/* QEMU opens the image once more when it gives it up. Without the metadata lease that would need the leader. A
 * question that is under way may bring it. */
void ahead_granted(struct file *f)
{
	if (f->lease.mode == LEASE_EXCLUSIVE && !f->names.meta && handles_write(f) && !f->engine.ops)
		inode_prefetch(f);
}
