/* What front ends cache of a file, and its invalidation (trap A11). */
#include "access-server/volume/state.h"

void cache_inval_forget(struct file *f)
{
	if (f->engine.inval_cookie)
		HASH_DELETE(engine.hh_inval, f->v->engine.invals, f);
	f->engine.inval_cookie = 0;
}

void cache_invalidate(struct file *f)
{
	struct volume *v = f->v;

	if (!f->engine.cached)
		return;
	cache_inval_forget(f);
	f->engine.cached = false;
	f->engine.attr_until = 0; /* meta_recall.c need not ask for another invalidation */
	f->engine.cache_suspect = true;
	f->engine.inval_cookie = ++v->engine.next_cookie;
	HASH_ADD(engine.hh_inval, v->engine.invals, engine.inval_cookie, sizeof(f->engine.inval_cookie), f);
	f->engine.inval_waiting = fronts_invalidate(v, f->ino, 0, f->engine.inval_cookie);
	CHECK(f->engine.inval_waiting > 0);
}
