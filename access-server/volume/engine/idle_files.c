/* Files that nothing uses. Most files in memory are such, and no work goes over all of them.
 *
 *   in volume.astir --found quiet by dormant_tick()--> dormant --file_find()--> in volume.astir
 *
 * Whatever concerns all files, such as the end of a session, goes over volume.astir only. So it costs the same
 * however many files are known. The one event that concerns dormant files too is the expiry of all shared
 * leases, and they catch up on it when they are woken.
 *
 * Invariant: nothing that could use a dormant file points to it. The way to it is file_find(). */
#include "access-server/volume/parts.h"

#define LOOKS_EACH 2   /* for each file that is woken, so that the list shrinks to those that are in use */
#define LOOKS_MAX 4096 /* in one turn */

bool file_quiet(const struct file *f)
{
	if (!file_unused(f) || f->inval_cookie || f->recalled || f->locks || f->learns || f->repair || f->fill)
		return false;
	if (f->lease_timer.slot || f->attr_timer.slot || f->repair_timer.slot)
		return false;
	return !(f->wants_repair && f->behinds) && (f->map || !f->have_attr || !file_regular(f));
}

/* Nobody uses pages of a file that is not open, and the next open drops them. An ACL goes when the kernel looks
 * up the name. */
void file_expire(struct file *f)
{
	if (f->lease == LEASE_SHARED && (f->handles || f->phase != PHASE_IDLE || f->inval_cookie)) {
		lease_drop_shared(f);
	} else if (f->lease == LEASE_SHARED) {
		f->lease = LEASE_NONE;
		f->cache_suspect |= f->front_caches;
	}
	f->meta = false;
	f->attr_old = true;
	if (f->acl_told && f->handles)
		fronts_invalidate(f->v, f->ino, VOL_ATTRIBUTES_ONLY, 0);
	f->acl_told = false;
}

void file_stir(struct file *f)
{
	struct volume *v = f->v;

	DL_APPEND2(v->astir, f, astir_prev, astir_next);
	v->astir_looks += LOOKS_EACH;
	if (f->dormant && v->shared_void_seq > f->dormant_seq && !PLANTED(VOLUME_BUG_DORMANT_KEPT))
		file_expire(f);
	f->dormant = false;
}

void dormant_tick(struct volume *v)
{
	v->astir_looks++;
	for (unsigned n = 0; v->astir && v->astir_looks > 0 && n < LOOKS_MAX; n++) {
		struct file *f = v->astir;

		CHECK(!f->dormant);
		v->astir_looks--;
		DL_DELETE2(v->astir, f, astir_prev, astir_next);
		f->dormant = file_quiet(f);
		f->dormant_seq = v->recall_seq;
		if (!f->dormant)
			DL_APPEND2(v->astir, f, astir_prev, astir_next);
	}
	if (!v->astir)
		v->astir_looks = 0;
}
