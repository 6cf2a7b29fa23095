/* Several front ends on one volume (front.h): who is told what, and who knows which inode. */
#include "access-server/volume/state.h"

void vol_front_add(struct volume *v, struct front *front)
{
	unsigned n = 0;

	for (const struct front *other = v->engine.fronts; other; other = other->next)
		n++;
	CHECK(n < FRONTS_MAX);
	front->bit = 1u << n;
	front->next = v->engine.fronts;
	v->engine.fronts = front;
}

bool front_remembers(const struct vol_req *req)
{
	return req->front && req->front->ops;
}

void front_knows(struct file *f, const struct vol_req *req)
{
	if (req->front)
		f->engine.known |= req->front->bit;
}

void front_forgets(struct file *f, const struct front *front)
{
	f->engine.known &= ~front->bit;
}

uint64_t fronts_cookie(struct volume *v)
{
	return ++v->engine.next_cookie;
}

struct file *fronts_find(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);
	unsigned bits = 0;

	for (const struct front *front = v->engine.fronts; front; front = front->next)
		if (front->ops && front->ops->has_inode && front->ops->has_inode(front->ctx, ino))
			bits |= front->bit;
	if (!f && bits)
		f = file_get(v, ino);
	if (f)
		f->engine.known |= bits;
	return f;
}

bool fronts_use_inode(const struct file *f)
{
	for (const struct front *front = f->v->engine.fronts; front; front = front->next)
		if (f->engine.known & front->bit && front->ops && front->ops->pins_inodes)
			return true;
	return false;
}

bool fronts_forget_unused(const struct file *f)
{
	for (const struct front *front = f->v->engine.fronts; front; front = front->next)
		if (f->engine.known & front->bit && front->ops && front->ops->forget_unused)
			return true;
	return false;
}

/* Of those who know it: 1 if one may use it, -ENOTSUP if one cannot tell. */
int fronts_ask_unused(const struct file *f)
{
	int rc = 0;

	for (const struct front *front = f->v->engine.fronts; front; front = front->next) {
		int one;

		if (!(f->engine.known & front->bit) || !front->ops)
			continue;
		one = front->ops->forget_unused ? front->ops->forget_unused(front->ctx, f->ino) : -ENOTSUP;
		rc = one > 0 || rc > 0 ? 1 : MIN(rc, one);
	}
	return rc;
}

/* --- telling. Each returns how many answers with `cookie` will come. --- */

unsigned others_invalidate(struct volume *v, const struct front *but, uint64_t ino, uint64_t off, uint64_t len,
                          uint64_t cookie)
{
	unsigned n = 0;

	for (const struct front *front = v->engine.fronts; front; front = front->next) {
		if (front == but || !front->ops)
			continue;
		front->ops->invalidate(front->ctx, ino, off, len, cookie);
		n++;
	}
	return n;
}

unsigned others_drop_entry(struct volume *v, const struct front *but, uint64_t dir, struct span name,
                           bool expire, uint64_t cookie)
{
	unsigned n = 0;

	for (const struct front *front = v->engine.fronts; front; front = front->next) {
		if (front == but || !front->ops)
			continue;
		(expire ? front->ops->expire_entry : front->ops->invalidate_entry)(front->ctx, dir, name,
		                                                                   cookie);
		n++;
	}
	return n;
}

unsigned fronts_invalidate(struct volume *v, uint64_t ino, uint64_t off, uint64_t cookie)
{
	return others_invalidate(v, NULL, ino, off, 0, cookie);
}

unsigned fronts_drop_entry(struct volume *v, uint64_t dir, struct span name, bool expire, uint64_t cookie)
{
	return others_drop_entry(v, NULL, dir, name, expire, cookie);
}
