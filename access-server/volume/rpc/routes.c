/* A route leads through one core server, the relay, to another, the target (common/wire/fields/msg_relay.h). No
 * data takes it before a probe has come through, so core servers that cannot reach each other cost nothing but
 * probes.
 *
 *     CLOSED --wanted after its pause--> PROBED --the target answers--> OPEN
 *        ^                                  |                             |
 *        +--------no answer-----------------+---late, dropped or down-----+
 *
 * The pause doubles while a route keeps failing. Nothing but speed depends on these states. */
#include "access-server/volume/state.h"
#include "common/base/trace.h"

#define ROUTES_MAX 65536
#define PROBES_MAX 12 /* the relay may have to dial, and to shake hands */
#define PROBE_EVERY (20 * NSEC_MSEC) /* and a round trip */
#define PAUSE_MIN (500 * NSEC_MSEC)
#define PAUSE_MAX (64 * NSEC_SEC)
#define FORGIVEN_AFTER (5 * NSEC_SEC) /* of being open */

static void enter(struct volume *v, struct route *route, enum route_state state)
{
	TRACE("route relay target from to", route->ends.relay, route->ends.target, route->state, state);
	CHECK(state == ROUTE_CLOSED ? route->state != ROUTE_CLOSED : state == route->state + 1);
	route->state = state;
	route->since_id = v->rpc.next_id + 1;
	route->probes = 0;
}

static void pause_route(struct volume *v, struct route *route, const char *why)
{
	const bool forgiven = route->state == ROUTE_OPEN && v->now >= route->opened_at + FORGIVEN_AFTER;
	const nsec_t before = forgiven ? 0 : route->pause;

	route->pause = MIN(MAX(2 * before, PAUSE_MIN), PAUSE_MAX);
	route->probe_at = v->now + route->pause;
	if (before < PAUSE_MAX)
		vol_note(v, "volume.relay", "relay=%u target=%u %s: data goes directly for %" PRId64 " ms",
		         route->ends.relay, route->ends.target, why, route->pause / NSEC_MSEC);
	enter(v, route, ROUTE_CLOSED);
}

void route_close(struct volume *v, struct route *route, const char *why)
{
	if (route->state != ROUTE_OPEN)
		return;
	v->stats.routes_closed++;
	pause_route(v, route, why);
}

static void probe(struct volume *v, struct route *route)
{
	struct msg m = {.type = MSG_TYPE_route, .dst = route->ends.relay, .route.forward = route->ends.target};

	if (route->probes == PROBES_MAX) {
		route->blocked = true;
		pause_route(v, route, "the relay does not reach the target");
		return;
	}
	if (route->state == ROUTE_CLOSED)
		enter(v, route, ROUTE_PROBED);
	m.id = rpc_new_id(v);
	route->probes++;
	route->probe_at = v->now + PROBE_EVERY + MAX(peer_rtt(v, m.dst), peer_rtt(v, route->ends.target));
	(void)vol_send(v, &m);
}

static struct route *find(const struct volume *v, struct route_ends ends)
{
	struct route *route;

	HASH_FIND(hh, v->rpc.routes, &ends, sizeof(ends), route);
	return route;
}

static bool serves(struct volume *v, server_id_t id)
{
	return peer_get(v, id)->connected && !peer_unwell(v, id);
}

struct route *route_get(struct volume *v, server_id_t relay, server_id_t target)
{
	const struct route_ends ends = {relay, target};
	struct route *route;

	CHECK(relay != target);
	if (v->env->levels.cluster < LEVEL_RELAYS || v->env->links == LINKS_DIRECT || !serves(v, relay) ||
	    !serves(v, target))
		return NULL;
	route = find(v, ends);
	if (!route && HASH_COUNT(v->rpc.routes) < ROUTES_MAX) {
		route = mem_new(sizeof(*route));
		route->ends = ends;
		HASH_ADD(hh, v->rpc.routes, ends, sizeof(ends), route);
	}
	if (route && route->state != ROUTE_OPEN && v->now >= route->probe_at)
		probe(v, route);
	return route;
}

void route_answered(struct volume *v, const struct msg *m)
{
	const struct msg_route_reply *r = &m->route_reply;
	struct route *route = find(v, (struct route_ends){r->relay, r->target});

	if (!route || m->id < route->since_id || m->id > v->rpc.next_id)
		return;
	if (r->status == STATUS_OK && m->src == r->target && route->state == ROUTE_PROBED) {
		enter(v, route, ROUTE_OPEN);
		route->opened_at = v->now;
		route->blocked = false;
	} else if (r->status != STATUS_OK && m->src == r->relay) {
		route_close(v, route,
		            r->status == STATUS_BUSY ? "the relay has no memory" : "the relay cannot forward");
	}
}

/* The vouchers on their way have ended with the connection. */
void routes_peer_down(struct volume *v, server_id_t peer)
{
	for (struct route *route = v->rpc.routes; route; route = route->hh.next)
		if (route->ends.relay == peer || route->ends.target == peer)
			route_close(v, route,
			            route->ends.relay == peer ? "the relay is down" : "the target is down");
}

void routes_free(struct volume *v)
{
	struct route *route, *next;

	HASH_ITER(hh, v->rpc.routes, route, next) {
		HASH_DEL(v->rpc.routes, route);
		mem_free(route);
	}
}
