/* Lists of requests, and their completion. */
#include "access-server/volume/state.h"

void req_push(struct vol_req **list, struct vol_req *req)
{
	struct req_state *s = rs(req);

	CHECK(!s->list);
	s->list = list;
	s->next = NULL;
	if (!*list) {
		s->prev = req;
		*list = req;
		return;
	}
	s->prev = rs(*list)->prev;
	rs(s->prev)->next = req;
	rs(*list)->prev = req;
}

void req_push_front(struct vol_req **list, struct vol_req *req)
{
	struct req_state *s = rs(req);

	if (!*list) {
		req_push(list, req);
		return;
	}
	CHECK(!s->list);
	s->list = list;
	s->next = *list;
	s->prev = rs(*list)->prev;
	rs(*list)->prev = req;
	*list = req;
}

void req_remove(struct vol_req *req)
{
	struct req_state *s = rs(req);
	struct vol_req **list = s->list;

	if (!list)
		return;
	if (*list == req)
		*list = s->next;
	else
		rs(s->prev)->next = s->next;
	if (s->next)
		rs(s->next)->prev = s->prev;
	else if (*list)
		rs(*list)->prev = s->prev;
	s->list = NULL;
	s->prev = s->next = NULL;
}

struct vol_req *req_pop(struct vol_req **list)
{
	struct vol_req *req = *list;

	if (req)
		req_remove(req);
	return req;
}

struct file *req_held_file(struct volume *v, const struct vol_req *req)
{
	const unsigned in_catalog = SETATTR_MODE | SETATTR_UID | SETATTR_GID;
	const bool held = vol_op_has(req->op, TRAIT_CHANGES_DATA) || req->op == VOL_SETLK ||
	                  (req->op == VOL_SETATTR && req->valid & ~in_catalog) ||
	                  (req->op == VOL_OPEN && req->flags & VOL_F_TRUNC);

	if (req->op == VOL_CREATE) /* it may not be in the catalog yet */
		return req->rc == 0 && req->out_handle ? file_find(v, req->attr.ino) : NULL;
	return held && req->rc == 0 ? file_find(v, req->ino) : NULL;
}

void vol_complete(struct volume *v, struct vol_req *req, int rc)
{
	struct file *f = rs(req)->f;

	req->rc = rc;
	if (req->flags & VOL_F_REPLAY) {
		rs(req)->flags |= REQ_ENDED;
		file_wake(f);
		return;
	}
	result_note(v, req, rc);
	if (f && (req->op == VOL_READ || req->op == VOL_WRITE))
		rs(req)->grant = f->lease.grant;
	if (f && rc == 0)
		f->engine.served_grant = f->lease.grant;
	f = req_held_file(v, req);
	if (f)
		rs(req)->n = f->engine.losses;
	req_push(&v->engine.done, req);
}

void req_deliver_again(struct volume *v, struct vol_req *req)
{
	req_remove(req);
	req_push(&v->engine.done, req);
}

void req_defer(struct volume *v, struct vol_req *req)
{
	req_push(&v->engine.fenced, req);
}

void deferred_run(struct volume *v, void (*dispatch)(struct volume *v, struct vol_req *req))
{
	struct vol_req *last = v->engine.fenced ? rs(v->engine.fenced)->prev : NULL;
	struct vol_req *req;

	while (last && vol_session_valid(v) && (req = req_pop(&v->engine.fenced))) {
		dispatch(v, req);
		if (req == last)
			break;
	}
}
