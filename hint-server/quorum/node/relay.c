/* Messages that are not for this server: hint servers know how to reach everybody.
 *
 * A server is reached directly if it is connected here, otherwise through the neighbour that its last
 * message came from. A message for the leader takes at most one hop between hint servers, so that two
 * servers that each believe in the other send nothing round in circles. */
#include "common/base/mem.h"
#include "common/wire/catalog_requests.h"
#include "hint-server/quorum/state.h"

#define ROUTES_MAX 4096
#define UNREACHED_FOR (2 * NSEC_SEC) /* a connection is tried again within a second */
#define HELD_MAX 512 /* requests that wait for a leader */
#define HELD_FOR (400 * NSEC_MSEC)
#define LATE_VIA NSEC_SEC /* messages that a dead server sent through others have arrived by then */

struct route {
	UT_hash_handle hh;
	server_id_t server;
	server_id_t via;                /* the neighbour that its last message came through */
	bool direct;                    /* it is connected to this server; */
	nsec_t lost_at;                 /* when that connection broke; 0: heard since */
	nsec_t broke_at;                /* the same, whatever was heard since */
};

static struct route *route_find(const struct hint *h, server_id_t id)
{
	struct route *r;

	HASH_FIND(hh, h->node.relay.routes, &id, sizeof(id), r);
	return r;
}

static struct route *route_get(struct hint *h, server_id_t id)
{
	struct route *r = route_find(h, id), *old, *tmp;

	if (r)
		return r;
	if (HASH_COUNT(h->node.relay.routes) >= ROUTES_MAX) {
		HASH_ITER(hh, h->node.relay.routes, old, tmp) { /* drops the oldest one that is not connected */
			if (old->direct)
				continue;
			HASH_DEL(h->node.relay.routes, old);
			mem_free(old);
			break;
		}
	}
	r = mem_new(sizeof(*r));
	r->server = id;
	HASH_ADD(hh, h->node.relay.routes, server, sizeof(r->server), r);
	return r;
}

bool relay_direct(const struct hint *h, server_id_t id)
{
	const struct route *r = route_find(h, id);

	return r && r->direct;
}

bool relay_lost(const struct hint *h, server_id_t id)
{
	const struct route *r = route_find(h, id);

	return r && r->lost_at;
}

bool relay_broke_since(const struct hint *h, server_id_t id, nsec_t since, nsec_t heard_at)
{
	const struct route *r = route_find(h, id);

	return r && r->broke_at > since && heard_at <= r->broke_at + LATE_VIA;
}

struct unreached unreached_after(const struct hint *h, struct unreached before, server_id_t server)
{
	return before.server == server ? before : (struct unreached){server, hint_now(h)};
}

server_id_t unreached_lasting(const struct hint *h, const struct unreached *u)
{
	return hint_now(h) - u->since >= UNREACHED_FOR ? u->server : 0;
}

void relay_learn(struct hint *h, const struct msg *m)
{
	struct route *r;

	if (!m->src || m->src == h->config.server || m->src == SERVER_LEADER)
		return;
	r = route_get(h, m->src);
	r->via = m->via;
	if (!m->via || hint_now(h) > r->lost_at + LATE_VIA)
		r->lost_at = 0;
}

void hint_peer_up(struct hint *h, server_id_t peer)
{
	struct route *r = route_get(h, peer);

	r->direct = true;
	r->lost_at = 0;
	snapshots_again(h->snapshots, peer);
}

void hint_peer_down(struct hint *h, server_id_t peer)
{
	struct route *r = route_find(h, peer), *other, *tmp;

	if (r) {
		r->direct = false;
		r->lost_at = r->broke_at = hint_now(h);
	}
	HASH_ITER(hh, h->node.relay.routes, other, tmp)
		if (other->via == peer)
			other->via = 0;
	if (h->started && voter_leader(h->voter) == peer) {
		voter_leader_gone(h->voter);
		hint_wake(h, hint_now(h));
	}
}

void relay_send(struct hint *h, const struct msg *m)
{
	struct msg out = *m;
	const struct route *r = route_find(h, m->dst);

	if (!out.src)
		out.src = h->config.server;
	if (out.type == MSG_TYPE_term_check)
		out.term_check.origin = voter_origin(h->voter);
	/* A server that is not connected here is reached through the neighbour that its last message came
	 * from. */
	if (r && !r->direct && r->via)
		out.via = r->via;
	else
		out.via = 0;
	(void)h->env->send(h->env, &out); /* if it is lost, the request will be repeated */
}

void hint_send(void *ctx, const struct msg *m)
{
	relay_send(ctx, m);
}

