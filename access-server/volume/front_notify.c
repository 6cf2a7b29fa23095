/* Changes that come from one front end are made under the leases of all, so no recall tells the others. A
 * change's answer therefore waits here until each other front end that may remember what it made untrue has
 * dropped it:
 *
 *   vol_complete() -> delivery -> something to drop? -> v->telling --all have answered--> delivery
 *
 * For names and attributes that takes no longer than they were given validity: dropping a name may wait for a
 * change of the same directory. */
#include "access-server/volume/names/name_cache.h"
#include "access-server/volume/top.h"

#define RAN_OUT (ATTR_VALID_MAX + 20 * NSEC_MSEC) /* the kernel counts in jiffies */

struct telling {
	struct telling *prev, *next;
	struct volume *v;
	struct vol_req *req;
	uint64_t cookie;
	unsigned waiting;
	struct vol_timer timer;
};

static bool others_remember(const struct volume *v, const struct front *but)
{
	for (const struct front *front = v->engine.fronts; front; front = front->next)
		if (front != but && front->ops)
			return true;
	return false;
}

/* For a front end without a cache, the others drop all that they have of the file. So its next changes wait for
 * nobody, until they have been given something again. */
static unsigned changed_data(struct telling *t, uint64_t ino, uint64_t off, uint64_t len)
{
	struct file *f = file_find(t->v, ino);

	if (!f || !(f->engine.cached || f->engine.inval_cookie))
		return 0;
	if (!front_remembers(t->req) && f->lease.phase == PHASE_IDLE && !f->engine.inval_cookie)
		cache_invalidate(f);
	return others_invalidate(t->v, t->req->front, ino, off, len, t->cookie);
}

static unsigned changed_attr(struct telling *t, uint64_t ino)
{
	const struct file *f = file_find(t->v, ino);

	if (!f || (!f->engine.acl_cached && t->v->now >= f->engine.attr_until))
		return 0;
	return others_invalidate(t->v, t->req->front, ino, VOL_ATTRIBUTES_ONLY, 0, t->cookie);
}

static unsigned changed_name(struct telling *t, uint64_t dir, struct span name)
{
	const struct item *i = item_find(t->v, dir, ITEM_ENTRY, name);
	unsigned n = changed_attr(t, dir);

	if (i && i->believed_until > t->v->now)
		n += others_drop_entry(t->v, t->req->front, dir, name, false, t->cookie);
	return n;
}

/* Linux checks chmod(2) with the owner that it knows until it looks up the name. */
static unsigned changed_rights(struct telling *t, uint64_t ino)
{
	const struct file *f = file_find(t->v, ino);
	unsigned n = changed_attr(t, ino);
	const struct item *i;

	if (!f)
		return n;
	DL_FOREACH2(f->names.items, i, also_next)
		if (i->believed_until > t->v->now)
		        n +=
		            others_drop_entry(t->v, t->req->front, i->node->ino, item_name(i), true, t->cookie);
	return n;
}

static unsigned tell_others(struct telling *t)
{
	const struct vol_req *req = t->req;

	switch ((int)req->op) {
	case VOL_WRITE:
		return changed_data(t, req->ino, req->out_off, req->out_len);
	case VOL_SETATTR:
		return req->valid & VOL_ATTR_SIZE ? changed_data(t, req->ino, 0, 0)
		                                  : changed_rights(t, req->ino);
	case VOL_OPEN:
		return req->flags & VOL_F_TRUNC ? changed_data(t, req->ino, 0, 0) : 0;
	case VOL_LINK:
		return changed_name(t, req->ino, req->name) + changed_attr(t, req->new_ino);
	case VOL_UNLINK:
	case VOL_RMDIR:
		return changed_name(t, req->ino, req->name) + changed_attr(t, req->attr.ino);
	case VOL_RENAME:
		return changed_name(t, req->ino, req->name) + changed_name(t, req->new_ino, req->new_name) +
		       changed_attr(t, req->attr.ino) + changed_attr(t, req->replaced_ino);
	default:
		break;
	}
	if (vol_op_has(req->op, TRAIT_CHANGES_DATA))
		return changed_data(t, req->ino, req->off, 0);
	if (vol_op_has(req->op, TRAIT_CHANGES_NAME))
		return changed_name(t, req->ino, req->name);
	return vol_op_has(req->op, TRAIT_CHANGES_ATTR) ? changed_attr(t, req->ino) : 0;
}

static void telling_ends(struct telling *t)
{
	struct volume *v = t->v;
	struct vol_req *req = t->req;

	timer_stop(v, &t->timer);
	DL_DELETE(v->tellings, t);
	mem_free(t);
	rs(req)->flags |= REQ_TOLD;
	req_deliver_again(v, req);
}

static void on_timer(struct volume *v, struct vol_timer *timer)
{
	(void)v;
	telling_ends(container_of(timer, struct telling, timer));
}

static bool is_about_data(const struct vol_req *req)
{
	return vol_op_has(req->op, TRAIT_CHANGES_DATA) || req->op == VOL_OPEN ||
	       (req->op == VOL_SETATTR && req->valid & VOL_ATTR_SIZE);
}

bool fronts_must_hear(struct volume *v, struct vol_req *req)
{
	struct telling now = {.v = v, .req = req, .cookie = COOKIE_FRONTS | fronts_cookie(v),
	                      .timer.fire = on_timer}, *t;

	if (req->rc < 0 || rs(req)->flags & REQ_TOLD || !others_remember(v, req->front))
		return false;
	now.waiting = tell_others(&now);
	if (!now.waiting)
		return false;
	t = mem_dup(&now, sizeof(now));
	DL_APPEND(v->tellings, t);
	if (!is_about_data(req))
		timer_set(v, &t->timer, v->now + RAN_OUT);
	req_remove(req);
	req_push(&v->telling, req);
	return true;
}

void fronts_answered(struct volume *v, uint64_t cookie)
{
	struct telling *t;

	DL_FOREACH(v->tellings, t) {
		if (t->cookie != cookie)
			continue;
		if (--t->waiting == 0)
			telling_ends(t);
		return;
	}
}

void fronts_fini(struct volume *v)
{
	struct telling *t, *next;

	DL_FOREACH_SAFE(v->tellings, t, next) {
		timer_stop(v, &t->timer);
		mem_free(t);
	}
}
