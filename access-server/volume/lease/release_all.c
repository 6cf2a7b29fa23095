/* Gives leases back before the server ends. Others then need not wait until the session has run out, nor
 * recover.
 *
 * The kernel writes dirty pages of mappings before it drops them, and a mapping can be dirtied under a shared
 * lease, too. So shared leases of files that are open for writing end as well. syncfs(2) is not enough: in
 * newer kernels it only starts the writeback. */
#include "access-server/volume/names/deleg.h"

void vol_give_back(struct volume *v)
{
	const bool first = !v->giving_back; /* programs that go on reading get new shared leases */
	struct file *f;

	vol_enter(v);
	v->giving_back = true;
	creates_give_back(v);
	FILES_ASTIR(v, f) {
		if (f->lease == LEASE_EXCLUSIVE || (first && handles_write(f)))
			give_back(f, LEASE_NONE);
	}
}

bool vol_gave_back(const struct volume *v)
{
	const struct file *f;

	if (!creates_gave_back(v))
		return false;
	FILES_ASTIR(v, f) {
		if (f->lease == LEASE_EXCLUSIVE || f->phase == PHASE_RELEASE || f->phase == PHASE_INVAL)
			return false;
	}
	return true;
}
