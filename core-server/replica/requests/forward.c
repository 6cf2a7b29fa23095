/* This server as a relay: it forwards an access server's request to another core server (msg_relay.h).
 *
 * A write is forwarded when it arrives, before it is judged here, since the target judges for itself. Nothing
 * is remembered and nothing is repeated: the access server learns of each drop that is known here, and notices
 * the others by the target's silence. */
#include "common/wire/forward.h"
#include "core-server/replica/internal.h"

static void answer_route(struct replica *r, const struct msg *request, server_id_t relay, server_id_t target,
                         enum status status)
{
	struct msg m = {.type = MSG_TYPE_route_reply, .route_reply = {(uint16_t)status, relay, target}};

	replica_reply(r, (struct origin){request->src, request->src, request->id}, &m);
}

static enum status send_on(struct replica *r, const struct msg *m)
{
	int rc;

	if (replica_fenced(r))
		return STATUS_FENCED;
	if (m->dst == r->config.server || !r->config.dial || !r->config.dial(r->config.ctx, m->dst))
		return STATUS_NOT_FOUND;
	rc = r->env->send(r->env, m);
	return rc == 0 ? STATUS_OK : rc == -EAGAIN ? STATUS_BUSY : STATUS_AGAIN;
}

bool forward_send(struct replica *r, const struct msg *m)
{
	enum status status;

	if (r->env->levels.cluster < LEVEL_RELAYS) /* the answer could not be sent either */
		return false;
	status = send_on(r, m);
	TRACE("forward type source target status", m->type, m->src, m->dst, status);
	if (status != STATUS_OK)
		answer_route(r, m, r->config.server, m->dst, status);
	else
		r->stats.forwarded_bytes += m->payload.len;
	return status == STATUS_OK;
}

void forward_write(struct replica *r, const struct msg *m)
{
	const struct msg out = msg_forwarded(m);

	if (check_write(m))
		(void)forward_send(r, &out);
}

void replica_route(struct replica *r, const struct msg *m)
{
	if (m->route.forward) {
		const struct msg out = msg_forwarded(m);

		(void)forward_send(r, &out);
	} else if (r->env->levels.cluster >= LEVEL_RELAYS) {
		answer_route(r, m, m->route.relay, r->config.server, STATUS_OK);
	}
}

/* --- copies --- */

struct forward_copy {
	struct msg install; /* its spans point into `body` */
	uint8_t body[];
};

struct forward_copy *forward_copy_new(const struct msg *copy)
{
	const struct msg install = msg_forwarded(copy);
	const size_t len = msg_body_bytes(&install);
	struct forward_copy *c = mem_new(sizeof(*c) + len);

	msg_encode_body(&install, c->body);
	CHECK(msg_decode_body(c->body, len, &c->install) == 0);
	memcpy(&c->install, &install, offsetof(struct msg, request)); /* addresses, id and priority */
	return c;
}

struct msg_read forward_copy_read(const struct msg_copy *c)
{
	return (struct msg_read){
		.file = c->file,
		.map = c->map,
		.epoch = c->epoch,
		.block = c->block,
		.block_shift = c->block_shift,
		.flags = READ_BACKGROUND,
		.len = check_block(c->block, c->block_shift) ? block_bytes(c->block, c->block_shift) : 0,
		.at = c->step ? c->version.epoch : 0,
		.wanted = c->set,
	};
}

/* In whatever version: a page with the listed checksum is the listed page (trap B13). */
enum status forward_copy_send(struct replica *r, struct forward_copy *c, const struct store_read *rd)
{
	const struct msg_install *i = &c->install.install;

	if (i->sums.len != 8 * rd->present_pages || memcmp(rd->present, i->set.p, i->set.len) != 0)
		return STATUS_MOVED;
	for (uint32_t k = 0; k < rd->present_pages; k++)
		if (rd->sums[k] != get_u64le(i->sums.p + 8 * (size_t)k))
			return STATUS_MOVED;
	c->install.payload = rd->data;
	return forward_send(r, &c->install) ? STATUS_OK : STATUS_AGAIN;
}