void relay_reply(struct hint *h, struct msg *m, const struct msg *to)
{
	m->src = h->config.server;
	m->dst = to->src;
	m->id = to->id;
	m->via = to->via == to->src ? 0 : to->via;
	(void)h->env->send(h->env, m);
}

void relay_refuse(struct hint *h, const struct msg *m)
{
	struct msg r = {0};

	if (m->type == MSG_TYPE_heartbeat) {
		r.type = MSG_TYPE_heartbeat_reply;
		r.heartbeat_reply.status = STATUS_NOT_LEADER;
		r.heartbeat_reply.session = m->heartbeat.session;
		r.heartbeat_reply.nonce = m->heartbeat.nonce;
	} else if (m->type == MSG_TYPE_admin) {
		r.type = MSG_TYPE_admin_reply;
		r.admin_reply.status = STATUS_NOT_LEADER;
	} else if (msg_is_change(m->type) || msg_is_query(m->type)) {
		r.type = MSG_TYPE_r_status;
		r.r_status.status = STATUS_NOT_LEADER;
		r.r_status.session = m->request.session;
		r.r_status.slot = m->request.slot;
		r.r_status.seq = m->request.seq;
	} else {
		return;
	}
	relay_reply(h, &r, m);
}

/* --- waiting for a leader --- */

static void hold(struct hint *h, const struct msg *m)
{
	struct held *w;

	if (h->node.relay.n_held == HELD_MAX) {
		relay_refuse(h, m);
		return;
	}
	w = mem_new(sizeof(*w));
	w->body = mem_new(msg_body_bytes(m));
	msg_encode_body(m, w->body);
	CHECK(msg_decode_body(w->body, msg_body_bytes(m), &w->m) == 0);
	w->m.src = m->src;
	w->m.dst = m->dst;
	w->m.via = m->via;
	w->m.id = m->id;
	w->m.knows = m->knows;
	w->until = hint_now(h) + HELD_FOR;
	if (m->type == MSG_TYPE_heartbeat)
		relay_refuse(h, m); /* so that the sender does not blame this server for the missing leader */
	hint_wake(h, w->until);
	DL_APPEND(h->node.relay.held, w);
	h->node.relay.n_held++;
}

static void held_free(struct hint *h, struct held *w)
{
	DL_DELETE(h->node.relay.held, w);
	h->node.relay.n_held--;
	mem_free(w->body);
	mem_free(w);
}

static void to_leader(struct hint *h, const struct msg *m)
{
	server_id_t leader = h->voter ? voter_leader(h->voter) : 0;
	struct msg out = *m;

	/* It has come through a hint server already, which need not be known here. */
	if (voters_find(h, m->via) || (m->via && m->via != m->src)) {
		relay_refuse(h, m);
		return;
	}
	if (!leader || leader == h->config.server) {
		hold(h, m);
		return;
	}
	out.via = leader;
	if (h->env->send(h->env, &out))
		relay_refuse(h, m);
}

bool relay_pass_on(struct hint *h, const struct msg *m)
{
	struct msg out = *m;
	const struct route *r;

	if (m->dst == h->config.server)
		return false;
	if (m->dst == SERVER_LEADER) {
		if (h->leader->elected)
			return false;
		to_leader(h, m);
		return true;
	}
	r = route_find(h, m->dst);
	if (r && r->direct) {
		out.via = 0;
	} else if (r && r->via && r->via != m->via && r->via != m->src) {
		out.via = r->via;
	} else {
		return true;
	}
	if (m->type == MSG_TYPE_snapshot_chunk)
		out.priority = PRIORITY_BACKGROUND; /* the wire does not carry that */
	(void)h->env->send(h->env, &out);
	return true;
}

void relay_leader_known(struct hint *h)
{
	if (!voter_leader(h->voter) || voter_leader(h->voter) == h->config.server)
		return;
	while (h->node.relay.held) {
		to_leader(h, &h->node.relay.held->m);
		held_free(h, h->node.relay.held);
	}
}

void relay_held_done(struct hint *h)
{
	held_free(h, h->node.relay.held);
}

nsec_t relay_tick(struct hint *h, nsec_t now)
{
	struct held *w, *tmp;

	DL_FOREACH_SAFE(h->node.relay.held, w, tmp) {
		if (now < w->until)
			return w->until;
		relay_refuse(h, &w->m);
		held_free(h, w);
	}
	return NSEC_NEVER;
}

void relay_free(struct hint *h)
{
	struct route *r, *tmp;

	while (h->node.relay.held)
		held_free(h, h->node.relay.held);
	HASH_ITER(hh, h->node.relay.routes, r, tmp) {
		HASH_DEL(h->node.relay.routes, r);
		mem_free(r);
	}
}
