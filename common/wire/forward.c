#include "common/wire/forward.h"

server_id_t msg_forward_target(const struct msg *m)
{
	switch ((int)m->type) {
	case MSG_TYPE_write:
		return m->write.forward;
	case MSG_TYPE_route:
		return m->route.forward;
	case MSG_TYPE_copy:
		return m->copy.forward;
	default:
		return 0;
	}
}

struct msg_copy msg_copy_of(const struct msg_install *install)
{
#define X(kind, name, ...) .name = install->name,
	return (struct msg_copy){MSG_INSTALL(X)};
#undef X
}

static struct msg_install install_of(const struct msg_copy *copy)
{
#define X(kind, name, ...) .name = copy->name,
	struct msg_install install = {MSG_INSTALL(X)};
#undef X

	install.map = copy->forward_map;
	return install;
}

struct msg msg_forwarded(const struct msg *m)
{
	struct msg out = {.type = m->type,
	                  .src = m->src,
	                  .dst = msg_forward_target(m),
	                  .level = m->level,
	                  .knows = m->knows,
	                  .priority = PRIORITY_BEHIND,
	                  .id = m->id};

	CHECK(out.dst != 0);
	if (m->type == MSG_TYPE_write) {
		out.payload = m->payload;
		out.write = m->write;
		out.write.map = m->write.forward_map;
		out.write.paid = m->write.forward_paid;
		out.write.forward = out.write.forward_paid = 0;
		out.write.forward_map = 0;
	} else if (m->type == MSG_TYPE_route) {
		out.route = (struct msg_route){.relay = m->dst, .voucher = m->route.voucher};
	} else {
		out.type = MSG_TYPE_install;
		out.priority = PRIORITY_BACKGROUND;
		out.id = m->copy.forward_id;
		out.install = install_of(&m->copy);
	}
	return out;
}

struct span *msg_voucher(struct msg *m)
{
	switch ((int)m->type) {
	case MSG_TYPE_write:
		return &m->write.voucher;
	case MSG_TYPE_route:
		return &m->route.voucher;
	case MSG_TYPE_copy:
		return &m->copy.voucher;
	case MSG_TYPE_install:
		return &m->install.voucher;
	default:
		return NULL;
	}
}

bool msg_is_forwarded(const struct msg *m, server_id_t neighbour, enum server_kind kind)
{
	return kind == SERVER_CORE && m->src != neighbour &&
	       (m->type == MSG_TYPE_write || m->type == MSG_TYPE_install || m->type == MSG_TYPE_route);
}
