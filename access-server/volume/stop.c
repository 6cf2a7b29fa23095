/* Gives leases back before the server ends. Others then need not wait until the session has run out, nor
 * recover. */
#include "access-server/volume/creates.h"

void vol_give_back(struct volume *v)
{
	struct file *f;

	vol_enter(v);
	v->giving_back = true;
	creates_give_back(v);
	FILES_ASTIR(v, f) {
		if (f->lease == LEASE_EXCLUSIVE && f->phase == PHASE_IDLE)
			give_back(f, LEASE_NONE);
	}
}

bool vol_gave_back(const struct volume *v)
{
	const struct file *f;

	if (!creates_gave_back(v))
		return false;
	FILES_ASTIR(v, f) {
		if (f->lease == LEASE_EXCLUSIVE || f->phase == PHASE_RELEASE)
			return false;
	}
	return true;
}
