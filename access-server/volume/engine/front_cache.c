/* What front ends cache of a file, and its invalidation (trap A11). */
#include "access-server/volume/state.h"

void cache_filled(struct file *f, const struct vol_req *req)
{
	f->engine.cached |= front_remembers(req);
}

void cache_attr_given(struct file *f, nsec_t valid)
{
	f->engine.cached = true;
	f->engine.attr_until = MAX(f->engine.attr_until, f->v->now + valid);
}

void cache_acl_given(struct file *f, bool cached)
{
	f->engine.acl_cached = cached;
}

void cache_distrust(struct file *f)
{
	f->engine.cache_suspect = true;
}

void cache_new_file(struct file *f)
{
	if (f->v->inherit.successor && !f->engine.inval_cookie)
		f->engine.cache_suspect = false;
}

/* An open that does not keep the kernel's pages drops them; that of another front end does not. */
void cache_opened(struct file *f, const struct vol_req *req)
{
	if (!f->engine.inval_cookie && front_remembers(req))
		f->engine.cache_suspect = false;
}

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
	f->engine.inval_cookie = fronts_cookie(v);
	HASH_ADD(engine.hh_inval, v->engine.invals, engine.inval_cookie, sizeof(f->engine.inval_cookie), f);
	f->engine.inval_waiting = fronts_invalidate(v, f->ino, 0, f->engine.inval_cookie);
	CHECK(f->engine.inval_waiting > 0);
}

void cache_invalidate_anyway(struct file *f)
{
	f->engine.cached = true;
	cache_invalidate(f);
}

struct file *cache_invalidated(struct volume *v, uint64_t cookie)
{
	struct file *f;

	HASH_FIND(engine.hh_inval, v->engine.invals, &cookie, sizeof(cookie), f);
	if (!f || --f->engine.inval_waiting > 0)
		return NULL;
	cache_inval_forget(f);
	f->engine.cache_suspect = false;
	return f;
}
