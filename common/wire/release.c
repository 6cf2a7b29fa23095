#include "common/wire/release.h"

bool release_is_plain(const struct msg_op_release *r)
{
	return r->to != LEASE_SHARED && r->clean && r->told.epoch == r->epoch && r->stale.len == 0 && !r->map &&
	       !r->from && !r->move_to && !r->stamped;
}

void release_put(const struct msg_op_release *r, uint8_t p[RELEASE_BYTES])
{
	put_u64le(p, r->ino);
	put_u64le(p + 8, r->epoch);
	put_u64le(p + 16, r->size);
	put_u64le(p + 24, r->pages);
	put_u64le(p + 32, r->atime);
	put_u64le(p + 40, r->mtime);
	put_u64le(p + 48, r->ctime);
	put_u64le(p + 56, r->told.n);
	p[64] = r->to;
}

bool release_take(struct cursor *c, session_id_t session, struct msg *out)
{
	struct msg_op_release *r = &out->op_release;

	if (c->left == 0)
		return false;
	*out = (struct msg){.type = MSG_TYPE_op_release};
	r->session = session;
	r->clean = 1;
	r->ino = cursor_u64(c);
	r->epoch = cursor_u64(c);
	r->size = cursor_u64(c);
	r->pages = cursor_u64(c);
	r->atime = cursor_u64(c);
	r->mtime = cursor_u64(c);
	r->ctime = cursor_u64(c);
	r->told = (struct version){r->epoch, cursor_u64(c)};
	r->to = cursor_u8(c);
	return !c->bad;
}
