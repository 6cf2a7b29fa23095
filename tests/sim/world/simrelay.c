#include "tests/sim/world/simrelay.h"

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/wire/forward.h"
#include "tests/sim/world/cluster.h"

static bool make_voucher(const struct node *owner, server_id_t peer, const struct msg *m,
                         uint8_t out[SIMRELAY_VOUCHER_BYTES])
{
	const struct node *other = cluster_find(owner->c, peer);
	const struct simnet_pair *p = other ? &owner->c->net.pair[owner->index][other->index] : NULL;
	const bool has_data = m->type == MSG_TYPE_write && m->payload.len > 0;

	if (!p || !p->up)
		return false;
	put_u64le(out, p->connection);
	put_u64le(out + 8, has_data ? hash64(slice_data(m->payload), m->payload.len) : 0);
	return true;
}

bool simrelay_vouch(const struct node *from, struct msg *m, uint8_t voucher[SIMRELAY_VOUCHER_BYTES])
{
	*msg_voucher(m) = (struct span){voucher, SIMRELAY_VOUCHER_BYTES};
	return make_voucher(from, msg_forward_target(m), m, voucher);
}

bool simrelay_accepts(const struct node *at, struct msg *m)
{
	const struct span shown = *msg_voucher(m);
	uint8_t right[SIMRELAY_VOUCHER_BYTES];

	return !msg_forward_target(m) && shown.len == sizeof(right) && make_voucher(at, m->src, m, right) &&
	       memcmp(shown.p, right, sizeof(right)) == 0;
}

bool simrelay_dial(void *node, server_id_t core)
{
	const struct node *n = node, *target = cluster_find(n->c, core);
	struct simnet *s = &n->c->net;

	if (!target || target->kind != SERVER_CORE || n->env.links == LINKS_DIRECT)
		return false;
	if (!s->pair[n->index][target->index].dialed) {
		s->pair[n->index][target->index].dialed = true;
		simnet_update(s);
	}
	return true;
}
