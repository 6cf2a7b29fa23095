/* Gives leases back before the server ends. Others then need not wait until the session has run out, nor
 * recover.
 *
 * The kernel writes dirty pages of mappings before it drops them, and a mapping can be dirtied under a shared
 * lease, too. So shared leases of files that are open for writing end as well. syncfs(2) is not enough: in
 * newer kernels it only starts the writeback. */
#include "access-server/volume/top.h"

void vol_give_back(struct volume *v)
{
	const bool first = !v->giving_back; /* programs that go on reading get new shared leases */
	struct file *f;

	vol_enter(v);
	v->giving_back = true;
	deleg_release_all(v);
	FILES_ACTIVE(v, f) {
		if (f->lease.mode == LEASE_EXCLUSIVE || (first && handles_write(f)))
			lease_release(f, LEASE_NONE);
	}
	vol_step(v);
}

bool vol_gave_back(const struct volume *v)
{
	const struct file *f;

	if (!deleg_all_released(v) || v->ledger.inherited_n > 0)
		return false;
	FILES_ACTIVE(v, f) {
		if (f->lease.mode == LEASE_EXCLUSIVE || f->lease.phase == PHASE_RELEASE ||
		    f->lease.phase == PHASE_INVAL)
			return false;
	}
	return true;
}
